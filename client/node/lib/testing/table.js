// The lock table of a FakeServer. It follows docs/protocol.md, and expires leases exactly, as a cluster does.
'use strict';

const { soon } = require('../real-timers');
const { now } = require('../time');
const { afterAnyTime } = require('./timers');

/**
 * @typedef {{key: string, name: string, limit: number, lease: number, value?: Uint8Array}} Claim
 *   what an acquire asks for
 * @typedef {Claim & {token: bigint, grantedAt: number, endsAt: number, stopTimer?: () => void,
 *   isOverdue?: boolean}} Grant `isOverdue` means that the lease's timer has fired, but the grant was spared
 * @typedef {Claim & {onGrant: (token: bigint) => void}} Waiter
 * @typedef {{key: string, isForced?: boolean}} Change a change of a key's holders
 */

class Table {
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

  /** @param {Claim} claim Returns the grant, or undefined if the claim would have to wait. */
  tryAcquire(claim) {
    if (this.waiterCount(claim.key) > 0 || !this.#admits(claim)) return undefined;
    const grant = this.#grant(claim);
    this.#changed({ key: claim.key });
    return grant;
  }

  /** @param {Waiter} waiter a claim that tryAcquire has just refused */
  enqueue(waiter) {
    this.#keys.get(waiter.key)?.waiters.add(waiter);
  }

  /** @param {Waiter} waiter */
  withdraw(waiter) {
    const before = this.#lastToken;
    this.#keys.get(waiter.key)?.waiters.delete(waiter);
    this.#grantWaiters(waiter.key);
    if (this.#lastToken > before) this.#changed({ key: waiter.key });
  }

  /** @param {Grant} grant Does nothing if the grant has ended. */
  remove(grant, { isForced = false } = {}) {
    const state = this.#keys.get(grant.key);
    grant.stopTimer?.();
    if (!state?.holders.includes(grant)) return;
    state.holders = state.holders.filter((holder) => holder !== grant);
    this.#grantWaiters(grant.key);
    this.#changed({ key: grant.key, isForced });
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

  /** @param {Claim} claim */
  #admits({ key, limit }) {
    const holders = this.#keys.get(key)?.holders ?? [];
    return holders.length < limit && holders.every((holder) => holders.length < holder.limit);
  }

  /** @param {Claim} claim */
  #grant({ key, name, limit, lease, value }) {
    const state = this.#keys.get(key) ?? { holders: /** @type {Grant[]} */ ([]), waiters: new Set() };
    /** @type {Grant} */
    const grant = { key, name, limit, lease, value, token: ++this.#lastToken, grantedAt: now(), endsAt: 0 };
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
      waiter.onGrant(grant.token);
    }
    if (state.holders.length === 0) this.#keys.delete(key);
  }
}

module.exports = { Table };
