// The clock for leases and deadlines, and helpers for timers and abort signals.
'use strict';

const os = require('node:os');
const { performance } = require('node:perf_hooks');

/** Smaller differences between two clocks are treated as noise. */
const JUMP_MS = 50;

/** Returns the system uptime in ms, or NaN if a sandbox denies access to it. */
function uptime() {
  try {
    return os.uptime() * 1000;
  } catch {
    return NaN;
  }
}

let slept = 0;
let wallAhead = Date.now() - performance.now();
let uptimeAhead = uptime() - performance.now();

/**
 * Returns a monotonic time in milliseconds. The time includes periods in which the machine was suspended, because
 * leases keep running then.
 *
 * Every call reads the wall clock, which is cheap. If the wall clock has jumped, the function also reads the system
 * uptime, which shows whether the machine was suspended or the wall clock was changed.
 */
function now() {
  const awake = performance.now();
  const jump = Date.now() - awake - wallAhead;
  if (Math.abs(jump) > JUMP_MS) {
    const ahead = uptime() - performance.now();
    const missed = ahead - uptimeAhead;
    slept += Math.max(0, Number.isNaN(missed) ? jump : Math.min(jump, missed));
    wallAhead += jump;
    uptimeAhead = ahead;
  }
  return awake + slept;
}

/**
 * A timer that never fires early, and lets the event loop read sockets before the callback runs. After a blocked event
 * loop, a plain timer would report a timeout even though the response had long since arrived.
 */
class Alarm {
  keepsProcess = false;
  #callback;
  /** @type {NodeJS.Timeout | undefined} */ #timer;
  /** @type {NodeJS.Immediate | undefined} */ #immediate;

  /** @param {() => void} callback */
  constructor(callback) {
    this.#callback = callback;
  }

  get isSet() {
    return this.#timer !== undefined;
  }

  /** @param {number} at when to fire, on the scale of now() */
  set(at) {
    this.clear();
    this.#timer = setTimeout(() => {
      this.#immediate = setImmediate(() => {
        this.#timer = this.#immediate = undefined;
        if (now() < at) this.set(at);
        else this.#callback();
      });
    }, Math.max(1, Math.ceil(at - now())));
    if (!this.keepsProcess) this.#timer.unref();
  }

  clear() {
    clearTimeout(this.#timer);
    clearImmediate(this.#immediate);
    this.#timer = this.#immediate = undefined;
  }
}

/** @type {WeakMap<AbortSignal, Set<() => void>>} */
const listeners = new WeakMap();

/** @this {AbortSignal} */
function notifyListeners() {
  listeners.get(this)?.forEach((listener) => listener());
}

/**
 * Calls `listener` when `signal` is aborted, and returns a function that unsubscribes. All subscriptions share one
 * event listener, because Node.js warns of a leak when there are more than ten.
 * @param {AbortSignal} signal
 * @param {() => void} listener
 */
function onAbort(signal, listener) {
  const all = listeners.get(signal) ?? new Set();
  if (all.size === 0) {
    listeners.set(signal, all);
    signal.addEventListener('abort', notifyListeners);
  }
  all.add(listener);
  return () => {
    if (all.delete(listener) && all.size === 0) signal.removeEventListener('abort', notifyListeners);
  };
}

module.exports = { now, Alarm, onAbort };
