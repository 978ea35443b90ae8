// The entry point of loquet/testing for import and for bundlers.
import './lib/import-builtins.mjs';
import testing from './testing.js';

export const { FakeServer } = testing;
export default testing;
