// Tests values, elections, observers and early notice. The conformance suite covers their behavior under faults.
'use strict';

const assert = require('node:assert/strict');
const { getEventListeners } = require('node:events');
const net = require('node:net');
const test = require('node:test');
const { setImmediate: turn, setTimeout: sleep } = require('node:timers/promises');
const { inspect } = require('node:util');
const { Lease } = require('../lib/lease');
const { FakeServer } = require('../testing');
const { open, serve, serveNode, start, until } = require('./helpers');

function fake(t) {
  const server = new FakeServer();
  t.after(() => server.close());
  const client = server.client({ name: 'app' });
  return { server, client, election: client.election('k') };
}

const next = async (observer) => (await observer.next()).value;

function script(t, endpoints, text) {
  const prelude = `const client = new (require(${JSON.stringify(`${__dirname}/..`)}).Client)('${endpoints}');`;
  return start(t, process.execPath, ['-e', `${prelude} (async () => { ${text} })();`]);
}

test('a value keeps its bytes, and is escaped when it is inspected', async (t) => {
  const { client } = await serve(t);
  const bytes = Uint8Array.from({ length: 1024 }, (_, index) => index);
  const acquiring = client.acquire('bytes', { value: bytes });
  const sent = Buffer.from(bytes);
  bytes.fill(0);
  await acquiring;
  assert.deepEqual((await client.election('bytes').leader()).leader.value, sent);
  await client.acquire('text', { value: 'é\n\u001b\u202e', shared: true });
  const state = await client.election('text').leader();
  assert.equal(state.leader.text, 'é\n\u001b\u202e');
  for (const character of '\u001b\u202e') assert.ok(!inspect(state).includes(character));
  assert.deepEqual(JSON.parse(JSON.stringify(state)), {
    leader: { identity: '127.0.0.1', name: 'tester', value: 'w6kKG+KArg==', text: state.leader.text },
    holders: 1, instance: String(state.instance), revision: String(state.revision), reset: false,
  });
});

test('invalid arguments are refused locally', async (t) => {
  const { server, client, election } = fake(t);
  const invalid = { code: 'LOQUET_INVALID', key: 'k' };
  for (const value of ['é'.repeat(513), new Uint8Array(1025), '\ud800', 17, null, [1], new Uint16Array(1)]) {
    await assert.rejects(client.acquire('k', { value }), invalid);
    await assert.rejects(election.campaign(value), invalid);
    await assert.rejects(election.run(value, assert.fail), invalid);
  }
  await assert.rejects(election.run('v'), invalid);
  await assert.rejects(election.campaign('v', { wait: 1 }), invalid);
  assert.throws(() => election.observe({ signal: true }), invalid);
  assert.throws(() => client.election('k', { limit: 2 }), invalid);
  assert.throws(() => client.election('k', { lease: 1 }), invalid);
  assert.deepEqual(server.holders(), []);
});

test('a campaign outlasts failures and an outage', async (t) => {
  const { server, election } = fake(t);
  const { signal } = new AbortController();
  const hold = server.hold('k');
  server.failNextAcquire('unknown');
  server.failNextAcquire('busy');
  const campaign = election.campaign('me', { signal });
  await until(() => server.waiters('k') === 1);
  server.setAvailable(false);
  hold.release();
  await turn();
  server.setAvailable(true);
  const { token, resign, check } = await campaign;
  assert.deepEqual(server.holders(), [{ key: 'k', token, name: 'app', limit: 1, value: Buffer.from('me') }]);
  assert.deepEqual([await resign(), server.holders(), getEventListeners(signal, 'abort')], [true, [], []]);
  assert.throws(check, { code: 'LOQUET_LOST' });
});

test('run campaigns again only after a loss, once the callback has settled', async (t) => {
  const { server, election } = fake(t);
  const log = [];
  const result = await election.run('me', async ({ signal, check }) => {
    if (log.push('elected') > 4) return 'done';
    server.forceRelease('k');
    await sleep(30);
    log.push([signal.reason.code, server.holders('k').length]);
    return log.length === 2 ? check() : 'ignored';
  });
  const lost = ['LOQUET_LOST', 0];
  assert.deepEqual([result, log, server.holders()], ['done', ['elected', lost, 'elected', lost, 'elected'], []]);
  await assert.rejects(election.run('me', () => assert.fail('own error')), /own error/);
  assert.equal(await election.run('me', ({ resign }) => resign()), true);
  assert.deepEqual(server.holders(), []);
});

test('an aborted run resigns after its callback has settled', async (t) => {
  const { server, client, election } = fake(t);
  for (const finish of [() => {}, (signal) => sleep(1, null, { signal })]) {
    const stop = new AbortController();
    await assert.rejects(election.run('me', { signal: stop.signal }, async ({ signal }) => {
      stop.abort('enough');
      await turn();
      assert.deepEqual([signal.reason, server.holders().length], ['enough', 1]);
      await finish(signal);
    }), (error) => error === 'enough');
    assert.deepEqual(server.holders(), []);
  }
  await assert.rejects(election.run('me', () => client.close()), { code: 'LOQUET_CLOSED' });
  assert.deepEqual(server.holders(), []);
});

