import js from "@eslint/js";
import globals from "globals";

export default [
  // These scripts predate the linter. Every other script is checked.
  { ignores: ["**/{api,calls,cloud,dom,faults,instance,login,main,slots}.js"] },
  js.configs.recommended,
  {
    languageOptions: { globals: globals.browser },
    rules: { eqeqeq: ["error", "smart"], "no-var": "error", "prefer-const": "error" },
  },
];
