// Knex's pool of connections.
export default {
  tested: { tarn: "3.1.2" },
  patches: [
    // The pool has a timer that closes idle connections. That timer isn't unfinished work.
    { file: /\/tarn\/(dist|lib)\/Pool\.js$/, find: "this.check(), this.reapIntervalMillis)", replace: "$&.unref()" },
  ],
};
