// The public FakeServer class. Its methods are documented in testing.d.ts.
'use strict';

const { buffer: { Buffer }, crypto: { randomBytes } } = require('../builtins').builtins();
const args = require('../arguments');
const { Client, SIMULATION } = require('../client');
const { HeldError, PoolMismatchError } = require('../errors');
const { placeInPool } = require('../lease');
const { Session } = require('./session');
const { Table } = require('./table');
const { afterFakeTime, settledAfterFakeTime } = require('./timers');

/**
 * @import * as api from '../../testing'
 * @import {Router} from '../router'
 * @import {Grant} from './table'
 */

/** The default max_lease of loquetd. */
const MAX_LEASE_MS = 3_600_000;

class FakeServer {
  #table = new Table((grant) => this.#onLeaseEnd(grant),
    (change) => this.#sessions.forEach((session) => session.notify(change)));
  /** @type {import('./session').State} */ #state;
  /** @type {Set<Session>} */ #sessions = new Set();
  /** @type {Set<Router>} */ #routers = new Set();
  /** @type {Client[]} */ #clients = [];

  /** @param {api.FakeServerOptions} options */
  constructor(options = {}) {
    args.checkOptions(options, ['maxLease']);
    const maxLease = args.checkLease(options.maxLease ?? MAX_LEASE_MS);
    const instance = randomBytes(8).readBigUInt64BE() | 1n;
    this.#state = {
      table: this.#table, available: true, nextFailures: [], failing: new Set(), lists: new Map(), maxLease, instance,
      runs: new Map(),
    };
  }

  /** @param {import('../../index').ClientOptions} options */
  client(options = {}) {
    args.checkOptions(options, ['endpoints', 'name', 'tls', 'logger', 'onEvent']);
    /** @type {import('../router').Simulation} */
    const simulation = {
      connect: (router, connection) => this.#connect(router, connection),
      afterFakeTime: settledAfterFakeTime,
      atFakeTime: afterFakeTime,
      expire: (key, token) => {
        const grant = this.#table.find(key, token);
        if (grant) this.#onLeaseEnd(grant);
      },
      holds: (key, token) => this.#table.find(key, token) !== undefined,
      onLockEnd: (key, token) => {
        const grant = this.#table.find(key, token);
        if (grant?.isOverdue) this.#table.renew(grant, grant.lease);
      },
    };
    // The endpoint is only a label. It is an address so that no name is resolved.
    const simulated = { ...options, endpoints: '127.0.0.1', tls: false, [SIMULATION]: simulation };
    const client = new Client(simulated);
    this.#clients.push(client);
    return client;
  }

  /** @param {string} key @param {api.HoldOptions} options */
  hold(key, options = {}) {
    args.checkOptions(options, ['name', 'lease', 'limit', 'shared', 'value', 'pool', 'count']);
    const { name = 'another client', ...rest } = options;
    const { limit, lease, value, pool: checked, count } = args.checkParams(key, rest);
    const isTooLarge = checked?.items.length && !checked.list;
    const pool = checked && { digest: checked.digest, items: isTooLarge ? undefined : checked.items };
    if (!this.#table.accepts({ key, pool })) {
      throw new PoolMismatchError(`cannot hold '${key}': other clients use a different pool`, { key });
    }
    const grant = this.#table.tryAcquire({
      key, name: args.checkName(name), limit, value, pool, count, lease: rest.lease ? lease : Infinity,
    });
    if (!grant) throw new HeldError(`cannot hold '${key}': it is already held`, { key });
    const items = checked?.items.length ? grant.slots.map((slot) => checked.items[slot]) : [];
    const release = () => this.#table.remove(grant);
    return { token: grant.token, ...placeInPool({ slots: [...grant.slots], items }), release };
  }

  /** @param {string} key */
  expire(key) {
    const holders = this.#table.holders(args.checkKey(key));
    for (const grant of holders) this.#revoke(grant, { certain: true, isForced: true });
    return holders.length;
  }

  /** @param {string} key A holder cannot tell a forced release from an expiry. */
  forceRelease(key) {
    return this.expire(key);
  }

  /** @param {string} key */
  forget(key) {
    return this.#state.runs.delete(args.checkKey(key));
  }

  /** @param {boolean} available */
  setAvailable(available) {
    if (typeof available !== 'boolean') throw args.invalid('available', 'true or false', available);
    if (available === this.#state.available) return;
    // From now on, fake time counts against the leases that clients have been renewing.
    for (const grant of available ? [] : this.#table.allHolders()) {
      if (this.#locksOf(grant).some(({ renews }) => renews)) this.#table.renew(grant, grant.lease);
    }
    this.#state.available = available;
    for (const session of this.#sessions) session.announce();
  }

  /** @param {'busy' | 'unknown'} outcome */
  failNextAcquire(outcome) {
    if (outcome !== 'busy' && outcome !== 'unknown') throw args.invalid('outcome', "'busy' or 'unknown'", outcome);
    this.#state.nextFailures.push(outcome);
  }

  loseNextResponse() {
    this.#state.nextFailures.push('lost');
  }

  /** @param {string} [key] */
  holders(key) {
    const grants = key === undefined ? this.#table.allHolders() : this.#table.holders(args.checkKey(key));
    return grants.map((grant) => ({
      key: grant.key, token: grant.token, name: grant.name, limit: grant.limit,
      ...(grant.value && { value: Buffer.from(grant.value) }),
      ...(grant.pool && { slot: grant.slots[0], slots: [...grant.slots] }),
    }));
  }

  /** @param {string} key */
  waiters(key) {
    return this.#table.waiterCount(args.checkKey(key));
  }

  async close() {
    await Promise.all(this.#clients.splice(0).map((client) => client.close()));
    // Ends the releases that have outlasted their clients.
    await Promise.all([...this.#routers].map((router) => router.close()));
    this.#routers.clear();
    this.#state.runs.clear();
    for (const grant of this.#table.allHolders()) this.#table.remove(grant);
  }

  /** @param {Router} router @param {import('../connection').Connection} connection */
  #connect(router, connection) {
    const session = new Session(this.#state, connection);
    this.#routers.add(router);
    this.#sessions.add(session);
    session.once('close', () => this.#sessions.delete(session));
    return /** @type {import('node:net').Socket} */ (/** @type {unknown} */ (session));
  }

  /** @param {Grant} grant Returns the clients' locks for a grant. There are several if the token was adopted. */
  #locksOf({ key, token }) {
    return [...this.#routers].flatMap(({ locks }) => locks.of(key)).filter((lock) => lock.token === token);
  }

  /** @param {Grant} grant Clients renew in real time, so a jump in fake time must not expire a lock that they renew. */
  #onLeaseEnd(grant) {
    const { available } = this.#state;
    const renewing = this.#locksOf(grant).filter(({ renews }) => renews);
    if (!available || !renewing.some(({ held }) => held)) this.#revoke(grant, { certain: available });
    else grant.isOverdue = true;
  }

  /** @param {Grant} grant @param {{certain: boolean, isForced?: boolean}} details */
  #revoke(grant, { certain, isForced }) {
    this.#table.remove(grant, { isForced });
    for (const lock of this.#locksOf(grant)) lock.revoke({ certain });
  }
}

module.exports = { FakeServer };
