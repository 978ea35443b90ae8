// Tests the thread that renews while the event loop is blocked. The conformance suite has its rules, with scripted servers.
'use strict';

const assert = require('node:assert/strict');
const fs = require('node:fs');
const test = require('node:test');
const { Slot } = require('../lib/stand-in-slot');
const { certify, folder, serve, serveTls, start } = require('./helpers');

/** Returns an expression that loads a module in a program. */
const load = (name) => `require(${JSON.stringify(require.resolve(name))})`;

/** Runs a program that has `Client` and the exports of long-steps.js. `limits` replace those of the package. */
function program(t, endpoints, text, { flags = [], env, limits = {} } = {}) {
  const source = `Object.assign(${load('../lib/limits')}, ${JSON.stringify(limits)});
    const { LEASE, TRUSTED, elapse, blockUntil, step, job } = ${load('./long-steps')}, { Client } = ${load('..')};
    (async () => { ${text} })();`;
  return start(t, process.execPath, [...flags, '-e', source], { env: { LOQUET_ENDPOINTS: endpoints, ...env } });
}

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
  const child = program(t, (await serve(t)).endpoints, `const client = new Client();
    const keys = Array.from({ length: 1500 }, (_, index) => String(index).padEnd(index % 340, '€'));
    const locks = await Promise.all(keys.map((key) => client.acquire(key, { lease: LEASE })));
    await client.scheduled('job', { oncePer: 60_000, at: 'any', lease: LEASE }, (lock) => {
      step(lock, ...locks);
      console.log('kept');
    });
    console.log(String((await Promise.all(locks.map((lock) => lock.release()))).every(Boolean)));`);
  assert.equal(await child.succeeds(), 'kept\ntrue\n');
});

test('a forced release during a step is a certain loss', async (t) => {
  const { client, endpoints } = await serve(t);
  const child = program(t, endpoints, `await new Client().using('k', { lease: LEASE }, (lock) => {
    fs.writeSync(1, lock.token + '\\n');
    blockUntil(() => step(lock));
  }).catch((error) => console.log(error.certain))`);
  await client.release('k', (await child.waitForOutput(/\d+\n/))[0]);
  assert.match(await child.succeeds(), /^\d+\ntrue\n$/);
});

test('a loss says that the thread has failed too', async (t) => {
  const { endpoints, server } = await serve(t);
  const child = program(t, endpoints, `await job(new Client(), () => {
    process.kill(${server.pid}, 'SIGKILL');
    elapse(LEASE / 2);
    blockUntil(() => ${load('../lib/stand-in-slot')}.pages[0].overdue[0]);
    elapse(LEASE / 2);
  });
  process.exit();`);
  assert.match(await child.succeeds(), /blocked for \d.*; the thread .* reached no server/);
});

test('a shortened lease is kept, and a minimum hold is not prolonged', async (t) => {
  const child = program(t, (await serve(t)).endpoints, `const client = new Client();
    const shortened = await client.acquire('short', { lease: 250_000 });
    const floor = await client.acquire('floor', { lease: LEASE, keepAtLeast: 250_000 });
    await shortened.renew({ lease: LEASE });
    step(shortened, floor);
    console.log([shortened, floor].map(({ held, remaining }) => held && remaining <= TRUSTED).join());`);
  assert.equal(await child.succeeds(), 'true,true\n');
});

test('all clients share one thread, which only a renewed lock starts, and which preloads nothing', async (t) => {
  const { endpoints } = await serve(t);
  const preload = `${folder()}/preload.js`;
  fs.writeFileSync(preload, "require('fs').writeSync(1, 'preloaded\\n')");
  const child = program(t, endpoints, `let threads = 0;
    process.on('worker', () => threads++);
    await new Client().acquire('manual', { renew: false });
    await new Client().election('leader').campaign('');
    await new (${load('../testing')}.FakeServer)().client().acquire('fake');
    await new Promise(setImmediate);
    console.log('threads: ' + threads);
    for (let count = 0; count < 20; count++) await new Client().using('k', () => {});
    await job(new Client());
    console.log('threads: ' + threads);`, { env: { NODE_OPTIONS: `--require=${preload}` } });
  assert.equal(await child.succeeds(), 'preloaded\nthreads: 0\nkept\nthreads: 1\n');
});

