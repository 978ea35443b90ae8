// Tests the choice of clocks and the rare paths of renewal, with simulated time and scripted responses.
'use strict';

const { clocks, run, stall, suspend } = require('./simulated-time');
const limits = require('../lib/limits');

const RENEWALS_MAX = 4;
require.cache[require.resolve('../lib/limits')].exports = { ...limits, RENEWALS_MAX };

const assert = require('node:assert/strict');
const { EventEmitter } = require('node:events');
const net = require('node:net');
const os = require('node:os');
const test = require('node:test');
const { setTimeout } = require('node:timers');
const { Client } = require('..');
const { Alarm, now } = require('../lib/clock');
const { asyncDispose } = require('../lib/lease');
const { Op, PROBE, REQUESTS, RESPONSES, Reason, encode } = require('../lib/wire');

const SILENCE = Symbol('silence');
const RESET = Symbol('reset');
const UNKNOWN_REASON = 99;

/** How long a lease that has just begun is relied on. NTP may slow the clock by 10%. */
const trusted = (lease) => 0.9 * lease - Math.min(lease / 10, 1000);

/** A connection to a server that grants everything, and answers renewals and releases by the scripts of `world`. */
class Socket extends EventEmitter {
  constructor(world) {
    super();
    this.world = world;
    world.first ??= this;
    for (const name of ['unref', 'setNoDelay', 'setKeepAlive', 'destroy']) this[name] = () => this;
    if (!world.isDown) this.#emitSoon('connect');
  }

  #emitSoon(...args) {
    Promise.resolve().then(() => this.emit(...args));
  }

  write(bytes) {
    for (let at = 0; at < bytes.length;) {
      const request = { op: String.fromCharCode(bytes[at++]) };
      for (const { name, size } of REQUESTS.get(request.op).fields) {
        request[name] = BigInt(`0x${bytes.toString('hex', at, at += size)}`);
      }
      request.text = bytes.toString('utf8', at, at = bytes.indexOf('\n', at));
      at++;
      this.#execute(request);
    }
  }

  #execute({ op, id, text, lease }) {
    const { world } = this;
    const respond = (frame) => this.#emitSoon('data', encode({ id, text, ...frame }, RESPONSES));
    if (id === PROBE) {
      respond({ op: Op.INSTANCE, id: 7n });
      respond({ op: Op.INFO, level: 6, ready: 1 });
    }
    const play = (script) => {
      const item = script.length > 1 ? script.shift() : script[0];
      if (item === RESET) this.#emitSoon('end');
      else if (typeof item === 'number') respond({ op: Op.FAILED, failed: op.charCodeAt(0), reason: item });
      else if (item !== SILENCE) respond({ op: item });
    };
    if (op === Op.PING) respond({ op });
    if (op === Op.RELEASE) {
      world.releases++;
      play(world.releaseScript ?? [op]);
    }
    if (op === Op.CLAIM) setTimeout(() => respond({ op: Op.GRANTED, token: 1n }), world.delay);
    if (!'LX'.includes(op)) return;
    world.ops += op;
    world.sent.push(Number(lease) / 1000);
    world.times.push(Math.round((clocks.uptime - world.began) / 100) / 10);
    assert.ok(world.sent.length < 5000, 'the client renews without a pause');
    world.confirm = (response = Op.RENEWED) => respond({ op: response });
    play(world.script);
  }
}

/** Returns an object whose `result` becomes the value of the promise, 'ok' if it has none, or the code of its error. */
async function call(promise) {
  const outcome = {};
  promise.then((value) => (outcome.result = value ?? 'ok'), ({ code }) => (outcome.result = code));
  await run(0);
  return outcome;
}

/**
 * Acquires a lock. Each renewal takes the next item of `script`: an opcode, the reason of a failure, SILENCE or RESET.
 * The last item repeats. `sent` and `times` have the renewals' leases and times, in seconds. A grant takes `delay` ms.
 */
