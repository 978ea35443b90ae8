// The locks that one client holds. Notifies them when the process has stalled or the client is closed.
'use strict';

const { Lock } = require('./lock');
const { immediately } = require('./real-timers');
const { beatListeners, checkForStall, onAbort } = require('./time');

class HeldLocks {
  /** @type {Map<string, Set<Lock>>} */ #byKey = new Map();
  /** @type {(() => void) | undefined} */ #cancelCheck;

  /** Stays subscribed between locks, because a Set that changes with every lock burdens the garbage collector. */
  #onBeat = (/** @type {boolean} */ stalled) => {
    if (this.#byKey.size === 0) beatListeners.delete(this.#onBeat);
    else if (stalled) this.#all().forEach(Lock.onStall);
  };

  /** @param {AbortSignal} closing */
  constructor(closing) {
    onAbort(closing, () => this.#all().forEach(Lock.onClose));
  }

  /** @param {string} key */
  of(key) {
    return [...this.#byKey.get(key) ?? []];
  }

  #all() {
    return [...this.#byKey.values()].flatMap((locks) => [...locks]);
  }

  /** @param {Lock} lock */
  add(lock) {
    this.#byKey.set(lock.key, (this.#byKey.get(lock.key) ?? new Set()).add(lock));
    beatListeners.add(this.#onBeat);
    // Work that blocks right after the grant and then yields with setImmediate would block again before any timer runs.
    this.#cancelCheck ??= immediately(() => {
      this.#cancelCheck = undefined;
      checkForStall();
    });
  }

  /** @param {Lock} lock */
  delete(lock) {
    const locks = this.#byKey.get(lock.key);
    if (locks?.delete(lock) && locks.size === 0) this.#byKey.delete(lock.key);
    if (this.#byKey.size > 0) return;
    this.#cancelCheck?.();
    this.#cancelCheck = undefined;
  }
}

module.exports = { HeldLocks };
