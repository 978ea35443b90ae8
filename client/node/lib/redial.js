// Dials a silent address again, because it may stand for several nodes (the "race connections" rule).
//
// Once every address is being dialed or has failed, the race continues with redials: further dials to the silent addresses,
// in turn. An overloaded server is silent too, so redials are few and spaced, and the router closes them as soon as the
// race has a winner.
'use strict';

const { now, runningTime } = require('./clock');
const { Connection } = require('./connection');
const {
  HANDSHAKE_TIMEOUT_MS, RECONNECT_STAGGER_MAX_MS, REDIALS_MAX, REDIAL_STAGGER_MAX_MS, REDIAL_STAGGER_MIN_MS, STAGGER_MAX_MS,
} = require('./limits');

/** @import {ConnectionGroup} from './connection-group' */

/** @param {ConnectionGroup} group Returns the dials in progress, oldest first. */
const dialsOf = ({ connections }) => [...connections].filter(({ state }) => state === 'opening');

/**
 * Returns how long the latest dial runs alone after its last step.
 * @param {import('./router').Router} router
 * @param {Connection} latest
 * @param {number} time
 * @param {number} elapsed since that step
 */
function stagger({ servers, credentials }, { group, server, isInTlsHandshake }, time, elapsed) {
  const left = group.queue.size > 0 ? elapsed + group.timeToConnect(time) : Infinity;
  // A node's clients all lose it at once, and then queue for TLS handshakes, where redials only add load.
  const mayBeStorm = credentials && time - elapsed < servers.lostAt + HANDSHAKE_TIMEOUT_MS;
  if (mayBeStorm) return Math.min(left / 2, RECONNECT_STAGGER_MAX_MS);
  const isOutage = servers.failedDials > REDIALS_MAX && server.failure;
  return Math.min(left / REDIALS_MAX, isInTlsHandshake || isOutage ? REDIAL_STAGGER_MAX_MS : STAGGER_MAX_MS);
}

/**
 * Starts a redial if one is due. Returns when to call this again.
 * @param {import('./router').Router} router
 * @param {ConnectionGroup} group a group that needs a connection
 */
function redial(router, group) {
  const time = now();
  const dials = dialsOf(group);
  const dialed = new Set(dials.map(({ server }) => server));
  const servers = router.servers.inOrder();
  const silent = servers.filter((server) => dialed.has(server) && time >= server.refusedUntil);
  const hasUntried = servers.some((server) => server.address && !server.failure && !dialed.has(server));
  if (silent.length === 0 || hasUntried || dials.filter(({ isRedial }) => isRedial).length >= REDIALS_MAX) return Infinity;

  const elapsed = runningTime(time) - Math.max(group.redialFrom, ...dials.map(({ progressAt }) => progressAt));
  const left = Math.max(stagger(router, dials[dials.length - 1], time, elapsed), REDIAL_STAGGER_MIN_MS) - elapsed;
  if (left > 0) return time + left;

  const connection = new Connection(router, silent[group.redialCount++ % silent.length], group);
  connection.isRedial = true;
  group.connections.add(connection);
  group.redialFrom = runningTime();
  return time + REDIAL_STAGGER_MIN_MS;
}

/** @param {Connection} connection Returns whether it is a redial, and the first dial to its address may yet succeed. */
function isExtra({ isRedial, group, server }) {
  return isRedial && dialsOf(group).some((other) => other.server === server && !other.isRedial);
}

module.exports = { isExtra, redial };