async function hold(t, script, { servers = 1, delay = 0, ...options } = {}) {
  await run(1000); // Ends the stalls of earlier tests.
  const world = { script, delay, began: clocks.uptime, ops: '', sent: [], times: [], events: [], releases: 0 };
  net.connect = () => new Socket(world);
  const onEvent = ({ kind }) => /^(re|lost)/.test(kind) && world.events.push(kind);
  const endpoints = ['127.0.0.1:1', '127.0.0.1:2'].slice(0, servers);
  const client = new Client({ endpoints, onEvent, logger: { info() {}, warn() {}, error() {} } });
  t.after(() => Promise.all([client.close(), run(3000)]));
  const [lock] = await Promise.all([client.acquire('k', { lease: 30_000, ...options }), run(delay)]);
  return Object.assign(world, { client, lock, renew: (lease) => call(lock.renew({ lease })) });
}

test('a lease counts a suspend, allows for NTP, and ignores the wall clock', async (t) => {
  const { lock } = await hold(t, [], { lease: 250_000, renew: false });
  let left = trusted(250_000);
  for (const [change, passed] of [
    [() => stall(10_000), 10_000], [() => suspend(50_000), 50_000], [() => (clocks.wall += 3e6), 0],
    [() => (clocks.wall -= 6e6), 0], [() => suspend(200), 200], [() => suspend(20_000), 20_000],
    [() => (clocks.uptime += 900, clocks.wall += 100), 100], // The uptime may be rounded to seconds.
    [() => (clocks.uptime -= 900, clocks.wall += 3e6), 0], [() => (clocks.uptime += 900, clocks.wall += 3e6), 0],
    [() => (clocks.uptime -= 3e6, clocks.wall += 3e6), 0], [() => suspend(1000), 1000], // a restore on another machine
  ]) {
    change();
    assert.equal(lock.remaining, left -= passed, String(change));
  }
});

test('if the uptime is denied, a forward jump of the wall clock counts as a suspend', async (t) => {
  const { lock } = await hold(t, [], { renew: false });
  t.mock.method(os, 'uptime', assert.fail);
  for (const change of [() => suspend(10_000), () => (clocks.wall -= 3e6)]) {
    change();
    assert.equal(lock.remaining, trusted(30_000) - 10_000);
  }
});

test('a loss during a suspend is signaled within a second, although timers have stood still', async (t) => {
  const { signal } = (await hold(t, [], { renew: false })).lock;
  suspend(30_000);
  await run(1000);
  assert.ok(signal.aborted);
});

test('alarms fire on time, in whatever order they are set, moved and cleared', async () => {
  const start = now();
  const fired = [];
  const alarms = [250, 30, 100, 5, 60, 30].map((ms) => {
    const alarm = new Alarm(() => fired.push(now() - start));
    alarm.set(start + ms);
    return alarm;
  });
  alarms[3].clear();
  await run(10);
  alarms[4].set(start + 170);
  alarms[3].set(start + 12);
  await run(300);
  assert.deepEqual(fired, [12, 30, 30, 100, 170, 250]);
});

test('an unanswered automatic renewal cannot shorten a later one', async (t) => {
  const { renew } = await hold(t, [RESET, 'K']);
  await run(11_000);
  assert.equal((await renew(60_000)).result, 'ok');
});

for (const [lease, reason, expected] of [
  [30, Reason.NO_RIGHT, [10, 13, 16]], [240, Reason.NO_RIGHT, [60, 70, 80]], [30, Reason.RANGE, [10, 13, 16]],
]) {
  test(`a refused renewal is retried after a tenth of the lease, at most 10 s (${lease} s, ${reason})`, async (t) => {
    const { sent, times, events } = await hold(t, [reason], { lease: lease * 1000 });
    await run(expected.at(-1) * 1000 + 1000);
    assert.deepEqual([times, sent.at(-1)], [expected, lease]);
    assert.deepEqual(events, expected.map(() => 'renew_failed'));
  });
}

