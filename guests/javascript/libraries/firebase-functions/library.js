export default {
  runtime: "./runtime.js",
};
