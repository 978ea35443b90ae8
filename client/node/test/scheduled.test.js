// Tests what is particular to `scheduled` in Node.js and in the FakeServer. The conformance suite tests its rules.
'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { readFileSync } = require('node:fs');
const test = require('node:test');
const { HeldError, InvalidError, LostError, UnavailableError, UnfinishedError } = require('..');
const { windowAround } = require('../lib/periods');
const { Kind, Verdict, cutStep, decodeStep, encodeStep } = require('../lib/run-record');
const { checkSchedule } = require('../lib/schedule');
const { applyStep } = require('../lib/testing/runs');
const { FakeServer } = require('../testing');
const { ROOT, serve, until } = require('./helpers');

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const daily = { oncePer: DAY, at: 'any' };
const never = () => assert.fail('the job ran');

function setUp(t) {
  const server = new FakeServer();
  const warnings = [];
  t.after(() => server.close());
  const logger = { info() {}, error() {}, warn: (text) => warnings.push(text) };
  return { server, warnings, client: server.client({ name: 'app', logger }) };
}

test('the fake server keeps records as a real one does', async (t) => {
  for (const { client } of [setUp(t), await serve(t)]) {
    t.mock.method(process, 'emitWarning', () => {});
    const runs = [];
    const fail = (_, run) => {
      runs.push(run);
      throw undefined;
    };
    await assert.rejects(client.scheduled('k', daily, fail), (error) => error === undefined);
    await assert.rejects(client.scheduled('k', daily, never),
      (error) => error instanceof UnfinishedError && error.key === 'k' && /failed with status 1\./.test(error.message));
    const again = await client.scheduled('k', { ...daily, takeOver: true }, async (_, run) => run);
    assert.deepEqual([runs[0].attempt, again], [1, { launched: runs[0].launched, attempt: 2 }]);
    assert.equal(await client.scheduled('k', { ...daily, takeOver: true }, never), undefined);
    assert.equal((await client.who('k')).holders, 0);
  }
});

test('forget lets a test run a job twice', async (t) => {
  const { server, client } = setUp(t);
  for (let round = 0; round < 2; round++) {
    assert.equal(await client.scheduled('k', daily, (_, { attempt }) => attempt), 1);
    assert.deepEqual([server.forget('k'), server.forget('k')], [true, false]);
  }
});

test('a faked Date chooses the run, even from 0', async (t) => {
  const { server, client, warnings } = setUp(t);
  let time = 0;
  t.mock.method(Date, 'now', () => time);
  assert.equal(await client.scheduled('k', daily, () => 'first'), 'first');
  time = DAY;
  assert.deepEqual(await client.scheduled('k', daily, (_, { launched }) => launched), new Date(DAY));
  time = 1;
  await assert.rejects(server.client().scheduled('k', daily, never), { code: 'LOQUET_UNFINISHED', message: /later run/ });
  assert.deepEqual(warnings, []);
});

test('due times are those of the shared table', () => {
  const rows = [...readFileSync(`${ROOT}/tests/clients/due_times.txt`, 'utf8').matchAll(/^"(.*)" +(\d+) *(.*)$/gm)];
  assert.ok(rows.length > 500);
  for (const [row, at, period, rest] of rows) {
    const check = () => checkSchedule('k', { oncePer: 1000 * period, at });
    const [, cause] = /^refused +(.+)/.exec(rest) ?? [];
    if (cause) {
      assert.throws(check, (error) => error instanceof InvalidError && error.message.includes(cause), row);
      continue;
    }
    const [call, launched, next, lead, offset] = rest.split(/ +/)
      .map((word, index) => (index < 3 ? Date.parse(word) : Number(word)));
    const [from, to] = [launched - 1000 * lead, Math.max(next - 1000 * lead, launched + 1)];
    assert.deepEqual(windowAround(check(), call), { from, to, launched, next, grace: 7200, offset }, row);
  }
});

test('a skipped time between two minutes is due when the clocks jump', () => {
  const jump = Date.UTC(2026, 2, 29, 1);
  const schedule = checkSchedule('k', { oncePer: 4_230_000, at: '01:00-05:00 Europe/Berlin' });
  assert.equal(windowAround(schedule, jump).launched, jump);
});

test('an interval timer skips in silence, however late it calls', async (t) => {
  const { client, warnings } = setUp(t);
  const ran = [];
  for (const hour of [0, 0, 17, 19]) {
    t.mock.method(Date, 'now', () => DAY + hour * HOUR);
    await client.scheduled('k', daily, () => ran.push(hour));
  }
  assert.deepEqual([ran, warnings], [[0, 19], []]);
});

test('only a start that is later than half a period and overdueAfter is warned of', async (t) => {
  const { server, client, warnings } = setUp(t);
  for (const [late, options, count] of [
    [12 * HOUR, {}, 0], [12 * HOUR + 1, {}, 1], [20 * HOUR, { overdueAfter: 20 * HOUR }, 0],
    [13 * HOUR, { overdueAfter: 1000 }, 1], [20 * HOUR, { overdueAfter: 'never' }, 0],
    [11 * HOUR, { oncePer: 12 * HOUR }, 0],
  ]) {
    t.mock.method(Date, 'now', () => DAY + late);
    assert.equal(await client.scheduled('k', { oncePer: DAY, at: '00:00 UTC', ...options }, () => true), true);
    server.forget('k');
    assert.equal(warnings.length, count, `${late} ${JSON.stringify(options)}`);
    for (const text of warnings.splice(0)) assert.match(text, /starts late.*1970-01-02T00:00.* at /);
  }
});

