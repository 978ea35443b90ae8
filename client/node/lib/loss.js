// When and why a lock is declared lost. Performs no I/O.
'use strict';

const { LostError } = require('./errors');
const { blocked } = require('./failures');
const { TRUSTED_FRACTION } = require('./limits');

const NOT_HELD = 'its lease expired, or another client released it';
const HELD_TOO_LONG = 'it has reached its maximum hold time (maxHold)';

/**
 * Returns the time at which a lock is declared lost. This leaves the application a tenth of the lease, at most one
 * second, to stop its work.
 * @param {number} sentAt when the request that started the lease was sent
 * @param {number} lease
 */
function endOfLease(sentAt, lease) {
  return sentAt + lease * TRUSTED_FRACTION - Math.min(lease / 10, 1000);
}

/** @param {number} lease @param {number} stalled Returns whether stalls of that length are to blame for an expiry. */
const isLongStall = (lease, stalled) => stalled >= lease / 3;

/**
 * @param {boolean} renews
 * @param {number} lease
 * @param {number} stalled the total length of the stalls since the last confirmation
 * @param {import('./failures').Failure | undefined} lastFailure why the latest renewal failed
 */
function whyExpired(renews, lease, stalled, lastFailure) {
  const wasBlocked = renews && isLongStall(lease, stalled);
  const failure = wasBlocked && lastFailure?.silent ? undefined : lastFailure;
  const causes = [wasBlocked && blocked(stalled), failure?.text].filter(Boolean).join(', and ');
  const why = renews ? 'no renewal was confirmed in time' : 'its lease expired without renewal';
  return causes ? `${why}: ${causes}` : why;
}

/** @param {string} key @param {string} why @param {boolean} certain */
function lossError(key, why, certain) {
  return new LostError(`lock '${key}' ${certain ? 'is no longer' : 'may no longer be'} held: ${why}`, { key, certain });
}

module.exports = { HELD_TOO_LONG, NOT_HELD, endOfLease, isLongStall, lossError, whyExpired };
