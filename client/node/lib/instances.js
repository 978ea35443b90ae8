// Refuses acquires while live connections lead to two cluster instances, which would grant the same keys
// independently. One connection may be a dead leftover of an instance that was replaced, so all are pinged first.
'use strict';

const { setTimeout: sleep } = require('node:timers/promises');
const failures = require('./failures');
const { INSTANCE_CHECK_MS } = require('./limits');
const { now } = require('./time');

/** @import {Connection} from './connection' */

const POLL_MS = 5;

/** Describes two connections with different instance ids, if there are any. @param {Connection[]} connections */
function conflict(connections) {
  const known = connections.filter(({ instance }) => instance !== 0n);
  const other = known.find(({ instance }) => instance !== known[0].instance);
  if (!other) return undefined;
  const [first, second] = [known[0], other]
    .map(({ label, instance }) => `${label} is in ${instance.toString(16).padStart(16, '0')}`);
  return failures.unreachable(`the endpoints lead to two cluster instances: ${first}, ${second}`);
}

/**
 * Closes dead connections. Resolves to nothing once the ids agree, else to why no acquire may be sent.
 * @param {import('./pool').Pool} pool
 * @param {() => boolean} isOver whether the caller has no more time
 */
async function checkInstances(pool, isOver) {
  const began = now();
  for (;;) {
    const connections = pool.connections();
    const suspected = conflict(connections);
    const confirmed = conflict(connections.filter(({ receivedAt }) => receivedAt > began));
    if (!suspected || confirmed || isOver()) return confirmed ?? suspected;
    for (const connection of connections) {
      if (connection.instance !== 0n && connection.receivedAt <= began) connection.challenge(INSTANCE_CHECK_MS);
    }
    await sleep(POLL_MS);
  }
}

module.exports = { conflict, checkInstances };
