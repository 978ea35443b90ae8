// The lock that the application holds. Its members are documented in index.d.ts.
//
// The client refers only to the lease behind it, so the garbage collector can tell that the application has dropped a lock.
'use strict';

const { inspect } = require('./builtins').builtins().util;
const { asyncDispose } = require('./lease');

/** @import {Lease} from './lease' */

class Lock {
  #lease;

  /** @param {Lease} lease */
  constructor(lease) {
    this.key = lease.key;
    this.token = lease.token;
    this.#lease = lease;
  }

  get slots() {
    return this.#lease.slots;
  }

  get items() {
    return this.#lease.items;
  }

  get slot() {
    return this.slots.at(0);
  }

  get item() {
    return this.items.at(0);
  }

  get held() {
    return this.#lease.held;
  }

  get remaining() {
    return this.#lease.remaining;
  }

  get signal() {
    return this.#lease.signal;
  }

  /** This is a getter so that destructuring, as in `({ token, check }) => ...`, works. */
  get check() {
    return () => this.#lease.check();
  }

  /** @param {{lease?: number}} options */
  renew(options = {}) {
    return this.#lease.renew(options);
  }

  release() {
    return this.#lease.release();
  }

  detach() {
    return this.#lease.detach();
  }

  [asyncDispose]() {
    return this.#lease.dispose();
  }

  toJSON() {
    return this.#lease.toJSON();
  }

  /** @param {number} _ @param {import('node:util').InspectOptions} options */
  [inspect.custom](_, options) {
    return `Lock ${inspect({ ...this.toJSON(), token: this.token }, options)}`;
  }
}

/** @param {Error} loss @param {unknown} error Makes the work's error the cause of the loss, unless that is circular. */
function blame(loss, error) {
  if (error !== loss && Object(error).cause !== loss) loss.cause = error;
  return loss;
}

/**
 * Runs `work` under a lock, and releases the lock once `work` has settled.
 * @template T
 * @param {Lease} lease
 * @param {(lock: Lock) => T} work
 * @param {AbortSignal | undefined} signal forwarded to `lock.signal`
 * @returns {Promise<Awaited<T>>}
 */
async function guard(lease, work, signal) {
  const forget = lease.attend(signal);
  try {
    if (signal?.aborted || !lease.held) lease.dropMinHold(); // The work never starts, so another process may do it.
    signal?.throwIfAborted();
    lease.check();
    return await work(new Lock(lease));
  } catch (error) {
    await lease.dispose().catch((loss) => blame(loss, error));
    throw error;
  } finally {
    forget?.();
    await lease.dispose(); // A LostError takes precedence over whatever `work` returned or threw.
  }
}

module.exports = { Lock, blame, guard };
