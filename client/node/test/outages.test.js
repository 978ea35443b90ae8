// Tests background releases, many locks, the maximum hold time and leaks. The conformance suite covers their frames.
'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const net = require('node:net');
const test = require('node:test');
const { Entry, Heap } = require('../lib/heap');
const { HeldLocks } = require('../lib/held-locks');
const { RENEWALS_MAX } = require('../lib/limits');
const { RenewalQueue } = require('../lib/renewal-queue');
const { Session } = require('../lib/testing/session');
const { now } = require('../lib/clock');
const { FakeServer } = require('../testing');
const { open, seededRandom, serve, start, until } = require('./helpers');

function fake(t) {
  const server = new FakeServer();
  t.after(() => server.close());
  return server;
}

// This comes first, because the queue has no limit after a stall, which the other tests may cause.
test('renewals beyond the limit wait, and the earliest expiry goes first', () => {
  const queue = new RenewalQueue();
  const later = now() + 20_000;
  const turns = [];
  for (let i = 0; i < RENEWALS_MAX; i++) queue.enter();
  assert.deepEqual([queue.admits(later), queue.admits(now() + 1000)], [false, true]);
  for (const delay of [2, 0, 1]) queue.wait(later + delay, () => turns.push(delay) && queue.enter());
  queue.leave();
  queue.leave();
  assert.deepEqual(turns, [0, 1]);
  for (let i = 0; i < RENEWALS_MAX; i++) queue.enter();
  assert.equal(queue.admits(now() + 1000), false);
});

test('a key is forgotten with its last lease', () => {
  const locks = new HeldLocks(new AbortController().signal);
  const timers = [0, 1].map(() => new Entry({ key: 'k' }));
  for (const { item } of timers) locks.add(item);
  for (const timer of [timers[0], timers[0]]) locks.delete(timer);
  assert.deepEqual(locks.of('k').map((lease) => lease === timers[1].item), [true]);
  locks.delete(timers[1]);
  assert.equal(locks.size, 0);
});

test('more releases than may be in flight outlast an outage, and can be repeated afterward', async (t) => {
  const server = fake(t);
  const client = server.client();
  const locks = await Promise.all(Array.from({ length: 600 }, (_, i) => client.acquire(`k${i}`, { lease: 200_000 })));
  const token = await (await client.acquire('detached', { lease: 200_000 })).detach();
  server.setAvailable(false);
  const calls = [...locks.map((lock) => lock.release()), client.release('detached', token)];
  await Promise.all(calls.map((call) => assert.rejects(call, /continues in the background/)));
  assert.equal(server.holders().length, 601);
  server.setAvailable(true);
  await until(() => server.holders().length === 0);
  assert.equal(await locks[0].release(), true);
});

test('a resent release succeeds if its first attempt has freed the key', async (t) => {
  const server = fake(t);
  const { write } = Session.prototype;
  await server.client().using('k', async (lock) => { // The end of the block must not report a loss either.
    t.mock.method(Session.prototype, 'write', function loseResponse(bytes) {
      write.call(this.removeAllListeners('data'), bytes);
      process.nextTick(() => this.emit('end'));
    }, { times: 1 });
    assert.deepEqual([await lock.release(), server.holders()], [true, []]);
  });
});

test('releases during and after close outlast an outage, but that of a bare token fails', async (t) => {
  const server = fake(t);
  const client = server.client();
  const [during, after] = await Promise.all(['a', 'b'].map((key) => client.acquire(key, { lease: 200_000 })));
  server.setAvailable(false);
  await Promise.all([assert.rejects(during.release(), /continues in the background/), client.close()]);
  await assert.rejects(after.release(), { code: 'LOQUET_LOST', message: /client was closed/ });
  await assert.rejects(client.release('b', after.token), { code: 'LOQUET_CLOSED' });
  server.setAvailable(true);
  await until(() => server.holders().length === 0);
});

