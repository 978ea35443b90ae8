// The entry point for require(). index.mjs exports the same classes, so `instanceof` works in a program that uses both.
'use strict';

const { Client } = require('./lib/client');
const {
  LoquetError, HeldError, BusyError, UnavailableError, UnknownError, LostError, DeniedError, TlsError, InvalidError,
  PoolMismatchError, UnfinishedError, ClosedError,
} = require('./lib/errors');

// The names are listed explicitly because tools find the named exports by scanning this source.
module.exports = {
  Client,
  LoquetError, HeldError, BusyError, UnavailableError, UnknownError, LostError, DeniedError, TlsError, InvalidError,
  PoolMismatchError, UnfinishedError, ClosedError,
};
