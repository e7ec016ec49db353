export default {
  refuses: { undici: "needs WebAssembly; use the global fetch()" },
  // Packages such as cheerio import it for one of their features. The real one would fail while it loads.
  modules: { undici: "./globals.js" },
};
