// Computes the digest by which the server compares pools (docs/protocol.md, "Pools").
'use strict';

const { Buffer } = require('./builtins').builtins().buffer;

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

module.exports = { digestOf };
