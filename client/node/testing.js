// The entry point of loquet/testing. It is documented in testing.d.ts.
'use strict';

const { FakeServer } = require('./lib/testing/fake-server');

module.exports = { FakeServer };
