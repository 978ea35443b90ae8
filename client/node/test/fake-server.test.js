// Tests the FakeServer of loquet/testing, and compares it with a real server.
'use strict';

const assert = require('node:assert/strict');
const net = require('node:net');
const test = require('node:test');
const { setImmediate: turn } = require('node:timers/promises');
const { Client } = require('..');
const { FakeServer } = require('../testing');
const { open, serve, until } = require('./helpers');

const HOUR = 3_600_000;

function setUp(t) {
  const server = new FakeServer();
  t.after(() => server.close());
  return { server, client: server.client({ name: 'app' }) };
}

/** Replaces the global setTimeout, and returns a function that advances it synchronously. */
function fakeTimers(t) {
  const timers = new Set();
  let time = 0;
  t.mock.method(globalThis, 'clearTimeout', (timer) => timers.delete(timer));
  const real = globalThis.setTimeout;
  t.after(() => (globalThis.setTimeout = real));
  globalThis.setTimeout = (callback, ms) => [...timers.add({ callback, at: time + ms })].at(-1);
  return (ms) => {
    const end = time + ms;
    for (;;) {
      const [timer] = [...timers].sort((a, b) => a.at - b.at);
      time = Math.min(timer?.at ?? end, end);
      if (!timer || timer.at > end) return;
      timers.delete(timer);
      timer.callback();
    }
  };
}

test('it hands out real clients, and opens no socket', async (t) => {
  const connect = t.mock.method(net, 'connect', assert.fail);
  const { server, client } = setUp(t);
  assert.ok(client instanceof Client);
  await client.using('k', ({ token }) => assert.deepEqual(server.holders(), [{ key: 'k', token, name: 'app', limit: 1 }]));
  assert.deepEqual([server.holders('k'), connect.mock.callCount()], [[], 0]);
});

test('a long name keeps its last word', async (t) => {
  const { server, client } = setUp(t);
  server.hold('k', { name: `${'a'.repeat(190)} UTC+0100` });
  assert.equal((await client.who('k')).holder.name, `${'a'.repeat(181)} UTC+0100`);
});

test('a key that the test holds is refused, and passes to the first waiter', async (t) => {
  const { server, client } = setUp(t);
  const hold = server.hold('k', { name: 'rival' });
  assert.throws(() => server.hold('k'), { code: 'LOQUET_HELD' });
  await assert.rejects(client.acquire('k'), { code: 'LOQUET_HELD', message: /held by rival/ });
  const waiting = client.acquire('k', { wait: HOUR });
  await turn();
  assert.equal(server.waiters('k'), 1);
  hold.release();
  assert.ok((await waiting).token > hold.token);
});

test('a holder learns of an expiry or a forced release before the call returns', async (t) => {
  const { server, client } = setUp(t);
  for (const end of ['expire', 'forceRelease']) {
    await assert.rejects(client.using('k', ({ signal }) => {
      assert.deepEqual([server[end]('k'), signal.aborted], [1, true]);
    }), (error) => error.code === 'LOQUET_LOST' && error.certain && !error.cause);
  }
  assert.equal(server.expire('k'), 0);
});

test('an injected failure affects one acquire', async (t) => {
  const { server, client } = setUp(t);
  const hold = server.hold('taken');
  const bystander = client.acquire('taken', { wait: HOUR });
  await turn();
  server.failNextAcquire('unknown');
  server.failNextAcquire('busy');
  await assert.rejects(client.acquire('k', { wait: HOUR }), { code: 'LOQUET_UNKNOWN', key: 'k' });
  await assert.rejects(client.acquire('k'), { code: 'LOQUET_BUSY', key: 'k' });
  hold.release();
  await Promise.all([client.acquire('k'), bystander]);
  assert.throws(() => server.failNextAcquire('held'), { code: 'LOQUET_INVALID' });
});

test('in an outage calls fail, and waits continue until it ends', async (t) => {
  const { server, client } = setUp(t);
  const lock = await client.acquire('k');
  const waiting = client.acquire('k', { wait: HOUR });
  await turn();
  server.setAvailable(false);
  for (const call of [client.tryAcquire('other'), client.who('k'), client.ping(), lock.release()]) {
    await assert.rejects(call, { code: 'LOQUET_UNAVAILABLE' });
  }
  server.setAvailable(true);
  assert.ok(await lock.release());
  assert.ok((await waiting).held);
});

test('leases expire in real time', async (t) => {
  const { server, client } = setUp(t);
  server.hold('k', { lease: 1000 });
  assert.ok((await client.acquire('k', { wait: 60_000 })).held);
});

