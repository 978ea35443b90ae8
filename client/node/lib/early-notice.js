// The watches that tell a holder of a loss early (the "notice a loss early" rule).
//
// Their number is limited, so that observers find room on the server. The other locks rely on their renewals, and take the
// places that become free in turn. If a server's limit is lower than ours, the locks yield to the observers for a
// while.
'use strict';

const { BusyError } = require('./errors');
const { EARLY_NOTICES_LOWERED_MS, EARLY_NOTICES_MAX, EARLY_NOTICE_REFILL_MS } = require('./limits');
const { after } = require('./real-timers');
const { keepWatching } = require('./watch');
const { WATCH_CHANGES, WATCH_FORCED } = require('./wire');

/** @import {Lease} from './lease' */

class EarlyNotices {
  #router;
  /** @type {Map<Lease, AbortController>} */ #active = new Map();
  /** @type {Set<Lease>} */ #waiting = new Set();
  #limit = EARLY_NOTICES_MAX;
  #isFillPending = false;
  /** @type {(() => void) | undefined} */ #cancelRestore;

  /** @param {import('./router').Router} router */
  constructor(router) {
    this.#router = router;
  }

  /** @param {Lease} lease */
  add(lease) {
    this.#waiting.add(lease);
    this.#fill();
  }

  /** @param {Lease} lease */
  delete(lease) {
    this.#waiting.delete(lease);
    this.#active.get(lease)?.abort();
    if (this.#active.delete(lease)) this.#fillSoon();
  }

  /** Ends the newer half of the watches for an observer. Returns false if there is none. */
  makeRoom() {
    const leases = [...this.#active.keys()];
    if (leases.length === 0) return false;
    this.#lower(leases.length >> 1);
    for (const lease of leases.slice(this.#limit)) {
      this.delete(lease);
      this.#waiting.add(lease);
    }
    return true;
  }

  /** @param {number} limit */
  #lower(limit) {
    this.#limit = limit;
    this.#cancelRestore?.();
    this.#cancelRestore = after(() => {
      this.#limit = EARLY_NOTICES_MAX;
      this.#fill();
    }, EARLY_NOTICES_LOWERED_MS, false);
  }

  /** An application that releases many locks in a row should not start a watch for each of them. */
  #fillSoon() {
    if (this.#isFillPending || this.#waiting.size === 0) return;
    this.#isFillPending = true;
    after(() => {
      this.#isFillPending = false;
      this.#fill();
    }, EARLY_NOTICE_REFILL_MS, false);
  }

  #fill() {
    if (this.#active.size >= this.#limit) return;
    for (const lease of this.#waiting) {
      this.#waiting.delete(lease);
      this.#watch(lease);
      if (this.#active.size >= this.#limit) return;
    }
  }

  /** @param {Lease} lease */
  async #watch(lease) {
    const stop = new AbortController();
    const mode = lease.isExclusive ? WATCH_CHANGES : WATCH_FORCED;
    this.#active.set(lease, stop);
    const refusal = await keepWatching(this.#router,
      { key: lease.key, mode, signal: stop.signal, isEarlyNotice: true, onEvent: () => lease.renewer.doubt() });
    if (!refusal || stop.signal.aborted) return;
    this.delete(lease);
    if (refusal.type === BusyError) this.#lower(Math.min(this.#limit, Math.max(this.#active.size, 1)));
  }
}

module.exports = { EarlyNotices };
