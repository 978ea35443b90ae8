// The one entry for require() and import, so that `instanceof` holds in a program that does both.
'use strict';

const { Client } = require('./lib/client');
const {
  LoquetError, HeldError, BusyError, UnavailableError, UnknownError, LostError, DeniedError, TlsError, InvalidError,
  ClosedError,
} = require('./lib/errors');

// Written out, since Node.js finds the names for import in this text.
module.exports = {
  Client,
  LoquetError, HeldError, BusyError, UnavailableError, UnknownError, LostError, DeniedError, TlsError, InvalidError,
  ClosedError,
};
