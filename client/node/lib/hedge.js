// The attempts of one idempotent request. An attempt whose response is late stays open beside the next one, and the first
// response counts (the "hedge a late request" rule).
'use strict';

const { now, runningTime } = require('./clock');
const failures = require('./failures');
const {
  HEDGE_BACKOFF_FACTOR, HEDGE_BACKOFF_FRACTION, HEDGE_LATE_FRACTION, HEDGE_RENEWAL_FRACTION, HEDGE_SLOW_FACTOR,
  HEDGE_SLOW_FRACTION, REQUEST_TIMEOUT_MS, RESPONSE_TIMEOUT_MIN_MS,
} = require('./limits');
const { Op } = require('./wire');

/**
 * @import {Connection} from './connection'
 * @import {Failure} from './failures'
 * @import {Request} from './request'
 */

/** @param {AbortSignal[]} signals */
const anyAborted = (signals) => signals.some((signal) => signal.aborted);

/**
 * Returns whether a request has had no response for too long. Stalls do not count, unless they are using up the time in
 * which another server could still be tried.
 * @param {Request} request
 * @param {number} timeout
 * @param {number} readAt a time after which the socket was read
 */
function isOverdue({ sentAt, sentAtRunning, deadline }, timeout, readAt) {
  const silence = runningTime() - sentAtRunning;
  const realTimeout = Math.max(timeout, HEDGE_LATE_FRACTION * (deadline - sentAt));
  return silence >= timeout || (silence >= RESPONSE_TIMEOUT_MIN_MS / 2 && readAt - sentAt >= realTimeout);
}

class Hedge {
  /** See `Result` in idempotent-request.js. Both are complete only after `giveUp`. */
  uncertain = false;
  mayShorten = false;
  /** @type {Request[]} the attempts that still count, oldest first */ #attempts = [];
  #router;
  #limits;

  /**
   * @param {import('./router').Router} router
   * @param {{giveUpAt: number, overtime: number, signals: AbortSignal[], resend: boolean,
   *   onFailure: ((failure: Failure) => void) | undefined}} limits `giveUpAt` is a running time. If `resend` is false, no
   *   response is late.
   */
  constructor(router, limits) {
    this.#router = router;
    this.#limits = limits;
  }

  /** The attempt that has a response, if any. */
  get answered() {
    return this.#attempts.find(({ outcome }) => outcome?.response);
  }

