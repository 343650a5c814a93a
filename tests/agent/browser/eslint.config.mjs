import js from "@eslint/js";
import globals from "globals";

export default [
  { ignores: ["**/target"] },
  js.configs.recommended,
  { rules: { eqeqeq: "error", "no-var": "error", "prefer-const": "error" } },
  // The scripts of the status page.
  { files: ["**/*.js"], languageOptions: { sourceType: "script", globals: globals.browser } },
  // Programs for Node.js. Playwright runs some of their functions in a browser.
  { files: ["**/*.mjs"], languageOptions: { globals: { ...globals.node, ...globals.browser } } },
];
