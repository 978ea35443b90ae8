// Uses the fake server to simulate a held key and a lost lock.
import assert from 'node:assert/strict';
import test from 'node:test';
import { FakeServer } from 'loquet/testing';

test('the report is skipped while another client writes it', async () => {
  const server = new FakeServer();
  server.hold('report');
  assert.equal(await server.client().tryAcquire('report'), null);
});

test('the work is told to stop when the lock is lost', async () => {
  const server = new FakeServer();
  const lock = await server.client().acquire('report');
  server.expire('report');
  assert.ok(lock.signal.aborted);
});
