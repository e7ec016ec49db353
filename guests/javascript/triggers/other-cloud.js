// Notices a function that was written for the other cloud. It would find nothing to do, and acknowledge the message.

/**
 * Makes reading `event[name]` throw `message`. `fail` gets the error too, because the function may catch it. The
 * property isn't enumerable, so logging or copying the event doesn't read it.
 */
export function failOnRead(event, name, message, fail) {
  Object.defineProperty(event, name, {
    configurable: true,
    get() {
      const error = new TypeError(message);
      fail(error);
      throw error;
    },
    // A wrapper may convert the event by adding the field.
    set(value) {
      Object.defineProperty(this, name, { value, configurable: true, enumerable: true, writable: true });
    },
  });
}
