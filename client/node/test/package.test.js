// Tests the installed package, and runs every example of docs/programs/node.md and of the folder examples.
'use strict';

const assert = require('node:assert/strict');
const { execSync } = require('node:child_process');
const fs = require('node:fs');
const test = require('node:test');
const { ROOT, certify, folder, serve, serveTls, start, until } = require('./helpers');
const { findTsc } = require('./programs');

const cwd = folder();
const read = (path) => fs.readFileSync(path, 'utf8');
const blocks = (page, kind) => read(`${ROOT}/${page}`).split(`\`\`\`${kind}\n`).slice(1)
  .map((rest) => rest.split('```')[0]);
// tests/clients/apps/test_schedulers_under_faults.py runs the example for node-cron.
const programs = blocks('docs/programs/node.md', 'js').filter((text) => !text.includes('node-cron'));
const examples = new Map(programs.map((text) => [/^\/\/ (\S+)/.exec(text)[1], text]));
for (const name of fs.readdirSync(`${__dirname}/../examples`)) examples.set(name, read(`${__dirname}/../examples/${name}`));
// The manual describes this option without code.
examples.set('sync.mjs', `import { Client } from 'loquet';
await new Client().using('sync', { maxHold: 600_000 }, async () => console.log('syncing'));`);
const unrun = new Set(examples.keys());

function run(t, name, endpoints) {
  unrun.delete(name.replace('compiled/', ''));
  return start(t, process.execPath, [name], { cwd, env: { LOQUET_ENDPOINTS: endpoints } });
}

fs.writeFileSync(`${cwd}/package.json`, '{}');
for (const command of blocks('docs/programs/node.md', 'sh')) {
  execSync(command, { cwd, env: { ...process.env, LOQUET_SOURCE: ROOT, npm_config_offline: 'true' } });
}
for (const [name, text] of examples) fs.writeFileSync(`${cwd}/${name}`, text);

test('instanceof recognizes the errors of a second copy, and nothing else', () => {
  const { HeldError, LostError, LoquetError } = require('..');
  const other = require(`${cwd}/node_modules/loquet`);
  class OwnError extends HeldError {}
  const classesOf = (value) => [OwnError, HeldError, LostError, LoquetError].filter((type) => value instanceof type);
  assert.notEqual(other.HeldError, HeldError);
  assert.deepEqual(classesOf(new other.HeldError('')), [HeldError, LoquetError]);
  assert.deepEqual(classesOf(new OwnError('')), [OwnError, HeldError, LoquetError]);
  assert.deepEqual([null, 1, Object.create(null), new Error(), new HeldError('').toJSON()].flatMap(classesOf), []);
});

