// Requests that may be sent twice without harm: releases, renewals and questions.
'use strict';

const { UnknownError } = require('./errors');
const faults = require('./faults');
const { ANSWER_MIN_MS, TRANSPORT_MS } = require('./limits');
const { Request } = require('./request');
const { now } = require('./time');
const { renewFrame } = require('./wire');

/**
 * @import {Fault} from './faults'
 * @import {Pool} from './pool'
 * @import {Outcome} from './request'
 * @import {Answer, Frame} from './wire'
 */

/**
 * With `doubt` a copy of the request went unanswered: it may have been done, or may be yet. With `stray` that
 * copy was a K or L with a lease, so it may replace a later renewal.
 * @typedef {({answer: Answer, sentAt: number, fault?: undefined} | {answer?: undefined, fault: Fault})
 *   & {doubt: boolean, stray: boolean}} Result
 */

/** @param {AbortSignal[]} signals */
const anyAborted = (signals) => signals.some((signal) => signal.aborted);

/** Returns what decides for one call whether a fault allows another try. @param {Pool} pool */
function retries(pool) {
  let refusals = 0;
  return (/** @type {Request} */ { connection, deadline }, /** @type {Fault} */ { retry }) => {
    if (retry === 'never' || !connection || now() >= deadline) return false;
    if (retry === 'again') return true;
    if (++refusals >= pool.servers.count) return false;
    pool.leave(connection);
    return true;
  };
}

/**
 * Gives a server a third of the time that is left. The only server keeps the request as long as it answers pings.
 * @param {Pool} pool
 * @param {Request} request
 * @param {{signals: AbortSignal[], resend: boolean}} options without `resend` the server has all the time
 * @returns {Promise<Outcome>}
 */
async function attempt(pool, request, { signals, resend }) {
  const { deadline } = request;
  const patience = !resend ? Infinity : Math.max(ANSWER_MIN_MS, Math.min(deadline - now(), TRANSPORT_MS) / 3);
  let pingedAt = 0;
  pool.submit(request);
  for (;;) {
    await request.until(Math.min(deadline, (pingedAt || request.sentAt || now()) + patience), signals);
    const { outcome, connection, sentAt } = request;
    if (outcome) return outcome;
    const over = now() >= deadline || anyAborted(signals);
    if (!connection) {
      if (over) return { fault: pool.withdraw(request) };
    } else if (over || now() >= sentAt + patience) {
      if (over || pool.servers.count > 1 || connection.heardAt < pingedAt) {
        if (now() - sentAt >= ANSWER_MIN_MS) pool.leave(connection);
        connection.abandon(request);
        return { fault: faults.silent(connection.label), doubt: true };
      }
      pingedAt = now();
      connection.ping();
    }
  }
}

/**
 * Sends a frame until it is answered, refused for good, or out of time. Never rejects.
 * @param {Pool} pool
 * @param {Frame | ((level: number) => Frame)} frame
 * @param {{deadline?: number, signals?: AbortSignal[], kind?: 'once' | 'insist', resend?: boolean}} options
 *   `resend`: whether a copy that may have been done is followed by another
 * @returns {Promise<Result>}
 */
async function ask(pool, frame, { deadline = now() + TRANSPORT_MS, signals = [], kind = 'insist', resend = true } = {}) {
  const mayRetry = retries(pool);
  let doubt = false;
  let stray = false;
  for (;;) {
    const request = new Request((_, level) => (typeof frame === 'function' ? frame(level) : frame), deadline, kind);
    const outcome = await attempt(pool, request, { signals, resend });
    if (outcome.answer) return { answer: outcome.answer, sentAt: request.sentAt, doubt, stray };
    if (outcome.doubt) doubt = true;
    if (outcome.doubt && request.frame?.lease && request.frame.op !== 'X') stray = true;
    const over = anyAborted(signals) || (doubt && !resend);
    if (over || !mayRetry(request, outcome.fault)) return { fault: outcome.fault, doubt, stray };
    if (outcome.fault.leaderless) kind = 'insist'; // an election does not take long
  }
}

/**
 * Renews with X where the server knows it, so that a delayed copy shortens nothing. With `shorten`, the answer X
 * is followed by one K or L, which is never resent. With `capped`, servers below level 3 are asked for the lease
 * that the lock has.
 * @param {Pool} pool
 * @param {{key: string, token: bigint, lease: number, shorten?: boolean, capped?: boolean}} renewal
 * @param {{deadline?: number, signals?: AbortSignal[]}} options
 * @returns {Promise<Result>}
 */
async function renew(pool, { key, token, lease, shorten, capped }, { deadline = now() + TRANSPORT_MS, signals } = {}) {
  const extendOnly = { op: 'X', text: key, id: token, lease };
  const plain = renewFrame(key, token, capped ? 0 : lease);
  const first = await ask(pool, (level) => (level >= 3 ? extendOnly : plain), { deadline, signals });
  if (first.answer?.op !== 'X' || !shorten) return first;
  const second = await ask(pool, renewFrame(key, token, lease), { deadline, signals, resend: false });
  return { ...second, doubt: first.doubt || second.doubt, stray: first.stray || second.stray };
}

/** @param {string} key @param {string} what was done all the same, or was not */
function strayError(key, what) {
  return new UnknownError(`'${key}' ${what}: an unanswered renewal may still arrive and shorten the lease`, { key });
}

/**
 * @param {string} key
 * @param {'acquired' | 'released' | 'renewed' | 'looked up'} done
 * @param {{fault: Fault, doubt?: boolean}} failure
 */
function errorOf(key, done, { fault: { type: Type, text, cause }, doubt }) {
  if (doubt) return new UnknownError(`it is unknown whether '${key}' was ${done}: ${text}`, { key, cause });
  return new Type(`'${key}' was not ${done}: ${text}`, { key, cause });
}

/** @param {Pool} pool @param {string} key @param {bigint} token @param {number} [deadline] */
function release(pool, key, token, deadline) {
  return pool.track(ask(pool, { op: 'R', text: key, id: token }, { deadline }));
}

module.exports = { anyAborted, ask, errorOf, release, renew, retries, strayError };
