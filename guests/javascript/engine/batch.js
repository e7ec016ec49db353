// The messages of the current call. A call with a single message counts as a batch of one.

export const batch = {
  size: 1,
  /**
   * The objects that the handler has received, in their order: our messages, or the records of a Lambda event.
   * @type {readonly object[]}
   */
  messages: [],
};
