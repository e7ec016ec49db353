// What the build and the runtime know about Google's Functions Framework. libraries/functions-framework replaces it.

/** `{ handler, signature }` by name. The signatures are the values of Google's FUNCTION_SIGNATURE_TYPE. */
export const registered = new Map();

export const FRAMEWORK = "@google-cloud/functions-framework";

export const httpFunctionAdvice = (name) =>
  `"${name}" is an HTTP function, but handlers only get messages; register a function with \`functions.cloudEvent\``;
