// Replaces the package @google-cloud/functions-framework. The host calls the function, so it needs no web server.

/** `{ handler, signature }` by name. The signatures are the values of Google's FUNCTION_SIGNATURE_TYPE. */
export const registered = new Map();

const register = (signature) => (name, handler) => void registered.set(name, { handler, signature });

export const framework = { cloudEvent: register("cloudevent"), http: register("http"), typed: register("http") };

export const FRAMEWORK = "@google-cloud/functions-framework";

export const httpFunctionAdvice = (name) =>
  `"${name}" is an HTTP function, but handlers only get messages; register a function with \`functions.cloudEvent\``;
