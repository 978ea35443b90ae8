// Bounds the automatic renewals in flight, so that a failover repeats only those. The others wait, earliest expiry first.
'use strict';

const { lastStall, now } = require('./clock');
const { Entry, Heap } = require('./heap');
const { LONG_STALL_MS, RENEWALS_MAX, REQUEST_TIMEOUT_MS } = require('./limits');

class RenewalQueue {
  #running = 0;
  /** @type {Heap<() => void>} */ #waiting = new Heap();

  /** @param {number} endsAt Returns whether a lease that ends then may be renewed now. */
  admits(endsAt) {
    if (this.#running < RENEWALS_MAX && !this.#waiting.first) return true;
    // A short lease cannot wait until the others have timed out on a frozen server. An application that blocks the event
    // loop in long steps leaves too few iterations to take turns.
    return (this.#running < 2 * RENEWALS_MAX && endsAt < now() + REQUEST_TIMEOUT_MS) || lastStall() >= LONG_STALL_MS;
  }

  /** @param {number} endsAt @param {() => void} onTurn called when there is room */
  wait(endsAt, onTurn) {
    this.#waiting.set(new Entry(onTurn), endsAt);
  }

  enter() {
    this.#running++;
  }

  leave() {
    this.#running--;
    for (let next; (next = this.#waiting.first) && (this.#running < RENEWALS_MAX || lastStall() >= LONG_STALL_MS);) {
      this.#waiting.delete(next);
      next.item();
    }
  }
}

module.exports = { RenewalQueue };
