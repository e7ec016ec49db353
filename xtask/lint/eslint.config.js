// `cargo xtask lint` copies this file next to the packages that it imports. Paths start at the repository's root.
import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  { ignores: ["host/admin/ui/**"], languageOptions: { globals: globals.node } },
  { files: ["host/admin/ui/bundle.js"], languageOptions: { globals: globals.nodeBuiltin } },
  { files: ["host/admin/ui/**", "tests/browser/**"], languageOptions: { globals: globals.browser } },
  {
    files: ["guests/javascript/**"],
    languageOptions: { globals: { __cqjs: "readonly", __require_external: "readonly", __require_in: "readonly" } },
  },
  // The number of a function's parameters decides how the runtime calls it, so some must stay although they are unused.
  { rules: { "no-unused-vars": ["error", { argsIgnorePattern: "^_" }] } },
  // Playwright requires a fixture to destructure its first parameter, even if that is only `{}`.
  { files: ["tests/browser/**"], rules: { "no-empty-pattern": ["error", { allowObjectPatternsAsParameters: true }] } },
  // These cases contain odd code on purpose, so only syntax and undefined names are checked.
  {
    files: ["tests/runtimes/{cases,npm,reported}/**"],
    rules: {
      ...Object.fromEntries(Object.keys(js.configs.recommended.rules).map((rule) => [rule, "off"])),
      "no-undef": "error",
    },
  },
];
