// Tests certificates and permissions against a real server.
'use strict';

const assert = require('node:assert/strict');
const { generateKeyPairSync } = require('node:crypto');
const dns = require('node:dns');
const fs = require('node:fs');
const net = require('node:net');
const test = require('node:test');
const { inspect } = require('node:util');
const { Client } = require('..');
const { Credentials } = require('../lib/credentials');
const { certify, folder, open, serve, serveTls, start } = require('./helpers');

const dir = certify(folder(), '--client', 'web=jobs/*', '--client', 'batch=*', '--client', 'gone=*');
const foreign = certify(folder(), '--client', 'web=*');
// Keep a copy, because revoking deletes the directory.
fs.cpSync(`${dir}/gone`, `${foreign}/gone`, { recursive: true });
certify(dir, '--revoke', 'gone');

const files = (at) => ({ cert: `${at}/cert.pem`, key: `${at}/key.pem`, ca: `${dir}/ca.pem` });
const web = files(`${dir}/web`);

test('unusable files are reported immediately', () => {
  for (const [tls, message] of [
    [{ cert: web.cert }, /cert.pem' contains no private key/],
    [{ key: web.key }, /without its cert/],
    [{ ca: `${dir}/none` }, /ca '.*none' cannot be read \(ENOENT\)/],
    [{ ca: web.key }, /contains no certificate/],
    [{ ...web, key: web.cert }, /contains no private key/],
    [{ ...web, key: `${dir}/batch/key.pem` }, /does not match/],
    [{ rejectUnauthorized: false }, /unknown option/],
  ]) assert.throws(() => new Client({ tls }), { code: 'LOQUET_INVALID', message });
});

test('no error shows a private key or a password', () => {
  const pem = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' }); // the shortest kind
  const body = pem.split('\n')[1];
  const encoded = Buffer.from(pem).toString('base64');
  const hides = (error) => error.code === 'LOQUET_INVALID'
    && ![body, encoded].some((secret) => inspect(error).includes(secret.slice(0, 24)));
  for (const text of [body, encoded, JSON.stringify(pem), pem.replaceAll('\n', ' '), pem.slice(1)]) {
    for (const tls of [text, [text], { ...web, key: text }, { cert: text }, { ca: text }]) {
      assert.throws(() => new Client({ tls }), hides);
    }
    assert.throws(() => Credentials.from(undefined, { LOQUET_TLS: text }), hides);
  }
  assert.throws(() => new Client(`https://web:${body}@locks`), hides);
});

test('permissions, with PEM from memory and files from the environment', async (t) => {
  const { endpoints } = await serveTls(t, dir);
  const tls = { ...web, cert: fs.readFileSync(web.cert), key: fs.readFileSync(web.key, 'utf8') };
  const client = open(t, { endpoints, tls });
  await assert.rejects(client.acquire('k'), { code: 'LOQUET_DENIED', message: /web lacks the right 'lock' on 'k'/ });
  await assert.rejects(client.who('k'), { code: 'LOQUET_DENIED', message: /'see'/ });
  const env = { LOQUET_ENDPOINTS: endpoints, LOQUET_TLS_CERT: web.cert, LOQUET_TLS_KEY: web.key, LOQUET_TLS_CA: web.ca };
  await start(t, process.execPath, ['-e', 'new (require("..").Client)().acquire("jobs/1")'], { cwd: __dirname, env })
    .succeeds();
  assert.equal((await client.who('jobs/1')).holder.identity, 'web');
});

test('LOQUET_TLS switches TLS on, with the trust store of the system', async (t) => {
  const { endpoints } = await serveTls(t, dir);
  const source = 'try { await new (await import("loquet")).Client().ping(); } catch (e) { console.log(e.message); }';
  await Promise.all([
    [{ LOQUET_TLS: ' True\r', SSL_CERT_FILE: web.ca }, /requires a client certificate/],
    [{ LOQUET_TLS: '1' }, /is not trusted/],
    [{ LOQUET_TLS: '0' }, /requires TLS/],
    [{ LOQUET_TLS: 'always' }, /LOQUET_TLS must be 1 or 0, not 'always'/],
  ].map(async ([env, message]) => assert.match(await start(t, process.execPath, ['--input-type=module', '-e', source],
    { cwd: __dirname, env: { LOQUET_ENDPOINTS: endpoints, ...env } }).succeeds(), message)));
});

test('a refusal ends even a long wait, with its reason', async (t) => {
  const [secure, plain] = await Promise.all([serveTls(t, dir), serve(t)]);
  t.mock.method(dns, 'lookup', (host, _, done) => setImmediate(done, null, [{ address: '127.0.0.1' }]));
  await Promise.all([
    [false, /requires TLS/],
    [true, /is not trusted/],
    [{ ca: web.ca }, /requires a client certificate/],
    [files(`${foreign}/gone`), /revoked/],
    [files(`${foreign}/web`), /not signed by a CA/],
    [{ ...web, ca: `${foreign}/ca.pem` }, /is not trusted/],
    [web, /is not trusted.*elsewhere/, `elsewhere:${secure.port}`],
    [web, /does not use TLS/, plain.endpoints],
  ].map(([tls, message, endpoints = secure.endpoints]) => assert.rejects(
    open(t, { endpoints, tls }).acquire('jobs/1', { wait: 3_600_000, signal: AbortSignal.timeout(30_000) }),
    { code: 'LOQUET_TLS', message })));
});

test('a dead address of the same name does not hide a refusal', async (t) => {
  const { port } = await serveTls(t, dir);
  const broken = net.createServer((socket) => socket.destroy()).listen(port, '127.0.0.2');
  t.after(() => broken.close());
  const found = [{ address: '127.0.0.2' }, { address: '127.0.0.1' }];
  t.mock.method(dns, 'lookup', (host, _, done) => setImmediate(done, null, found));
  await assert.rejects(open(t, `locks:${port}`).acquire('k', { wait: 3_600_000, signal: AbortSignal.timeout(30_000) }),
    { code: 'LOQUET_TLS' });
});

test('new connections take new files, unless these are unusable', async (t) => {
  const { endpoints } = await serveTls(t, dir);
  const at = folder();
  const tls = files(at);
  const take = (name, part) => fs.copyFileSync(`${dir}/${name}/${part}.pem`, tls[part]);
  take('web', 'cert');
  take('web', 'key');
  process.chdir(at);
  const client = open(t, { endpoints, tls: files('.') });
  process.chdir(__dirname); // as a daemon might do after startup
  const identity = (wait) => client.using('jobs/1', { wait }, async () => (await client.who('jobs/1')).holder.identity);
  take('batch', 'cert');
  assert.equal(await identity(0), 'web');
  take('batch', 'key');
  assert.equal(await identity(30_000), 'batch'); // Use a wait, so that the acquire opens a new connection.
});
