// Splits a text with several statements, because the host takes only one at a time.

/** Matches one token. A literal that never ends takes the rest. */
const TOKEN = new RegExp(
  [
    /\s+|--[^\n\r]*|\/\*/,
    /[eE]'(?:[^'\\]+|\\.|'')*'?|'[^']*'?|"[^"]*"?/,
    /(\$(?:[a-zA-Z_\x80-\uffff][\w\x80-\uffff]*)?\$).*?(?:\1|$)/,
    /[\w\x80-\uffff][\w$\x80-\uffff]*|./,
  ]
    .map((part) => part.source)
    .join("|"),
  "sy",
);

/**
 * Returns the statements, without the comments before them.
 *
 * If we split inside a literal by mistake, the server refuses the first part, which ends the script. If we miss a
 * semicolon, it refuses both statements.
 */
export function splitScript(script) {
  // Most texts are a single statement, and reading their tokens would be slow.
  const semicolon = script.indexOf(";");
  if ((semicolon < 0 || semicolon === script.trimEnd().length - 1) && /^\s*\w/.test(script)) return [script];

  const statements = [];
  // Semicolons end no statement in parentheses (CREATE RULE), or in a function's body between BEGIN ATOMIC and END.
  let [parentheses, blocks] = [0, 0];
  let start, previous;
  for (const { token, at } of readTokens(script)) {
    if (token === ";" && parentheses === 0 && blocks === 0) {
      if (start !== undefined) statements.push(script.slice(start, at));
      start = undefined;
    } else {
      start ??= at;
    }

    if (token === "(") parentheses++;
    else if (token === ")") parentheses--;
    else if ((previous === "BEGIN" && token === "ATOMIC") || (blocks > 0 && token === "CASE")) blocks++;
    else if (blocks > 0 && token === "END") blocks--;
    previous = token;
  }
  if (start !== undefined) statements.push(script.slice(start));
  return statements;
}

/** Skips spaces and comments. A comment that never ends is a token, so that the server reports it. */
function* readTokens(script) {
  for (let at = 0, end; at < script.length; at = end) {
    TOKEN.lastIndex = at;
    const [token] = TOKEN.exec(script);
    end = token === "/*" ? findEndOfComment(script, at) : at + token.length;
    if (end === Infinity || !/^(\s|--|\/\*)/.test(token)) yield { token: token.toUpperCase(), at };
  }
}

/** Comments can be nested. */
function findEndOfComment(script, start) {
  let depth = 0;
  for (const edge of script.slice(start).matchAll(/\/\*|\*\//g)) {
    depth += edge[0] === "/*" ? 1 : -1;
    if (depth === 0) return start + edge.index + 2;
  }
  return Infinity;
}
