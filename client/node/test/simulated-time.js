// Replaces the system's clocks and timers. Load this before the package, which then runs in simulated time.
'use strict';

const assert = require('node:assert/strict');
const os = require('node:os');
const timers = require('node:timers');
const { promisify } = require('node:util');

/** In milliseconds. As on Linux, `monotonic` stops during a suspend, and only `wall` can be set. */
const clocks = { monotonic: 5000, uptime: 9e6, wall: 1.7e12 };
const pending = new Set();

performance.now = () => clocks.monotonic;
process.uptime = () => clocks.monotonic / 1000;
os.uptime = () => clocks.uptime / 1000;
Date.now = () => clocks.wall;

function set(callback, ms = 0) {
  const timer = { callback, at: clocks.monotonic + ms, ref() {}, unref() {} };
  pending.add(timer);
  return timer;
}

set[promisify.custom] = true; // The package avoids timers that it recognizes as fake.
const clear = (timer) => pending.delete(timer);
Object.assign(timers, { setTimeout: set, setImmediate: set, clearTimeout: clear, clearImmediate: clear });

/** Lets time pass while the event loop is blocked. */
function stall(ms) {
  for (const name of Object.keys(clocks)) clocks[name] += ms;
}

function suspend(ms) {
  clocks.uptime += ms;
  clocks.wall += ms;
}

/** Lets time pass while timers fire. */
async function run(ms) {
  const end = clocks.monotonic + ms;
  for (let steps = 0; ; steps++) {
    assert.ok(steps < 1000 + ms / 10, 'timers fire without a pause');
    await new Promise((resolve) => process.nextTick(resolve)); // This follows all pending microtasks.
    const [next] = [...pending].filter(({ at }) => at <= end).sort((a, b) => a.at - b.at);
    stall(Math.max(0, (next?.at ?? end) - clocks.monotonic));
    if (!clear(next)) return;
    next.callback();
  }
}

module.exports = { clocks, stall, suspend, run };
