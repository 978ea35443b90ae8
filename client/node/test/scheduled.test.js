// Tests what is particular to `scheduled` in Node.js and in the FakeServer. The conformance suite tests its rules.
'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { readFileSync } = require('node:fs');
const test = require('node:test');
const { HeldError, InvalidError, LostError, UnavailableError, UnfinishedError } = require('..');
const { checkSchedule } = require('../lib/arguments');
const { windowAround } = require('../lib/periods');
const { FakeServer } = require('../testing');
const { ROOT, serve, until } = require('./helpers');

const DAY = 86_400_000;
const daily = { oncePer: DAY };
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
  assert.ok(rows.length > 50);
  for (const [row, at, period, rest] of rows) {
    const check = () => checkSchedule('k', { oncePer: 1000 * period, at });
    if (!rest) {
      assert.throws(check, InvalidError, row);
      continue;
    }
    const [call, launched, next, lead] = rest.split(/ +/)
      .map((word, index) => (index < 3 ? Date.parse(word) : 1000 * word));
    const expected = { from: launched - lead, to: next - lead, launched };
    assert.deepEqual(windowAround(check().due, 1000 * period, call), expected, row);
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
  await client.scheduled('k', daily, () => {});
  await client.scheduled('k', daily, never);
  await client.scheduled('k', daily, never);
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
    { ...daily, at: 2 }];
  for (const options of all) await assert.rejects(client.scheduled('k', options, never), InvalidError);
  for (const job of [undefined, function* job() {}]) await assert.rejects(client.scheduled('k', daily, job), InvalidError);
});
