// Timers of a FakeServer. They follow the fake timers of a test, if it has installed any.
'use strict';

const { after, immediately, isReal } = require('../real-timers');

/** A longer timer would fire at once. */
const TIMER_MAX_MS = 2 ** 31 - 1;

/**
 * Calls `callback` once the test has advanced its fake timers by `ms`. Without fake timers it is never called. Returns a
 * function that cancels the call.
 * @param {() => void} callback
 * @param {number} ms
 */
function afterFakeTime(callback, ms) {
  const { setTimeout, clearTimeout } = globalThis;
  if (isReal(setTimeout) && !('_isMockFunction' in setTimeout)) return () => {};
  let cancelled = false;
  const timer = setTimeout(() => cancelled || callback(), Math.min(ms, TIMER_MAX_MS));
  timer.unref?.();
  return () => {
    cancelled = true;
    // Frameworks warn if a timer is cleared after the test has switched timers.
    if (globalThis.clearTimeout === clearTimeout) clearTimeout(timer);
  };
}

/**
 * Like afterFakeTime, but first lets clients handle everything that happened earlier. A test may advance its timers
 * synchronously, in which case no promise settles between two of them.
 * @param {() => void} callback
 * @param {number} ms
 */
function settledAfterFakeTime(callback, ms) {
  /** @type {(() => void) | undefined} */
  let cancelImmediate;
  const cancel = afterFakeTime(() => (cancelImmediate = immediately(callback)), ms);
  return () => {
    cancel();
    cancelImmediate?.();
  };
}

/**
 * Calls `callback` after `ms` of real time, and after `ms` of fake time. Returns a function that cancels both calls.
 * @param {() => void} callback
 * @param {number} ms
 */
function afterAnyTime(callback, ms) {
  const cancels = [after(callback, ms, false), afterFakeTime(callback, ms)];
  return () => cancels.forEach((cancel) => cancel());
}

module.exports = { afterFakeTime, settledAfterFakeTime, afterAnyTime };
