import js from "@eslint/js";
import globals from "globals";

const browser = ["web/**", "examples/*/public/**"];

/** @type {import("eslint").Linter.Config[]} */
export default [
  js.configs.recommended,
  { files: browser, languageOptions: { globals: globals.browser } },
  { ignores: browser, languageOptions: { globals: globals.node } },
];