test('a refused renewal leaves the lease as it was', async (t) => {
  const { lock, sent, times, renew } = await hold(t, [Reason.NO_RIGHT, Reason.RANGE, 'K']);
  assert.deepEqual([(await renew(5000)).result, (await renew(9e6)).result], ['LOQUET_DENIED', 'LOQUET_INVALID']);
  assert.equal(lock.remaining, trusted(30_000));
  await run(3500);
  assert.deepEqual([sent, times], [[5, 9000, 30], [0, 0, 3]]);
});

test('an unanswered shorter lease counts, is renewed in time, and prevents detaching', async (t) => {
  const world = await hold(t, ['X', SILENCE], { lease: 240_000 });
  const { lock } = world;
  const renewal = await world.renew(20_000);
  assert.equal(lock.remaining, trusted(20_000));
  await run(5100);
  assert.deepEqual([renewal.result, lock.remaining], ['LOQUET_UNKNOWN', trusted(20_000) - 5100]);
  world.script = ['K'];
  world.confirm();
  await run(100_000);
  assert.ok(lock.held && lock.remaining <= trusted(20_000));
  assert.equal((await call(lock.detach())).result, 'LOQUET_UNKNOWN');
});

test('the shortest of all unanswered renewals counts', async (t) => {
  const { lock, renew } = await hold(t, ['X', RESET, 'X', RESET, 'K'], { renew: false });
  for (const lease of [20_000, 100_000]) await renew(lease).then(() => run(1000));
  assert.deepEqual([(await renew(50_000)).result, lock.remaining], ['LOQUET_UNKNOWN', trusted(20_000)]);
});

test('a renewal fails when its lease ends, and a later confirmation does not revive the lock', async (t) => {
  const world = await hold(t, [SILENCE]);
  const { signal } = world.lock;
  const renewal = await world.renew(2000);
  await run(trusted(2000) + 10);
  assert.deepEqual([signal.aborted, renewal.result], [true, 'LOQUET_LOST']);
  world.confirm();
  assert.deepEqual([(await world.renew()).result, world.sent, world.lock.remaining], ['LOQUET_LOST', [2], 0]);
});

test('the lease is sent exactly', async (t) => {
  const world = await hold(t, ['K']);
  for (const lease of [2500, 255_000, 256_000]) assert.equal((await world.renew(lease)).result, 'ok');
  assert.deepEqual([world.sent, world.ops], [[2.5, 255, 256], 'XXX']);
});

test('renewals run one at a time, and detach waits for them', async (t) => {
  const world = await hold(t, [SILENCE]);
  await run(9900);
  const calls = [await world.renew(60_000), await world.renew(90_000), await call(world.lock.detach())];
  await run(500); // An automatic renewal falls due.
  for (const sent of [[60], [60, 90]]) {
    assert.deepEqual([world.sent, calls[2].result], [sent, undefined]);
    world.confirm();
    await run(0);
  }
  assert.deepEqual(calls.map(({ result }) => result), ['ok', 'ok', 1n]);
  assert.deepEqual([(await call(world.lock.release())).result, world.releases], [false, 0]);
});

test('the wait for an automatic renewal is bounded', async (t) => {
  const { renew } = await hold(t, [SILENCE], { lease: 90_000 });
  await run(30_100);
  const renewal = await renew(60_000);
  await run(5100);
  assert.equal(renewal.result, 'LOQUET_UNAVAILABLE');
});

test('a release ends the retries of a renewal, and is no loss', async (t) => {
  for (const script of [[SILENCE], [Reason.NO_LEADER]]) {
    const world = await hold(t, script);
    await run(10_100);
    const release = call(world.lock.release());
    world.confirm('N');
    world.sent = [];
    world.events = [];
    await run(20_000);
    assert.deepEqual([(await release).result, world.sent, world.events], [true, [], ['released']]);
  }
});

