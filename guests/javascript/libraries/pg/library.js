export default {
  replaces: { pg: "./pg.js" },
  modules: { "pg/lib/utils": "./utils.js" },
  refuses: { pg: 'is replaced by the runtime, which lacks its inner files; import only "pg"' },
};
