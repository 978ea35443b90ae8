// The single entry point for both require() and import, so that `instanceof` works in a program that uses both.
'use strict';

const { Client } = require('./lib/client');
const {
  LoquetError, HeldError, BusyError, UnavailableError, UnknownError, LostError, DeniedError, TlsError, InvalidError,
  ClosedError,
} = require('./lib/errors');

// The names are listed explicitly because Node.js finds the named exports for import by scanning this source.
module.exports = {
  Client,
  LoquetError, HeldError, BusyError, UnavailableError, UnknownError, LostError, DeniedError, TlsError, InvalidError,
  ClosedError,
};
