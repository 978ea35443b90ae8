// Tests the frame codec against the golden vectors (tests/unit/golden/README.md), and the decoder with random input.
'use strict';

const assert = require('node:assert/strict');
const test = require('node:test');
const { digestOf } = require('../lib/pool');
const { RESPONSES, decode, encode, encodeAll } = require('../lib/wire');
const { ROOT, seededRandom } = require('./helpers');

const NAMES = {
  owner: 'id', nonce: 'id', number: 'id', index: 'id', key: 'text', wait_ms: 'wait', lease_ms: 'lease', is_held: 'isHeld',
  has_list: 'hasList',
};
const BIGINTS = ['id', 'token', 'held', 'instance', 'revision', 'pool'];
const MALFORMED = { 1: /unknown op/, 2: /empty key/, 3: /too long/, 4: /UTF-8/, 13: /value that is too long/ };

/** Returns a filter that rejects the vectors of frames which the client does not use. */
const without = (ops) => ({ hex }) => hex === '' || !ops.includes(Buffer.from(hex, 'hex').toString('latin1', 0, 1));

function ours(golden) {
  const frame = { text: '' };
  for (const [field, value] of Object.entries(golden)) {
    const isId = (field === 'token' && !'AHJ'.includes(golden.op)) || (field === 'instance' && golden.op === 'D');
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

for (const suffix of ['', '_probe', '_shared', '_level_3', '_watch', '_claims', '_pools', '_lists', '_links']) {
  test(`requests${suffix}.json`, () => {
    const vectors = require(`${ROOT}/tests/unit/golden/requests${suffix}.json`).vectors.filter(({ frame }) => frame);
    assert.ok(vectors.length > 0);
    for (const { name, frame, hex } of vectors.filter(without('AKSVW'))) {
      assert.equal(encode(ours(frame)).toString('hex'), hex, name);
    }
  });

  test(`answers${suffix}.json: whole, truncated at every offset, and in streams`, () => {
    const { vectors, streams } = require(`${ROOT}/tests/unit/golden/answers${suffix}.json`);
    assert.ok(vectors.length > 0);
    for (const vector of vectors.filter(without('GW'))) {
      const bytes = Buffer.from(vector.hex, 'hex');
      expect(vector, bytes, 0);
      for (let cut = 0; cut < bytes.length; cut++) {
        const found = decode(bytes.subarray(0, cut), 0);
        assert.equal(vector.error ? found?.frame : found, undefined, vector.name);
      }
    }
    for (const stream of streams) {
      const parts = stream.of.map((name) => vectors.find((vector) => vector.name === name)).filter(without('GW'));
      const bytes = Buffer.from(parts.map(({ hex }) => hex).join(''), 'hex');
      for (let at = 0; at !== undefined && parts.length > 0;) at = expect(parts.shift(), bytes, at);
    }
  });
}

/** The most bytes between the header and the key that the decoder may wait for. */
const PARTS_MAX = { O: 255 + 1024, r: 255 + 1024, J: 128, M: 1024, Y: 255 + 255 + 64 * 258 };

const randomBytes = (random, length) => Buffer.alloc(length).map(() => random(256));

/** Returns a valid response, as `decode` gives it. */
function randomFrame(random) {
  const size = (most) => [0, most, random(most + 1)][random(8)] ?? random(10);
  const text = (bytes, alphabet = [...'k \0é€\ufffd🔒']) => {
    const start = Array.from({ length: Math.min(bytes >> 2, 8) }, () => alphabet[random(alphabet.length)]).join('');
    return start + 'k'.repeat(bytes - Buffer.byteLength(start));
  };
  const [op, { fields }] = [...RESPONSES][random(RESPONSES.size)];
  const frame = { op, text: 'PD'.includes(op) ? '' : text(size(1024) || Number(!'EI'.includes(op))) };
  for (const { name, size: length } of fields) {
    const value = BigInt(`0x${randomBytes(random, length).toString('hex')}`);
    frame[name] = BIGINTS.includes(name) ? value : Number(value);
  }
  if (op === 'H') frame.isHeld %= 2;
  if ('OMYr'.includes(op)) frame.name = text(frame.nameSize = size(op === 'M' ? 1024 : 200), ['\n', 'é']);
  if (op === 'O') frame.value = randomBytes(random, frame.valueSize = size(1024));
  if (op === 'r') frame.value = randomBytes(random, frame.valueSize = 39 + size(1024 - 39));
  if ('JY'.includes(op)) frame.slots = Array.from({ length: size(64) }, () => random(65_536));
  if (op === 'J') frame.slotsSize = 2 * frame.slots.length;
  if (op === 'Y') {
    frame.reservation = text(frame.reservationSize = size(255));
    frame.items = frame.slots.map(() => text(size(255)));
    frame.slotsSize = 3 * frame.slots.length + Buffer.byteLength(frame.items.join(''));
  }
  return frame;
}

/** `encode` knows no reservations, so this inserts that of a DETAILS response. */
function encodeResponse(frame) {
  const bytes = encode(frame, RESPONSES);
  if (frame.op !== 'Y') return bytes;
  const at = RESPONSES.get('Y').headerSize + frame.nameSize;
  return Buffer.concat([bytes.subarray(0, at), Buffer.from(frame.reservation), bytes.subarray(at)]);
}

/** Decodes as a connection does. Returns the frames, followed by the error or the number of bytes that are left. */
function receive(bytes, cuts) {
  const frames = [];
  let start = 0;
  for (const cut of [...cuts, bytes.length]) {
    const unread = bytes.subarray(start, cut);
    let at = 0;
    for (let found; (found = decode(unread, at)); at = found.end) {
      if (found.malformed) return [...frames, found.malformed];
      assert.ok(at < found.end && found.end <= unread.length);
      frames.push(found.frame);
    }
    start += at;
    const op = String.fromCharCode(bytes[start]);
    if (start < cut) assert.ok(cut - start <= RESPONSES.get(op).headerSize + (PARTS_MAX[op] ?? 0) + 1024);
  }
  return [...frames, bytes.length - start];
}

function receiveInAnyChunks(random, bytes) {
  const whole = receive(bytes, []);
  assert.deepEqual(receive(bytes, Array(Math.min(bytes.length, 50)).keys()), whole);
  assert.deepEqual(receive(bytes, Uint32Array.from({ length: 8 }, () => random(bytes.length + 1)).sort()), whole);
  return whole;
}

test('random valid frames round-trip, in any chunks', (t) => {
  const random = seededRandom(t);
  for (let round = 0; round < 300; round++) {
    const frames = Array.from({ length: 3 }, () => randomFrame(random));
    assert.deepEqual(receiveInAnyChunks(random, Buffer.concat(frames.map(encodeResponse))), [...frames, 0]);
  }
});

test('a batch of any size is encoded like its frames', (t) => {
  const random = seededRandom(t);
  const frames = Array.from({ length: 2000 }, () => randomFrame(random));
  assert.ok(encodeAll(frames, RESPONSES).equals(Buffer.concat(frames.map((frame) => encode(frame, RESPONSES)))));
});

test('random and mutated bytes give frames or are malformed, in any chunks', (t) => {
  const random = seededRandom(t);
  const tail = Buffer.alloc(20_000, 'k'); // longer than any frame
  for (let round = 0; round < 1500; round++) {
    let bytes = random(10) ? Buffer.concat([0, 1].map(() => encodeResponse(randomFrame(random)))) : randomBytes(random, 60);
    for (let edits = 1 + random(3); edits > 0; edits--) {
      const at = random(1 + Math.min(bytes.length, random(3) ? 40 : Infinity));
      const inserted = Buffer.from([[0], [10], [255], []][random(6)] ?? [random(256)]);
      bytes = Buffer.concat([bytes.subarray(0, at), inserted, bytes.subarray(at + ([0, 2, Infinity][random(6)] ?? 1))]);
    }
    receiveInAnyChunks(random, random(2) ? bytes : Buffer.concat([bytes, tail]));
  }
});
