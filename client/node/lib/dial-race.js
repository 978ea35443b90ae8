// Dials further servers while the attempts so far have no result (the "race connections" rule).
// An attempt is a connection that is opening, or an open one that is being verified. The router picks the winner.
// The stagger is how long an attempt runs before the next one starts.
'use strict';

const { now, runningTime } = require('./clock');
const { Connection } = require('./connection');
const { RACE_RETRY_MS, STAGGER_MAX_MS, STAGGER_MIN_MS, TLS_STAGGER_MAX_MS } = require('./limits');

/**
 * @import {ConnectionGroup} from './connection-group'
 * @import {Router} from './router'
 */

/** @param {Connection} attempt */
const startOf = ({ attemptStart }) => attemptStart ?? 0;

/**
 * Returns how much of the stagger remains for an attempt.
 * @param {Router} router
 * @param {Connection} attempt
 * @param {number} time
 */
function staggerLeft({ servers, receivedAt }, attempt, time) {
  const elapsed = runningTime(time) - startOf(attempt);
  const share = Math.max(STAGGER_MIN_MS, attempt.group.timeLeft(time) / (2 * servers.count));
  if (!attempt.isInTlsHandshake) return Math.min(share, STAGGER_MAX_MS) - elapsed;
  // A server that still responds on other connections is only busy with handshakes. More of them would not help.
  const silence = servers.confirmed ? Math.min(elapsed, time - receivedAt) : elapsed;
  return Math.min(share - elapsed, TLS_STAGGER_MAX_MS - silence);
}

/**
 * Returns the next server that is worth dialing. The current server comes last: only its idle connection may be dead.
 * @param {Router} router
 * @param {Connection[]} attempts oldest first
 * @param {number} time
 */
function nextServer({ servers }, attempts, time) {
  return servers.inOrder().find((server) => {
    if (!server.address || time < server.refusedUntil) return false;
    const mayRetry = server.failedAt < startOf(attempts[0]) || runningTime(time) - server.failedAt >= RACE_RETRY_MS;
    const isOpening = attempts.some((attempt) => attempt.state === 'opening' && attempt.server === server);
    return mayRetry && !isOpening;
  });
}

/**
 * Returns an address that a name has gained during the race, unless such an address is being dialed already.
 * @param {Router} router
 * @param {Connection[]} attempts oldest first
 */
function movedServer({ servers }, attempts) {
  const since = startOf(attempts[attempts.length - 1]);
  return servers.inOrder().find(({ movedAt = -Infinity, failedAt }) => movedAt > since && movedAt > failedAt);
}

/**
 * Starts another attempt if the stagger has passed or a name has moved. Returns when to call this again.
 * @param {Router} router
 * @param {ConnectionGroup} group a group that needs a connection
 */
function race(router, group) {
  const time = now();
  const attempts = [...group.connections]
    .filter((other) => other.state === 'opening' || (other.usable && other.isVerifying))
    .sort((a, b) => startOf(a) - startOf(b));
  if (attempts.length === 0) return Infinity;
  const latest = attempts.filter(({ isRacer, state }) => isRacer && state === 'opening').at(-1) ?? attempts[0];
  const left = staggerLeft(router, latest, time);
  const moved = movedServer(router, attempts);
  if (left > 0 && !moved) return time + left;

  if (!moved) router.servers.refresh();
  for (const attempt of attempts) {
    if (attempt.slow || staggerLeft(router, attempt, time) > 0) continue;
    attempt.slow = true;
    router.dispatchSoon(); // Waits that were kept for this connection may now share another.
  }
  const server = moved ?? nextServer(router, attempts, time);
  if (!server) return time + STAGGER_MAX_MS;
  server.movedAt = undefined;
  const racer = new Connection(router, server, group);
  racer.isRacer = true;
  group.connections.add(racer);
  return time + staggerLeft(router, racer, time);
}

module.exports = { race };
