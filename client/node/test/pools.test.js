// Tests pools and token checks, against a real server and the fake one. The conformance suite covers the wire.
'use strict';

const assert = require('node:assert/strict');
const test = require('node:test');
const { LoquetError, PoolMismatchError } = require('..');
const { FakeServer } = require('../testing');
const { serve, until } = require('./helpers');

const pool = ['gpu0', 'gpu1', 'gpu2'];
const wait = 60_000;

function fake(t) {
  const server = new FakeServer();
  t.after(() => server.close());
  return { server, client: server.client() };
}

for (const [kind, setUp] of Object.entries({ real: serve, fake })) {
  test(`${kind}: a holder gets the lowest free slot`, async (t) => {
    const { client } = await setUp(t);
    const take = () => client.tryAcquire('k', { pool });
    const locks = [await take(), await take(), await take()];
    assert.deepEqual(locks.map(({ slot, item }) => [slot, item]), [...pool.entries()]);
    assert.match(JSON.stringify(locks[0]), /"slot":0,"slots":\[0\],"item":"gpu0","items":\["gpu0"\]/);
    assert.equal(await take(), null);
    await Promise.all([locks[2].release(), locks[0].release()]);
    assert.equal((await take()).item, 'gpu0');
    assert.equal(await client.using('k', { pool }, ({ item }) => item), 'gpu2');
  });

  test(`${kind}: a size has no items, and a plain holder has no slot`, async (t) => {
    const { client } = await setUp(t);
    const [plain, pooled] = [await client.acquire('k', { limit: 2 }), await client.acquire('k', { pool: 2 })];
    assert.deepEqual([plain.slot, plain.item, pooled.slot, pooled.item], [undefined, undefined, 0, undefined]);
    assert.equal(await client.tryAcquire('k', { pool: 2 }), null);
    assert.equal((await client.adopt('k', pooled.token)).slot, undefined);
  });

  test(`${kind}: a waiter gets the slot of an expired holder`, async (t) => {
    const { client } = await setUp(t);
    await client.acquire('k', { pool: 2 });
    const { token } = await client.acquire('k', { pool: 2, lease: 1000, renew: false });
    assert.equal((await client.acquire('k', { pool: 2, wait })).slot, 1);
    assert.equal(await client.check('k', token), null);
  });

  test(`${kind}: a waiter or holder with another pool is an error`, async (t) => {
    const { client } = await setUp(t);
    const refused = () => Promise.all([[...pool].reverse(), pool.slice(1), 3].map((other) => assert.rejects(
      client.tryAcquire('k', { pool: other, wait }),
      (error) => error instanceof PoolMismatchError && error instanceof LoquetError && error.key === 'k'
        && error.code === 'LOQUET_POOL_MISMATCH' && /different list.*order/.test(error.message))));
    const exclusive = await client.acquire('k');
    const waiting = client.acquire('k', { pool, wait });
    await until(async () => (await client.who('k')).waiters === 1);
    await refused();
    await exclusive.release();
    await refused();
    await (await waiting).release();
    assert.equal((await client.acquire('k', { pool: 3 })).slot, 0);
  });

  test(`${kind}: a count waits for all its slots, and is passed only onto slots beyond its pool`, async (t) => {
    const { client } = await setUp(t);
    const first = await client.acquire('k', { pool, count: 2 });
    const waiting = client.acquire('k', { pool, count: 3, wait });
    await until(async () => (await client.who('k')).waiters === 1);
    assert.equal(await client.tryAcquire('k', { pool }), null);
    const passing = await client.acquire('k', { pool: [...pool, 'gpü3', 'gpu4'], count: 2 });
    assert.deepEqual([passing.slot, passing.item, passing.slots, passing.items], [3, 'gpü3', [3, 4], ['gpü3', 'gpu4']]);
    const { slots, items, reservation } = (await client.who('k', 1)).holder;
    assert.deepEqual([slots, items, reservation], [[3, 4], ['gpü3', 'gpu4'], null]);
    await first.release();
    assert.deepEqual((await waiting).items, pool);
  });

  test(`${kind}: sizes agree, a count counts as holders, and a list that is too large does not grow`, async (t) => {
    const { client } = await setUp(t);
    await client.acquire('k', { pool: 2, count: 2 });
    assert.equal(await client.tryAcquire('k', { limit: 9 }), null);
    assert.deepEqual((await client.acquire('k', { pool: 3 })).slots, [2]);
    const many = Array.from({ length: 257 }, (_, n) => `${n}`);
    await client.acquire('many', { pool: many });
    assert.deepEqual((await client.who('many')).holder.items, []);
    await assert.rejects(client.acquire('many', { pool: [...many, 'x'] }), PoolMismatchError);
  });

  test(`${kind}: a check resolves to null unless the token holds the key`, async (t) => {
    const { client } = await setUp(t);
    const [plain, pooled] = [await client.acquire('k', { limit: 3, lease: 20_000 }), await client.acquire('k', { pool })];
    const { remaining, ...rest } = await client.check('k', ` ${plain.token}\n`);
    assert.ok(remaining > 0 && remaining < 20_000, String(remaining));
    assert.deepEqual(rest, {});
    assert.equal((await client.check('k', pooled.token)).slot, 0);
    await plain.release();
    for (const [key, token] of [['k', plain.token], ['other', pooled.token], ['k', 2n ** 64n - 1n]]) {
      assert.equal(await client.check(key, token), null);
    }
  });
}

