// The clock of leases and deadlines, and the two things that end a wait: alarms and signals.
'use strict';

const os = require('node:os');
const { performance } = require('node:perf_hooks');

/** Less than this between two clocks is noise. */
const JUMP_MS = 50;

/** NaN where a sandbox does not tell. */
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
 * Monotonic milliseconds that go on while the machine sleeps, as leases do. The wall clock is cheap
 * to read and shows that something happened; the uptime tells sleep from a clock that was set.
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
 * A timer that is never early, and lets sockets be read before it rings. After a blocked event loop,
 * a plain one would call a server silent whose answer came long ago.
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

  /** @param {number} at a time of now() */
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
 * Listens to a signal, and returns what ends that. Any number of calls count as one listener,
 * since Node.js warns of a leak from the eleventh on.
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
