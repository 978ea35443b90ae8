// Tests the logger, the event hook and the diagnostics channel.
'use strict';

const assert = require('node:assert/strict');
const { AsyncLocalStorage } = require('node:async_hooks');
const diagnostics = require('node:diagnostics_channel');
const test = require('node:test');
const { Client } = require('..');
const { FakeServer } = require('../testing');
const { open, serve, start, until } = require('./helpers');
const { findLoquetd } = require('./programs');

function recorder() {
  const lines = [];
  const events = [];
  const logger = Object.fromEntries(['info', 'warn', 'error']
    .map((level) => [level, (text) => lines.push(`${level} ${text}`)]));
  return { lines, events, options: { logger, onEvent: (event) => events.push(event) } };
}

function fake(t) {
  const server = new FakeServer();
  t.after(() => server.close());
  return server;
}

test('the hook and the channel receive every event with its fields', async (t) => {
  const { events, lines, options } = recorder();
  const published = [];
  const subscriber = (event) => published.push(event);
  diagnostics.subscribe('loquet', subscriber);
  t.after(() => diagnostics.unsubscribe('loquet', subscriber));
  const client = fake(t).client(options);
  const lock = await client.acquire('k');
  await client.tryAcquire('k');
  await lock.renew();
  await Promise.all([lock.release(), lock.release()]);
  await client.close();
  await until(() => events.at(-1).kind === 'disconnected');
  assert.deepEqual(events.map(({ kind, ...fields }) => [kind, Object.keys(fields).join(' ')]), [
    ['connected', 'server'],
    ['acquired', 'key token server duration'],
    ['acquire_failed', 'key server duration error'],
    ['renewed', 'key token server duration'],
    ['released', 'key token server duration'],
    ['disconnected', 'server'],
  ]);
  assert.equal(events[2].error.code, 'LOQUET_HELD');
  assert.equal(JSON.parse(JSON.stringify(events))[1].token, String(lock.token));
  assert.deepEqual([published, lines], [events, []]);
});

test('acquire and release events run in the context of the call', async (t) => {
  const { endpoints } = await serve(t);
  const storage = new AsyncLocalStorage();
  const seen = [];
  const onEvent = ({ kind, key }) => key && seen.push(`${kind} ${key} ${storage.getStore()}`);
  const client = open(t, { endpoints, onEvent });
  await Promise.all(['a', 'b'].map((key) => storage.run(key, () => client.using(key, () => {}))));
  assert.deepEqual(seen.filter((text) => !text.startsWith('renew')).sort(),
    ['acquired a a', 'acquired b b', 'released a a', 'released b b']);
});

test('a loss is reported in the context of its acquire, and no other context is used or kept', async (t) => {
  const { endpoints } = await serve(t);
  const child = start(t, process.execPath, ['--expose-gc', '-e', `(async () => {
    require('node:dns'); // Node.js itself keeps the context that loads this module.
    const storage = new async_hooks.AsyncLocalStorage();
    const seen = new Set();
    const note = (what) => seen.add(what + ':' + storage.getStore()?.name);
    globalThis.registry = new FinalizationRegistry(() => seen.add('collected'));
    let client;
    await new Promise((resolve) => storage.run({ name: 'first' }, () => {
      registry.register(storage.getStore());
      client = new (require('..').Client)({ endpoints: '${endpoints}', onEvent: ({ kind }) => note(kind) });
      client.using('a', { wait: 60_000 }, () => {}).then(resolve);
    }));
    await storage.run({ name: 'second' }, () => client.using('b', { lease: 3000 }, async ({ token, signal }) => {
      signal.addEventListener('abort', () => note('abort'));
      await Promise.all([events.once(signal, 'abort'), client.release('b', token)]);
    })).catch(() => {});
    await storage.run({ name: 'third' }, () => client.acquire('c'));
    for (let i = 0; i < 200 && !seen.has('collected'); i++) await new Promise((resolve) => setTimeout(resolve, 5, gc()));
    await storage.run({ name: 'closer' }, () => client.close());
    console.log([...seen].filter((text) => !/^(acquired|released|renewed)/.test(text)).sort().join(' '));
  })()`], { cwd: __dirname });
  assert.equal(await child.succeeds(),
    'abort:second collected connected:undefined disconnected:undefined lost:second lost:third\n');
});

