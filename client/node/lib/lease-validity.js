// How long a lock may be relied on, and when it is due for renewal, given the results of its renewals. Performs no I/O.
'use strict';

const { now, stalledTime } = require('./clock');
const { MANY_LOCKS, RENEW_BATCHES, RENEW_INTERVAL_MAX_MS, RENEW_RETRY_MAX_MS } = require('./limits');
const { endOfLease, isLongStall, whyExpired } = require('./loss');
const { Op } = require('./wire');

/** @import {Connection} from './connection' */

class LeaseValidity {
  #locks;
  endsAt = 0;
  renewAt = 0;
  /** After a stall, the next renewal may be sent as early as this. */
  earliestRenewal = 0;
  /** The shortest lease among unanswered renewals. Such a renewal may still arrive and override a later one. */
  unansweredLease = Infinity;
  /** @type {import('./failures').Failure | undefined} why the latest renewal failed */ failure;
  /** The value of stalledTime() when the lease was last confirmed. */
  #stalledBefore = 0;

  /**
   * @param {{size: number}} locks those of the client
   * @param {number} lease
   * @param {{sentAt: number, connection?: Connection}} grant
   */
  constructor(locks, lease, { sentAt, connection }) {
    this.#locks = locks;
    this.lease = lease;
    /** The connection of the last confirmation. */
    this.confirmedBy = connection;
    this.#countFrom(sentAt);
  }

  /** @param {number} lease that of the renewals from now on, which is no longer than before @param {number} time */
  reduce(lease, time) {
    this.lease = lease;
    this.endsAt = Math.min(this.endsAt, endOfLease(time, lease));
  }

  /** @param {number} sentAt @param {number} lease Counts a confirmed renewal of the stand-in, unless it gains nothing. */
  extend(sentAt, lease) {
    const time = now();
    if (sentAt > time || endOfLease(sentAt, lease) <= this.endsAt) return;
    const stalledBefore = Math.max(this.#stalledBefore, stalledTime(time) - (time - sentAt));
    this.#countFrom(sentAt, lease);
    this.#stalledBefore = stalledBefore; // The stall has probably gone on since that renewal.
  }

  get wasBlocked() {
    return isLongStall(this.lease, stalledTime() - this.#stalledBefore);
  }

  /** @param {boolean} renews */
  whyExpired(renews) {
    return whyExpired(renews, this.lease, stalledTime() - this.#stalledBefore, this.failure);
  }

  /**
   * Applies the result of a renewal. Returns false if the server no longer holds the lock.
   * @param {number} lease
   * @param {import('./idempotent-request').Result} result
   * @param {number} startedAt
   */
  update(lease, result, startedAt) {
    if (result.mayShorten) this.unansweredLease = Math.min(this.unansweredLease, lease);
    if (!result.failure && result.response.op !== Op.NOT_HELD) {
      this.lease = lease;
      this.confirmedBy = result.connection;
      this.#countFrom(result.sentAt);
    } else if (result.response) {
      return false;
    } else {
      this.renewAt = this.earliestRenewal = startedAt + Math.min(lease / 10, this.lease / 10, RENEW_RETRY_MAX_MS);
    }
    return true;
  }

  /** @param {number} sentAt */
  #countFrom(sentAt, lease = Math.min(this.lease, this.unansweredLease)) {
    const interval = Math.min(lease / 3, RENEW_INTERVAL_MAX_MS);
    this.endsAt = endOfLease(sentAt, lease);
    this.renewAt = sentAt + interval;
    if (this.#locks.size > MANY_LOCKS) this.renewAt -= this.renewAt % (interval / RENEW_BATCHES);
    this.earliestRenewal = sentAt + interval / 2;
    this.#stalledBefore = stalledTime();
  }
}

module.exports = { LeaseValidity };
