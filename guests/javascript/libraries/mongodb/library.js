export default {
  patches: [
    // The monitor always has a pending promise, which isn't a command of the message that has connected.
    {
      file: /\/mongodb\/lib\/sdam\/monitor\.js$/,
      find: /(class MonitorInterval \{[^]*?this\.fn = )fn;/,
      replace: 'const __run = require("async_hooks").AsyncLocalStorage.snapshot(); $1(done) => __run(fn, done);',
    },
  ],
  runtime: "./runtime.js",
};
