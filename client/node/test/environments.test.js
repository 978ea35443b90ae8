// Tests the client under fake timers and in other realms, and its objects in JSON and util.inspect.
'use strict';

const assert = require('node:assert/strict');
const dns = require('node:dns');
const fs = require('node:fs');
const { createRequire } = require('node:module');
const path = require('node:path');
const test = require('node:test');
const { inspect } = require('node:util');
const vm = require('node:vm');
const { block, open, serve, start, until } = require('./helpers');
const { findLoquetd } = require('./programs');

/** Replaces every timer with one that never fires, and moves Date, as the most thorough frameworks do. */
const FAKE_TIMERS = `
  const never = () => Object.assign(() => ({ unref() {} }), { clock: {} });
  for (const name of ['setTimeout', 'setInterval', 'setImmediate']) globalThis[name] = timers[name] = never();
  globalThis.queueMicrotask = process.nextTick = never();
  globalThis.performance = { now: () => 0 };
  let wall = 0;
  Date.now = () => (wall += 60_000);`;
const IMPORT = "const { Client } = require('..');";

for (const [order, source] of [['before', FAKE_TIMERS + IMPORT], ['after', IMPORT + FAKE_TIMERS]]) {
  test(`deadlines and renewals use real time if fake timers are installed ${order} the import`, async (t) => {
    const { endpoints, port } = await serve(t);
    const child = start(t, process.execPath, ['-e', `const timers = require('timers'); ${source}
      let onRenewed;
      const client = new Client({ onEvent: ({ kind }) => kind === 'renewed' && onRenewed?.() });
      const refused = new Client('127.0.0.2:${port}').acquire('k', { wait: 200 }).catch((error) => error.code);
      client.using('k', { lease: 9000 }, () => new Promise((resolve) => (onRenewed = resolve)))
        .then(() => refused).then((code) => require('fs').writeSync(1, code));`],
    { cwd: __dirname, env: { LOQUET_ENDPOINTS: endpoints } });
    assert.equal(await child.succeeds(), 'LOQUET_UNAVAILABLE');
  });
}

test('the package runs in a realm without the globals of Node.js, as under jsdom', async (t) => {
  const { endpoints } = await serve(t);
  const context = vm.createContext({ process, AbortController });
  const modules = new Map();
  const load = (file) => {
    if (file.startsWith('node:')) return require(file);
    if (!modules.has(file)) {
      modules.set(file, { exports: {} });
      vm.compileFunction(fs.readFileSync(file, 'utf8'), ['module', 'require'], { parsingContext: context })(
        modules.get(file), (name) => load(createRequire(file).resolve(name)));
    }
    return modules.get(file).exports;
  };
  const { Client } = load(require.resolve('..'));
  const { FakeServer } = load(require.resolve('../testing'));
  context.setTimeout = setTimeout;
  for (const client of [new Client({ endpoints }), new FakeServer().client()]) {
    assert.equal(await client.using('k', { wait: 60_000 }, () => 7), 7);
    await client.close();
  }
});

test('in Deno, an acquire opens /dev/urandom only if that needs no prompt', async (t) => {
  for (const [state, opened] of [['prompt', false], ['granted', true]]) {
    const child = start(t, process.execPath, ['-e', `
      const querySync = ({ name, path }) => ({ state: name === 'read' && path === '/dev/urandom' ? '${state}' : 'denied' });
      globalThis.Deno = { permissions: { querySync } };
      const fs = require('fs'), { openSync } = fs, paths = [];
      fs.openSync = (path, ...rest) => (paths.push(path), openSync(path, ...rest));
      new (require('../testing').FakeServer)().client().using('k', () => console.log(paths.join()));`], { cwd: __dirname });
    assert.equal((await child.succeeds()).includes('/dev/urandom'), opened);
  }
});

test('a closed client leaves nothing that Jest would report as an open handle', async (t) => {
  const child = start(t, process.execPath, ['-e', `const open = new Map();
    const init = (id, type, _, resource) => /loquet|WORKER|PORT/.test(type) && open.set(id, resource);
    async_hooks.createHook({ init, destroy: (id) => open.delete(id) }).enable();
    const client = new (require('..').Client)();
    client.using('k', () => {}).then(() => client.close())
      .then(() => console.log([...open.values()].some((resource) => resource.hasRef?.() ?? true)));`],
  { cwd: __dirname, env: { LOQUET_ENDPOINTS: (await serve(t)).endpoints } });
  assert.equal(await child.succeeds(), 'false\n');
});

