// Keeps a watch on a key running across outages and failovers (the "resume watches" rule in docs/protocol.md). Nothing
// in this file keeps the process alive.
'use strict';

const { BusyError, TlsError, UnavailableError } = require('./errors');
const { DAY_MS } = require('./limits');
const { Request } = require('./request');
const { Backoff, now, pause } = require('./time');
const { watchFrame } = require('./wire');

/**
 * @import {Failure} from './failures'
 * @import {Pool} from './pool'
 */

/**
 * @typedef {object} Watch
 * @property {string} key
 * @property {number} mode
 * @property {AbortSignal} signal ends the watch
 * @property {(event: import('./wire').WatchEvent, request: Request) => void} onEvent `request` is new after each resume
 * @property {boolean} [isHint] The watch only serves to notice a loss early, so it must not affect any call. It waits for
 *   feature level 3 instead of failing.
 */

/**
 * Runs a watch on one connection. Resolves to the failure that ended it, if any.
 * @param {Pool} pool
 * @param {Watch} watch
 * @returns {Promise<Failure | undefined>}
 */
async function attempt(pool, { key, mode, signal, onEvent, isHint }) {
  const signals = [signal, pool.closing];
  const request = new Request(() => watchFrame(key, mode), Infinity, 'persistent', isHint ? 'hint' : 'watch');
  request.onEvent = (event) => onEvent(event, request);
  pool.submit(request);
  while (!signals.some(({ aborted }) => aborted)) {
    await request.until(now() + DAY_MS, signals, { keepsProcess: false });
    if (request.outcome) return request.outcome.failure;
  }
  request.connection?.unwatch(request);
  pool.withdraw(request);
  return undefined;
}

/**
 * Runs a watch until its signal is aborted or the client is closed. If it cannot continue, resolves to the reason. Never
 * rejects.
 * @param {Pool} pool
 * @param {Watch} watch
 * @returns {Promise<Failure | undefined>}
 */
async function keepWatching(pool, watch) {
  const { isHint } = watch;
  const signals = [watch.signal, pool.closing];
  const isOver = () => watch.signal.aborted || pool.closing.aborted;
  const backoff = new Backoff();
  while (!isOver()) {
    if (isHint && pool.level < 3) {
      await pause(DAY_MS, signals, { wakers: pool.readyListeners });
      continue;
    }
    const failure = await attempt(pool, watch);
    if (!failure || isOver()) break;
    const isTransient = failure.type === UnavailableError || failure.retry === 'again'
      || (isHint ? failure.type === TlsError || failure.unsent : failure.type === BusyError && pool.notices.makeRoom());
    if (!isTransient) return failure;
    // If no server could take the watch, the next one that becomes ready ends the pause.
    const wakers = failure.unsent || failure.retry === 'never' ? pool.readyListeners : undefined;
    await pause(backoff.next(), signals, { wakers });
  }
  return undefined;
}

module.exports = { keepWatching };
