// Idempotent requests, which are safe to resend: releases, renewals, abandons, queries, checks and the steps of runs.
'use strict';

const { now, runningTime } = require('./clock');
const { UnavailableError, UnknownError } = require('./errors');
const failures = require('./failures');
const { Hedge } = require('./hedge');
const { checkInstances } = require('./instance-conflict');
const { REQUEST_TIMEOUT_MS, RESPONSE_TIMEOUT_MIN_MS } = require('./limits');
const { Request } = require('./request');
const { Op, extendFrame } = require('./wire');

/**
 * @import {Claim} from './claim'
 * @import {Connection} from './connection'
 * @import {Failure} from './failures'
 * @import {Router} from './router'
 * @import {Response, Frame} from './wire'
 */

/**
 * `uncertain` means that an attempt got no response, so it may have been executed, or may be executed later.
 * `mayShorten` means that the unanswered attempt was a renewal that sets the lease outright (EXTEND). If it is
 * executed late, it may shorten the lease of a later renewal.
 * @typedef {({response: Response, sentAt: number, connection?: Connection, failure?: undefined}
 *   | {response?: undefined, failure: Failure})
 *   & {server: string | undefined, uncertain: boolean, mayShorten: boolean}} Result
 */

/**
 * Returns a function that decides whether one call may retry after a failure.
 * @param {Router} router
 */
function retryPolicy(router) {
  let refusals = 0;
  return (/** @type {Request} */ { connection, deadline }, /** @type {Failure} */ { retry }) => {
    if (retry === 'never' || !connection || now() >= deadline) return false;
    if (retry === 'again') return true;
    if (++refusals >= router.servers.count) return false;
    router.failOver(connection);
    return true;
  };
}

/**
 * `deadline` is a real time, by default REQUEST_TIMEOUT_MS from now. `timeout` is a further limit, in running time.
 * Until the real time `overtime`, that timeout starts again while a server may still respond.
 * `onFailure` is called for each attempt that fails or cannot be sent in time. `first` is already submitted.
 * @typedef {{deadline?: number, timeout?: number, signals?: AbortSignal[], onFailure?: (failure: Failure) => void,
 *   overtime?: number, first?: FirstAttempt}} Limits
 */

/**
 * Sends a frame, retrying until it gets a response, fails permanently, or times out. Never rejects.
 * @param {Router} router
 * @param {Frame | (() => Frame)} frame
 * @param {Limits & {kind?: 'once' | 'persistent', purpose?: 'renewal' | 'hint', resend?: boolean, claim?: Claim,
 *   grantedBy?: Connection}} options `resend`: whether to retry after an attempt that may have been executed
 * @returns {Promise<Result>}
 */
async function sendIdempotent(router, frame, {
  deadline = now() + REQUEST_TIMEOUT_MS, timeout = Infinity, overtime = -Infinity, signals = [], onFailure, first,
  kind = 'persistent', purpose, resend = true, claim, grantedBy,
} = {}) {
  const mayRetry = retryPolicy(router);
  const giveUpAt = (first?.startedAtRunning ?? runningTime()) + timeout;
  const hedge = new Hedge(router, { giveUpAt, overtime, signals, resend, onFailure });
  const render = typeof frame === 'function' ? frame : () => frame;
  for (;; first = undefined) {
    const request = first?.request ?? new Request(render, deadline, kind, purpose);
    request.claim = claim;
    request.grantedBy = grantedBy;
    const failure = await hedge.attempt(request, first);
    if (!failure || hedge.answered) return resultOf(hedge, request);
    if (failure === failures.INSTANCE_CONFLICT) {
      const conflict = await checkInstances(router, () => now() >= deadline);
      if (conflict || hedge.answered) return resultOf(hedge, request, conflict);
      continue;
    }
    onFailure?.(failure);
    const mustNotRepeat = !resend && (!request.outcome || request.outcome.uncertain);
    if (hedge.isOver() || mustNotRepeat) return resultOf(hedge, request, failure);
    if (!mayRetry(request, failure)) {
      if (failure.type === UnavailableError) await hedge.awaitRemaining();
      return resultOf(hedge, request, failure);
    }
    if (failure.leaderless) kind = 'persistent'; // Elections are short, so keep trying.
  }
}