test('a hook or logger that throws, rejects or calls the client harms nothing', async (t) => {
  const server = fake(t);
  const logger = { info: assert.fail, warn: assert.fail, error: assert.fail };
  const hooks = [() => assert.fail(), () => Promise.reject(new Error()), (_, client) => client.who('k')];
  for (const hook of hooks) {
    const client = server.client({ logger, onEvent: (event) => hook(event, client) });
    assert.equal(await client.using('k', (lock) => lock.renew().then(() => 7)), 7);
    await assert.rejects(client.using('k', () => server.expire('k')), { code: 'LOQUET_LOST' });
  }
  assert.throws(() => new Client({ logger: () => {} }), /logger must be/);
  assert.throws(() => new Client({ onEvent: {} }), /onEvent must be/);
});

test('an outage logs one warning and each loss, with escaped keys and no tokens', async (t) => {
  const server = fake(t);
  const { events, lines, options } = recorder();
  const client = server.client(options);
  const locks = await Promise.all(['a\x1b', 'b', 'c'].map((key) => client.acquire(key)));
  server.setAvailable(false);
  await Promise.all(locks.map((lock) => assert.rejects(lock.renew(), { code: 'LOQUET_UNAVAILABLE' })));
  server.expire('a\x1b');
  assert.equal(events.filter(({ kind }) => kind === 'renew_failed').length, 3);
  assert.deepEqual(lines, [
    "warn loquet: 'a\\u001b' was not renewed: 127.0.0.1:7311 has no leader",
    "error loquet: lock 'a\\u001b' is no longer held: its lease expired, or another client released it",
  ]);
});

test('the loss of many locks does not flood the log', async (t) => {
  const { events, lines, options } = recorder();
  const client = fake(t).client(options);
  await Promise.all(Array.from({ length: 100 }, (_, index) => client.acquire(`k${index}`)));
  await client.close();
  assert.deepEqual([events.filter(({ kind }) => kind === 'lost').length, lines.length], [100, 10]);
});

test('a reconnect is logged as information', async (t) => {
  const { server, endpoints } = await serve(t);
  const { lines, options } = recorder();
  const client = open(t, { endpoints, ...options });
  await client.ping();
  server.kill('SIGKILL');
  await until(() => lines.length > 0);
  await start(t, findLoquetd(), ['--in-memory', '--listen', endpoints, '--admin', '']).waitForOutput(/msg=listening/);
  await client.acquire('k', { wait: 60_000 });
  assert.match(lines.join('\n'), /^info loquet: .*connection.*\ninfo loquet: reconnected to 127\.0\.0\.1:\d+$/);
});

test('a loss that a release discovers is reported once', async (t) => {
  const { events, options } = recorder();
  const client = fake(t).client(options);
  await assert.rejects(client.using('k', ({ token }) => client.release('k', token)), { code: 'LOQUET_LOST' });
  assert.deepEqual(events.map(({ kind }) => kind), ['connected', 'acquired', 'lost']);
});

test('only a nested wait for the same key logs a warning', async (t) => {
  const { lines, options } = recorder();
  const client = fake(t).client(options);
  const wait = 60_000;
  await Promise.all([1, 2].map(() => client.using('k', { wait }, () => client.using('other', { wait }, () => {}))));
  await client.using('k', { shared: true }, () => client.using('k', { shared: true, wait }, () => {}));
  assert.deepEqual(lines, []);
  const { inner } = await client.using('k', { shared: true }, () => ({ inner: client.acquire('k', { wait }) }));
  assert.deepEqual(lines, ["warn loquet: waiting for 'k', which is held by this client; locks are not reentrant"]);
  assert.ok((await inner).held);
});
