// Recognizes which event a function expects. With another one, it may find nothing to do, and acknowledge the message.
//
// We see only the function's own text, as esbuild has printed it.

/** Returns "lambda", one of Google's signatures, or undefined if the text doesn't show it. */
export function recognizeSignature(handler) {
  const text = Function.prototype.toString.call(handler);
  const [head, first, second] = /^[^(]*\((\w*)(?:, (\w+))?/.exec(text) ?? [""];
  const body = text.slice(head.length);
  const uses = (name, rest) => Boolean(name) && new RegExp(String.raw`(?<![\w.])${name}\b${rest}`).test(body);

  // The last form is a destructured parameter, which lowering moves to the generator.
  const readsRecords =
    uses(first, String.raw`\??\.Records\b`) ||
    body.includes(`{ Records } = ${first};`) ||
    /^(.*function\* \()?\{ Records\b/.test(body);
  const readsMessage = uses(first, String.raw`\??\.(data|attributes)\b`);
  if (readsRecords) return readsMessage ? undefined : "lambda";
  if (uses(second, String.raw`\.(status|send|sendStatus|json|end)\(`)) return "http";

  // The function may pass the event to code that converts it, or use its name for something else.
  const mayConvert = uses(first, String.raw`(?<!(console\.\w+\(.*|stringify\(|!)${first})([,);]| = | of )`);
  if (!readsMessage || mayConvert) return undefined;
  return uses(first, String.raw`\??\.data\??\.message\b`) ? "cloudevent" : "event";
}