test('an unused thread ends, and the next lock starts another', async (t) => {
  const child = program(t, (await serve(t)).endpoints, `
    const client = new Client(), alive = setTimeout(() => {}, 60_000);
    const ended = events.once(process, 'worker').then(([worker]) => events.once(worker, 'exit'));
    await client.using('k', () => {});
    await ended;
    clearTimeout(alive);
    await job(client);`, { limits: { STAND_IN_REFRESH_MS: 50, STAND_IN_IDLE_MS: 50 } });
  assert.equal(await child.succeeds(), 'kept\n');
});

test('the thread ends soon after its last client has closed, and not before', async (t) => {
  const child = program(t, (await serve(t)).endpoints, `const alive = setTimeout(() => {}, 600_000);
    let threads = 0;
    const ended = events.once(process, 'worker').then(([worker]) => events.once(worker, 'exit'));
    process.on('worker', () => threads++);
    const [first, last] = [new Client(), new Client()];
    for (const client of [first, last]) await client.using('k', () => {});
    await first.close();
    await timers.promises.setTimeout(50); // The timers that would end the thread are due earlier.
    await timers.promises.setTimeout(50);
    await job(last);
    await last.close();
    await ended;
    clearTimeout(alive);
    console.log('threads: ' + threads);`,
  { limits: { STAND_IN_REFRESH_MS: 20, STAND_IN_CLOSED_MS: 20, STAND_IN_IDLE_MS: 600_000 } });
  assert.equal(await child.succeeds(), 'kept\nthreads: 1\n');
});

for (const [how, failing] of Object.entries({
  'at once': 'throw new Error("EMFILE")',
  'later': 'return new Worker("throw new Error()", options).on("exit", () => (hasEnded = true))',
})) {
  for (const [cause, limits, retry] of [
    ['the next lock', { STAND_IN_REFRESH_MS: 600_000 }, "await new Client().using('next', () => {})"],
    ['a timer', { STAND_IN_REFRESH_MS: 20 }, 'while (starts < 2) await timers.promises.setTimeout(5)'],
  ]) {
    test(`after a start that fails ${how}, ${cause} starts a thread for the earlier locks`, async (t) => {
      const child = program(t, (await serve(t)).endpoints, `const { Worker } = worker_threads;
        let starts = 0, hasEnded = ${how === 'at once'};
        worker_threads.Worker = function (source, options) {
          if (++starts === 1) ${failing};
          return new Worker(source, options);
        };
        await job(new Client(), async (lock) => {
          while (!hasEnded) await timers.promises.setTimeout(5);
          ${retry};
          step(lock);
        });`, { limits });
      assert.equal(await child.succeeds(), 'kept\n');
    });
  }
}

test('a thread that never starts is not tried for each lock', async (t) => {
  const child = program(t, (await serve(t)).endpoints, `let starts = 0;
    worker_threads.Worker = function () { throw new Error('start ' + ++starts); };
    const client = new Client();
    await client.using('k', () => elapse(1000));
    for (let count = 0; count < 100; count++) await client.using('k', () => {});
    console.log(String(starts));`);
  const starts = Number(await child.succeeds());
  assert.ok(starts >= 2 && starts < 20, `${starts} starts`);
});

test('in a deleted directory, a loss says why before the blocked loop has heard of the failed start', async (t) => {
  const gone = `${folder()}/gone`;
  fs.mkdirSync(gone);
  const child = program(t, (await serve(t)).endpoints, `const { Worker } = worker_threads;
    // Not every version of Node.js needs the directory.
    worker_threads.Worker = function (_, options) { return new Worker('throw new Error()', options); };
    process.chdir(${JSON.stringify(gone)});
    fs.rmdirSync(process.cwd());
    await job(new Client(), () => elapse(LEASE));`);
  assert.match(await child.succeeds(), /^lock 'k' .* the thread .* cannot run \(the working directory .* deleted\)$/m);
});

test('a loss names a thread that was still starting, and no warning says that it cannot run', async (t) => {
  const child = program(t, (await serve(t)).endpoints, `const { Worker } = worker_threads;
    worker_threads.Worker = function (_, options) { return new Worker('setInterval(() => {}, 1000)', options); };
    await job(new Client(), () => elapse(LEASE));`);
  assert.match(await child.succeeds(), /^lock 'k' .* the thread .* had not started\n$/);
});

