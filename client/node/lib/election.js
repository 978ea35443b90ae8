// Leader election on one key. The leader is the key's exclusive holder. The methods are documented in index.d.ts.
'use strict';

const { inspect } = require('./builtins').builtins().util;
const args = require('./arguments');
const { Backoff, pause } = require('./clock');
const { BusyError, UnavailableError, UnknownError } = require('./errors');
const { errorOf, sendIdempotent } = require('./idempotent-request');
const { asyncDispose } = require('./lease');
const { DAY_MS } = require('./limits');
const { Observer } = require('./observer');
const { ElectionState } = require('./state');
const { WATCH_ONCE, watchFrame } = require('./wire');

/**
 * @import * as api from '../index'
 * @import {Lease} from './lease'
 */

/** A campaign continues after these errors (the "campaign until canceled" rule in docs/internals/protocol.md). */
const TRANSIENT = [BusyError, UnavailableError, UnknownError];

class Leadership {
  #lock;

  /** @param {Lease} lock */
  constructor(lock) {
    this.#lock = lock;
    this.key = lock.key;
    this.token = lock.token;
    this.check = () => lock.check();
    this.resign = () => lock.release();
  }

  get signal() {
    return this.#lock.signal;
  }

  get held() {
    return this.#lock.held;
  }

  get remaining() {
    return this.#lock.remaining;
  }

  toJSON() {
    return this.#lock.toJSON();
  }

  /** @param {number} _ @param {import('node:util').InspectOptions} options */
  [inspect.custom](_, options) {
    return `Leadership ${inspect({ ...this.toJSON(), token: this.token }, options)}`;
  }

  [asyncDispose]() {
    return this.#lock.dispose();
  }
}

class Election {
  #router;
  #tryAcquire;

  /**
   * @param {import('./router').Router} router
   * @param {string} key
   * @param {(options: api.AcquireOptions) => Promise<Lease | null>} tryAcquire acquires the key with the election's options
   */
  constructor(router, key, tryAcquire) {
    this.#router = router;
    this.#tryAcquire = tryAcquire;
    this.key = key;
  }

  /** @param {api.Value} value @param {api.SignalOptions} options */
  async campaign(value, options = {}) {
    const bytes = args.checked(this.key, () => args.checkValue(value));
    const lease = await this.#win(bytes, this.#signalOf(options));
    const leadership = new Leadership(lease);
    lease.watchForLeak(leadership.resign); // The application may keep only that function.
    return leadership;
  }

  /**
   * @template T
   * @param {api.Value} value
   * @param {api.SignalOptions | api.Lead<T> | undefined} options
   * @param {api.Lead<T>} [lead]
   * @returns {Promise<T>}
   */
  async run(value, options, lead) {
    if (typeof options === 'function' && lead === undefined) return this.run(value, {}, options);
    const work = args.checked(this.key, () => args.checkWork(options, lead));
    const bytes = args.checked(this.key, () => args.checkValue(value));
    const signal = this.#signalOf(/** @type {api.SignalOptions | undefined} */ (options));
    for (;;) {
      const outcome = await serveTerm(await this.#win(bytes, signal), work, signal);
      if (outcome?.status === 'rejected' && !(signal?.aborted && Object(outcome.reason).cause === signal.reason)) {
        throw outcome.reason;
      }
      signal?.throwIfAborted();
      if (outcome?.status === 'fulfilled') return outcome.value;
    }
  }

  /** @param {api.SignalOptions} options */
  async leader(options = {}) {
    const { key } = this;
    const signal = this.#signalOf(options);
    signal?.throwIfAborted();
    const { response, failure } = await sendIdempotent(this.#router, () => watchFrame(key, WATCH_ONCE),
      { signals: signal && [signal] });
    signal?.throwIfAborted();
    if (failure) throw errorOf(key, 'looked up', { failure });
    return new ElectionState(/** @type {import('./wire').WatchEvent} */ (response));
  }

  /** @param {api.SignalOptions} options */
  observe(options = {}) {
    return new Observer(this.#router, this.key, this.#signalOf(options));
  }

  /** @param {api.SignalOptions} options */
  #signalOf(options = {}) {
    return args.checked(this.key, () => {
      args.checkOptions(options, ['signal']);
      return args.checkSignal(options.signal);
    });
  }

  /** @param {Uint8Array | undefined} value @param {AbortSignal | undefined} signal */
  async #win(value, signal) {
    const signals = signal ? [signal, this.#router.closing] : [this.#router.closing];
    for (const backoff = new Backoff(); ; await pause(backoff.next(), signals, { keepsProcess: true })) {
      try {
        const lock = await this.#tryAcquire({ wait: DAY_MS, value, signal });
        if (lock) return lock;
      } catch (error) {
        signal?.throwIfAborted();
        if (!TRANSIENT.some((type) => error instanceof type)) throw error;
      }
    }
  }
}

/**
 * Calls `lead` for one term, and then resigns. Resolves to the outcome of `lead`, or to undefined if the term was lost
 * before `lead` had settled.
 * @template T
 * @param {Lease} lock
 * @param {api.Lead<T>} lead
 * @param {AbortSignal | undefined} signal forwarded to the leadership's signal
 */
async function serveTerm(lock, lead, signal) {
  const forget = lock.attend(signal);
  const [outcome] = await Promise.allSettled([(async () => {
    signal?.throwIfAborted();
    lock.check();
    return lead(new Leadership(lock));
  })()]);
  const wasLost = lock.isLost;
  forget?.();
  await lock.dispose().catch(() => {});
  return wasLost ? undefined : outcome;
}

module.exports = { Election };
