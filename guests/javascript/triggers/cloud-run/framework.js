// What the build and the runtime know about Google's Functions Framework. libraries/functions-framework replaces it.

/**
 * Maps the name of each registered function to `{ handler, signature }`. A signature is a value of Google's variable
 * FUNCTION_SIGNATURE_TYPE, such as "cloudevent".
 */
export const registered = new Map();

export const FRAMEWORK = "@google-cloud/functions-framework";

export const httpFunctionAdvice = (name) =>
  `"${name}" is an HTTP function, but handlers only get messages; register a function with \`functions.cloudEvent\``;
