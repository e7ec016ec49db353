// Makes all of Google's generated clients use REST, also those that we haven't tested. See docs/adr/0107.

const CLIENT = /\/(@google[\w-]*\/[^/]+)\/build\/(\w+\/)?src\/v\w+\/\w+_client\.js$/;

export default {
  // Older versions of Firestore and Pub/Sub have their clients in the main package. The patch finds them there too.
  tested: {
    "@google-cloud/firestore-api": "0.7.1",
    "@google-cloud/pubsub-api": "0.7.0",
    "@google-cloud/secret-manager": "8.0.0",
  },
  patches: [
    {
      file: CLIENT,
      find: /\bconstructor\(opts(, gaxInstance)?\) \{/,
      replace: '$& opts = { ...opts, fallback: "rest" };',
    },
  ],
};
