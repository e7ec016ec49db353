export default {
  patches: [
    // This would load the classes that `lazyMessages` in ../google-gax/plugins.js leaves out.
    {
      file: /\/@google-cloud\/firestore\/build\/src\/serializer\.js$/,
      find: /^var Value = (.*);/m,
      replace: "var Value = new Proxy({}, { get: (_, name) => $1[name] });",
    },
  ],
};
