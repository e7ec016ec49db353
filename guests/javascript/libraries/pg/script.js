// Splits a text with several statements, because the host takes only one at a time.

/** Matches one token of SQL. An unterminated literal extends to the end of the text. */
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
 * A mistake here can't run the wrong statement. If we split inside a literal, the server refuses the first part, which
 * ends the script. If we miss a semicolon, the server refuses the two statements that we have left joined.
 */
export function splitScript(script) {
  // Most texts are a single statement, and reading their tokens would be slow.
  const semicolon = script.indexOf(";");
  if ((semicolon < 0 || semicolon === script.trimEnd().length - 1) && /^\s*\w/.test(script)) return [script];

  const statements = [];
  // A semicolon doesn't end the statement inside parentheses (as in CREATE RULE), or between BEGIN ATOMIC and END.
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

/**
 * Yields the tokens in uppercase, without spaces and comments. An unterminated comment counts as a token, so that it
 * reaches the server, which reports it.
 */
function* readTokens(script) {
  for (let at = 0, end; at < script.length; at = end) {
    TOKEN.lastIndex = at;
    const [token] = TOKEN.exec(script);
    end = token === "/*" ? findEndOfComment(script, at) : at + token.length;
    if (end === Infinity || !/^(\s|--|\/\*)/.test(token)) yield { token: token.toUpperCase(), at };
  }
}

/** Returns the index after a block comment, or Infinity if it never ends. PostgreSQL's comments can be nested. */
function findEndOfComment(script, start) {
  let depth = 0;
  for (const edge of script.slice(start).matchAll(/\/\*|\*\//g)) {
    depth += edge[0] === "/*" ? 1 : -1;
    if (depth === 0) return start + edge.index + 2;
  }
  return Infinity;
}