test('only builtins.js requires built-in modules, and the ESM entry points import the same ones', () => {
  const lib = path.join(__dirname, '../lib');
  const read = (name) => fs.readFileSync(path.join(lib, name), 'utf8').replace(/const SOURCE = [^`]*`[^`]*`/, '');
  const files = [...fs.readdirSync(lib), ...fs.readdirSync(`${lib}/testing`).map((name) => `testing/${name}`)];
  assert.deepEqual(files.filter((name) => name.endsWith('js') && /require\('[^.]/.test(read(name))), ['builtins.js']);
  assert.deepEqual(read('import-builtins.mjs').match(/'node:\w+'/g), read('builtins.js').match(/'node:\w+'/g));
});

test('locks, errors, holders and clients can be logged', async (t) => {
  const { client, endpoints } = await serve(t);
  const json = (value) => JSON.parse(JSON.stringify(value));
  const lock = await client.acquire('k');
  assert.deepEqual({ ...json(lock), remaining: 0 }, { key: 'k', token: String(lock.token), held: true, remaining: 0 });
  assert.match(inspect(lock), /^Lock {\s+key: 'k',\s+token: \d+n,\s+held: true,\s+remaining: \d+\s+}$/);
  const error = await until(() => client.acquire('k').catch((refusal) => refusal.holder && refusal));
  const { message } = error;
  assert.match(message, /^'k' is held by tester .*\. It is held by this client: by another thread or task, .+$/);
  assert.deepEqual(json(error), { name: 'HeldError', code: 'LOQUET_HELD', key: 'k', message, holder: error.holder });
  assert.deepEqual(json(client), { endpoints: [endpoints], name: 'tester' });
  await assert.rejects(client.acquire('k', { wait: -1 }), { code: 'LOQUET_INVALID', key: 'k' });
});

test('a confirmation that a stall kept unread still extends the lease', async (t) => {
  const { client } = await serve(t);
  const lock = await client.acquire('k', { lease: 3000, renew: false });
  const renewal = lock.renew({ lease: 200_000 });
  for (let i = 0; i < 10; i++) await null; // The renewal is written in a microtask.
  block(2500);
  await renewal;
  assert.ok(lock.held);
});

test('the first acquire after a name has moved succeeds', async (t) => {
  const { server, port } = await serve(t);
  await start(t, findLoquetd(), ['--in-memory', '--listen', `127.0.0.2:${port}`, '--admin', ''])
    .waitForOutput(/msg=listening/);
  let address = '127.0.0.1';
  let pending = 0;
  t.mock.method(dns, 'lookup', (host, _, done) => {
    pending++;
    setTimeout(() => {
      pending--;
      done(null, [{ address }]);
    }, 50);
  });
  const kinds = [];
  const client = open(t, { endpoints: `locks:${port}`, onEvent: ({ kind }) => kinds.push(kind) });
  await client.ping();
  server.kill('SIGKILL');
  await until(() => kinds.includes('disconnected') && pending === 0);
  address = '127.0.0.2';
  assert.ok(await client.tryAcquire('k'));
});

test('a resolver that throws fails only the calls of that time', async (t) => {
  const client = open(t, { endpoints: `localhost:${(await serve(t)).port}` });
  const { mock } = t.mock.method(dns, 'lookup', () => { throw new Error('no network'); });
  await assert.rejects(client.acquire('k'), { code: 'LOQUET_UNAVAILABLE', message: /no network/ });
  mock.restore();
  await client.using('k', { wait: 30000 }, () => {});
});

test('an error names a lookup that timed out, also if another endpoint has failed', async (t) => {
  const { port } = await serve(t);
  t.mock.method(dns, 'lookup', (host, _, done) => host === 'late' && setImmediate(done, { code: 'EAI_AGAIN' }));
  for (const [endpoints, message] of [
    ['slow', /: cannot resolve host 'slow': the DNS lookup timed out$/],
    [`127.0.0.2:${port},slow`, /127\.0\.0\.2.*; cannot resolve host 'slow': the DNS lookup timed out$/],
    [`127.0.0.2:${port},late`, /127\.0\.0\.2.*; cannot resolve host 'late': the DNS lookup timed out, or/],
  ]) {
    await assert.rejects(open(t, { endpoints }).acquire('k', { wait: 300 }), { code: 'LOQUET_UNAVAILABLE', message });
  }
});
