// Timers that keep working when a test framework fakes those of the application. A real server's leases run in real
// time, so the client's timers must too. Their callbacks run in no asynchronous context.
'use strict';

const { net, timers, util, workerThreads } = require('./builtins').builtins();
const { withoutContext } = require('./context');

/**
 * @typedef {{cancel: () => void, keepProcess: (keeps: boolean) => void}} Timer
 * @typedef {object} Timers
 * @property {(callback: () => void, ms: number) => Timer} start Calls `callback` after `ms`. Call `keepProcess` next.
 * @property {(callback: () => void) => () => void} immediately Like setImmediate. Returns a function that cancels the call.
 */

const { setTimeout, clearTimeout, setImmediate, clearImmediate } = timers;

/** @type {Timers} the functions of node:timers as they were when the package was loaded */
const captured = {
  start(callback, ms) {
    const timer = setTimeout(callback, ms);
    return { cancel: () => clearTimeout(timer), keepProcess: (keeps) => (keeps ? timer.ref() : timer.unref()) };
  },
  immediately(callback) {
    const immediate = setImmediate(callback);
    return () => clearImmediate(immediate);
  },
};

/**
 * Used if node:timers was already faked when the package was loaded. The idle timeout of a socket is a real timer that no
 * framework replaces. That timer never keeps the process alive, so a message port does.
 * @type {Timers}
 */
const fallback = {
  start(callback, ms) {
    const socket = new net.Socket();
    /** @type {import('node:worker_threads').MessagePort | undefined} */
    let port;
    const cancel = () => {
      socket.setTimeout(0);
      port?.close();
    };
    const keepProcess = (/** @type {boolean} */ keeps) => {
      if (keeps) (port ??= withoutContext(() => new workerThreads.MessageChannel().port1)).ref();
      else port?.unref();
    };
    socket.setTimeout(ms, () => {
      cancel();
      callback();
    });
    return { cancel, keepProcess };
  },
  immediately: (callback) => after(callback, 1, true),
};

/** @param {Function} timer The fakes of sinon and vitest have a `clock`; other fakes cannot be promisified. */
const isReal = (timer) => util.promisify.custom in timer && !('clock' in timer);

const real = isReal(setTimeout) && isReal(setImmediate) ? captured : fallback;

/** @type {Timers['start']} */
const startTimer = (callback, ms) => withoutContext(() => real.start(callback, ms));

/**
 * Calls `callback` after `ms`. Returns a function that cancels the call.
 * @param {() => void} callback
 * @param {number} ms
 * @param {boolean} keepsProcess
 */
function after(callback, ms, keepsProcess) {
  const timer = startTimer(callback, ms);
  timer.keepProcess(keepsProcess);
  return timer.cancel;
}

/** @type {Timers['immediately']} */
const immediately = (callback) => withoutContext(() => real.immediately(callback));

const resolved = withoutContext(async () => {});

/** @param {() => void} callback Like queueMicrotask, which may be faked. */
function soon(callback) {
  withoutContext(() => resolved.then(callback));
}

/**
 * Runs `action` with a working process.nextTick. Sinon fakes that function too, and Node.js needs it to open a socket.
 * @template T
 * @param {() => T} action
 */
function withRealTicks(action) {
  const { nextTick } = process;
  if (!('clock' in nextTick)) return action();
  process.nextTick = (callback, ...args) => soon(() => withRealTicks(() => callback(...args)));
  try {
    return action();
  } finally {
    process.nextTick = nextTick;
  }
}

module.exports = { startTimer, after, immediately, soon, withRealTicks, isReal };