test('fake time counts toward the maximum hold time', async (t) => {
  const advance = fakeTimers(t);
  const lock = await setUp(t).client.acquire('k', { maxHold: HOUR });
  advance(HOUR - 1);
  await turn();
  assert.ok(lock.held);
  advance(1);
  await turn();
  assert.throws(lock.check, /maximum hold time/);
});

test('fake time ends waits and leases, but not a lock that is being renewed', async (t) => {
  const advance = fakeTimers(t);
  const { server, client } = setUp(t);
  const [renewed, plain] = await Promise.all([client.acquire('a'), client.acquire('b', { lease: 200_000, renew: false })]);
  const [refused, granted] = ['a', 'b'].map((key) => server.client().acquire(key, { wait: HOUR }));
  advance(HOUR);
  await assert.rejects(refused, { code: 'LOQUET_HELD' });
  assert.deepEqual([renewed.held, plain.held, (await granted).held], [true, false, true]);
  server.setAvailable(false);
  const unavailable = client.acquire('c', { wait: HOUR });
  advance(HOUR);
  assert.equal(renewed.signal.reason.certain, false);
  await assert.rejects(unavailable, { code: 'LOQUET_UNAVAILABLE' });
});

test('one wait in fake time covers several keys', async (t) => {
  const advance = fakeTimers(t);
  const { server, client } = setUp(t);
  const [first] = ['a', 'b'].map((key) => server.hold(key));
  const waiting = client.lockAll(['a', 'b'], { wait: HOUR });
  await turn();
  advance(HOUR / 2);
  first.release();
  await turn();
  advance(HOUR / 2);
  await assert.rejects(waiting, { code: 'LOQUET_HELD', key: 'b' });
});

test('a waiter keeps a grant that it got during a jump in fake time', async (t) => {
  const advance = fakeTimers(t);
  const { server, client } = setUp(t);
  server.hold('k', { lease: 200_000 });
  const waiting = client.acquire('k', { wait: HOUR, lease: 200_000, renew: false });
  await turn();
  advance(HOUR / 2);
  const lock = await waiting;
  assert.deepEqual(server.holders('k').map(({ token }) => token), [lock.token]);
  advance(200_000);
  assert.deepEqual([server.holders('k'), lock.held], [[], false]);
});

test('fake time ends a lease once its lock is no longer renewed', async (t) => {
  const advance = fakeTimers(t);
  const { server, client } = setUp(t);
  const [detached] = await Promise.all(['detached', 'closed'].map((key) => client.acquire(key, { lease: 200_000 })));
  advance(HOUR);
  await detached.detach();
  await client.close();
  assert.equal(server.holders().length, 2);
  advance(200_000);
  assert.deepEqual(server.holders(), []);
});

test('an expiry does not miss a grant on its way', async (t) => {
  const { server, client } = setUp(t);
  const hold = server.hold('k');
  const waiting = client.acquire('k', { wait: HOUR });
  await turn();
  hold.release();
  assert.equal(server.expire('k'), 1);
  await assert.rejects(waiting, { code: 'LOQUET_UNKNOWN' });
});

/** Applies operations to one server, and describes the results without times or absolute tokens. */
class Run {
  /** One entry per acquire, with its `lock` or `error` once it has settled. */
  calls = [];

  constructor(clients) {
    this.clients = clients;
    this.observed = {};
    for (const key of ['a', 'b']) this.observe(key).catch((error) => (this.observed[key] = error));
  }

  async observe(key) {
    for await (const state of this.clients[1].election(key).observe()) this.observed[key] = state;
  }

  /** Reads the leader, and waits until the observer agrees. */
  async leader(key) {
    const describe = (state) => [state?.holders, state?.leader?.name, state?.leader?.text].join();
    const read = describe(await this.clients[2].election(key).leader());
    await until(() => describe(this.observed[key]) === read);
    return read;
  }

  async acquire({ client, key, size, wait, value }) {
    const call = { key, stop: new AbortController() };
    this.calls.push(call);
    const options = { ...size, wait, value, lease: 200_000, renew: false, signal: call.stop.signal };
    call.done = this.clients[client].acquire(key, options)
      .then((lock) => (call.lock = lock), (error) => (call.error = error.code));
    if (wait === 0) await call.done;
  }

  async abort({ call }) {
    this.calls.at(call)?.stop.abort();
    await this.calls.at(call)?.done;
  }

