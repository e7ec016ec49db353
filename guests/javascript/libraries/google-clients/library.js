// Makes all of Google's generated clients use REST, also those that we haven't tested. See docs/adr/0107.

const CLIENT = /\/(@google[\w-]*\/[^/]+)\/build\/(\w+\/)?src\/v\w+\/\w+_client\.js$/;

export default {
  tested: {
    "@google-cloud/firestore": "8.7.1",
    "@google-cloud/pubsub": "5.3.1",
    "@google-cloud/secret-manager": "6.3.0",
  },
  patches: [
    {
      file: CLIENT,
      find: /\bconstructor\(opts(, gaxInstance)?\) \{/,
      replace: '$& opts = { ...opts, fallback: "rest" };',
    },
  ],
};
