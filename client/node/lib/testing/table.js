// The lock table of a FakeServer. It follows docs/protocol.md, and expires leases exactly, as a cluster does.
'use strict';

const { soon } = require('../real-timers');
const { now } = require('../time');
const { afterAnyTime } = require('./timers');

/**
 * @typedef {{key: string, name: string, limit: number, lease: number, value?: Uint8Array, claim?: string,
 *   attempt?: number, pool?: bigint}} Terms what an acquire asks for; `claim` is set for a Q, and includes the key
 * @typedef {Terms & {token: bigint, slot?: number, grantedAt: number, endsAt: number, stopTimer?: () => void,
 *   isOverdue?: boolean, isImmune?: boolean}} Grant `isOverdue` means that the lease's timer has fired, but the grant
 *   was spared. `isImmune` means that its client has renewed it, so its claim cannot end it.
 * @typedef {Terms & {onGrant: (grant: Grant) => void, onSuperseded: () => void, arrival?: number}} Waiter
 * @typedef {{attempt: number, arrival?: number, endsAt: number}} ClaimRecord the latest attempt of a claim, and the
 *   position that the next one takes
 * @typedef {{key: string, isForced?: boolean}} Change a change of a key's holders
 */

/** The limits of a real server for one identity. */
const RECORD_MS = 300_000;
const RECORDS_MAX = 16_384;

/** @param {Grant[]} holders */
function lowestFreeSlot(holders) {
  const taken = new Set(holders.map(({ slot }) => slot));
  let slot = 0;
  while (taken.has(slot)) slot++;
  return slot;
}

class Table {
  /** @type {Map<string, ClaimRecord>} by claim, oldest first */ #records = new Map();
  #lastArrival = 0;
  /** @type {Map<string, {holders: Grant[], waiters: Set<Waiter>}>} */ #keys = new Map();
  /** Like real tokens, these are too large for a Number, so that a test notices a conversion. */
  #lastToken = 2n ** 53n;
  #onLeaseEnd;
  #onChange;
  /** Increases with each change of any key's holders. */
  revision = 1n;

  /**
   * @param {(grant: Grant) => void} onLeaseEnd decides whether to remove the grant
   * @param {(change: Change) => void} onChange
   */
  constructor(onLeaseEnd, onChange) {
    this.#onChange = onChange;
    this.#onLeaseEnd = onLeaseEnd;
  }

