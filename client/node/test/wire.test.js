// Tests the frame codec against the golden vectors (tests/unit/golden/README.md).
'use strict';

const assert = require('node:assert/strict');
const test = require('node:test');
const { digestOf } = require('../lib/pool');
const { decode, encode } = require('../lib/wire');
const { ROOT } = require('./helpers');

const NAMES = {
  owner: 'id', nonce: 'id', number: 'id', index: 'id', key: 'text', wait_ms: 'wait', lease_ms: 'lease', is_held: 'isHeld',
  has_list: 'hasList',
};
const BIGINTS = ['id', 'token', 'held', 'instance', 'revision', 'pool'];
const MALFORMED = { 1: /unknown op/, 2: /empty key/, 3: /too long/, 4: /UTF-8/, 13: /value that is too long/ };

function ours(golden) {
  const frame = { text: '' };
  for (const [field, value] of Object.entries(golden)) {
    const isId = (field === 'token' && !'AGHJ'.includes(golden.op)) || (field === 'instance' && golden.op === 'D');
    const name = isId ? 'id' : NAMES[field] ?? (field === 'text' && golden.op === 'M' ? 'name' : field);
    if (field === 'index') frame.id = BigInt(value);
    else if (field === 'failed') frame.failed = value.charCodeAt(0);
    else if (field === 'value' || field === 'claim') frame[field] = Buffer.from(value, 'hex');
    else frame[name] = BIGINTS.includes(name) ? BigInt(`0x${value}`) : value;
    if (name === 'name' || name === 'reservation') frame[`${name}Size`] = Buffer.byteLength(value);
    if (name === 'slots') frame.slotsSize = value.length * (golden.items ? 3 : 2);
    if (name === 'items') frame.slotsSize += Buffer.byteLength(value.join(''));
    if (field === 'value') frame.valueSize = frame.value.length;
  }
  return frame;
}

/** Checks that the frame at offset `at` matches the vector. Returns the offset of the next frame, if any. */
function expect({ name, hex, frame, error }, bytes, at) {
  const found = decode(bytes, at);
  if (error) assert.match(found.malformed, MALFORMED[error], name);
  else assert.deepEqual(found, frame && { frame: ours(frame), end: at + hex.length / 2 }, name);
  return found?.end;
}

test('parts of J, M and Y that are too long or incomplete', () => {
  const header = (op, size, last) => Buffer.concat([Buffer.from(op), Buffer.alloc(size - 3), Buffer.from(last, 'hex')]);
  for (const bytes of [header('J', 19, '0082'), header('J', 19, '0001006b0a'), header('M', 11, '0401'),
    header('Y', 29, '4081'), header('Y', 29, '000200006b0a'), header('Y', 29, '0004000002616b0a')]) {
    assert.ok(decode(bytes, 0).malformed, bytes.toString('hex'));
  }
});

test('the digests of pools', () => {
  const { pools } = require(`${ROOT}/tests/unit/golden/requests_pools.json`);
  assert.ok(pools.length > 0);
  for (const { name, limit, items, pool } of pools) assert.equal(digestOf(limit, items), BigInt(`0x${pool}`), name);
});

for (const suffix of ['', '_probe', '_shared', '_level_3', '_watch', '_claims', '_pools', '_lists']) {
  test(`requests${suffix}.json`, () => {
    const vectors = require(`${ROOT}/tests/unit/golden/requests${suffix}.json`).vectors.filter(({ frame }) => frame);
    assert.ok(vectors.length > 0);
    for (const { name, frame, hex } of vectors) assert.equal(encode(ours(frame)).toString('hex'), hex, name);
  });

  test(`answers${suffix}.json: whole, truncated at every offset, and in streams`, () => {
    const { vectors, streams } = require(`${ROOT}/tests/unit/golden/answers${suffix}.json`);
    assert.ok(vectors.length > 0);
    for (const vector of vectors) {
      const bytes = Buffer.from(vector.hex, 'hex');
      expect(vector, bytes, 0);
      for (let cut = 0; cut < bytes.length; cut++) {
        const found = decode(bytes.subarray(0, cut), 0);
        assert.equal(vector.error ? found?.frame : found, undefined, vector.name);
      }
    }
    for (const stream of streams) {
      const parts = stream.of.map((name) => vectors.find((vector) => vector.name === name));
      const bytes = Buffer.from(parts.map(({ hex }) => hex).join(''), 'hex');
      for (let at = 0; at !== undefined && parts.length > 0;) at = expect(parts.shift(), bytes, at);
    }
  });
}