test('it has the version of the project, and nothing that is not needed', () => {
  const { version, dependencies } = require(`${cwd}/node_modules/loquet/package.json`);
  assert.equal(version, /project\(loquet VERSION (\S+)/.exec(read(`${ROOT}/CMakeLists.txt`))[1]);
  assert.equal(dependencies, undefined);
  assert.deepEqual(fs.readdirSync(`${cwd}/node_modules/loquet`).sort(),
    ['README.md', 'index.d.ts', 'index.js', 'index.mjs', 'lib', 'package.json', 'testing.d.ts', 'testing.js',
      'testing.mjs']);
});

test('import and require give the same classes, those that are declared', async () => {
  fs.writeFileSync(`${cwd}/all.mjs`, "export * from 'loquet';");
  const [imported, required] = [await import(`${cwd}/all.mjs`), require(`${cwd}/node_modules/loquet`)];
  const declared = read(`${cwd}/node_modules/loquet/index.d.ts`).match(/(?<=export class )\w+/g);
  assert.deepEqual(Object.keys(required).sort(), declared.sort());
  for (const name of declared) assert.equal(imported[name], required[name]);
});

test('the types compile; block.mjs runs compiled, and as it is where Node.js can', async (t) => {
  const { client, endpoints } = await serve(t);
  const sources = { 'use.mts': `${__dirname}/consumer.mts`, 'use.cts': `${__dirname}/consumer.mts`,
    'block.mts': `${cwd}/block.mjs` };
  for (const [name, from] of Object.entries(sources)) fs.copyFileSync(from, `${cwd}/${name}`);
  const flags = '--strict --skipDefaultLibCheck --module node16 --target es2022 --lib es2022,esnext.disposable,dom';
  await start(t, findTsc(), [...flags.split(' '), '--outDir', 'compiled', ...Object.keys(sources)], { cwd }).succeeds();
  for (const name of ['compiled/block.mjs', ...parseInt(process.versions.node) >= 24 ? ['block.mjs'] : []]) {
    assert.match(await run(t, name, endpoints).succeeds(), /^reading with token \d+\n$/);
    assert.equal((await client.who('report')).holder, null);
  }
});

for (const [name, output] of Object.entries({
  'orders.mjs': /^working with token \d+\n$/,
  'scheduler.mjs': /^leading with token \d+\n$/,
  'cleanup.mjs': /^cleaning up\n$/,
  'import.mjs': /^(importing batch \d\n){3}$/,
  'sync.mjs': /^syncing\n$/,
  'locks.test.mjs': /^(#|ℹ) pass 1$/m,
  'loss.mjs': /^lock 'import' may no longer be held: it has reached its maximum hold time/,
  'events.mjs': /^acquired orders \d+ ms\nreleased orders \d+ ms\n$/,
  'report.test.mjs': /^(#|ℹ) pass 2$/m,
  'transfer.mjs': /^accounts\/alice \d+\naccounts\/bob \d+\n$/,
  'gpus.mjs': /^training on gpu0,gpu1\nstill held: true\n$/,
  'handover.mjs': /^released by the worker: true\n$/,
})) test(name, async (t) => assert.match(await run(t, name, (await serve(t)).endpoints).succeeds(), output));

test('errors.cjs', async (t) => {
  const output = await run(t, 'errors.cjs', (await serve(t)).endpoints).succeeds();
  assert.match(output, /^'deploy' is held by (rollout .+\. It is held by )?this client: by another thread or task, .+\n$/);
  if (!output.includes('rollout')) t.skip('the holder query timed out: the machine is too slow');
});

test('tls.mjs', async (t) => {
  const { endpoints } = await serveTls(t, certify(cwd, '--client', 'web=*'));
  assert.equal(await run(t, 'tls.mjs', endpoints).succeeds(), 'web\n');
});

test('worker.mjs: three workers do each job once', async (t) => {
  const { endpoints } = await serve(t);
  const jobs = Array.from({ length: 200 }, (_, number) => String(number));
  fs.mkdirSync(`${cwd}/jobs`);
  for (const job of jobs) fs.writeFileSync(`${cwd}/jobs/${job}`, job);
  const outputs = await Promise.all([1, 2, 3].map(() => run(t, 'worker.mjs', endpoints).succeeds()));
  assert.deepEqual(outputs.join('').match(/\d+/g).sort(), jobs.sort());
});

test('leader.mjs: the second leads when the first is stopped, and follower.mjs sees both', async (t) => {
  const { client, endpoints } = await serve(t);
  const tokenOf = async (child) => BigInt((await child.waitForOutput(/leading with token (\d+)\n/))[1]);
  const follower = run(t, 'follower.mjs', endpoints);
  await follower.waitForOutput(/^no leader\n$/);
  const first = run(t, 'leader.mjs', endpoints);
  const token = await tokenOf(first);
  await follower.waitForOutput(/^no leader\nthe leader is at ".+:8080"\n$/);
  const second = run(t, 'leader.mjs', endpoints);
  await until(async () => (await client.who('leader')).waiters === 1);
  first.kill('SIGTERM');
  assert.ok(await tokenOf(second) > token);
  await follower.waitForOutput(/^no leader\n(the leader is at .+\n){2}$/);
  second.kill('SIGINT');
  await Promise.all([first.succeeds(), second.succeeds()]);
  assert.equal((await client.who('leader')).holder, null);
});

for (const [name, key] of Object.entries({ 'orders.mjs': 'orders', 'gpus.mjs': 'gpus', 'leader.mjs': 'leader' })) {
  test(`${name} leaves the queue when it is stopped`, async (t) => {
    const { client, endpoints } = await serve(t);
    await client.using(key, async () => {
      const child = run(t, name, endpoints);
      await until(async () => (await client.who(key)).waiters === 1);
      child.kill('SIGTERM');
      await until(async () => (await client.who(key)).waiters === 0);
      await child.waitForOutput(/^$/);
    });
  });
}

for (const [name, key] of Object.entries({ 'orders.mjs': 'orders', 'gpus.mjs': 'gpus', 'worker.mjs': 'jobs/a' })) {
  test(`${name} ends its work when it is stopped, and leaves its lock to expire`, async (t) => {
    const { client, endpoints } = await serve(t);
    const work = "console.log('working'); await new Promise((resolve) => setTimeout(resolve, 60_000)); $&";
    fs.writeFileSync(`${cwd}/slow.mjs`, examples.get(name).replace('console.log', work));
    fs.mkdirSync(`${cwd}/jobs`, { recursive: true });
    fs.writeFileSync(`${cwd}/jobs/a`, '');
    const child = run(t, 'slow.mjs', endpoints);
    await child.waitForOutput(/working/);
    child.kill('SIGTERM');
    await assert.rejects(child.waitForOutput(/\n./), { message: 'ended with: working\n' });
    assert.notEqual((await client.who(key)).holder, null);
    assert.ok(fs.existsSync(`${cwd}/jobs/a`));
  });
}

test('the documented shutdown releases the lock after the work has stopped', async (t) => {
  const { client } = await serve(t);
  const stop = new AbortController();
  await client.using('orders', { signal: stop.signal }, async () => {
    stop.abort();
    for (let i = 0; i < 2; i++) assert.notEqual((await client.who('orders')).holder, null);
  });
  assert.equal((await client.who('orders')).holder, null);
});

test('no example was left out', () => {
  assert.deepEqual([...unrun], []);
  assert.ok(examples.get('orders.mjs').endsWith(blocks('client/node/README.md', 'js')[0]));
});
