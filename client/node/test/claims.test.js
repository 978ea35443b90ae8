// Tests claims with the FakeServer, and with a real server behind faulty links. The conformance
// suite covers the frames and their timing.
'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const net = require('node:net');
const test = require('node:test');
const { setImmediate: turn } = require('node:timers/promises');
const { inspect } = require('node:util');
const { Claim } = require('../lib/claim');
const { CLOSED, noLeader } = require('../lib/failures');
const { KEYS_MAX, RELEASES_MAX } = require('../lib/limits');
const { Router } = require('../lib/router');
const { Table } = require('../lib/testing/table');
const { FakeServer } = require('../testing');
const { ROOT, open, serve, start, until } = require('./helpers');

const HOUR = 3_600_000;
const ABANDONING = { code: 'LOQUET_UNKNOWN', message: /the client is abandoning the attempt$/ };

function setUp(t) {
  const server = new FakeServer();
  t.after(() => server.close());
  return { server, client: server.client({ name: 'app' }) };
}

/** Relays connections to a port. `onResponse` runs before each response. */
async function relay(t, port, onResponse = () => {}) {
  const sockets = [];
  const link = { cut: () => sockets.forEach((socket) => socket.destroy()) };
  link.listener = net.createServer((near) => {
    const far = net.connect(port, '127.0.0.1');
    sockets.push(near.on('error', () => {}), far.on('error', () => {}));
    near.on('data', (bytes) => far.write(bytes));
    far.on('data', (bytes) => {
      onResponse(String.fromCharCode(bytes[0]));
      near.write(bytes);
    });
  }).listen(0, '127.0.0.1');
  await once(link.listener, 'listening');
  t.after(() => link.listener.close(link.cut()));
  link.endpoint = `127.0.0.1:${link.listener.address().port}`;
  return link;
}

/** Prints the claims of two calls in a process whose own generator repeats, as in restored copies of one snapshot. */
const RESTORED_COPY = `
  require('crypto').randomBytes = (size) => Buffer.alloc(size, 7);
  const { Claim } = require('../lib/claim');
  const { fillIn } = Claim.prototype;
  Claim.prototype.fillIn = function (frame) {
    fillIn.call(this, frame);
    console.log(Buffer.from(frame.claim).toString('hex'));
  };
  const client = new (require('../testing').FakeServer)().client();
  client.using('k', () => restore()).then(() => client.using('k', () => {}));`;

for (const [where, source] of Object.entries({
  'if their clocks and all earlier draws are equal': `
    const fs = require('fs'), { readSync } = fs;
    let isRestored = false;
    const restore = () => (isRestored = true);
    fs.readSync = (fd, bytes, ...rest) => (isRestored ? readSync(fd, bytes, ...rest) : bytes.fill(7).length);
    performance.now = Date.now = () => 1;`,
  'if /dev/urandom cannot be opened': `
    const restore = () => {};
    require('fs').openSync = () => { throw new Error('denied'); };`,
  'if /dev/urandom is an ordinary file, as it can be on Windows': `
    const fs = require('fs'), { openSync } = fs, restore = () => {};
    fs.openSync = (path, ...rest) => openSync(path === '/dev/urandom' ? process.execPath : path, ...rest);`,
})) {
  test(`restored copies of a process have different claims, ${where}`, async (t) => {
    const copies = [1, 2].map(() =>
      start(t, process.execPath, ['-e', source + RESTORED_COPY], { cwd: __dirname }).succeeds());
    const [first, second] = (await Promise.all(copies)).map((output) => output.match(/^[0-9a-f]{32}$/gm));
    assert.deepEqual([first.length, second.length], [2, 2]);
    assert.notEqual(first[1], second[1]);
  });
}

test('the claims of a batch differ, and a later call reads new bits', async (t) => {
  const child = start(t, process.execPath, ['-e', `
    const fs = require('fs'), { readSync } = fs;
    let reads = 0;
    fs.readSync = (...args) => (reads++, readSync(...args));
    const { Claim } = require('../lib/claim'), { fillIn } = Claim.prototype, claims = new Set();
    Claim.prototype.fillIn = function (frame) { fillIn.call(this, frame); claims.add(frame.claim.join()); };
    const client = new (require('../testing').FakeServer)().client();
    Promise.all(Array.from({ length: 200 }, (_, key) => client.acquire('k' + key))).then(async () => {
      const before = reads;
      await client.acquire('later');
      console.log([claims.size, before < 20, reads - before].join());
    });`], { cwd: __dirname });
  assert.equal(await child.succeeds(), '201,true,1\n');
});

test('a waiting call replaces a grant whose response was lost', async (t) => {
  const { server, client } = setUp(t);
  const hold = server.hold('k');
  server.loseNextResponse();
  const first = client.acquire('k', { wait: HOUR });
  await turn();
  server.client().acquire('k', { wait: HOUR }).catch(() => {});
  await turn();
  hold.release();
  assert.equal((await first).token, hold.token + 2n);
  assert.deepEqual([server.holders('k').map(({ name }) => name), server.waiters('k')], [['app'], 1]);
});

