// The connection pool, which routes requests to a ready server.
//
// Acquires that wait have their own connections, and each of these carries only a few acquires. All other requests are
// pipelined on one connection.
//
// Event handlers only update state; #dispatch() then runs once per batch of events.
//
// If a server has no leader, the connection to it stays open. That way, the first server to become ready is used
// immediately.
'use strict';

const { Connection } = require('./connection');
const { TlsError } = require('./errors');
const failures = require('./failures');
const { conflict } = require('./instance-conflict');
const limits = require('./limits');
const { Servers } = require('./server-selection');
const { Alarm, now, onAbort } = require('./time');

/**
 * @import {Failure} from './failures'
 * @import {Request} from './request'
 */

/** @typedef {{waits: boolean, queue: Set<Request>, connections: Set<Connection>, notBefore: number}} ConnectionGroup */

class Pool {
  /** @type {ConnectionGroup} */ #immediate = { waits: false, queue: new Set(), connections: new Set(), notBefore: 0 };
  /** @type {ConnectionGroup} */ #waits = { waits: true, queue: new Set(), connections: new Set(), notBefore: 0 };
  #groups = [this.#immediate, this.#waits];
  #alarm = new Alarm(() => this.#dispatch());
  #scheduled = false;
  #receivedAt = 0;
  #closer = new AbortController();
  #closed = false;
  #mayConflict = false;
  /** @type {Set<Promise<unknown>>} */ #inFlight = new Set();

