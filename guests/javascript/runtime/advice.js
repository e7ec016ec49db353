// Adds advice to the engine's error messages.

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

export const addAdvice = (error) =>
  ADVICE.reduce((text, [known, advice]) => text.replace(known, `$&; ${advice}`), error);
