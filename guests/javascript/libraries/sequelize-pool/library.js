// Sequelize's pool of connections.
export default {
  tested: { "sequelize-pool": "7.1.0" },
  patches: [
    // The pool has a timer that closes idle connections. `unref()` keeps the runtime from counting it as unfinished
    // work.
    { file: /\/sequelize-pool\/lib\/Pool\.js$/, find: /\}, this\.[\w.]*reapInterval\w*\)/, replace: "$&.unref()" },
  ],
};
