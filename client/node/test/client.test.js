// Tests arguments and results against a real server. The conformance suite covers server failures.
'use strict';

const assert = require('node:assert/strict');
const dns = require('node:dns');
const { once } = require('node:events');
const net = require('node:net');
const test = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { Client } = require('..');
const { parseEndpoints } = require('../lib/arguments');
const { open, serve, serveNode, until } = require('./helpers');

test('endpoints are parsed leniently, and mistakes are explained', () => {
  assert.deepEqual(parseEndpoints([' a, HTTP://b:1/\r\n', '[::1]\t[::1]:2,,']).map(({ label }) => label),
    ['a:7311', 'b:1', '[::1]:7311', '[::1]:2']);
  for (const [text, message] of [
    ['', /no endpoint/], ['::1', /brackets/], ['a:0', /port/], ['a:', /port/], ['a:65536', /port/], [':1', /host/],
    ['a;b', /commas/], ['"a"', /quotes/], ['https://a', /tls option/], ['a,'.repeat(17), /more than 16/], [[1], /string/],
    ['a 7400', /missing host before/], [new URL('tcp://a:1'), /an object/], [new Set(['a']), /an object/],
  ]) assert.throws(() => new Client(text), { code: 'LOQUET_INVALID', message });
});

test('invalid arguments reject with the cause', async (t) => {
  const { client } = await serve(t);
  await Promise.all([
    [client.acquire(''), /1 to 1024 bytes/],
    [client.acquire('é'.repeat(513)), /1 to 1024 bytes/],
    [client.acquire('a\nb'), /line feed/],
    [client.acquire('\ud800'), /well-formed/],
    [client.acquire('k', 5000), /an object/],
    [client.acquire('k', { lease: 30 }), /milliseconds from 1000/],
    [client.acquire('k', { wait: NaN }), /wait must be/],
    [client.acquire('k', { timeout: 5 }), /unknown option 'timeout'/],
    [client.acquire('k', { limit: 0 }), /limit must be/],
    [client.acquire('k', { limit: 2, shared: true }), /not both/],
    [client.acquire('k', { signal: new AbortController() }), /AbortSignal/],
    [client.acquire('k', { lease: 7_200_000 }), /max_lease/],
    [client.acquire('k', AbortSignal.abort()), /an object/],
    [client.using('k', async function* work() {}), /non-generator/],
    [client.using('k', {}), /a function/],
    [client.using('k', () => {}, { wait: 5 }), /last argument/],
    [client.adopt('k', 17), /BigInt/],
    [client.who('k', 1000), /index/],
  ].map(([call, message]) => assert.rejects(call, { name: 'InvalidError', message })));
  assert.equal((await client.who('k')).holder, null);
});

