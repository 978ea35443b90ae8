// Dials a silent address again, because it may stand for several nodes (the "race connections" rule).
//
// Once every address is being dialed or has failed, the race continues with redials: further dials to the silent addresses,
// in turn. An overloaded server is silent too, so redials are few and spaced, and the router closes them as soon as the
// race has a winner.
'use strict';

const { now, runningTime } = require('./clock');
const { Connection } = require('./connection');
const { REDIALS_MAX, REDIAL_PAUSE_MAX_MS, REDIAL_STAGGER_MAX_MS, REDIAL_STAGGER_MIN_MS, STAGGER_MAX_MS } = require('./limits');

/** @import {ConnectionGroup} from './connection-group' */

/** @param {ConnectionGroup} group Returns the dials in progress, oldest first. */
const dialsOf = ({ connections }) => [...connections].filter(({ state }) => state === 'opening');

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

  const latest = dials[dials.length - 1];
  const isOutage = router.servers.failedDials > REDIALS_MAX && latest.server.failure;
  const longest = latest.isInTlsHandshake || isOutage ? REDIAL_STAGGER_MAX_MS : STAGGER_MAX_MS;
  const timeLeft = group.queue.size > 0 ? group.timeToConnect(time) : Infinity;
  // A node's clients all lose it at once, and then queue for TLS handshakes, where redials only add load.
  // So the first dial gets half of the time to itself.
  const { lostAt } = router.servers;
  const pauseEnd = lostAt + Math.min((time + timeLeft - lostAt) / 2, REDIAL_PAUSE_MAX_MS);
  if (router.credentials && time < pauseEnd) return pauseEnd;

  const stagger = Math.max(Math.min(longest, timeLeft / REDIALS_MAX), REDIAL_STAGGER_MIN_MS);
  const left = Math.max(group.redialFrom, ...dials.map(({ progressAt }) => progressAt)) + stagger - runningTime(time);
  if (left > 0) return time + left;

  const connection = new Connection(router, silent[group.redialCount++ % silent.length], group);
  connection.isRedial = true;
  group.connections.add(connection);
  group.redialFrom = runningTime();
  return time + stagger;
}

/** @param {Connection} connection Returns whether it is a redial, and the first dial to its address may yet succeed. */
function isExtra({ isRedial, group, server }) {
  return isRedial && dialsOf(group).some((other) => other.server === server && !other.isRedial);
}

module.exports = { isExtra, redial };