test('a slow observer gets the latest state, and an outage repeats none', async (t) => {
  const { server, election } = fake(t);
  const observer = election.observe();
  const first = await next(observer);
  assert.deepEqual([first.leader, first.holders, first.reset], [null, 0, false]);
  server.hold('k', { value: 'a' }).release();
  const hold = server.hold('k', { name: 'rival', value: 'b' });
  await turn();
  const second = await next(observer);
  assert.deepEqual([second.leader.name, second.leader.text, second.revision > first.revision], ['rival', 'b', true]);
  const third = next(observer);
  server.setAvailable(false);
  await sleep(50);
  server.setAvailable(true);
  await sleep(50);
  hold.release();
  assert.equal((await third).leader, null);
});

test('an observer ends by return, abort or close, even while it waits', async (t) => {
  const { client, election } = fake(t);
  const stop = new AbortController();
  const observers = [stop.signal, stop.signal, undefined].map((signal) => election.observe({ signal }));
  await Promise.all(observers.map(next));
  const [returned, aborted, closed] = observers.map((observer) => observer.next().catch((error) => error));
  await observers[0].return();
  stop.abort('enough');
  await client.close();
  assert.deepEqual([(await returned).done, await aborted, (await closed).code], [true, 'enough', 'LOQUET_CLOSED']);
  for (const observer of observers) assert.ok((await observer.next()).done);
  assert.deepEqual(getEventListeners(stop.signal, 'abort'), []);
  await assert.rejects(election.observe({ signal: stop.signal }).next(), (error) => error === 'enough');
  await assert.rejects(election.observe().next(), { code: 'LOQUET_CLOSED' });
});

test('a restarted server causes a reset', async (t) => {
  const { server, client, endpoints } = await serve(t);
  const observer = client.election('k').observe();
  const before = await next(observer);
  server.kill('SIGTERM');
  await server.succeeds();
  await serve(t, '--listen', endpoints);
  const after = await next(observer);
  assert.deepEqual([after.reset, after.leader, after.instance !== before.instance], [true, null, true]);
});

test('a holder notices a release by another client long before its next renewal', { timeout: 15_000 }, async (t) => {
  const { client: real, endpoints } = await serve(t);
  const { server, client: simulated } = fake(t);
  await Promise.all([[real, open(t, endpoints)], [simulated, server.client()]].map(async ([client, other]) => {
    const lock = await client.acquire('k', { lease: 200_000 });
    await other.release('k', lock.token);
    await until(() => lock.signal.aborted);
    assert.ok(lock.signal.reason.certain);
  }));
});

test('an adopted read lock ignores other readers, but notices a forced release', { timeout: 15_000 }, async (t) => {
  const { server } = fake(t);
  let renewals = 0;
  const client = server.client({ onEvent: ({ kind }) => (renewals += kind === 'renewed') });
  const lock = await client.adopt('k', server.hold('k', { shared: true }).token, { lease: 200_000 });
  await until(() => renewals === 1); // The first event of the watch causes it.
  for (let count = 0; count < 10; count++) {
    server.hold('k', { shared: true }).release();
    await sleep(5);
  }
  assert.equal(renewals, 1);
  t.mock.method(Lease.prototype, 'revoke', () => {}); // Only the watch can reveal the loss now.
  server.forceRelease('k');
  await until(() => lock.signal.aborted);
});

test('an early-notice watch stops dialing once nothing else keeps the process alive', async (t) => {
  const { server, endpoints } = await serveNode(t);
  // A stopped listener with a full backlog leaves connects pending.
  const silent = start(t, process.execPath, ['-e', `const listener = require('node:net').createServer();
    listener.listen({ host: '127.0.0.1', port: 0, backlog: 1 }, () => {
      console.log(listener.address().port);
      process.kill(process.pid, 'SIGSTOP');
    });`]);
  const [, port] = await silent.waitForOutput(/(\d+)\n/);
  for (let count = 0; count < 3; count++) {
    const filler = net.connect(Number(port), '127.0.0.1').on('error', () => {});
    t.after(() => filler.destroy());
  }
  const holder = script(t, `${endpoints},127.0.0.1:${port}`, `await client.acquire('k', { lease: 200000 });
    const alive = setInterval(() => {}, 1000);
    require('node:diagnostics_channel').subscribe('loquet', ({ kind }) => console.log(kind));
    const { connect } = net;
    net.connect = (port, host) => {
      console.log('dial', port);
      if (port === ${port}) clearInterval(alive);
      return connect(port, host);
    };`);
  await holder.waitForOutput(/renewed/);
  server.kill('SIGKILL');
  const dials = (await holder.succeeds()).match(/dial \d+/g);
  assert.deepEqual(dials.slice(dials.indexOf(`dial ${port}`) + 1), []);
});

test('an observer, a campaign and a term keep the process alive; an early-notice watch does not', async (t) => {
  const { client, endpoints } = await serve(t);
  const lock = await client.acquire('k');
  const observer = script(t, endpoints,
    `for await (const { leader } of client.election('k').observe()) {
      console.log(leader?.text);
      if (leader?.text) break;
    }`);
  const candidate = script(t, endpoints, `await client.election('k').run('me', async () => {
    await new Promise((resolve) => setTimeout(resolve, 300).unref());
    console.log('led');
  });`);
  const holder = script(t, endpoints, `await client.acquire('other', { lease: 200000 });
    await client.election('k').observe().next();
    const alive = setInterval(() => {}, 1000);
    require('node:diagnostics_channel').subscribe('loquet', ({ kind }) => kind === 'renewed' && clearInterval(alive));`);
  await holder.succeeds();
  await observer.waitForOutput(/\n/);
  await until(async () => (await client.who('k')).waiters === 1);
  await lock.release();
  assert.deepEqual(await Promise.all([observer.succeeds(), candidate.succeeds()]), ['\nme\n', 'led\n']);
});
