// Keeps a watch on a key running across outages and failovers (the "resume watches" rule in docs/internals/protocol.md).
// Nothing in this file keeps the process alive.
'use strict';

const { Backoff, now, pause } = require('./clock');
const { BusyError, UnavailableError } = require('./errors');
const { DAY_MS } = require('./limits');
const { Request } = require('./request');
const { watchFrame } = require('./wire');

/**
 * @import {Failure} from './failures'
 * @import {Router} from './router'
 */

/**
 * @typedef {object} Watch
 * @property {string} key
 * @property {number} mode
 * @property {AbortSignal} signal ends the watch
 * @property {(event: import('./wire').WatchEvent, request: Request) => void} onEvent `request` is new after each resume
 * @property {boolean} [isEarlyNotice] The watch only serves to notice a loss early, so it must not affect any call.
 */

/**
 * Runs a watch on one connection. Resolves to the failure that ended it, if any.
 * @param {Router} router
 * @param {Watch} watch
 * @returns {Promise<Failure | undefined>}
 */
async function attempt(router, { key, mode, signal, onEvent, isEarlyNotice }) {
  const signals = [signal, router.closing];
  const request = new Request(() => watchFrame(key, mode), Infinity, 'persistent', isEarlyNotice ? 'hint' : 'watch');
  request.onEvent = (event) => onEvent(event, request);
  router.submit(request);
  while (!signals.some(({ aborted }) => aborted)) {
    await request.until(now() + DAY_MS, signals, { keepsProcess: false });
    if (request.outcome) return request.outcome.failure;
  }
  request.connection?.unwatch(request);
  router.withdraw(request);
  return undefined;
}

/**
 * Runs a watch until its signal is aborted or the client is closed. If it cannot continue, resolves to the reason. Never
 * rejects.
 * @param {Router} router
 * @param {Watch} watch
 * @returns {Promise<Failure | undefined>}
 */
async function keepWatching(router, watch) {
  const { isEarlyNotice } = watch;
  const signals = [watch.signal, router.closing];
  const isOver = () => watch.signal.aborted || router.closing.aborted;
  const backoff = new Backoff();
  while (!isOver()) {
    const failure = await attempt(router, watch);
    if (!failure || isOver()) break;
    const isTransient = failure.type === UnavailableError || failure.retry === 'again'
      || (isEarlyNotice ? failure.denied : failure.type === BusyError && router.notices.makeRoom());
    if (!isTransient) return failure;
    // If no server could take the watch, the next one that becomes ready ends the pause.
    const wakers = failure.retry === 'never' ? router.readyListeners : undefined;
    await pause(backoff.next(), signals, { wakers });
  }
  return undefined;
}

module.exports = { keepWatching };
