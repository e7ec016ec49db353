// Adds advice to the engine's error messages.
import { hooks } from "./hooks.js";

/** Errors of typical mistakes, and what to do about them. */
const ADVICE = [
  [
    /\b(ack|defer|reject|secret|setting|publish|sql|Unacceptable|DeliveryError) is not defined/,
    'import it from "pumphouse"',
  ],
  [/\b(WebSocket|WebAssembly|Worker) is not defined/, "handlers don't have it"],
  [/^unexpected token: 'object'$/, "JSON.parse() got an object; to read a message, use message.json()"],
  [/^not a function$/, "check its name, and whether an `await` is missing"],
];

/**
 * Errors that an old library may get only because it runs in strict mode. The libraries' bundle is an ES module, which
 * is always strict.
 */
const STRICT_MODE =
  /is not defined$|is read-only$|^no setter for|^invalid property access|not extensible$|^cannot set prop/;

export function addLibraryAdvice(error) {
  if (!STRICT_MODE.test(error)) return error;
  return `${error}; libraries run in strict mode, so an old one may need an update`;
}

export const addAdvice = (error) =>
  [...ADVICE, ...hooks.errorAdvice].reduce((text, [known, advice]) => text.replace(known, `$&; ${advice}`), error);
