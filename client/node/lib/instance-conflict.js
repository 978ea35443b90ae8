// Refuses acquires and token checks while the client is connected to two different cluster instances, such as a cluster
// and its restored copy. The two would grant the same keys independently. Before refusing, the client pings all
// connections, because the conflict may come from a dead connection to a cluster that has been replaced.
'use strict';

const { now, sleep } = require('./clock');
const failures = require('./failures');
const { INSTANCE_CHECK_TIMEOUT_MS } = require('./limits');

/** @import {Connection} from './connection' */

const POLL_MS = 5;

/**
 * Returns a failure that names two connections with different instance IDs, or undefined if all IDs agree.
 * @param {Connection[]} connections
 */
function conflict(connections) {
  const known = connections.filter(({ instance }) => instance !== 0n);
  const other = known.find(({ instance }) => instance !== known[0].instance);
  if (!other) return undefined;
  const [first, second] = [known[0], other]
    .map(({ label, instance }) => `${label} is in ${instance.toString(16).padStart(16, '0')}`);
  return failures.unreachable(`the endpoints belong to two different cluster instances: ${first}, ${second}`);
}

/**
 * Pings all connections and closes the dead ones. Resolves to undefined once the instance IDs agree, or else to the
 * failure that prevents acquires and checks.
 * @param {import('./router').Router} router
 * @param {() => boolean} isOver returns true when the caller has run out of time
 */
async function checkInstances(router, isOver) {
  const began = now();
  for (;;) {
    const connections = router.connections();
    const suspected = conflict(connections);
    const confirmed = conflict(connections.filter(({ receivedAt }) => receivedAt > began));
    if (!suspected || confirmed || isOver()) return confirmed ?? suspected;
    for (const connection of connections) {
      if (connection.instance !== 0n && connection.receivedAt <= began) connection.challenge(INSTANCE_CHECK_TIMEOUT_MS);
    }
    await sleep(POLL_MS);
  }
}

module.exports = { conflict, checkInstances };
