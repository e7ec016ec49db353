// Knex's pool of connections.
export default {
  patches: [
    // The pool has a timer that closes idle connections. That timer isn't unfinished work.
    { file: /\/tarn\/dist\/Pool\.js$/, find: "this.check(), this.reapIntervalMillis)", replace: "$&.unref()" },
  ],
};
