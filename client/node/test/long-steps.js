// Simulates synchronous steps that outlast a lease, for the programs of stand-in.test.js.
//
// The leases are long, and the clock jumps. The thread thus has over a minute for each renewal on a busy machine.
'use strict';

const assert = require('node:assert/strict');
const os = require('node:os');

const LEASE = 200_000;
/** How much of that lease is relied on. */
const TRUSTED = 179_000;

const [wall, uptime] = [Date.now, os.uptime];
let ahead = 0;
Date.now = () => wall() + ahead;
os.uptime = () => uptime() + ahead / 1000;

/** Lets time pass for the event loop, and for the thread, which learns of it from a heartbeat. */
function elapse(ms) {
  ahead += ms;
  require('../lib/clock').beatListeners.forEach((listener) => listener(false));
}

function blockUntil(condition) {
  const idle = new Int32Array(new SharedArrayBuffer(4));
  for (const end = performance.now() + 50_000; !condition(); Atomics.wait(idle, 0, 0, 10)) {
    assert.ok(performance.now() < end, `timed out waiting for: ${condition}`);
  }
}

/** Blocks for a whole lease, and waits for the thread's renewals on the way. Throws if a lock is lost. */
function step(...locks) {
  for (let half = 0; half < 2; half++) {
    const before = locks.map(({ remaining }) => remaining);
    elapse(LEASE / 2);
    blockUntil(() => locks.every((lock, index) => {
      lock.check();
      return lock.remaining > before[index] - 0.45 * LEASE;
    }));
  }
}

/** Holds a lock while `work` runs, and prints how that ended. */
const job = (client, work = step) => client.using('k', { lease: LEASE, wait: 60_000 }, work)
  .then(() => console.log('kept'), (error) => console.log(error.message));

module.exports = { LEASE, TRUSTED, elapse, blockUntil, step, job };
