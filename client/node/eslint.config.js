'use strict';

const js = require('@eslint/js');

const globals = [
  'AbortController', 'AbortSignal', 'Buffer', 'URL', '__dirname', 'clearImmediate', 'clearTimeout', 'console',
  'performance', 'process', 'setImmediate', 'setTimeout',
];

module.exports = [
  js.configs.recommended,
  { files: ['**/*.js'], languageOptions: { sourceType: 'commonjs' } },
  {
    languageOptions: { ecmaVersion: 2022, globals: Object.fromEntries(globals.map((name) => [name, 'readonly'])) },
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
];