test('HeldError names the holders and escapes control characters', async (t) => {
  const { client, endpoints } = await serve(t);
  const other = open(t, endpoints);
  const key = '\ufeff🔒\ufffd\x1b[2J';
  await Promise.all([client.acquire(key, { shared: true }), client.acquire(key, { limit: 2 })]);
  assert.equal(await client.tryAcquire(key, { shared: true }), null);
  const error = await until(() => other.acquire(key).catch((refusal) => refusal.holder && refusal));
  assert.match(error.message, /\\u001b\[2J' is held by tester \(127.0.0.1\) for \d+ s and by 1 other$/);
  assert.deepEqual([error.code, error.key, error.holder.limit], ['LOQUET_HELD', key, 2]);
  assert.equal((await client.who(key, 1)).holder.name, 'tester');
  assert.equal((await client.who(key, 2)).holder, null);
});

test('300 tasks hold the lock one at a time, with increasing tokens', async (t) => {
  const { client } = await serve(t);
  let last = 0n;
  await Promise.all(Array.from({ length: 300 }, () => client.using('k', { wait: 60_000 }, async ({ token }) => {
    assert.ok(token > last);
    last = token;
    await sleep(1);
    assert.equal(token, last);
  })));
});

test('using settles as its work does, and releases', async (t) => {
  const { client } = await serve(t);
  assert.equal(await client.using('k', () => 7), 7);
  await assert.rejects(client.using('k', () => Promise.reject(new RangeError())), RangeError);
  const lock = await client.using('k', async (inner) => await inner.release() && inner);
  assert.deepEqual([lock.held, lock.remaining, lock.signal.aborted, await lock.release()], [false, 0, false, true]);
  assert.throws(lock.check, /was released/);
});

test('a loss takes precedence over what the work returns or throws', async (t) => {
  const { client } = await serve(t);
  const lost = { code: 'LOQUET_LOST', certain: true };
  await assert.rejects(client.using('k', ({ token }) => client.release('k', ` ${token}\r\n`)), lost);
  const cause = new RangeError();
  await assert.rejects(client.using('k', async (lock) => {
    const { signal } = lock;
    await client.release('k', lock.token);
    await assert.rejects(lock.renew(), (error) => error === signal.reason);
    throw cause;
  }), { ...lost, cause });
});

test('a loss that the work finds by its own release is not swallowed', async (t) => {
  const { client } = await serve(t);
  await assert.rejects(client.using('k', async (lock) => {
    await client.release('k', lock.token);
    await lock.release().catch(() => {});
  }), { code: 'LOQUET_LOST', certain: true });
});

test('a release rejects if it finds the lock, the set or the term lost', async (t) => {
  const { client } = await serve(t);
  for (const take of [
    () => client.acquire('k'), () => client.lockAll(['j', 'k']), () => client.election('k').campaign(''),
  ]) {
    const lock = await take();
    await client.release('k', lock.token ?? lock.tokens.get('k'));
    const release = () => lock.resign?.() ?? lock.release();
    for (const call of [release, release]) await assert.rejects(call, { code: 'LOQUET_LOST', key: 'k', certain: true });
    assert.equal((await client.who('j')).holders, 0);
  }
});

test('the release of a lost lock rejects, whatever the server says', async (t) => {
  const { client } = await serve(t);
  const lock = await client.acquire('k', { lease: 2000, renew: false });
  // Extends the lease on the server; `lock` does not learn of it.
  await client.adopt('k', lock.token, { renew: false });
  await until(() => !lock.held);
  await assert.rejects(lock.release(), { code: 'LOQUET_LOST', certain: false });
  assert.equal((await client.who('k')).holders, 0);
});

test('a release in a finally leaves a detached lock to its next holder', async (t) => {
  const { client } = await serve(t);
  const lock = await client.acquire('k');
  const next = await client.adopt('k', await lock.detach());
  assert.deepEqual([await lock.release(), await next.release()], [false, true]);
});

test('a lock with an unanswered renewal cannot be detached', async (t) => {
  const { port } = await serve(t);
  const proxy = net.createServer((socket) => {
    const server = net.connect(port, '127.0.0.1');
    server.on('error', () => {}).pipe(socket).on('error', () => {}).on('close', () => server.destroy());
    socket.on('data', (bytes) => (bytes.toString('latin1', 0, 1) === 'L' ? socket.destroy() : server.write(bytes)));
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.after(() => proxy.close());
  const lock = await open(t, { endpoints: `127.0.0.1:${proxy.address().port}` }).acquire('k');
  await assert.rejects(lock.renew({ lease: 20_500 }), { code: 'LOQUET_UNKNOWN' });
  await assert.rejects(lock.detach(), { code: 'LOQUET_UNKNOWN', message: /not detached/ });
  assert.deepEqual([lock.held, await lock.release()], [true, true]);
});

test('in an outage tryAcquire rejects, and a failed release does not fail the work', async (t) => {
  const { client, server } = await serve(t);
  await client.ping();
  assert.equal(await client.using('k', async () => {
    server.kill('SIGTERM');
    await server.succeeds();
    await assert.rejects(client.tryAcquire('other'), { code: 'LOQUET_UNAVAILABLE', message: /ECONNREFUSED/ });
    await assert.rejects(client.ping(), { code: 'LOQUET_UNAVAILABLE' });
    setTimeout(() => client.close()); // Close the client, so that the release does not keep retrying.
    return 'done';
  }), 'done');
});

test('host names: one that hangs, one that is not found at first, one with a broken address', async (t) => {
  const { port } = await serveNode(t);
  const broken = net.createServer((socket) => socket.destroy()).listen(port, '127.0.0.2');
  t.after(() => broken.close());
  let found = null;
  t.mock.method(dns, 'lookup', (host, _, done) => host === 'locks' && setImmediate(done, !found && new Error(), found));
  const client = open(t, `locks:${port}`);
  await assert.rejects(client.acquire('k'), { code: 'LOQUET_UNAVAILABLE', message: /cannot resolve host 'locks'/ });
  found = [{ address: '127.0.0.2' }, { address: '127.0.0.1' }];
  await client.acquire('k');
  for (let i = 0; i < 8; i++) await open(t, `hangs:${port},locks:${port}`).ping();
});

test('a name with silent addresses is resolved repeatedly, and a new address is dialed first', async (t) => {
  const { port } = await serve(t);
  const silent = Array.from({ length: 12 }, (_, i) => ({ address: `127.0.1.${i + 1}` }));
  const { connect } = net;
  const dialed = [];
  const dialsBeforeLookup = [];
  t.mock.method(net, 'connect', (_, address) => {
    dialed.push(address);
    return address === '127.0.0.1' ? connect(port, address) : new net.Socket();
  });
  t.mock.method(dns, 'lookup', (host, _, done) => process.nextTick(() => {
    done(null, dialsBeforeLookup.push(dialed.length) < 3 ? silent : [...silent, { address: '127.0.0.1' }]);
  }));
  await open(t, `locks:${port}`).acquire('k', { wait: 60_000 });
  assert.ok(dialsBeforeLookup[2] <= 8, `lookups after ${dialsBeforeLookup} dials`);
  assert.equal(dialed[dialsBeforeLookup[2]], '127.0.0.1');
});
