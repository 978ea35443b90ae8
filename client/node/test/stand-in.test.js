// Tests the thread that renews while the event loop is blocked. The conformance suite has its rules, with scripted servers.
'use strict';

const assert = require('node:assert/strict');
const fs = require('node:fs');
const test = require('node:test');
const { Slot } = require('../lib/stand-in-slot');
const { block, certify, folder, serve, serveTls, start } = require('./helpers');

const LEASE = 2000;
const STEP = LEASE + 200;

/** Runs a program that has `Client`, `block` and `job`, which holds a lock through a step that outlasts its lease. */
function program(t, endpoints, text, { flags = [], env } = {}) {
  const source = `const { Client } = require(${JSON.stringify(require.resolve('..'))}); ${block}
    const job = (client, key = 'k') => client.using(key, { lease: ${LEASE} }, () => block(${STEP}))
      .then(() => console.log('kept'), (error) => console.log(error.message));
    (async () => { ${text} })();`;
  return start(t, process.execPath, [...flags, '-e', source], { env: { LOQUET_ENDPOINTS: endpoints, ...env } });
}

// This comes first, so that it gets a new page, which no thread reads.
test('a late result counts neither for the next lock in its slot nor for another lease', () => {
  let page;
  const take = () => Slot.take(0, { key: 'k'.repeat(50), token: 1n }, (added) => (page = added));
  const describe = (slot, lease) => slot.describe(lease, 0n, { renewAt: 0, endsAt: 0 }, 0);
  for (const change of [(slot) => describe(slot, 1000), (slot) => describe((slot.free(), take()), 2000)]) {
    const slot = take();
    describe(slot, 2000);
    const index = page.version.findIndex((version) => version % 2 === 1);
    const version = page.version[index];
    const report = () => (page.confirmed[index] = page.notHeld[index] = version);
    report();
    assert.deepEqual([slot.renewedAt, slot.isNotHeld], [0, true]);
    change(slot);
    report();
    assert.deepEqual([slot.renewedAt, slot.isNotHeld], [undefined, false]);
    slot.free();
  }
});

test('check() sees the renewals without yielding, for many locks, long keys and a scheduled job', async (t) => {
  const { client } = await serve(t);
  const keys = Array.from({ length: 1500 }, (_, index) => String(index).padEnd(index % 340, '€'));
  const locks = await Promise.all(keys.map((key) => client.acquire(key, { lease: 2 * LEASE })));
  await client.scheduled('job', { oncePer: 60_000, at: 'any', lease: 2 * LEASE }, (lock) => {
    for (const end = performance.now() + 2 * STEP; performance.now() < end; block(50)) {
      for (const { check } of [lock, ...locks]) check();
    }
  });
  assert.ok((await Promise.all(locks.map((lock) => lock.release()))).every(Boolean));
});

test('a forced release during a step is a certain loss', async (t) => {
  const { client, endpoints } = await serve(t);
  const child = program(t, endpoints, `await new Client().using('k', { lease: 3000 }, ({ token, check }) => {
    require('fs').writeSync(1, token + '\\n');
    for (let steps = 0; steps < 1000; steps++, block(20)) check();
  }).catch((error) => console.log(error.certain))`);
  await client.release('k', (await child.waitForOutput(/\d+\n/))[0]);
  assert.match(await child.succeeds(), /^\d+\ntrue\n$/);
});

test('a loss says that the thread has failed too', async (t) => {
  const { client, server } = await serve(t);
  const lock = await client.acquire('k', { lease: LEASE });
  server.kill('SIGKILL');
  block(STEP);
  assert.throws(lock.check, /blocked for \d.*; the thread .* reached no server/);
});

test('a shortened lease is kept, and a minimum hold is not prolonged', async (t) => {
  const { client } = await serve(t);
  const shortened = await client.acquire('short', { lease: 200_000 });
  const floor = await client.acquire('floor', { lease: LEASE, keepAtLeast: 3000 });
  await shortened.renew({ lease: LEASE });
  block(3500);
  for (const lock of [shortened, floor]) assert.ok(lock.held && lock.remaining < LEASE, lock.key);
});

test('all clients share one thread, which only a renewed lock starts, and which preloads nothing', async (t) => {
  const { endpoints } = await serve(t);
  const preload = `${folder()}/preload.js`;
  fs.writeFileSync(preload, "require('fs').writeSync(1, 'preloaded\\n')");
  const child = program(t, endpoints, `let threads = 0;
    process.on('worker', () => threads++);
    await new Client().acquire('manual', { renew: false });
    await new Client().election('leader').campaign('');
    await new (require(${JSON.stringify(require.resolve('../testing'))}).FakeServer)().client().acquire('fake');
    await new Promise(setImmediate);
    console.log('threads: ' + threads);
    for (let count = 0; count < 20; count++) await new Client().using('k', () => {});
    await job(new Client());
    console.log('threads: ' + threads);`, { env: { NODE_OPTIONS: `--require=${preload}` } });
  assert.equal(await child.succeeds(), 'preloaded\nthreads: 0\nkept\nthreads: 1\n');
});

