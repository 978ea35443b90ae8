// Decodes holder information, and formats it for error messages.
'use strict';

const { now } = require('./clock');
const { HeldError } = require('./errors');
const { printable } = require('./failures');
const { HOLDER_QUERY_TIMEOUT_MS } = require('./limits');
const { Request } = require('./request');
const { Op, whoFrame } = require('./wire');

/** @import {KeyState} from '../index' */

const UNKNOWN_AGE = 2n ** 64n - 1n;

/** @param {string} text a client name, as a server reports it */
function splitName(text) {
  const [names, remoteAddress] = text.split('  ');
  const [identity, ...claim] = names.split(' ');
  return { identity, name: claim.join(' '), ...(remoteAddress && { remoteAddress }) };
}

/** @param {import('./wire').Response | undefined} response @returns {KeyState} */
function stateOf(response) {
  if (response?.op !== Op.DETAILS) return { holder: null, holders: 0, waiters: 0 };
  const { holders, limit, waiters, held, left, slots, items, reservation } = response;
  const heldFor = held === UNKNOWN_AGE ? null : Number(held);
  const holder = {
    ...splitName(response.name), heldFor, remaining: reservation ? Infinity : left, limit,
    slots, items: items.includes('') ? [] : items, reservation: reservation || null,
  };
  return { holder: response.id < holders ? holder : null, holders, waiters };
}

/** @param {number} ms */
function duration(ms) {
  if (ms < 120_000) return `${Math.floor(ms / 1000)} s`;
  return ms < 7_200_000 ? `${Math.floor(ms / 60_000)} min` : `${Math.floor(ms / 3_600_000)} h`;
}

/** @param {KeyState} state */
function describe({ holder, holders, waiters }) {
  if (!holder) return 'another client';
  const { identity, name, heldFor, slots, items, reservation } = holder;
  if (reservation) {
    const what = items.join(', ') || slots.map((slot) => `slot ${slot}`).join(', ') || 'the key';
    const by = name.split(`: ${reservation}`)[1] ?? ''; // The name that the operator gave, if any, follows the reason.
    return printable(`${identity || 'an operator'}, who reserved ${what}: ${reservation}${by}`);
  }
  let text = name ? `${name} (${identity})` : identity || 'another client';
  if (heldFor !== null) text += ` for ${duration(heldFor)}`;
  if (holders > 1) text += ` and by ${holders - 1} ${holders === 2 ? 'other' : 'others'}`;
  return waiters > 0 ? `${text}; ${waiters} waiting` : text;
}

const THIS_CLIENT = 'this client: by another thread or task, or by the caller itself (locks are not reentrant)';

/**
 * @param {import('./router').Router} router
 * @param {string} key
 * @param {KeyState} state
 */
function heldError(router, key, state = stateOf(undefined)) {
  const isOurs = router.locks.of(key).some(({ held }) => held);
  const before = state.holder ? `${describe(state)}. It is held by ` : '';
  const holder = isOurs ? before + THIS_CLIENT : describe(state);
  return new HeldError(`'${key}' is held by ${holder}`, { key, holder: state.holder });
}

/**
 * Asks the server that just refused an acquire who holds the key. If the query fails, the result has no holder.
 * @param {string} key
 * @param {import('./connection').Connection | undefined} connection
 */
async function queryHolder(key, connection) {
  const request = new Request(() => whoFrame(key, 0n), now() + HOLDER_QUERY_TIMEOUT_MS, 'once');
  if (connection?.usable) {
    connection.put(request, now());
    connection.flush();
    await request.until(request.deadline);
    connection.abandon(request);
  }
  return stateOf(request.outcome?.response);
}

module.exports = { splitName, stateOf, heldError, queryHolder };
