// Sequelize's pool of connections.
export default {
  patches: [
    // The pool has a timer that closes idle connections. That timer isn't unfinished work.
    { file: /\/sequelize-pool\/lib\/Pool\.js$/, find: "}, this.reapIntervalMillis)", replace: "$&.unref()" },
  ],
};
