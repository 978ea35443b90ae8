'use strict';

const js = require('@eslint/js');

const globals = [
  'AbortController', 'AbortSignal', 'Buffer', 'URL', '__dirname', 'clearImmediate', 'clearTimeout', 'console',
  'performance', 'process', 'setImmediate', 'setTimeout',
];

const readonly = (names) => Object.fromEntries(names.map((name) => [name, 'readonly']));

/** Lints the program that a file holds as a string, as well as the file itself. */
const embedded = {
  preprocess: (text) => [text, { filename: 'thread.js', text: text.split('`')[1] }],
  postprocess: (messages) => messages.flat(),
};

module.exports = [
  js.configs.recommended,
  { files: ['**/stand-in-source.js'], processor: embedded },
  { files: ['**/*.js'], languageOptions: { sourceType: 'commonjs' } },
  {
    files: ['tests/clients/apps/programs/*.test.js'],
    languageOptions: { globals: readonly(['afterAll', 'afterEach', 'beforeEach', 'expect', 'jest', 'test']) },
  },
  {
    languageOptions: { ecmaVersion: 2022, globals: readonly(globals) },
    rules: {
      'consistent-return': 'error',
      curly: ['error', 'multi-line'],
      eqeqeq: 'error',
      'max-len': ['error', 124],
      'max-lines-per-function': ['error', 50],
      'no-var': 'error',
      'prefer-const': 'error',
      semi: 'error',
      strict: 'error',
    },
  },
  {
    files: ['tests/clients/apps/programs/*.mjs', 'client/node/examples/block.mjs'],
    languageOptions: { ecmaVersion: 'latest' }, // for `await using`
  },
];