  get #oldestInFlight() {
    return this.#attempts.find(({ outcome, connection }) => connection && !outcome);
  }

  /** Returns whether the request is aborted or has timed out. During its overtime, the timeout may start again. */
  isOver() {
    const limits = this.#limits;
    const running = runningTime();
    if (running >= limits.giveUpAt && now() < limits.overtime && this.#oldestInFlight) {
      limits.giveUpAt = running + Math.min(REQUEST_TIMEOUT_MS, limits.overtime - now());
    }
    return running >= limits.giveUpAt || anyAborted(limits.signals);
  }

  /**
   * Sends an attempt. Resolves once any attempt has a response, or this one fails, needs a hedge or has no time left.
   * @param {Request} request
   * @param {{startedAt: number, startedAtRunning: number}} [first] present if the attempt is already submitted
   * @returns {Promise<Failure | undefined>}
   */
  async attempt(request, first) {
    const router = this.#router;
    const time = first?.startedAt ?? now();
    const began = first?.startedAtRunning ?? runningTime(time);
    const left = Math.min(request.deadline - time, this.#limits.giveUpAt - began);
    const late = this.#limits.resend ? HEDGE_LATE_FRACTION * Math.min(left, REQUEST_TIMEOUT_MS) : Infinity;
    const timeout = Math.max(RESPONSE_TIMEOUT_MIN_MS, late);
    if (this.#attempts.length > 0) this.#drop(({ outcome }) => outcome?.failure !== undefined);
    this.#attempts.push(request);
    if (!first) {
      request.wantedBy = time + left;
      router.submit(request);
    }
    for (let checkAt = began + timeout; ;) {
      const readAt = await this.#until(request, checkAt);
      const { outcome, connection, sentAtRunning } = request;
      if (outcome || this.answered) return outcome?.failure;
      const running = runningTime();
      const over = readAt >= request.deadline || this.isOver();
      if (!connection) {
        if (over) return router.withdraw(request);
        if (running < checkAt) continue;
        this.#limits.onFailure?.(router.servers.explain());
        checkAt = running + timeout;
      } else if (!over && !isOverdue(request, timeout, readAt)) {
        checkAt = sentAtRunning + timeout;
      } else if (over || connection.isFailing || isOverdue(request, this.#delay(request, connection), readAt)) {
        if (!over || running - sentAtRunning >= RESPONSE_TIMEOUT_MIN_MS) router.failOver(connection);
        return failures.timedOut(connection.label);
      } else {
        if (now() - connection.receivedAt >= RESPONSE_TIMEOUT_MIN_MS) connection.ping();
        checkAt = Math.min(runningTime() + RESPONSE_TIMEOUT_MIN_MS, sentAtRunning + this.#delay(request, connection));
      }
    }
  }

  /** Waits for the attempts that are in flight, until one has a response or the time is up. */
  async awaitRemaining() {
    for (let request; (request = this.#oldestInFlight) && !this.answered && now() < request.deadline && !this.isOver();) {
      await this.#until(request, Infinity);
    }
  }

  /** Stops waiting for all attempts but the answered one. */
  giveUp() {
    const { answered } = this;
    if (!answered || this.#attempts.length > 1) this.#drop((request) => request !== answered);
  }

  /** @param {(request: Request) => boolean} isUnwanted */
  #drop(isUnwanted) {
    for (const request of this.#attempts.filter(isUnwanted)) {
      const { outcome, connection, frame } = request;
      request.onSettled = undefined;
      if (!outcome && connection) connection.abandon(request);
      else if (!outcome) this.#router.withdraw(request);
      const mayTakeEffect = outcome?.failure ? outcome.uncertain : connection;
      if (mayTakeEffect) this.uncertain = true;
      if (mayTakeEffect && frame?.op === Op.EXTEND) this.mayShorten = true;
    }
    this.#attempts = this.#attempts.filter((request) => !isUnwanted(request));
  }

  /** @param {Request} request @param {number} checkAt a running time. Like `request.until`, but any attempt ends it. */
  #until(request, checkAt) {
    const { giveUpAt, signals } = this.#limits;
    const time = now();
    const wakeAt = Math.min(request.deadline, time + Math.min(checkAt, giveUpAt) - runningTime(time));
    const woken = request.until(wakeAt, signals, { keepsProcess: request.purpose !== 'hint' });
    for (const other of this.#attempts) other.onSettled = request.onSettled;
    return woken;
  }

  /**
   * Returns how long an attempt waits alone if its server is ready and responds to pings.
   * @param {Request} request
   * @param {Connection} connection
   */
  #delay({ sentAt, sentAtRunning, deadline }, { server }) {
    const { giveUpAt, overtime } = this.#limits;
    // A single address leads to another server only if it is a load balancer.
    const least = this.#router.servers.count > 1 ? 0 : REQUEST_TIMEOUT_MS;
    const age = sentAtRunning - (this.#oldestInFlight?.sentAtRunning ?? sentAtRunning);
    const left = Math.min(deadline - sentAt, Math.max(giveUpAt - sentAtRunning, overtime - sentAt));
    const fraction = overtime > -Infinity ? HEDGE_RENEWAL_FRACTION : HEDGE_SLOW_FRACTION;
    const slow = Math.min(HEDGE_SLOW_FACTOR * server.responseTime, fraction * left);
    return Math.max(least, slow, Math.min(HEDGE_BACKOFF_FACTOR * age, HEDGE_BACKOFF_FRACTION * left));
  }
}

module.exports = { Hedge, anyAborted };
