export default {
  tested: { mongodb: "7.10.1" },
  patches: [
    // The monitor always has a pending promise. It runs outside the context of the message that opened the connection,
    // so that the runtime doesn't take that promise for one of the message's commands.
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