test('a single attempt is abandoned and not repeated', async (t) => {
  const { server, client } = setUp(t);
  const { token } = server.hold('other');
  server.loseNextResponse();
  await assert.rejects(client.tryAcquire('k'), ABANDONING);
  await client.close();
  assert.equal(server.hold('k').token, token + 2n);
});

test('no timeout is definite after an unknown attempt', async (t) => {
  const { port, client: holder } = await serve(t);
  const link = await relay(t, port);
  await holder.acquire('k');
  const waiting = assert.rejects(open(t, link.endpoint).tryAcquire('k', { wait: 2000 }), ABANDONING);
  await until(async () => (await holder.who('k')).waiters === 1);
  link.cut();
  await waiting;
});

for (const isReachable of [true, false]) {
  test(`a process that ends after an unknown attempt ${isReachable ? 'abandons it' : 'exits in an outage'}`, async (t) => {
    const { port, client } = await serve(t);
    const link = await relay(t, port, (op) => {
      if (op !== 'A') return;
      if (!isReachable) link.listener.close();
      link.cut();
    });
    const program = start(t, process.execPath, ['-e', `const { Client } = require('${ROOT}/client/node');
      new Client('${link.endpoint}').acquire('k', { lease: 200_000 }).catch(({ code }) => console.log(code));`]);
    assert.equal(await program.succeeds(), 'LOQUET_UNKNOWN\n');
    assert.equal((await client.who('k')).holder === null, isReachable);
  });
}

/** Makes `count` abandons at once in an outage. Returns those that then wait for a server, which tests answer. */
async function abandonInOutage(count, claim = new Claim({})) {
  const router = new Router([{ host: '127.0.0.1', port: 1, label: 'unused' }], { name: '', events: {} });
  const inBackground = [];
  router.submit = (request) => (request.purpose === 'hint' ? inBackground.push(request)
    : request.settle({ failure: noLeader('unused') }));
  for (let owner = 0n; owner < count; owner++) router.releases.abandon(claim, { key: 'k', lease: HOUR, owner });
  await turn();
  return inBackground;
}

test('the keys of a hundred full sets are all abandoned, in turns, and a claim cannot be inspected', async () => {
  const claim = new Claim({});
  const owners = new Set();
  for (const inBackground = await abandonInOutage(100 * KEYS_MAX, claim); inBackground.length > 0; await turn()) {
    assert.ok(inBackground.length <= RELEASES_MAX);
    for (const request of inBackground.splice(0)) {
      owners.add(request.render().id);
      request.settle({ response: { op: 'Z' } });
    }
  }
  assert.equal(owners.size, 100 * KEYS_MAX);
  assert.doesNotMatch(inspect(claim, { showHidden: true }), /Array|Buffer/);
});

test('a closed client makes no request for the abandons that still wait', async () => {
  const router = new Router([{ host: '127.0.0.1', port: 1, label: 'unused' }], { name: '', events: {} });
  const sent = [];
  router.submit = (request) => sent.push(request);
  for (let owner = 0n; owner < 4 * RELEASES_MAX; owner++) {
    router.releases.abandon(new Claim({}), { key: 'k', lease: HOUR, owner });
  }
  router.isClosed = true;
  router.submit = (request) => {
    sent.push(request);
    request.settle({ failure: CLOSED });
  };
  for (const request of sent.splice(0)) request.settle({ failure: CLOSED });
  await router.close();
  assert.equal(sent.length, 0);
});

test('abandons beyond the limit are dropped', async (t) => {
  const child = start(t, process.execPath, ['-e', `require('../lib/limits').ABANDONS_MAX = 300;
    const { Claim } = require('../lib/claim'), { Router } = require('../lib/router');
    const { noLeader } = require('../lib/failures'), HOUR = ${HOUR}, turn = timers.promises.setImmediate;
    (${abandonInOutage})(400).then(async (inBackground) => {
      let count = 0;
      for (; inBackground.length > 0; await turn(), count++) inBackground.pop().settle({ response: { op: 'Z' } });
      console.log(String(count));
    });`], { cwd: __dirname });
  assert.equal(await child.succeeds(), '300\n');
});

test('the fake table follows the rules of claims', () => {
  const table = new Table(() => {}, () => {});
  const log = [];
  const attempt = (claim, number, limit = 1) => {
    const name = claim + number;
    const waiter = {
      key: 'k', name, limit, lease: Infinity, claim, attempt: number,
      onGrant: () => log.push(`+${name}`), onSuperseded: () => log.push(`-${name}`),
    };
    table.acquire(waiter, true);
    return waiter;
  };
  attempt('a', 1);
  attempt('b', 1);
  const third = attempt('c', 1);
  attempt('d', 1);
  attempt('a', 2);
  attempt('b', 2);
  table.keepPosition(third);
  table.withdraw(third);
  attempt('c', 2);
  attempt('a', 3, 2);
  table.abandon('k', 'b', 1);
  assert.deepEqual(log.splice(0), ['+a1', '+a2', '-b1', '+b2']);
  table.abandon('k', 'b', 5);
  table.holders('k')[0].isImmune = true;
  table.abandon('k', 'c', 2);
  table.abandon('k', 'd', 1);
  assert.deepEqual([log, table.holders('k')[0].name, table.latestAttempt('k', 'b')], [['+c2', '-d1'], 'c2', 5]);
});
