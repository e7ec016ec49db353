// Detects a Lambda function that gets Google's event, or a Google function that gets Lambda's. Such a function would
// find nothing to do, and acknowledge the message without handling it.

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
    // Setting the field is allowed, because a wrapper may convert the event by adding it.
    set(value) {
      Object.defineProperty(this, name, { value, configurable: true, enumerable: true, writable: true });
    },
  });
}
