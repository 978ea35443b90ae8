// Tests Client.lockAll.
'use strict';

const assert = require('node:assert/strict');
const test = require('node:test');
const { setImmediate: turn } = require('node:timers/promises');
const { FakeServer } = require('../testing');
const { open, serve, until } = require('./helpers');

const wait = 60_000;

function setUp(t) {
  const server = new FakeServer();
  t.after(() => server.close());
  return { server, client: server.client(), heldKeys: () => server.holders().map(({ key }) => key) };
}

test('keys are acquired once each, in the order of their UTF-8 bytes', async (t) => {
  const { server, client, heldKeys } = setUp(t);
  const set = await client.lockAll(['\u{1f512}', '\uff5e', 'a', 'Z', 'a'], { value: 'v' });
  assert.deepEqual(heldKeys(), ['Z', 'a', '\uff5e', '\u{1f512}']);
  assert.deepEqual([...set.tokens], server.holders().map(({ key, token }) => [key, token]));
  assert.ok(server.holders().every(({ value }) => String(value) === 'v'));
  assert.equal(JSON.parse(JSON.stringify(set)).tokens.a, String(set.tokens.get('a')));
  await set.renew({ lease: 5000 });
  assert.ok(set.held && set.remaining <= 5000);
  assert.deepEqual([await set.release(), set.held, set.signal.aborted, heldKeys()], [true, false, false, []]);
  assert.throws(set.check, { code: 'LOQUET_LOST' });
});

test('invalid keys are refused before any is acquired', async (t) => {
  const { client, heldKeys } = setUp(t);
  const many = Array.from({ length: 65 }, (_, number) => `k${number}`);
  for (const keys of [[], 'ab', null, many, ['a', 1]]) {
    await assert.rejects(client.lockAll(keys), { code: 'LOQUET_INVALID' });
  }
  await assert.rejects(client.lockAll(['a', 'b\n']), { code: 'LOQUET_INVALID', key: 'b\n' });
  assert.deepEqual(heldKeys(), []);
  assert.equal((await client.lockAll(new Set(many.slice(1)))).tokens.size, 64);
});

test('any failure releases the keys that were acquired', async (t) => {
  const { server, client, heldKeys } = setUp(t);
  const stop = new AbortController();
  server.hold('c');
  await assert.rejects(client.lockAll(['a', 'b', 'c', 'd']), { code: 'LOQUET_HELD', key: 'c' });
  assert.deepEqual(heldKeys(), ['c']);
  for (const [interrupt, error, signal] of [
    [() => stop.abort(), { name: 'AbortError' }, stop.signal],
    [() => server.expire('a'), { code: 'LOQUET_LOST', key: 'a' }],
    [() => client.close(), { code: 'LOQUET_CLOSED', key: 'c' }],
  ]) {
    const failing = assert.rejects(client.lockAll(['a', 'b', 'c'], { wait, signal }), error);
    await until(() => server.waiters('c') === 1);
    await Promise.all([failing, interrupt()]);
    assert.deepEqual([heldKeys(), server.waiters('c')], [['c'], 0]);
  }
});

test('the loss of one key is the loss of the set, and the others stay held until the release', async (t) => {
  const { server, client, heldKeys } = setUp(t);
  const set = await client.lockAll(['a', 'b', 'c']);
  server.expire('b');
  server.expire('a');
  await turn();
  assert.deepEqual([set.held, set.remaining, set.signal.reason.key, heldKeys()], [false, 0, 'b', ['c']]);
  assert.throws(set.check, { code: 'LOQUET_LOST', key: 'b' });
  await assert.rejects(set[Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose')](), { code: 'LOQUET_LOST', key: 'b' });
  await assert.rejects(set.release(), { code: 'LOQUET_LOST', key: 'b' });
  assert.deepEqual(heldKeys(), []);
});

test('the fake server replaces or ends the links of an attempt whose response is lost', async (t) => {
  const { server, client, heldKeys } = setUp(t);
  const keys = ['a', 'b', 'c'];
  server.loseNextResponse();
  const set = await client.lockAll(keys, { wait });
  assert.deepEqual(new Map(server.holders().map(({ key, token }) => [key, token])), set.tokens);
  await set.release();
  const other = server.hold('a');
  server.loseNextResponse();
  const queued = client.lockAll(keys, { wait });
  await until(() => server.waiters('a') === 1);
  assert.deepEqual(heldKeys(), ['a']);
  other.release();
  await (await queued).release();
  for (const [plan, code] of [
    [() => server.loseNextResponse(), 'LOQUET_UNKNOWN'], [() => server.failNextAcquire('unknown'), 'LOQUET_UNKNOWN'],
    [() => server.failNextAcquire('busy'), 'LOQUET_BUSY'],
  ]) {
    plan();
    await assert.rejects(client.lockAll(keys), { code, key: 'a' });
    await until(() => heldKeys().length === 0);
  }
});

test('linked keys have their own events and tokens, and a failure names its key', async (t) => {
  const { client: other, endpoints } = await serve(t);
  const events = [];
  const client = open(t, { endpoints, onEvent: ({ kind, key, token }) => key && events.push([kind, key, token]) });
  const { tokens } = await client.lockAll(['a', 'b', 'c']);
  assert.deepEqual(events.splice(0), [...tokens].map((entry) => ['acquired', ...entry]));
  await other.acquire('y');
  await assert.rejects(client.lockAll(['w', 'x', 'y', 'z']), { code: 'LOQUET_HELD', key: 'y' });
  await until(() => events.length === 5);
  assert.deepEqual(events.map(([kind, key]) => `${kind} ${key}`),
    ['acquired w', 'acquired x', 'acquire_failed y', 'released w', 'released x']);
});