/** Shortens the thread's periods. */
const HURRY = `Object.assign(require(${JSON.stringify(require.resolve('../lib/limits'))}),
  { STAND_IN_REFRESH_MS: 50, STAND_IN_IDLE_MS: 50 });`;

test('an unused thread ends, and the next lock starts another', async (t) => {
  const child = program(t, (await serve(t)).endpoints, `${HURRY}
    const client = new Client(), alive = setTimeout(() => {}, 60_000);
    const [[worker]] = await Promise.all([events.once(process, 'worker'), client.using('k', () => {})]);
    await events.once(worker, 'exit');
    clearTimeout(alive);
    await job(client);`);
  assert.equal(await child.succeeds(), 'kept\n');
});

test('a thread that starts late renews on time, and with a clock of its own it counts conservatively', async (t) => {
  const { endpoints } = await serve(t);
  const ownClock = 'const real = performance, zero = real.now(); '
    + 'Object.defineProperty(globalThis, "performance", { value: { timeOrigin: 1, now: () => real.now() - zero } });';
  // A lease of 6 s is relied on for 4.8 s, and due for renewal after 2 s.
  await Promise.all([[3000, '', 4800], [1000, ownClock, 3800]].map(async ([delay, clock, most]) => {
    const child = program(t, endpoints, `const threads = require('worker_threads'), { Worker } = threads;
      threads.Worker = function (source, options) {
        return new Worker('(' + block + ')(${delay}); ${clock}' + source, options);
      };
      const lock = await new Client().acquire('k${delay}', { lease: 6000 });
      block(4900);
      console.log(String(lock.remaining));`);
    const remaining = Number(await child.succeeds());
    assert.ok(remaining > 0 && remaining <= most, `${remaining} ms are left`);
  }));
});

test('where threads are forbidden, the first loss in a step says so', async (t) => {
  const flag = ['--permission', '--experimental-permission'].find((name) => process.allowedNodeEnvironmentFlags.has(name));
  const flags = flag ? [flag, '--allow-fs-read=*', '--no-warnings'] : [];
  if (process.allowedNodeEnvironmentFlags.has('--allow-net')) flags.push('--allow-net');
  const child = program(t, (await serve(t)).endpoints, `${flag ? '' : 'worker_threads.Worker = undefined;'}
    const client = new Client({ logger: { info() {}, error() {}, warn: console.log } });
    await client.using('quick', () => console.log('quick'));
    for (const key of ['a', 'b']) await job(client, key);`, { flags });
  assert.match(await child.succeeds(),
    /^quick\nloquet: locks are not renewed while .* cannot run \(.+\n(lock '.' may no .* blocked for [\d.]+ s\n){2}$/);
});

test('a small address space, in which a thread would abort the process, gets none', async (t) => {
  const source = `new (require(${JSON.stringify(require.resolve('..'))}).Client)()
    .using('k', () => timers.promises.setTimeout(500)).then(() => console.log('done'))`;
  const child = start(t, 'sh', ['-c', 'ulimit -v 1200000; exec "$@"', 'sh', process.execPath, '-e', source],
    { env: { LOQUET_ENDPOINTS: (await serve(t)).endpoints } });
  assert.equal(await child.succeeds(), 'done\n');
});

test('the thread trusts the store of the system, and gets the files that have changed', async (t) => {
  const dir = certify(folder(), '--client', 'web=*', '--client', 'idle=other/*');
  const env = { LOQUET_TLS_CERT: `${dir}/current.pem`, SSL_CERT_FILE: `${dir}/ca.pem` };
  const [web, idle] = ['web', 'idle'].map((name) => (
    ['cert', 'key'].map((part) => fs.readFileSync(`${dir}/${name}/${part}.pem`)).join('\n')));
  fs.writeFileSync(env.LOQUET_TLS_CERT, web);
  const child = program(t, (await serveTls(t, dir)).endpoints, `${HURRY}
    await new Client().using('k', { lease: ${LEASE} }, async ({ check }) => {
      block(${STEP});
      check();
      console.log('kept');
      require('fs').writeFileSync(process.env.LOQUET_TLS_CERT, process.env.WITHOUT_RIGHTS);
      await new Promise((resolve) => setTimeout(resolve, 100));
      block(${STEP});
    }).catch((error) => console.log(error.message));`, { env: { ...env, WITHOUT_RIGHTS: idle } });
  assert.match(await child.succeeds(), /^kept\n.*reached no server that would renew it\n$/);
});
