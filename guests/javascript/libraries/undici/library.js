export default {
  refuses: { undici: "needs WebAssembly; use the global fetch()" },
  // Packages such as cheerio import undici for only one of their features. They get this replacement, because the real
  // undici would fail while it loads.
  modules: { undici: "./globals.js" },
};