test('a released lock is not lost when its lease would have ended', async (t) => {
  const { lock } = await hold(t, []);
  await call(lock.release());
  await run(30_000);
  assert.throws(lock.check, /was released/);
  assert.deepEqual([lock.signal.aborted, (await call(lock[asyncDispose]())).result], [false, 'ok']);
});

test('disposal reports a loss only if no earlier attempt may have released the lock', async (t) => {
  for (const [first, releases, disposal] of [
    ['N', [], 'LOQUET_LOST'], ['N', ['LOQUET_LOST'], 'LOQUET_LOST'], [RESET, [], 'ok'], [RESET, [true], 'ok'],
    [SILENCE, [], 'ok'], [SILENCE, ['LOQUET_UNKNOWN'], 'ok'], [SILENCE, ['LOQUET_UNKNOWN', true], 'ok'],
  ]) {
    const world = await hold(t, [], { renew: false });
    world.releaseScript = [first, 'N'];
    const settle = async (promise) => (await Promise.all([call(promise), run(5100)]))[0].result;
    for (const expected of releases) assert.equal(await settle(world.lock.release()), expected);
    assert.equal(await settle(world.lock[asyncDispose]()), disposal);
  }
});

test('the lease or the maximum hold time ends a lock, whichever is first', async (t) => {
  for (const [maxHold, why] of [[20_000, /maximum hold time/], [40_000, /expired without renewal$/]]) {
    const { lock } = await hold(t, [], { renew: false, maxHold });
    assert.equal(lock.remaining, Math.min(maxHold, trusted(30_000)));
    stall(50_000);
    assert.throws(lock.check, why);
  }
});

test('renewals cover the rest of a minimum hold, and then the lease that was asked for', async (t) => {
  const { sent, renew } = await hold(t, ['K', 'K', 'K', Reason.RANGE, 'K'], { lease: 6000, keepAtLeast: 90_000 });
  await run(40_500);
  for (const lease of [9000, undefined]) assert.equal((await renew(lease)).result, 'ok');
  assert.equal((await renew(9e6)).result, 'LOQUET_INVALID');
  await run(60_000);
  assert.deepEqual([sent.slice(0, 2), sent.at(-1)], [[60, 50], 9]);
});

test('a renewal in flight does not extend a minimum hold', async (t) => {
  const { lock } = await hold(t, [SILENCE], { lease: 6000, keepAtLeast: 90_000 });
  await run(30_100);
  assert.ok(lock.remaining <= trusted(90_000) - 30_100);
});

test('a release waits for a renewal, and frees the key after the minimum hold if that may still arrive', async (t) => {
  for (const isAnswered of [true, false]) {
    const world = await hold(t, [SILENCE, 'K'], { lease: 6000, keepAtLeast: 90_000 });
    await run(30_500);
    const release = await call(world.lock.release());
    await run(1000);
    assert.deepEqual(world.sent, [60]);
    if (isAnswered) world.confirm();
    await run(58_400);
    assert.deepEqual([release.result, world.sent, world.releases], [true, [60, 59], 0]);
    await run(200);
    assert.equal(world.releases, isAnswered ? 0 : 1);
  }
});

test('a key is freed after its minimum hold if the renewal for the rest took long', async (t) => {
  const world = await hold(t, [SILENCE], { keepAtLeast: 10_000 });
  world.lock.release();
  await run(1300);
  world.confirm();
  await run(8800);
  assert.equal(world.releases, 1);
});

test('after a stall, a renewal is sent early if another such stall would make it late', async (t) => {
  const { times } = await hold(t, ['K']);
  for (const step of [7000, 7000, 1000]) {
    stall(step);
    await run(0);
  }
  assert.deepEqual(times, [7, 14]);
});

