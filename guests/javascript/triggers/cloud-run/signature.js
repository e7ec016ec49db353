// Recognizes which event a function expects. With another one, it may find nothing to do, and acknowledge the message.
//
// We see only the function's own text, as esbuild has printed it.

/** `first` and `second` are the parameters' names. `uses` looks for a name that a pattern follows. */
function readText(handler) {
  const text = Function.prototype.toString.call(handler);
  const [head, first, second] = /^[^(]*\((\w*)(?:, (\w+))?/.exec(text) ?? [""];
  const body = text.slice(head.length);
  const uses = (name, rest) => Boolean(name) && new RegExp(String.raw`(?<![\w.])${name}\b${rest}`).test(body);
  return { first, second, body, uses };
}

/** Returns "lambda", "http", "google", or undefined if the text doesn't show it. */
export function recognizeKind(handler) {
  const { first, second, body, uses } = readText(handler);

  // The last form is a destructured parameter. For an async function, the build has moved it to a generator.
  const readsRecords =
    uses(first, String.raw`\??\.Records\b`) ||
    new RegExp(String.raw`\{ Records\b.*\} = ${first};`).test(body) ||
    /^(.*function\* \()?\{ Records\b/.test(body);
  const readsMessage = uses(first, String.raw`\??\.(data|attributes)\b`);
  if (readsRecords) return readsMessage ? undefined : "lambda";
  if (uses(second, String.raw`\.(status|send|sendStatus|json|end)\(`)) return "http";

  // The function may pass the event to code that converts it, or use its name for something else.
  const mayConvert = uses(first, String.raw`(?<!(console\.\w+\(.*|stringify\(|!)${first})([,);]| = | of )`);
  return readsMessage && !mayConvert ? "google" : undefined;
}

/** Whether a Cloud Run function reads `data.message`, which the older event doesn't have. */
export function readsCloudEvent(handler) {
  const { first, second, body, uses } = readText(handler);
  const takesContext = /context|ctx/i.test(second ?? "");
  const replacesData = uses(first, String.raw`(\.data)? = `);
  if (takesContext || replacesData) return false;

  return (
    uses(first, String.raw`\??\.data\??\.message\b`) ||
    new RegExp(String.raw`\{ message\b.*\} = ${first}\.data;`).test(body) ||
    /^(.*function\* \()?\{ data: \{ message\b/.test(body)
  );
}
