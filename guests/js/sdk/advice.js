/** Errors of typical mistakes, and what to do about them. */
const ADVICE = [
  [/\bprocess is not defined/, "handlers have no process.env, so use secret() or setting() inside handle()"],
  [/\bBuffer is not defined/, "use message.text(), Uint8Array, TextEncoder, atob() or btoa()"],
  [/\b(ack|defer|reject|secret|setting|Unacceptable|DeliveryError) is not defined/, 'import it from "./pumphouse.js"'],
  [/\b(Abort\w+|Blob|FormData|Intl|Request|WebSocket) is not defined/, 'see "Differences from Node" in README.md'],
  [/^unexpected token: 'object'$/, "JSON.parse() got an object; to read a message, use message.json()"],
  [/^not a function$/, "check its name, and whether an `await` is missing"],
];

export const addAdvice = (error) => ADVICE.reduce((text, [known, advice]) => text.replace(known, `$&; ${advice}`), error);