  /**
   * @param {import('./arguments').Endpoint[]} endpoints
   * @param {string} name
   * @param {import('./credentials').Credentials | undefined} credentials
   */
  constructor(endpoints, name, credentials) {
    this.servers = new Servers(endpoints, () => this.dispatchSoon());
    this.name = name;
    this.credentials = credentials;
    /** Aborted when close() starts. */
    this.closing = this.#closer.signal;
    onAbort(this.closing, () => this.#refuse(this.#waits, failures.CLOSED));
  }

  /** @param {Request} request */
  submit(request) {
    if (this.#closed) {
      request.settle({ failure: failures.CLOSED });
      return;
    }
    request.since = this.servers.failureCount;
    (request.kind === 'wait' ? this.#waits : this.#immediate).queue.add(request);
    this.dispatchSoon();
  }

  /**
   * Removes an unsent request from the queue. Returns a failure that explains why it was not sent.
   * @param {Request} request
   */
  withdraw(request) {
    for (const { queue } of this.#groups) queue.delete(request);
    return this.servers.explain();
  }

  /**
   * Stops using the connection `from` for new requests. They use a new connection, to another server if there is one.
   * @param {Connection} from
   */
  failOver(from) {
    if (from.usable && this.servers.count > 1) this.servers.next();
    from.retire();
    this.#onServerChange();
  }

  /**
   * Makes close() wait for `work`, and marks a rejection of `work` as handled.
   * @template T
   * @param {Promise<T>} work
   */
  track(work) {
    const forget = () => this.#inFlight.delete(work);
    this.#inFlight.add(work);
    work.then(forget, forget);
    return work;
  }

  async close() {
    const end = () => {
      this.#closed = true;
      this.#alarm.clear();
      this.#refuse(this.#immediate, failures.CLOSED);
      for (const connection of this.connections()) connection.close(failures.CLOSED);
    };
    const timeout = setTimeout(end, limits.CLOSE_MS);
    this.#closer.abort();
    while (this.#inFlight.size > 0) await Promise.allSettled(this.#inFlight);
    clearTimeout(timeout);
    end();
  }

  connections() {
    return this.#groups.flatMap((group) => [...group.connections]);
  }

  /** Returns whether the connections lead to two cluster instances. */
  hasConflict() {
    this.#mayConflict &&= conflict(this.connections()) !== undefined;
    return this.#mayConflict;
  }

  /** Returns the key of any queued request, or '' if there is none. */
  queuedKey() {
    const time = now();
    const queued = this.#groups.flatMap(({ queue }) => [...queue]);
    return queued.map((request) => request.render(time, 0).text).find(Boolean) ?? '';
  }

  // ---- Events from connections.

  onInstance() {
    this.#mayConflict = true;
  }

  /**
   * Sends the queued releases to a server that is not ready. A server in quarantine grants no locks but accepts
   * releases.
   * @param {Connection} connection
   */
  onQuarantine(connection) {
    const { queue } = this.#immediate;
    const time = now();
    for (const request of queue) {
      if (time >= request.deadline || request.render(time, 0).op !== 'R') continue;
      queue.delete(request);
      connection.put(request, time);
    }
    connection.flush();
  }

  /** @param {Connection} connection */
  onReady(connection) {
    const { group, server } = connection;
    if (!this.servers.confirmed) this.servers.use(server);
    this.#onServerChange();
    if (!group.waits && [...group.connections].some((other) => other !== connection && other.usable)) connection.retire();
  }

  /** @param {Connection} connection */
  onResponse(connection) {
    this.#receivedAt = connection.receivedAt;
    if (connection.usable) this.servers.succeeded();
    if (connection.group.queue.size > 0) this.dispatchSoon();
  }

  /**
   * Handles a connection that has closed or whose server is not ready.
   * @param {Connection} connection
   * @param {Failure} failure
   */
  onFailure(connection, failure) {
    const { servers } = this;
    const { server, group } = connection;
    // If an established connection breaks, the server is not marked as failed, because a new connection may succeed.
    if (!connection.established || connection.state === 'open') servers.recordFailure(server, failure);
    if (server === servers.current) {
      if (servers.confirmed && this.credentials) this.#waits.notBefore = now() + Math.random() * limits.JITTER_MS;
      if (connection.hasResponded) servers.next();
      else if (connection.generation === servers.generation || servers.confirmed) servers.nextAfterFailure();
    }
    connection.hasResponded = false;
    if (failure.overQuota && !group.waits) this.#reuseIdleConnection();
    // The server is not ready. One connection is enough to learn when that changes, so stop using the others.
    if (connection.state === 'open') {
      for (const other of group.connections) {
        if (other !== connection && other.server === server && other.established && !other.ready) other.retire();
      }
    }
    this.#onServerChange();
  }

  dispatchSoon() {
    if (this.#scheduled) return;
    this.#scheduled = true;
    const run = () => {
      this.#scheduled = false;
      this.#dispatch();
    };
    // Call setImmediate twice, so that the event loop polls the sockets between the two callbacks and notices closed
    // connections. An acquire sent on a closed connection would have an unknown outcome.
    if (now() - this.#receivedAt > limits.STALE_MS) setImmediate(() => setImmediate(run));
    else process.nextTick(run);
  }

  // ---- Dispatching and dialing.

  /**
   * Stops using the connections to servers other than the current one.
   *
   * A server may refuse new connections, because of a bad certificate or the connection quota. Its working connections
   * then stay in use, because the client could otherwise be cut off.
   */
  #onServerChange() {
    const { current, confirmed } = this.servers;
    for (const connection of this.connections()) {
      const { usable, server } = connection;
      const refusesNew = server.failure?.type === TlsError || server.failure?.overQuota;
      if (usable && server !== current && (confirmed || !refusesNew)) connection.retire();
    }
    this.dispatchSoon();
  }

  /**
   * Uses an idle connection for waiting acquires for the other requests instead. At the connection quota, a client could
   * otherwise neither renew nor release the lock that it has just waited for.
   */
  #reuseIdleConnection() {
    const idle = [...this.#waits.connections].find(({ usable, awaited }) => usable && awaited.size === 0);
    if (!idle) return;
    this.#waits.connections.delete(idle);
    this.#immediate.connections.add(idle);
    idle.group = this.#immediate;
  }

  /** @param {ConnectionGroup} group @param {Failure} failure @param {(request: Request) => boolean} which */
  #refuse({ queue }, failure, which = () => true) {
    for (const request of [...queue].filter(which)) {
      queue.delete(request);
      request.settle({ failure: { ...failure, retry: 'never' } });
    }
  }

  #dispatch() {
    const { servers } = this;
    let due = Infinity;
    for (const group of this.#groups) {
      if (group.queue.size > 0) this.#send(group);
      if (group.queue.size > 0 && !servers.confirmed && servers.allFailedSince(0)) {
        const hopeless = servers.allRefuseTls();
        this.#refuse(group, servers.explain(),
          ({ kind, since }) => (hopeless || kind === 'once') && servers.allFailedSince(since));
      }
      if (group.queue.size === 0) continue;
      const notBefore = Math.max(servers.pausedUntil, group.notBefore);
      if (now() < notBefore) due = Math.min(due, notBefore);
      else this.#dial(group);
    }
    if (due < Infinity) this.#alarm.set(due);
  }

  /** @param {ConnectionGroup} group */
  #send({ waits, queue, connections }) {
    const time = now();
    for (const connection of connections) {
      if (!connection.usable) continue;
      for (const request of queue) {
        if (waits && connection.awaited.size >= limits.WAITS_MAX) break;
        queue.delete(request);
        // Skip an expired request; its timer is about to fire.
        if (time < request.deadline) connection.put(request, time);
      }
      connection.flush();
      if (queue.size === 0) return;
    }
  }

  /** @param {ConnectionGroup} group */
  #dial(group) {
    const { servers } = this;
    const server = servers.current;
    const opening = [...group.connections].filter((other) => other.state === 'opening' && other.server === server);
    const heard = servers.confirmed && now() - this.#receivedAt < limits.PROBE_MS;
    if (!server.address) servers.lookUp(server.endpoint);
    if (!server.address || now() < server.refusedUntil || (!heard && opening.some(({ slow }) => slow))) {
      servers.nextAfterFailure();
      this.#onServerChange();
      return;
    }
    const wanted = group.waits && servers.confirmed ? Math.min(group.queue.size / limits.WAITS_MAX, limits.DIALS_MAX) : 1;
    for (let count = opening.length; count < wanted; count++) group.connections.add(new Connection(this, server, group));
  }
}

module.exports = { Pool };
