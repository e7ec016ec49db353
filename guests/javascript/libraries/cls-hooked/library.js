export default {
  modules: { "cls-hooked": "./namespaces.js", "cls-hooked/context": "./namespaces.js" },
};
