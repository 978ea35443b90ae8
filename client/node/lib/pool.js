// Computes the digest by which the server compares pools, and the list that it may ask for (docs/internals/protocol.md,
// "Pools").
'use strict';

const { Buffer } = require('./builtins').builtins().buffer;
const { LIST_BYTES_MAX, LIST_ITEMS_MAX } = require('./limits');

/** @param {number} size @param {string[]} items */
function digestOf(size, items) {
  const bytes = Buffer.from(`..${items.map((item) => `${item}\n`).join('')}`);
  bytes.writeUInt16BE(size);
  // FNV-1a, whose prime is 2 ** 40 + 0x1b3, in two halves, because BigInts are slow.
  let high = 0xcbf29ce4;
  let low = 0x84222325;
  for (const byte of bytes) {
    low = (low ^ byte) >>> 0;
    high = (high * 0x1b3 + (low << 8) + Math.floor(low * 0x1b3 / 2 ** 32)) >>> 0;
    low = (low * 0x1b3) >>> 0;
  }
  return (BigInt(high) << 32n | BigInt(low)) || 1n;
}

/** @param {string[]} items Returns the `list` of a POOL request, or '' if it is longer than a server keeps. */
function listOf(items) {
  const list = items.length > LIST_ITEMS_MAX ? '' : `${items.join('\n')}\n`;
  return Buffer.byteLength(list) > LIST_BYTES_MAX ? '' : list;
}

module.exports = { digestOf, listOf };