  /** @param {string} key */
  holders(key) {
    return [...this.#keys.get(key)?.holders ?? []];
  }

  allHolders() {
    return [...this.#keys.values()].flatMap(({ holders }) => holders);
  }

  /** @param {string} key */
  waiterCount(key) {
    return this.#keys.get(key)?.waiters.size ?? 0;
  }

  /** @param {string} key @param {bigint | undefined} token */
  find(key, token) {
    return this.#keys.get(key)?.holders.find((holder) => holder.token === token);
  }

  /** @param {{key: string, pool?: bigint}} terms Returns false if a holder or waiter of the key has another pool. */
  accepts({ key, pool }) {
    return !pool || [...this.holders(key), ...this.#waitersOf(key)].every((other) => !other.pool || other.pool === pool);
  }

  /** @param {Terms} terms Returns the grant, or undefined if the acquire would have to wait. */
  tryAcquire(terms) {
    if (this.waiterCount(terms.key) > 0 || !this.#admits(terms)) return undefined;
    const grant = this.#grant(terms);
    this.#changed({ key: terms.key });
    return grant;
  }

  /** @param {string} key @param {string} claim Returns the highest attempt that the claim is known to have had, or 0. */
  latestAttempt(key, claim) {
    const live = [...this.holders(key), ...this.#waitersOf(key)].filter((other) => other.claim === claim);
    return Math.max(this.#recordOf(claim)?.attempt ?? 0, ...live.map(({ attempt }) => attempt ?? 0));
  }

  /**
   * Grants or queues an acquire in place of the earlier attempts of its claim. Returns false if it can do neither.
   * @param {Waiter} waiter
   * @param {boolean} waits
   */
  acquire(waiter, waits) {
    const { key, claim, attempt = 0, limit } = waiter;
    const earlier = this.#grantOf(key, claim);
    const arrival = this.#supersedeWaiter(key, claim) ?? this.#recordOf(claim)?.arrival ?? ++this.#lastArrival;
    const before = this.#lastToken;
    if (attempt > 1) this.#remember(waiter, undefined);
    if (earlier?.limit === limit) this.#drop(earlier);
    else if (earlier) this.remove(earlier);
    const queue = this.#waitersOf(key);
    const position = queue.filter((other) => (other.arrival ?? 0) < arrival).length;
    const isGranted = earlier?.limit === limit || (position === 0 && this.#admits(waiter));
    const state = this.#keys.get(key);
    if (isGranted) {
      waiter.onGrant(this.#grant(waiter));
    } else if (waits && state) {
      waiter.arrival = arrival;
      state.waiters = new Set([...queue.slice(0, position), waiter, ...queue.slice(position)]);
    }
    this.#grantWaiters(key);
    if (this.#lastToken > before) this.#changed({ key });
    return isGranted || waits;
  }

  /** @param {string} key @param {string} claim @param {number} attempt */
  abandon(key, claim, attempt) {
    if (attempt < this.latestAttempt(key, claim)) return;
    this.#remember({ claim, attempt }, undefined);
    const grant = this.#grantOf(key, claim);
    if (grant) this.remove(grant);
    this.#supersedeWaiter(key, claim);
    this.#advanceQueue(key);
  }

  /** @param {Waiter} waiter Records the position of a waiter that leaves the queue without having been canceled. */
  keepPosition(waiter) {
    this.#remember(waiter, waiter.arrival);
  }

  /** @param {Waiter} waiter */
  withdraw(waiter) {
    this.#keys.get(waiter.key)?.waiters.delete(waiter);
    this.#advanceQueue(waiter.key);
  }

  /** @param {Grant} grant Does nothing if the grant has ended. */
  remove(grant, { isForced = false } = {}) {
    if (!this.#drop(grant)) return;
    this.#grantWaiters(grant.key);
    this.#changed({ key: grant.key, isForced });
  }

  /** @param {Grant} grant Ends a grant without passing the key on. Returns false if it had ended. */
  #drop(grant) {
    const state = this.#keys.get(grant.key);
    grant.stopTimer?.();
    if (!state?.holders.includes(grant)) return false;
    state.holders = state.holders.filter((holder) => holder !== grant);
    return true;
  }

  /** @param {string} key */
  #advanceQueue(key) {
    const before = this.#lastToken;
    this.#grantWaiters(key);
    if (this.#lastToken > before) this.#changed({ key });
  }

  /** @param {string} key */
  #waitersOf(key) {
    return [...this.#keys.get(key)?.waiters ?? []];
  }

  /** @param {string} key @param {string | undefined} claim Returns the grant that the claim can still end. */
  #grantOf(key, claim) {
    return claim ? this.holders(key).find((holder) => holder.claim === claim && !holder.isImmune) : undefined;
  }

  /** @param {string} key @param {string | undefined} claim Removes the claim's waiter, and returns its position. */
  #supersedeWaiter(key, claim) {
    const waiter = claim && this.#waitersOf(key).find((other) => other.claim === claim);
    if (!waiter) return undefined;
    this.#keys.get(key)?.waiters.delete(waiter);
    waiter.onSuperseded();
    return waiter.arrival;
  }

  /** @param {string | undefined} claim */
  #recordOf(claim = '') {
    const record = this.#records.get(claim);
    return record && record.endsAt > now() ? record : undefined;
  }

  /** @param {{claim?: string, attempt?: number}} latest @param {number | undefined} arrival */
  #remember({ claim, attempt = 0 }, arrival) {
    if (!claim) return;
    this.#records.delete(claim);
    this.#records.set(claim, { attempt, arrival, endsAt: now() + RECORD_MS });
    const [oldest] = this.#records.keys();
    if (this.#records.size > RECORDS_MAX) this.#records.delete(oldest);
  }

  /** @param {Change} change */
  #changed(change) {
    this.revision++;
    this.#onChange(change);
  }

  /** @param {Grant} grant @param {number} lease Infinity for a lease that never ends */
  renew(grant, lease) {
    grant.stopTimer?.();
    grant.isOverdue = false;
    grant.lease = lease;
    grant.endsAt = now() + lease;
    if (lease < Infinity) grant.stopTimer = afterAnyTime(() => this.#onLeaseEnd(grant), lease);
  }

  /** @param {Terms} terms */
  #admits({ key, limit }) {
    const holders = this.#keys.get(key)?.holders ?? [];
    return holders.length < limit && holders.every((holder) => holders.length < holder.limit);
  }

  /** @param {Terms} terms */
  #grant({ key, name, limit, lease, value, claim, attempt, pool }) {
    const state = this.#keys.get(key) ?? { holders: /** @type {Grant[]} */ ([]), waiters: new Set() };
    const slot = pool ? lowestFreeSlot(state.holders) : undefined;
    /** @type {Grant} */
    const grant = {
      key, name, limit, lease, value, claim, attempt, pool, slot, token: ++this.#lastToken, grantedAt: now(), endsAt: 0,
    };
    this.#keys.set(key, state);
    state.holders.push(grant);
    this.renew(grant, lease);
    return grant;
  }

  /** @param {string} key */
  #grantWaiters(key) {
    const state = this.#keys.get(key);
    if (!state) return;
    for (const waiter of state.waiters) {
      if (!this.#admits(waiter)) return;
      state.waiters.delete(waiter);
      const grant = this.#grant(waiter);
      // A synchronous jump in fake time must not use up the lease before the waiter has had a chance to run.
      grant.stopTimer?.();
      soon(() => this.find(key, grant.token) && this.renew(grant, grant.lease));
      waiter.onGrant(grant);
    }
    if (state.holders.length === 0) this.#keys.delete(key);
  }
}

module.exports = { Table };
