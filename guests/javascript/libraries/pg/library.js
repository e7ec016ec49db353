export default {
  replaces: { pg: "./pg.js" },
  refuses: { pg: 'is replaced by the runtime, which lacks its inner files; import only "pg"' },
};
