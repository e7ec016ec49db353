export default {
  refuses: { undici: "needs WebAssembly; use the global fetch()" },
};
