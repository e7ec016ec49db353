export default {
  tested: { "@google-cloud/firestore": "9.4.1" },
  patches: [
    // The package reads the generated class `Value` while it loads, which would load all generated classes. The proxy
    // delays that until the first use. See `lazyMessages` in ../google-gax/plugins.js.
    {
      file: /\/@google-cloud\/firestore\/build\/src\/serializer\.js$/,
      find: /^var Value = (.*);/m,
      replace: "var Value = new Proxy({}, { get: (_, name) => $1[name] });",
      isOptional: true,
    },
  ],
};