test('the fake server checks zones as a real one does', async (t) => {
  const cases = [ // the period, the option of both calls, their zones, and whether the second is refused
    [DAY, {}, 'Etc/GMT-1', 'UTC', true], [DAY, { overdueAfter: 'never' }, 'Etc/GMT-1', 'UTC', false],
    [DAY, {}, 'Etc/GMT+11', 'Etc/GMT-1', false], [HOUR, {}, 'Asia/Kolkata', 'UTC', true],
    [HOUR, {}, 'Asia/Kolkata', 'Etc/GMT-4', false],
  ];
  let time;
  t.mock.method(Date, 'now', () => time);
  for (const { client } of [setUp(t), await serve(t)]) {
    for (const [index, [oncePer, options, first, second, isRefused]] of cases.entries()) {
      const call = (zone, job) => client.scheduled(`k${index}`, { oncePer, at: `02:00 ${zone}`, ...options }, job);
      const dueAt = (zone, call) => windowAround(checkSchedule('k', { oncePer, at: `02:00 ${zone}` }), call).launched;
      const later = dueAt(second, Date.UTC(2026, 0, 10, 3));
      time = dueAt(first, later);
      await call(first, () => {});
      time = later;
      const result = await call(second, () => 'ran').catch((error) => `${error.code} ${error.message}`);
      assert.match(result, isRefused ? /^LOQUET_INVALID .*the run of 2026.*time zones.*tzdata/ : /^ran$/, `case ${index}`);
    }
  }
});

test("a short step keeps the fake server's schedule only if it repeats the run", () => {
  const stepAt = (time, at, cut = (bytes) => bytes) => decodeStep(
    cut(encodeStep(Kind.TAKE_OVER, 0, windowAround(checkSchedule('k', { oncePer: DAY, at }), time))));
  const [, record] = applyStep(stepAt(DAY, '00:00 UTC'), 1n, 'first');
  for (const [time, verdict] of [[DAY, Verdict.CLOCKS_DIFFER], [2 * DAY, Verdict.OK]]) {
    const [, after] = applyStep(stepAt(time, '00:00 UTC', cutStep), 2n, 'second', record);
    assert.equal(applyStep(stepAt(time + HOUR, '00:00 Etc/GMT+1'), 3n, 'third', after)[0], verdict);
  }
});

test('a catch-up leaves the next night its run', async (t) => {
  const { client } = setUp(t);
  for (const [day, hour] of [[4, 9], [5, 2]]) {
    t.mock.method(Date, 'now', () => Date.UTC(2027, 0, day, hour));
    const run = await client.scheduled('k', { ...daily, at: '02:00 UTC' }, (_, { launched }) => launched);
    assert.deepEqual(run, new Date(Date.UTC(2027, 0, day, 2)));
  }
});

test('fake timers end the wait', { skip: !test.mock.timers }, async (t) => {
  const { server, client } = setUp(t);
  server.hold('k');
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const call = client.scheduled('k', daily, never);
  while (server.waiters('k') === 0) await new Promise(setImmediate);
  t.mock.timers.tick(3_600_000);
  await assert.rejects(call, HeldError);
});

test('without a logger, a warning goes to the process', async (t) => {
  const client = setUp(t).server.client();
  const warn = t.mock.method(process, 'emitWarning', () => {});
  t.mock.method(Date, 'now', () => DAY);
  for (const job of [() => {}, never, never]) await client.scheduled('k', { oncePer: DAY, at: '00:00 UTC' }, job);
  assert.equal(warn.mock.callCount(), 2);
  assert.match(warn.mock.calls[0].arguments.join(), /^loquet: 'k' was skipped: .*oncePer.*,LoquetWarning$/);
});

test("a loss has the job's error as its cause, and a waiting replica takes over", async (t) => {
  const { server, client, warnings } = setUp(t);
  const cause = new Error('stopped');
  const first = server.client().scheduled('k', daily,
    ({ signal }) => once(signal, 'abort').then(() => Promise.reject(cause)));
  await until(() => server.holders('k').length);
  const second = client.scheduled('k', { ...daily, takeOver: true }, (_, { attempt }) => attempt);
  await until(() => server.waiters('k'));
  server.expire('k');
  await assert.rejects(first, (error) => error instanceof LostError && error.cause === cause);
  assert.equal(await second, 2);
  assert.match(warnings.join(), /was lost/);
});

test('an outage of the fake server delays no test', async (t) => {
  const { server, client, warnings } = setUp(t);
  assert.equal(await client.scheduled('k', daily, () => server.setAvailable(false) ?? 'done'), 'done');
  assert.match(warnings.join(), /not recorded/);
  await assert.rejects(client.scheduled('k', daily, never), UnavailableError);
});

test('invalid arguments are rejected', async (t) => {
  const { client } = setUp(t);
  const all = [undefined, never, {}, { oncePer: '1d' }, { oncePer: NaN }, { ...daily, takeOver: 1 }, { ...daily, pool: 2 },
    { ...daily, at: 2 }, { ...daily, oncePer: 1500 }, { ...daily, at: 'frİ 02:00 UTC' }, { ...daily, at: '02:00\u00a0UTC' },
    ...[999, 367 * DAY, Infinity, NaN, null, '1h'].map((overdueAfter) => ({ ...daily, overdueAfter }))];
  for (const options of all) await assert.rejects(client.scheduled('k', options, never), InvalidError);
  await assert.rejects(client.scheduled('k', { oncePer: DAY }, never), { code: 'LOQUET_INVALID', message: /^at .*'any'/ });
  await assert.rejects(client.scheduled('k', { oncePer: DAY, at: '02:00' }, never), /time zone/);
  for (const job of [undefined, function* job() {}]) await assert.rejects(client.scheduled('k', daily, job), InvalidError);
});
