// An application's jest tests. They run a job for each key that arrives through the named pipe KEYS, under fake timers.
'use strict';

const fs = require('node:fs');
const readline = require('node:readline');
const { Client, LostError } = require('loquet');
const { run } = require('./jobs');

const client = new Client();
afterAll(() => client.close());

test('a client is used before the test fakes the timers', () => client.using(`before/${process.pid}`, () => {}));

test('locks ignore fake timers, whether they stand still or jump', async () => {
  jest.useFakeTimers();
  const jobs = [];
  for await (const key of readline.createInterface({ input: fs.createReadStream(process.env.KEYS) })) {
    jobs.push(run({ fs, LostError }, client, key, () => jest.advanceTimersByTime(3_600_000)));
  }
  await Promise.all(jobs);
}, 100_000);

test('the same client works with real timers again', async () => {
  jest.useRealTimers();
  await client.using(`after/${process.pid}`, { wait: 10_000 }, () => {});
});
