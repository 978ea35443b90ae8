// An application's jest tests that use the in-memory server under fake timers.
'use strict';

const { Client, HeldError, LostError, UnavailableError } = require('loquet');
const { FakeServer } = require('loquet/testing');

const HOUR = 3_600_000;
let server;
let client;

beforeEach(() => {
  jest.useFakeTimers();
  server = new FakeServer();
  client = server.client();
});
afterEach(() => server.close());

test('waiters get the lock in order, with increasing tokens', async () => {
  expect(client).toBeInstanceOf(Client);
  const other = server.hold('job');
  const entries = [];
  const jobs = [0, 1, 2].map((job) => client.using('job', { wait: HOUR }, ({ token }) => entries.push({ job, token })));
  await jest.advanceTimersByTimeAsync(1000);
  expect(entries).toEqual([]);
  other.release();
  await Promise.all(jobs);
  expect(entries.map(({ job }) => job)).toEqual([0, 1, 2]);
  expect(other.token < entries[0].token && entries[0].token < entries[1].token).toBe(true);
});

test('a wait of an hour times out when the timers advance', async () => {
  server.hold('job');
  const outcome = client.acquire('job', { wait: HOUR }).catch((error) => error);
  await jest.advanceTimersByTimeAsync(HOUR + 2000);
  expect(await outcome).toBeInstanceOf(HeldError);
});

test('a renewed lock outlasts its lease, and one that is not renewed expires', async () => {
  const [renewed, plain] = [await client.acquire('renewed'), await client.acquire('plain', { renew: false })];
  await jest.advanceTimersByTimeAsync(HOUR);
  expect([renewed.held, plain.held]).toEqual([true, false]);
  expect(server.holders().map(({ key }) => key)).toEqual(['renewed']);
});

test('the work learns of a loss at once', async () => {
  let aborted;
  await expect(client.using('job', ({ signal }) => {
    server.expire('job');
    aborted = signal.aborted;
  })).rejects.toBeInstanceOf(LostError);
  expect(aborted).toBe(true);
});

test('an outage is not reported as a held lock', async () => {
  server.setAvailable(false);
  await expect(client.tryAcquire('job')).rejects.toBeInstanceOf(UnavailableError);
});