test('a test can hold a slot', async (t) => {
  const { server, client } = fake(t);
  const { token, slot, item, release } = server.hold('k', { pool });
  assert.deepEqual([slot, item, (await client.acquire('k', { pool })).item], [0, 'gpu0', 'gpu1']);
  assert.deepEqual(server.holders('k').map((holder) => holder.slot), [0, 1]);
  assert.throws(() => server.hold('k', { pool: 3 }), PoolMismatchError);
  assert.equal((await client.check('k', token)).slot, 0);
  release();
  assert.equal(await client.check('k', token), null);
  assert.deepEqual(server.hold('k', { pool, count: 2 }).items, ['gpu0', 'gpu2']);
  assert.deepEqual(server.holders('k').map((holder) => holder.slots), [[1], [0, 2]]);
});

test('a lost grant does not keep its slot', async (t) => {
  const { server, client } = fake(t);
  server.loseNextResponse();
  assert.equal((await client.acquire('k', { pool, wait })).slot, 0);
  assert.equal(server.holders('k').length, 1);
});

test('a failed check rejects', async (t) => {
  const { server, client } = fake(t);
  const { token } = server.hold('k');
  for (const wrong of [7, undefined, '', 0n, 2n ** 64n]) {
    await assert.rejects(client.check('k', wrong), { code: 'LOQUET_INVALID', key: 'k' });
  }
  server.setAvailable(false);
  await assert.rejects(client.check('k', token), { code: 'LOQUET_UNAVAILABLE', key: 'k' });
  await client.close();
  await assert.rejects(client.check('k', token), { code: 'LOQUET_CLOSED', key: 'k' });
});

test('an array that has changed is another pool, and changes no lock', async (t) => {
  const { client } = fake(t);
  const items = [...pool];
  const acquiring = client.acquire('k', { pool: items });
  items.reverse();
  assert.equal((await acquiring).item, 'gpu0');
  await assert.rejects(client.acquire('k', { pool: items }), PoolMismatchError);
});

test('an invalid pool is refused with advice', async (t) => {
  const { server, client } = fake(t);
  for (const [options, message] of [
    [{ pool: 'gpu0,gpu1' }, /write \['a', 'b'\]/], [{ pool: '4' }, /Number\(\)/], [{ pool: true }, /a number, not true/],
    [{ pool: null }, /not null/], [{ pool: new Set(pool) }, /an array/], [{ pool: 4n }, /a number, not 4n/],
    ...[0, 1.5, NaN, 65_536].map((size) => [{ pool: size }, /size of a pool must be an integer from 1 to 65535/]),
    [{ pool: [] }, /1 to 65535 items/], [{ pool: Array.from({ length: 65_536 }, (_, n) => `${n}`) }, /1 to 65535 items/],
    [{ pool: [0, 1] }, /pass a size/], [{ pool: new Array(2) }, /pool\[0\] must be a string, not undefined/],
    [{ pool: ['a', 'b', 'a'] }, /'a' twice/], [{ pool: 'a,,b'.split(',') }, /pool\[1\] must be 1 to 255 bytes/],
    [{ pool: ['a\n'] }, /control characters/], [{ pool: ['\ud800'] }, /UTF-8/], [{ pool: ['é'.repeat(128)] }, /255 bytes/],
    [{ count: 1 }, /count needs a pool/], ...[0, 1.5, 4, '2'].map((count) => [{ pool, count }, /count must be .* 1 to 3/]),
    [{ pool, limit: 1 }, /remove the limit/], [{ pool, shared: true }, /either shared or pool/],
  ]) {
    await assert.rejects(client.acquire('k', options), { code: 'LOQUET_INVALID', key: 'k', message });
  }
  await assert.rejects(client.lockAll(['a', 'b'], { pool }), { code: 'LOQUET_INVALID', message: /set of keys/ });
  assert.throws(() => client.election('k', { pool }), { code: 'LOQUET_INVALID' });
  await assert.rejects(client.election('k').campaign('me', { pool }), { code: 'LOQUET_INVALID' });
  assert.deepEqual(server.holders(), []);
  assert.equal((await client.acquire('k', { pool, limit: 3 })).slot, 0);
});
