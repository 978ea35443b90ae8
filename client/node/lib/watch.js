// Keeps a watch on a key running across outages and failovers (the "resume watches" rule in docs/protocol.md). Nothing
// in this file keeps the process alive.
'use strict';

const { TlsError, UnavailableError } = require('./errors');
const { BACKOFF_MAX_MS, DAY_MS, DIAL_MS, REQUEST_MS } = require('./limits');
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
 * Runs a watch on one connection. Resolves to the failure that ended it, which is meaningless if it was stopped.
 * @param {Pool} pool
 * @param {Watch} watch
 * @returns {Promise<Failure>}
 */
async function attempt(pool, { key, mode, signal, onEvent, isHint }) {
  const signals = [signal, pool.closing];
  const request = new Request(() => watchFrame(key, mode), Infinity, 'persistent', isHint ? 'hint' : 'watch');
  request.onEvent = (event) => onEvent(event, request);
  pool.submit(request);
  for (let timeout = REQUEST_MS; ; timeout = DAY_MS) {
    await request.until(now() + timeout, signals, { keepsProcess: false });
    const { outcome, connection } = request;
    const isOver = signal.aborted || pool.closing.aborted;
    if (outcome?.failure) return outcome.failure;
    if (isOver) connection?.unwatch(request);
    if (isOver || (isHint && !connection)) return { ...pool.withdraw(request), unsent: true };
  }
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
    if (isOver()) break;
    const isTransient = failure.type === UnavailableError || failure.retry === 'again'
      || (isHint && (failure.type === TlsError || failure.unsent));
    if (!isTransient) return failure;
    if (failure.unsent || failure.retry === 'never') {
      // No server could take the watch. A dial keeps the process alive, so let the pending ones end before the next.
      const isReady = pool.connections().some(({ usable }) => usable);
      await pause(isReady ? backoff.next() : DIAL_MS + BACKOFF_MAX_MS, signals, { wakers: pool.readyListeners });
    } else {
      await pause(backoff.next(), signals);
    }
  }
  return undefined;
}

module.exports = { keepWatching };