test('a hedge uses an idle connection that responds to a ping, if new ones fail', async (t) => {
  const { port } = await serve(t);
  let carrier; // the connection that carried the release, and will carry the renewal
  const proxy = net.createServer((near) => {
    const far = net.connect(port, '127.0.0.1');
    for (const socket of [near, far]) t.after(() => socket.destroy());
    near.on('error', () => {}).pipe(far.on('error', () => {})).pipe(near);
    near.on('data', (bytes) => bytes.includes('other') && (carrier = near));
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.after(() => proxy.close());
  const client = open(t, `127.0.0.1:${proxy.address().port}`);
  const lock = await client.acquire('k', { lease: 200_000, renew: false });
  await client.using('other', { wait: 30_000 }, () => {}); // A wait has a connection of its own, which then stays idle.
  proxy.removeAllListeners('connection').on('connection', (near) => near.destroy());
  carrier.unpipe();
  await lock.renew();
});

test('a background release does not keep the process alive', async (t) => {
  const { endpoints, server } = await serve(t);
  const child = start(t, process.execPath, ['-e', `const client = new (require('..').Client)('${endpoints}');
    client.acquire('k', { lease: 200_000 }).then((lock) => {
      const timer = setTimeout(() => {}, 60_000);
      process.once('SIGUSR2', () => {
        clearTimeout(timer);
        lock.release().catch((error) => console.log(error.message));
      });
      console.log('held');
    });`], { cwd: __dirname });
  await child.waitForOutput(/held/);
  server.kill('SIGKILL');
  child.kill('SIGUSR2');
  assert.match(await child.succeeds(), /continues in the background/);
});

test('at its maximum hold time every kind of lock is lost, and stays held until it is released', async (t) => {
  const server = fake(t);
  const client = server.client();
  const options = { maxHold: 30 };
  for (const take of [
    () => client.acquire('k', { ...options, shared: true }),
    () => client.acquire('k', { ...options, renew: false }),
    () => client.lockAll(['j', 'k'], options),
    () => client.election('k', options).campaign(''),
    async () => client.adopt('k', await (await client.acquire('k')).detach(), options),
  ]) {
    const lock = await take();
    const { signal } = lock;
    assert.ok(lock.remaining <= 30);
    await until(() => signal.aborted);
    assert.match(signal.reason.message, /maximum hold time/);
    assert.equal(server.holders('k').length, 1);
    await assert.rejects(lock.resign?.() ?? lock.release(), { code: 'LOQUET_LOST', message: /maximum hold time/ });
    assert.deepEqual(server.holders(), []);
  }
  await assert.rejects(client.using('k', options, ({ signal }) => once(signal, 'abort')), /maximum hold time/);
  assert.deepEqual(server.holders(), []);
  for (const maxHold of [0, -1, '1', NaN, Infinity, null]) {
    await assert.rejects(client.acquire('k', { maxHold }), { code: 'LOQUET_INVALID' });
    assert.throws(() => client.election('k', { maxHold }), { code: 'LOQUET_INVALID' });
  }
});

test('a dropped lock, set or leadership is logged once and stays held; others are not logged', async (t) => {
  const child = start(t, process.execPath, ['--expose-gc', '-e', `(async () => {
    const server = new (require('../testing').FakeServer)();
    const lines = [];
    const client = server.client({ logger: { info() {}, warn: (line) => lines.push(line), error() {} } });
    globalThis.kept = [await client.acquire('kept'), (await client.election('leader').campaign('')).resign];
    await (async () => {
      await (await client.acquire('released')).release();
      await client.acquire('unrenewed', { renew: false });
      await client.acquire('a');
      await client.lockAll(['b', 'b2']);
      await client.election('c').campaign('');
    })();
    await client.using('in use', async () => {
      for (let i = 0; i < 10; i++) await new Promise((resolve) => setTimeout(resolve, 5)).then(() => gc());
    });
    console.log(lines.map((line) => /'(.*)' was leaked/.exec(line)[1]).sort().join(), server.holders().length);
  })()`], { cwd: __dirname });
  assert.equal(await child.succeeds(), 'a,b,c 7\n');
});

test('without a logger, the console is warned of a dropped lock, set or leadership that is renewed', async (t) => {
  const { endpoints } = await serve(t);
  const child = start(t, process.execPath, ['--expose-gc', '-e', `(async () => {
    const lines = [];
    console.warn = (line) => lines.push(line);
    const client = new (require('..').Client)({ endpoints: '${endpoints}' });
    const options = { lease: 6000 };
    globalThis.kept = [await client.acquire('kept', options)];
    kept.push((await client.election('leader', options).campaign('')).resign);
    await (async () => {
      await (await client.acquire('released', options)).release();
      await client.acquire('a', options);
      await client.lockAll(['b', 'b2'], options);
      await client.election('c', options).campaign('');
    })();
    for (let i = 0; i < 100 && lines.length < 3; i++) {
      await new Promise((resolve) => setTimeout(resolve, 100));
      gc();
    }
    console.log(lines.map((line) => /'(.*)' was leaked/.exec(line)[1]).sort().join(), await client.tryAcquire('a'));
  })()`], { cwd: __dirname });
  assert.equal(await child.succeeds(), 'a,b,c null\n');
});

test('more locks than may be renewed at once are all renewed', async (t) => {
  const { endpoints } = await serve(t);
  const renewals = new Map();
  const onEvent = ({ kind, key }) => kind === 'renewed' && renewals.set(key, true);
  const client = open(t, { endpoints, onEvent });
  const locks = await Promise.all(Array.from({ length: 3 * RENEWALS_MAX },
    (_, i) => client.acquire(`k${i}`, { lease: 12_000 })));
  await until(() => renewals.size === locks.length);
  assert.ok(locks.every(({ held }) => held));
});

test('a lock takes its watch back some time after it gave way to an observer', async (t) => {
  const { endpoints } = await serve(t, '--max-watches-per-connection', '1');
  const child = start(t, process.execPath, ['-e', `(async () => {
    const path = require.resolve('../lib/limits');
    const limits = require(path);
    require.cache[path].exports = { ...limits, EARLY_NOTICES_LOWERED_MS: 500 };
    const onEvent = ({ kind }) => kind === 'renewed' && onWatch(); // The first event of a watch causes a renewal.
    const client = new (require('..').Client)({ endpoints: '${endpoints}', onEvent });
    const timer = setTimeout(() => process.exit(1), 20_000);
    let onWatch;
    const lock = await client.acquire('k', { lease: 200_000 });
    await new Promise((resolve) => (onWatch = resolve));
    for await (const state of client.election('observed').observe()) break;
    await new Promise((resolve) => (onWatch = resolve));
    await lock.release();
    clearTimeout(timer);
  })()`], { cwd: __dirname });
  await child.succeeds();
});

test('the heap agrees with sorting after any moves and removals', (t) => {
  const random = seededRandom(t);
  const heap = new Heap();
  const entries = Array.from({ length: 50 }, (_, i) => new Entry(i));
  const expected = new Map();
  for (let step = 0; step < 5000; step++) {
    const entry = entries[random(50)];
    const at = random(130);
    if (at >= 100) heap.delete(entry);
    else heap.set(entry, at);
    expected.set(entry.item, at >= 100 ? Infinity : at);
    assert.equal(heap.first?.at ?? Infinity, Math.min(...expected.values()));
    assert.deepEqual(heap.upTo(40).map(({ item }) => item).sort(),
      [...expected.keys()].filter((item) => expected.get(item) <= 40).sort());
  }
});