test('a thread that starts late renews on time, and with a clock of its own it counts conservatively', async (t) => {
  const { endpoints } = await serve(t);
  const ownClock = 'const real = performance, zero = real.now(); '
    + 'Object.defineProperty(globalThis, "performance", { value: { timeOrigin: 1, now: () => real.now() - zero } });';
  // The thread starts a second after the last heartbeat, so a clock that counts from that heartbeat is a second behind.
  const cases = [['', 'lock.remaining + performance.now() + 2 >= startedAt + TRUSTED'],
    [ownClock, 'lock.remaining <= TRUSTED - 1000']];
  await Promise.all(cases.map(async ([clock, isRight], key) => {
    const child = program(t, endpoints, `const { Worker } = worker_threads, gate = new Int32Array(new SharedArrayBuffer(4));
      worker_threads.Worker = function (source, options) {
        const wait = 'Atomics.wait(require("worker_threads").workerData.gate, 0, 0);';
        return new Worker(wait + '${clock}' + source, { ...options, workerData: { ...options.workerData, gate } });
      };
      const lock = await new Client().acquire('k${key}', { lease: LEASE });
      const unrenewed = lock.remaining + performance.now() + 2, startedAt = performance.now() + 1000;
      blockUntil(() => performance.now() >= startedAt);
      Atomics.store(gate, 0, 1);
      Atomics.notify(gate, 0);
      blockUntil(() => performance.now() + lock.remaining > unrenewed);
      console.log(String(${isRight}));`, { limits: { RENEW_INTERVAL_MAX_MS: 100 } });
    assert.equal(await child.succeeds(), 'true\n', isRight);
  }));
});

test('where threads are forbidden, each loss in a step says so, and the first is logged', async (t) => {
  const flag = ['--permission', '--experimental-permission'].find((name) => process.allowedNodeEnvironmentFlags.has(name));
  const flags = flag ? [flag, '--allow-fs-read=*', '--no-warnings'] : [];
  if (process.allowedNodeEnvironmentFlags.has('--allow-net')) flags.push('--allow-net');
  const child = program(t, (await serve(t)).endpoints, `${flag ? '' : 'worker_threads.Worker = undefined;'}
    const client = new Client({ logger: { info() {}, error() {}, warn: console.log } });
    await client.using('quick', () => console.log('quick'));
    for (let count = 0; count < 2; count++) await job(client, () => elapse(LEASE));`, { flags });
  assert.match(await child.succeeds(),
    /^quick\nloquet: locks are not renewed while .* cannot run \(.+\n(lock .* blocked .* cannot run \(.+\n){2}$/);
});

test('a small address space, in which a thread would abort the process, gets none', async (t) => {
  const source = `new (${load('..')}.Client)()
    .using('k', () => timers.promises.setTimeout(500)).then(() => console.log('done'))`;
  // This is enough for Node.js itself, but not for a thread.
  const kilobytes = parseInt(process.versions.node, 10) >= 26 ? 1600000 : 1200000;
  const child = start(t, 'sh', ['-c', `ulimit -v ${kilobytes}; exec "$@"`, 'sh', process.execPath, '-e', source],
    { env: { LOQUET_ENDPOINTS: (await serve(t)).endpoints } });
  assert.equal(await child.succeeds(), 'done\n');
});

test('the thread trusts the store of the system, and gets the files that have changed', async (t) => {
  const dir = certify(folder(), '--client', 'web=*', '--client', 'idle=other/*');
  const [web, idle] = ['web', 'idle'].map((name) => (
    ['cert', 'key'].map((part) => fs.readFileSync(`${dir}/${name}/${part}.pem`)).join('\n')));
  const env = { LOQUET_TLS_CERT: `${dir}/current.pem`, SSL_CERT_FILE: `${dir}/ca.pem`, WITHOUT_RIGHTS: idle };
  fs.writeFileSync(env.LOQUET_TLS_CERT, web);
  const { endpoints, server } = await serveTls(t, dir);
  const child = program(t, endpoints, `await job(new Client(), async (lock) => {
    step(lock);
    console.log('kept');
    fs.writeFileSync(process.env.LOQUET_TLS_CERT, process.env.WITHOUT_RIGHTS);
    await timers.promises.setTimeout(100); // The timer that rereads the file is due earlier.
    elapse(LEASE / 2);
    blockUntil(() => fs.existsSync(${JSON.stringify(`${dir}/denied`)}));
    elapse(LEASE / 2);
  });`, { env, limits: { STAND_IN_REFRESH_MS: 50 } });
  await server.waitForOutput(/name=idle .*right=/);
  fs.writeFileSync(`${dir}/denied`, '');
  assert.match(await child.succeeds(), /^kept\n.*reached no server that would renew it\n$/);
});