// One renewal can take three turns of the event loop, and one of the application's steps may run in each turn. Those three
// steps must fit, with a margin, into the time that the client has to complete a renewal, which is about half of the lease.
test('without the thread, a lease of seven steps outlasts them, wherever in the renewal cycle they begin', async (t) => {
  const factor = 7;
  for (const lease of [3000, 30_000]) {
    for (const phase of [0, 0.25, 0.5, 0.75, 0.99, 1.01]) {
      const world = await hold(t, [SILENCE], { lease });
      await run(phase * lease / 3);
      stall(lease / factor); // After a step in a timer or I/O callback, setImmediate starts the next before any timer.
      for (let step = 2; step <= 2 * factor; step++) {
        stall(lease / factor);
        assert.ok(world.lock.held, `lease ${lease}, phase ${phase}, step ${step}`);
        const { confirm } = world; // Only a renewal from before this step has its response by now.
        world.confirm = undefined;
        confirm?.();
        await run(0);
      }
      await call(world.lock.release());
    }
  }
});

test('a confirmation counts if a stall has kept it unread until the lease seems over', async (t) => {
  const world = await hold(t, [SILENCE, 'K']);
  await run(10_100);
  stall(17_000);
  world.confirm();
  await run(0);
  assert.deepEqual([world.lock.held, world.times], [true, [10, 27.1]]);
});

test('a stall right after the sockets were read does not hide a confirmation', async (t) => {
  const world = await hold(t, [SILENCE, 'K']);
  await run(10_400);
  setTimeout(() => { // This runs between the client's timer for the late renewal and its callback.
    stall(17_000);
    setTimeout(world.confirm);
  }, 100);
  await run(18_000);
  assert.ok(world.lock.held);
});

test('a loss names the stall that caused it', async (t) => {
  const { lock } = await hold(t, ['K']);
  stall(40_000);
  assert.throws(lock.check, /may no longer be held: no renewal was confirmed in time: .*blocked/);
});

test('a renewal waits for a connection as long as it has time', async (t) => {
  const world = await hold(t, [RESET, 'K']);
  world.isDown = true;
  const renewal = await world.renew();
  await run(1900);
  world.isDown = false;
  await run(3000);
  assert.equal(renewal.result, 'ok');
});

test('an unanswered renewal of a new grant cannot shorten a later one', async (t) => {
  const world = await hold(t, [RESET, 'K'], { lease: 3000, wait: 60_000, delay: 2000, renew: false });
  assert.deepEqual([(await world.renew(60_000)).result, world.sent], ['ok', [3, 3, 60]]);
});

test('a renewal that shortens is not repeated, and counts even without a response', async (t) => {
  const { lock, sent, renew } = await hold(t, ['X', SILENCE], { servers: 2, renew: false });
  const renewal = await renew(20_000);
  await run(4900);
  assert.equal(renewal.result, undefined);
  await run(200);
  assert.deepEqual([renewal.result, sent, lock.remaining], ['LOQUET_UNKNOWN', [20, 20], trusted(20_000) - 5100]);
});

test('the first response counts from its own attempt, and the other cannot shorten the lease', async (t) => {
  const world = await hold(t, [SILENCE, SILENCE, 'K'], { servers: 2 });
  await run(10_100);
  const { confirm } = world;
  await run(1900);
  confirm();
  await run(0);
  assert.deepEqual([world.sent.length, world.lock.remaining], [2, trusted(30_000) - 2000]);
  world.confirm();
  assert.equal((await world.renew(60_000)).result, 'ok');
});

test('a late attempt still counts after all servers have refused its hedges', async (t) => {
  for (const [isAnswered, result] of [[true, 'ok'], [false, 'LOQUET_UNKNOWN']]) {
    const world = await hold(t, [SILENCE, UNKNOWN_REASON], { servers: 2, renew: false });
    const renewal = await world.renew();
    const { confirm } = world;
    await run(4900);
    assert.deepEqual([world.sent.length, renewal.result], [3, undefined]);
    if (isAnswered) confirm();
    await run(isAnswered ? 0 : 200);
    assert.equal(renewal.result, result);
  }
});

