// Test fixtures: servers, child processes and directories that are cleaned up automatically.
'use strict';

const assert = require('node:assert/strict');
const { execFileSync, spawn } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const { Client } = require('..');
const { ROOT, findLoquetd } = require('./programs');

for (const name of Object.keys(process.env)) if (/^LOQUETD?_/.test(name)) delete process.env[name];
process.env.LOQUET_CONFIG = '/dev/null'; // The user's files may name a real cluster.

async function until(condition) {
  for (const end = performance.now() + 60_000; performance.now() < end; await sleep(5)) {
    const value = await condition();
    if (value) return value;
  }
  throw new Error(`timed out waiting for: ${condition}`);
}

function block(ms) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** Reports LQ_SEED, and returns a function that gives the next random integer below its argument. */
function seededRandom(t) {
  const given = process.env.LQ_SEED || '1';
  t.diagnostic(`LQ_SEED=${given}`);
  let seed = Number(BigInt(given) % 2_147_483_646n) + 1; // The generator would never leave 0.
  return (bound) => (seed = seed * 48_271 % 2_147_483_647) % bound;
}

/** Creates a temporary directory, which is removed when the process exits. */
function folder() {
  const made = fs.mkdtempSync(path.join(os.tmpdir(), 'loquet-node-'));
  process.on('exit', () => fs.rmSync(made, { recursive: true }));
  return made;
}

function start(t, program, args, { cwd, env } = {}) {
  // `node --test` sets NODE_TEST_CONTEXT, which would make a child report its own tests in a binary format.
  const child = spawn(program, args, { cwd, env: { ...process.env, NODE_TEST_CONTEXT: undefined, ...env } });
  let output = '';
  let closed = false;
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  once(child, 'close').then(() => (closed = true));
  t.after(() => child.kill('SIGKILL'));
  return {
    pid: child.pid,
    kill: (signal) => child.kill(signal),
    waitForOutput: (pattern) => until(() => pattern.exec(output) ?? (closed && assert.fail(`ended with: ${output}`))),
    async succeeds() {
      await until(() => closed);
      assert.equal(child.exitCode, 0, output);
      return output;
    },
  };
}

function open(t, options) {
  const client = new Client(options);
  t.after(() => client.close());
  return client;
}

const serve = (t, ...options) => serveAs(t, '--in-memory', ...options);

/** Starts a cluster of one, which accepts a client with several endpoints. Nobody dials its peer address. */
async function serveNode(t) {
  const data = folder();
  // A single server needs no init.
  const single = start(t, findLoquetd(), ['--listen', '127.0.0.1:0', '--admin', '', '--data-dir', data]);
  await single.waitForOutput(/serves clients/);
  single.kill('SIGTERM');
  await single.succeeds();
  const node = await serveAs(t, '--data-dir', data, '--node-id=1', '--peer=127.0.0.1:1', '--peer-listen=127.0.0.1:0');
  await node.server.waitForOutput(/serves clients/);
  return node;
}

async function serveAs(t, ...options) {
  const server = start(t, findLoquetd(), ['--listen', '127.0.0.1:0', '--admin', '', ...options]);
  const [, endpoints, port] = await server.waitForOutput(/msg=listening .*?(127\.0\.0\.1:(\d+))\s/);
  return { server, endpoints, port, client: open(t, { endpoints, name: 'tester' }) };
}

function certify(dir, ...options) {
  execFileSync(`${ROOT}/deploy/certificates.sh`, ['--dir', dir, '--node', 'n1=127.0.0.1', ...options], { stdio: 'pipe' });
  return dir;
}

function serveTls(t, dir) {
  const files = ['cert', 'key', 'ca', 'revoked'].flatMap((name) => [`--${name}`, `${dir}/n1/${name}.pem`]);
  return serve(t, ...files, '--rights', `${dir}/n1/rights`);
}

module.exports = { ROOT, until, block, seededRandom, folder, start, open, serve, serveNode, certify, serveTls };
