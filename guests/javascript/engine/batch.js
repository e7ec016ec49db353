// The messages of the current call. A message that runs alone is a batch of one.

export const batch = {
  size: 1,
  /**
   * The objects that the handler has got for them, in their order: messages, or the records of a Lambda event.
   * @type {readonly object[]}
   */
  messages: [],
};