for (const [ms, hedgedAt] of [[3000, 14.5], [6000, 16.6]]) {
  test(`a stall delays a hedge, unless it takes a third of the time left (${ms} ms)`, async (t) => {
    const { times } = await hold(t, [SILENCE], { servers: 2 });
    await run(10_600);
    stall(ms);
    await run(2000);
    assert.deepEqual(times.slice(0, 2), [10, hedgedAt]);
  });
}

test('a server gets a moment to respond after a stall that follows the request', async (t) => {
  const world = await hold(t, [SILENCE], { servers: 2, renew: false });
  await world.renew();
  stall(2000);
  await run(0);
  assert.equal(world.sent.length, 1);
});

test('a slow server is left early once it ignores a ping', async (t) => {
  const world = await hold(t, [SILENCE], { servers: 2, delay: 3000 });
  await run(6900);
  world.first.removeAllListeners('data');
  await run(3500); // Otherwise the server would get 1.5 times its response time.
  assert.equal(world.sent.length, 2);
});

test('renewals beyond the limit wait for their turn, except after a long stall, and none is sent twice', async (t) => {
  const world = await hold(t, [SILENCE]);
  await Promise.all([run(0), ...Array.from({ length: RENEWALS_MAX + 4 }, (_, i) => world.client.acquire(`k${i}`))]);
  await run(10_100);
  for (const [ms, sent] of [[0, RENEWALS_MAX], [300, RENEWALS_MAX + 1], [1100, RENEWALS_MAX + 2]]) {
    assert.equal(world.sent.length, sent);
    stall(ms);
    await run(0);
    world.confirm();
    await run(0);
  }
  assert.equal(world.sent.length, RENEWALS_MAX + 5);
});

test('after a long stall, renewals beyond the limit do not wait for a response', async (t) => {
  const world = await hold(t, [SILENCE]);
  await Promise.all([run(0), ...Array.from({ length: 2 * RENEWALS_MAX }, (_, i) => world.client.acquire(`k${i}`))]);
  stall(10_000);
  await run(0);
  assert.equal(world.sent.length, 2 * RENEWALS_MAX + 1);
});

test('a renewal whose turn comes before it is due again is not forgotten', async (t) => {
  const world = await hold(t, [SILENCE]);
  await Promise.all([run(0), ...Array.from({ length: RENEWALS_MAX }, (_, i) => world.client.acquire(`k${i}`))]);
  await run(9200);
  stall(500); // The renewals are due early, until the stall is forgotten.
  await run(150);
  world.confirm();
  await run(0);
  assert.equal(world.sent.length, RENEWALS_MAX);
  await run(200);
  assert.equal(world.sent.length, RENEWALS_MAX + 1);
});

test('the times at which an unanswered renewal is repeated', async (t) => {
  for (const [servers, lease, delay, renew, times] of [
    [1, 30_000, 0, true, [10, 15, 20, 25]], // A single address gets the whole request timeout.
    [2, 30_000, 0, true, [10, 11.7, 15, 18.7]], // a third of it, twice the age, then a third of what is left
    [2, 30_000, 2000, true, [10, 13]], // 1.5 times the response time
    [2, 12_000, 3000, true, [4, 7.2]], // at most 5/9 of what is left
    [2, 1500, 0, true, [0.5, 1]],
    [2, 30_000, 0, false, [0, 1.7]],
    [2, 30_000, 3000, false, [3, 7.2]], // at most 5/6 of the timeout
    [2, 3000, 0, false, [0, 0.8]], // a third of what is left of the lease
  ]) {
    const world = await hold(t, [SILENCE], { servers, lease, delay, renew });
    if (!renew) await world.renew();
    await run(lease);
    assert.deepEqual(world.times.slice(0, times.length), times);
  }
});
