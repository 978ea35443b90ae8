// The lock table of a FakeServer. It follows docs/internals/protocol.md, and expires leases exactly, as a cluster does.
'use strict';

const { now } = require('../clock');
const { soon } = require('../real-timers');
const { afterAnyTime } = require('./timers');

/**
 * @typedef {{digest: bigint, items?: string[]}} Pool `items` is empty for a size, and absent if the list is too large
 * @typedef {{key: string, name: string, limit: number, lease: number, value?: Uint8Array, claim?: string,
 *   attempt?: number, pool?: Pool, count?: number}} Terms what an acquire asks for; `claim` includes the key
 * @typedef {Terms & {token: bigint, slots: number[], grantedAt: number, endsAt: number, stopTimer?: () => void,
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

/** @param {Pool} one @param {Pool} other */
function agree({ digest, items }, { digest: otherDigest, items: others }) {
  if (digest === otherDigest) return true;
  if (!items || !others || (items.length === 0) !== (others.length === 0)) return false;
  return items.every((item, slot) => item === (others[slot] ?? item));
}

/** @param {number} lowest @param {Terms} waiter Raises the lowest slot onto which a request may pass the waiters ahead. */
const reach = (lowest, { pool, limit }) => Math.max(lowest, pool ? limit : Infinity);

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

  /** @param {{key: string, pool?: Pool}} terms Returns whether the pool agrees with all that use the key. */
  accepts({ key, pool }) {
    return !pool || [...this.holders(key), ...this.#waitersOf(key)].every((each) => !each.pool || agree(pool, each.pool));
  }

  /** @param {Terms} terms Returns the grant, or undefined if the acquire would have to wait. */
  tryAcquire(terms) {
    const slots = this.#slotsFor(terms, this.#waitersOf(terms.key).reduce(reach, 0));
    if (!slots) return undefined;
    const grant = this.#grant(terms, slots);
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
    const { key, claim, attempt = 0, limit, pool, count } = waiter;
    const earlier = this.#grantOf(key, claim);
    const arrival = this.#supersedeWaiter(key, claim) ?? this.#recordOf(claim)?.arrival ?? ++this.#lastArrival;
    const before = this.#lastToken;
    if (attempt > 1) this.#remember(waiter, undefined);
    const replaces = earlier?.limit === limit && earlier.pool?.digest === pool?.digest && earlier.count === count;
    if (replaces) this.#drop(earlier);
    else if (earlier) this.remove(earlier);
    const queue = this.#waitersOf(key);
    const position = queue.filter((other) => (other.arrival ?? 0) < arrival).length;
    const slots = replaces ? earlier.slots : this.#slotsFor(waiter, queue.slice(0, position).reduce(reach, 0));
    const state = this.#keys.get(key);
    if (slots) {
      waiter.onGrant(this.#grant(waiter, slots));
    } else if (waits && state) {
      waiter.arrival = arrival;
      state.waiters = new Set([...queue.slice(0, position), waiter, ...queue.slice(position)]);
    }
    this.#grantWaiters(key);
    if (this.#lastToken > before) this.#changed({ key });
    return slots !== undefined || waits;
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

  /** @param {Terms} terms @param {number} lowest Returns the slots of a grant, or undefined if it must wait. */
  #slotsFor(terms, lowest) {
    if (lowest >= terms.limit) return undefined;
    const holders = this.holders(terms.key);
    const all = [...holders, terms];
    if (all.some(({ pool }) => !pool)) {
      const used = all.reduce((sum, { count = 1 }) => sum + count, 0);
      const largest = all.reduce((size, { pool, limit }) => Math.max(size, pool ? limit : 0), 0) || Infinity;
      if (lowest > 0 || used > largest || all.some(({ pool, limit }) => !pool && used > limit)) return undefined;
    }
    const taken = new Set(holders.flatMap(({ slots }) => slots));
    const count = terms.pool ? terms.count ?? 1 : 0;
    const slots = [];
    for (let slot = lowest; slot < terms.limit && slots.length < count; slot++) if (!taken.has(slot)) slots.push(slot);
    return slots.length === count ? slots : undefined;
  }

  /** @param {Terms} terms @param {number[]} slots */
  #grant({ key, name, limit, lease, value, claim, attempt, pool, count }, slots) {
    const state = this.#keys.get(key) ?? { holders: /** @type {Grant[]} */ ([]), waiters: new Set() };
    /** @type {Grant} */
    const grant = {
      key, name, limit, lease, value, claim, attempt, pool, count, slots,
      token: ++this.#lastToken, grantedAt: now(), endsAt: 0,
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
    let lowest = 0;
    for (const waiter of state.waiters) {
      const slots = this.#slotsFor(waiter, lowest);
      if (!slots) {
        lowest = reach(lowest, waiter);
        if (lowest === Infinity) return;
        continue;
      }
      state.waiters.delete(waiter);
      const grant = this.#grant(waiter, slots);
      // A synchronous jump in fake time must not use up the lease before the waiter has had a chance to run.
      grant.stopTimer?.();
      soon(() => this.find(key, grant.token) && this.renew(grant, grant.lease));
      waiter.onGrant(grant);
    }
    if (state.holders.length === 0) this.#keys.delete(key);
  }
}

module.exports = { Table };