  release({ call }) {
    return this.calls.at(call)?.lock?.release();
  }

  renew({ call, lease }) {
    return this.calls.at(call)?.lock?.renew({ lease });
  }

  steal({ call, client }) {
    const lock = this.calls.at(call)?.lock;
    return lock && this.clients[client].release(lock.key, lock.token);
  }

  /** Waits until every unsettled acquire is queued on the server, and returns the state of the key. */
  settled(key) {
    return until(async () => {
      const pending = () => this.calls.filter((call) => call.key === key && !call.lock && !call.error).length;
      const before = pending();
      const { holder, holders, waiters } = await this.clients[0].who(key);
      const { name, limit, slots, items } = holder ?? {};
      return waiters === before && before === pending() && { name, limit, slots, items, holders, waiters };
    });
  }

  async apply(operation) {
    const result = await Promise.resolve(this[operation.name](operation)).catch((error) => error.code);
    const states = [await this.settled('a'), await this.settled('b'), await this.leader('a'), await this.leader('b')];
    const tokens = this.calls.map(({ lock }) => lock?.token);
    const rank = (token) => tokens.filter((other) => other < token).length;
    const calls = this.calls.map(({ lock, error }) => (lock ? [rank(lock.token), lock.held, lock.slots] : error));
    return { result, states, calls };
  }
}

for (const seed of [0, 1, 2].map((offset) => Number(process.env.LQ_SEED || 1) + offset)) {
  test(`random operations have the same results as on a real server (LQ_SEED=${seed})`, async (t) => {
    const { endpoints } = await serve(t);
    const { server } = setUp(t);
    const names = ['x', 'y', 'z'];
    const real = new Run(names.map((name) => open(t, { endpoints, name })));
    const fake = new Run(names.map((name) => server.client({ name })));
    let state = seed;
    const pick = (...choices) => choices[(state = state * 48_271 % 2_147_483_647) % choices.length];
    const hasEnoughGrants = () => real.calls.filter(({ lock }) => lock).length > 10;
    for (let step = 0; step < 150 || !hasEnoughGrants(); step++) {
      assert.ok(step < 1500, 'the sequence granted too few locks');
      const operation = {
        name: pick('acquire', 'acquire', 'acquire', 'release', 'release', 'steal', 'abort', 'renew'),
        client: pick(0, 1, 2),
        key: pick('a', 'b'),
        size: pick(...[1, 2, 3, 65_535].map((limit) => ({ limit })), { pool: 3 }, { pool: 3, count: 2 }, { pool: 5 },
          { pool: ['p', 'q'] }, { pool: ['p', 'q', 'r', 's'], count: 2 }),
        value: pick('', `step\n${step}`),
        wait: pick(0, HOUR, HOUR),
        lease: pick(150_000, 250_000, 2 * HOUR),
        // Mostly choose a call that holds a lock, so that the queues keep moving.
        call: pick(-1, -2, -3, ...real.calls.flatMap(({ lock }, index) => (lock?.held ? [index] : []))),
      };
      assert.deepEqual(await fake.apply(operation), await real.apply(operation), JSON.stringify({ step, ...operation }));
    }
  });
}

test('keepAtLeast outlasts failed work, is no loss, and follows fake timers', async (t) => {
  const { server } = setUp(t);
  const kinds = [];
  const client = server.client({ onEvent: ({ key, kind }) => key && kinds.push(kind) });
  const advance = fakeTimers(t);
  await assert.rejects(client.using('k', { keepAtLeast: 60_000 }, () => {
    advance(20_000);
    throw new RangeError();
  }), RangeError);
  advance(39_000);
  await turn();
  assert.equal(server.holders('k').length, 1);
  advance(1000);
  assert.deepEqual(server.holders('k'), []);
  assert.deepEqual(kinds, ['acquired', 'released']);
});

test('keepAtLeast does not apply to work that never starts, to elections or to adopted locks', async (t) => {
  const { server } = setUp(t);
  const stop = new AbortController();
  const client = server.client({ onEvent: ({ kind }) => kind === 'acquired' && stop.abort() });
  await assert.rejects(client.using('k', { keepAtLeast: HOUR, signal: stop.signal }, assert.fail), { name: 'AbortError' });
  assert.deepEqual(server.holders('k'), []);
  assert.throws(() => client.election('k', { keepAtLeast: HOUR }), /keepAtLeast/);
  await assert.rejects(client.adopt('k', 1n, { keepAtLeast: HOUR }), /keepAtLeast/);
});