/**
 * Ends a request.
 * @param {Hedge} hedge
 * @param {Request} latest
 * @param {Failure} [failure] required unless an attempt has a response
 * @returns {Result}
 */
function resultOf(hedge, latest, failure) {
  hedge.giveUp();
  const { uncertain, mayShorten } = hedge;
  const { outcome, connection, sentAt } = hedge.answered ?? latest;
  const server = connection?.label;
  if (outcome?.response) return { response: outcome.response, sentAt, connection, server, uncertain, mayShorten };
  return { failure: /** @type {Failure} */ (failure), server, uncertain, mayShorten };
}

/** @typedef {{key: string, token: bigint, lease: number, shorten?: boolean}} Terms */

/** @param {Terms} terms */
const renewalFrame = ({ key, token, lease }) => ({ op: Op.EXTEND_ONLY, text: key, id: token, lease });

/**
 * The first attempt of a release or an automatic renewal, without the means to retry. Nearly all of them have a response
 * at once, and a process may send 10,000 a second. `sendIdempotent` must continue from the others by `continueAt`.
 *
 * As an object literal, V8 would allocate this in the old generation, where it keeps its request alive for long.
 */
class FirstAttempt {
  startedAt = now();
  startedAtRunning = runningTime(this.startedAt);

  /** @param {() => Frame} render @param {number} deadline @param {'renewal'} [purpose] */
  constructor(render, deadline, purpose) {
    this.request = new Request(render, deadline, 'persistent', purpose);
    this.request.wantedBy = Math.min(deadline, this.startedAt + REQUEST_TIMEOUT_MS);
  }

  get continueAt() {
    return Math.min(this.request.deadline, this.startedAt + RESPONSE_TIMEOUT_MIN_MS);
  }

  /** @returns {Result | undefined} set if it has a response */
  get result() {
    const { outcome, sentAt, connection } = this.request;
    const response = outcome?.response;
    return response && { response, sentAt, connection, server: connection?.label, uncertain: false, mayShorten: false };
  }
}

/**
 * Renews a lease with EXTEND_ONLY, which never shortens it. A delayed duplicate of that frame is therefore harmless.
 *
 * Set `shorten` if a longer current lease must be reduced to `lease`. If the extend-only renewal finds such a lease, a
 * second renewal (EXTEND) sets the length outright. The second renewal is never retried.
 * @param {Router} router
 * @param {Terms} terms
 * @param {Limits} given
 * @returns {Promise<Result>}
 */
async function renew(router, terms, given = {}) {
  const { key, token, lease, shorten } = terms;
  const limits = { deadline: now() + REQUEST_TIMEOUT_MS, ...given, purpose: /** @type {const} */ ('renewal') };
  const first = await sendIdempotent(router, renewalFrame(terms), limits);
  if (first.response?.op !== Op.EXTEND_ONLY || !shorten) return first;
  const second = await sendIdempotent(router, extendFrame(key, token, lease), { ...limits, resend: false });
  return { ...second, uncertain: first.uncertain || second.uncertain };
}

/** @param {string} key @param {string} what the outcome, such as 'was not detached' */
function unansweredRenewalError(key, what) {
  return new UnknownError(`'${key}' ${what}: an unanswered renewal may still arrive and shorten the lease`, { key });
}

/**
 * @param {string} key
 * @param {'acquired' | 'released' | 'renewed' | 'looked up' | 'checked' | 'observed' | 'started'} done
 * @param {{failure: Failure, uncertain?: boolean}} failure
 */
function errorOf(key, done, { failure: { type: Type, text, cause }, uncertain }) {
  if (uncertain) return new UnknownError(`it is unknown whether '${key}' was ${done}: ${text}`, { key, cause });
  return new Type(`'${key}' was not ${done}: ${text}`, { key, cause });
}

module.exports = { FirstAttempt, sendIdempotent, errorOf, renew, renewalFrame, retryPolicy, unansweredRenewalError };
