// Adds advice to the engine's error messages.

/** Errors of typical mistakes, and what to do about them. */
const ADVICE = [
  [
    /\b(ack|defer|reject|secret|setting|publish|sql|Unacceptable|DeliveryError) is not defined/,
    'import it from "pumphouse"',
  ],
  [/\b(WebSocket|WebAssembly|Worker) is not defined/, "handlers don't have it"],
  [/^unexpected token: 'object'$/, "JSON.parse() got an object; to read a message, use message.json()"],
  [
    /Could not load the default credentials|Unable to detect a Project Id in the current environment/,
    "name a service account in `grants.google_service_account`",
  ],
  [/^not a function$/, "check its name, and whether an `await` is missing"],
];

export const addAdvice = (error) =>
  ADVICE.reduce((text, [known, advice]) => text.replace(known, `$&; ${advice}`), error);
