// Renews one lease: automatically when its clock says so (lease-clock.js), at the application's request, and through the
// stand-in while the event loop is blocked. The loop has one renewal in progress at a time.
'use strict';

const { checkLease, checkOptions } = require('./arguments');
const { Alarm, lastStall, now } = require('./clock');
const { UnavailableError } = require('./errors');
const { FirstAttempt, errorOf, renew, renewalFrame, unansweredRenewalError } = require('./idempotent-request');
const { REQUEST_TIMEOUT_MS } = require('./limits');
const { NOT_HELD, endOfLease } = require('./loss');
const { soon } = require('./real-timers');

/** @import {Result} from './idempotent-request' */

/** @typedef {{done: Promise<unknown>, stop: AbortController, isAutomatic: boolean, isAwaited?: boolean}} Renewal */

class LeaseRenewer {
  /** Whether the lease is renewed automatically. */
  isAutomatic;
  /** Whether an unanswered renewal may still arrive and extend the lease. */
  leftUnanswered;
  /** @type {import('./stand-in-slot').Slot | undefined} set while the stand-in may renew it */ slot;
  #owner;
  #router;
  #validity;
  /** @type {Renewal | undefined} */ #renewal;
  /** @type {FirstAttempt | undefined} an automatic renewal that needs no `#renewal` yet */ #first;
  /** Whether a renewal is due, but too many others are in flight. */
  #awaitsTurn = false;
  /** Whether the watch has reported an event since the last renewal started. */
  #isInDoubt = false;
  /** The cluster instance that granted it. */
  #instance;
  /** The lease of an explicit renewal in progress, which may be executed after one of the stand-in. */
  #requestedLease = Infinity;

  /** @param {import('./lease').Lease} owner @param {boolean} isAutomatic @param {import('./lease').Grant} grant */
  constructor(owner, isAutomatic, grant) {
    this.#owner = owner;
    this.#router = owner.router;
    this.#validity = owner.validity;
    this.#instance = grant.connection?.instance ?? 0n;
    this.isAutomatic = isAutomatic;
    this.leftUnanswered = grant.uncertain;
    // A leader that does not respond is to be replaced, so it has no stand-in.
    if (isAutomatic && !grant.isTerm) this.slot = this.#router.standIn.add(owner);
  }

  /** When the next renewal begins, or a first attempt must be continued. */
  get dueAt() {
    return this.#first?.continueAt ?? this.#nextRenewal;
  }

