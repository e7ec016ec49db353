export default {
  tested: { mongodb: "7.10.1" },
  patches: [
    // Before an ack, the runtime waits for the message's pending promises, because they may be unfinished commands. The
    // driver's server monitor always has a pending promise, so it would delay the ack of the message that opened the
    // connection. We run the monitor outside that message's async context, so that its promises don't count.
    {
      file: /\/mongodb\/lib\/sdam\/monitor\.js$/,
      find: /(class MonitorInterval \{[^]*?this\.fn = )fn;/,
      replace: 'const __run = require("async_hooks").AsyncLocalStorage.snapshot(); $1(done) => __run(fn, done);',
      // Older versions may lack this class.
      neededFrom: "4.17.0",
    },
  ],
  runtime: "./runtime.js",
};