  get #nextRenewal() {
    const isRenewing = this.#renewal || this.#first || this.#awaitsTurn;
    if (!this.isAutomatic || isRenewing) return Infinity;
    return this.#isInDoubt ? 0 : this.#validity.renewAt;
  }

  /** @param {{lease?: number}} options */
  async renew(options = {}) {
    checkOptions(options, ['lease']);
    const lease = options.lease === undefined ? undefined : checkLease(options.lease);
    for (let pending; (pending = this.continueRenewal());) await this.join(pending, 'renewed');
    this.#owner.check();
    const result = await this.#renewFor(this.#nextLease(lease));
    if (this.#owner.minHold && lease && !result.failure) this.#owner.minHold.lease = lease;
    this.#owner.check();
    this.instructStandIn();
    if (result.failure) throw errorOf(this.#owner.key, 'renewed', result);
    if (this.#validity.unansweredLease < this.#validity.lease) {
      throw unansweredRenewalError(this.#owner.key, 'was renewed, but its lease is uncertain');
    }
  }

  /** Has the lease renewed, because a watch has reported that the key may have changed hands. */
  doubt() {
    this.#isInDoubt = true;
    this.#owner.clock.schedule();
  }

  /** Starts a renewal if it is due, or would be overdue after another stall like the last one. Returns whether it did. */
  renewIfDue({ hasTurn = false } = {}) {
    this.countStandIn();
    const earliest = this.#isInDoubt ? 0 : this.#validity.earliestRenewal;
    if (now() < Math.max(earliest, this.#nextRenewal - lastStall()) || !this.#owner.held) return false;
    if (hasTurn || this.#router.renewals.admits(this.#validity.endsAt)) {
      this.#startRenewal();
      return true;
    }
    this.#awaitsTurn = true;
    this.#owner.clock.schedule();
    this.#router.renewals.wait(this.#validity.endsAt, () => {
      this.#awaitsTurn = false;
      if (!this.renewIfDue({ hasTurn: true })) this.#owner.clock.schedule();
    });
    return false;
  }

  #startRenewal() {
    this.#owner.watchHandle();
    if (this.#owner.minHold) this.#validity.reduce(this.#nextLease(), now());
    const { lease, endsAt } = this.#validity;
    const { key, token } = this.#owner;
    const first = new FirstAttempt(() => renewalFrame({ key, token, lease }), endsAt, 'renewal');
    first.request.onSettled = () => soon(() => this.#concludeFirst(first));
    this.#first = first;
    this.#isInDoubt = false;
    this.#router.renewals.enter();
    this.#router.submit(first.request);
    this.#owner.clock.schedule();
  }

  /** @param {FirstAttempt} first */
  #concludeFirst(first) {
    if (first !== this.#first) return;
    const { result } = first;
    if (!result) {
      this.continueRenewal();
      return;
    }
    this.#first = undefined;
    this.#conclude(this.#validity.lease, result, first.startedAt);
    if (!this.renewIfDue()) this.#owner.clock.schedule();
  }

  /** Turns a first attempt into a renewal that retries and can be awaited. Returns the renewal in progress, if any. */
  continueRenewal() {
    const first = this.#first;
    this.#first = undefined;
    if (first) this.#renewFor(this.#validity.lease, first);
    return this.#renewal;
  }

  /** @param {number} lease @param {FirstAttempt} [first] present for an automatic renewal */
  #renewFor(lease, first) {
    this.countStandIn();
    const before = this.#validity.endsAt;
    const startedAt = first?.startedAt ?? now();
    if (!first) {
      this.#isInDoubt = false;
      // A shorter lease may apply before the response.
      this.#validity.endsAt = Math.min(before, endOfLease(startedAt, lease));
      this.#validity.renewAt = Math.min(this.#validity.renewAt, startedAt + lease / 3);
      this.#requestedLease = lease;
      this.instructStandIn();
      this.#router.renewals.enter();
    }
    const stop = new AbortController();
    // An explicit renewal has a caller and therefore a deadline. An automatic one outlasts stalls while the lease does.
    const deadline = Math.min(this.#validity.endsAt, first ? Infinity : startedAt + REQUEST_TIMEOUT_MS);
    const onFailure = this.#onFailure(startedAt);
    const overtime = first ? deadline : -Infinity;
    const limits = { deadline, timeout: REQUEST_TIMEOUT_MS, overtime, signals: [stop.signal], onFailure, first };
    const terms = { key: this.#owner.key, token: this.#owner.token, lease, shorten: !first };
    const done = renew(this.#router, terms, limits).then((result) => {
      const isAwaited = !first || this.#renewal?.isAwaited;
      this.#renewal = undefined;
      this.#requestedLease = Infinity;
      if (result.failure && !result.mayShorten) this.#validity.endsAt = before;
      this.#conclude(lease, result, startedAt);
      if (isAwaited || !this.renewIfDue()) this.#owner.clock.schedule();
      return result;
    });
    this.#renewal = { done, stop, isAutomatic: first !== undefined };
    this.#owner.clock.schedule();
    return done;
  }

  /** @param {number} lease @param {Result} result @param {number} startedAt */
  #conclude(lease, result, startedAt) {
    const { events, renewals } = this.#router;
    const owner = this.#owner;
    this.#validity.failure = result.failure;
    this.leftUnanswered ||= result.uncertain;
    // A confirmation counts even if a stall kept it unread past #endsAt: it proves that the lease never expired.
    if (!owner.isEnded && !this.#validity.update(lease, result, startedAt)) owner.lose(NOT_HELD, { certain: true });
    renewals.leave();
    if (!owner.held || result.failure || !events.wanted) return;
    events.emit('renewed', { key: owner.key, token: owner.token, server: result.server, duration: now() - startedAt });
  }

  /**
   * Returns a function that records the failed attempts of one renewal, and emits an event for the first of them.
   * @param {number} startedAt
   */
  #onFailure(startedAt) {
    const { key, token } = this.#owner;
    const { events } = this.#router;
    let reported = false;
    return (/** @type {import('./failures').Failure} */ failure) => {
      this.#validity.failure = failure;
      if (reported || this.#owner.isEnded || !events.wanted) return;
      reported = true;
      events.emit('renew_failed', { key, token, duration: now() - startedAt, error: errorOf(key, 'renewed', { failure }) });
    };
  }

  /**
   * Waits for a renewal, and keeps the next automatic one from overtaking the caller. An automatic renewal may last for
   * most of the lease, which is too long for a call.
   * @param {Renewal} renewal
   * @param {'renewed' | 'detached'} done
   */
  join(renewal, done) {
    const { key } = this.#owner;
    renewal.isAwaited = true;
    if (!renewal.isAutomatic) return renewal.done;
    return new Promise((resolve, reject) => {
      const text = `'${key}' was not ${done}: its automatic renewal still awaits a response`;
      const alarm = new Alarm(() => reject(new UnavailableError(text, { key })));
      alarm.set(now() + REQUEST_TIMEOUT_MS);
      renewal.done.then(resolve).then(() => alarm.clear());
    });
  }

  /** @param {number} [wanted] Returns the length of a renewal that begins now. */
  #nextLease(wanted) {
    return Math.max(wanted ?? (this.#owner.minHold ?? this.#validity).lease, this.#owner.minHold?.rest(now()) ?? 0);
  }

  /**
   * The stand-in asks for no longer a lease than any renewal that may be executed after its own, so its confirmations can
   * be counted in full. Call this before such a renewal is sent.
   */
  instructStandIn() {
    const { lease, unansweredLease } = this.#validity;
    const shortest = Math.min(lease, unansweredLease, this.#requestedLease, this.#owner.minHold?.lease ?? Infinity);
    this.slot?.describe(shortest, this.#instance, this.#validity, this.#owner.clock.holdUntil);
  }

  countStandIn() {
    const slot = this.slot;
    const sentAt = slot?.renewedAt;
    if (slot && sentAt !== undefined) this.#validity.extend(sentAt, slot.lease);
  }

  dismissStandIn() {
    if (!this.slot) return;
    this.countStandIn();
    this.leftUnanswered ||= this.slot.hasUnanswered;
    this.#router.standIn.delete(this.slot);
    this.slot = undefined;
  }
}

module.exports = { LeaseRenewer };
