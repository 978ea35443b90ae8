// Brings requests to a server that can decide. Acquires that wait have connections of their own, a few on
// each; all else is pipelined over one. Events only change state; dispatch() acts on it, once for a batch.
//
// A connection whose server has no leader stays open, so that whoever first says that it has one is asked at once.
'use strict';

const { Connection } = require('./connection');
const { TlsError } = require('./errors');
const faults = require('./faults');
const { conflict } = require('./instances');
const limits = require('./limits');
const { Servers } = require('./servers');
const { Alarm, now, onAbort } = require('./time');

/**
 * @import {Fault} from './faults'
 * @import {Request} from './request'
 */

/** @typedef {{waits: boolean, queue: Set<Request>, connections: Set<Connection>, notBefore: number}} Lane */

class Pool {
  /** @type {Lane} */ #quick = { waits: false, queue: new Set(), connections: new Set(), notBefore: 0 };
  /** @type {Lane} */ #waits = { waits: true, queue: new Set(), connections: new Set(), notBefore: 0 };
  #lanes = [this.#quick, this.#waits];
  #alarm = new Alarm(() => this.#dispatch());
  #scheduled = false;
  #heardAt = 0;
  #closer = new AbortController();
  #closed = false;
  #mayConflict = false;
  /** @type {Set<Promise<unknown>>} */ #underWay = new Set();

  /**
   * @param {import('./arguments').Endpoint[]} endpoints
   * @param {string} name
   * @param {import('./credentials').Credentials | undefined} credentials
   */
  constructor(endpoints, name, credentials) {
    this.servers = new Servers(endpoints, () => this.dispatchSoon());
    this.name = name;
    this.credentials = credentials;
    /** Aborted when close() begins. */
    this.closing = this.#closer.signal;
    onAbort(this.closing, () => this.#refuse(this.#waits, faults.CLOSED));
  }

  /** @param {Request} request */
  submit(request) {
    if (this.#closed) {
      request.settle({ fault: faults.CLOSED });
      return;
    }
    request.since = this.servers.failures;
    (request.kind === 'wait' ? this.#waits : this.#quick).queue.add(request);
    this.dispatchSoon();
  }

  /** Takes back a request that was not sent, and returns why it was not. @param {Request} request */
  withdraw(request) {
    for (const { queue } of this.#lanes) queue.delete(request);
    return this.servers.explain();
  }

  /** Sends further requests over another connection, to another server if there is one. @param {Connection} from */
  leave(from) {
    if (from.usable && this.servers.count > 1) this.servers.next();
    from.retire();
    this.#moved();
  }

  /**
   * Has close() wait for some work, whose failure need not be handled.
   * @template T
   * @param {Promise<T>} work
   */
  track(work) {
    const forget = () => this.#underWay.delete(work);
    this.#underWay.add(work);
    work.then(forget, forget);
    return work;
  }

  async close() {
    const end = () => {
      this.#closed = true;
      this.#alarm.clear();
      this.#refuse(this.#quick, faults.CLOSED);
      for (const connection of this.connections()) connection.close(faults.CLOSED);
    };
    const patience = setTimeout(end, limits.CLOSE_MS);
    this.#closer.abort();
    while (this.#underWay.size > 0) await Promise.allSettled(this.#underWay);
    clearTimeout(patience);
    end();
  }

  connections() {
    return this.#lanes.flatMap((lane) => [...lane.connections]);
  }

  /** Whether the connections lead to two cluster instances. */
  hasConflict() {
    this.#mayConflict &&= conflict(this.connections()) !== undefined;
    return this.#mayConflict;
  }

  /** The key of some queued request; empty if there is none. */
  queuedKey() {
    const time = now();
    const queued = this.#lanes.flatMap(({ queue }) => [...queue]);
    return queued.map((request) => request.render(time, 0).text).find(Boolean) ?? '';
  }

  // ---- What connections report.

  onInstance() {
    this.#mayConflict = true;
  }

  /** Its server is not ready, but may accept releases. @param {Connection} connection */
  onQuarantine(connection) {
    const { queue } = this.#quick;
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
    const { lane, server } = connection;
    if (!this.servers.proven) this.servers.use(server);
    this.#moved();
    if (!lane.waits && [...lane.connections].some((other) => other !== connection && other.usable)) connection.retire();
  }

  /** @param {Connection} connection */
  onAnswer(connection) {
    this.#heardAt = connection.heardAt;
    if (connection.usable) this.servers.succeeded();
    if (connection.lane.queue.size > 0) this.dispatchSoon();
  }

  /** It was closed, or its server can't decide. @param {Connection} connection @param {Fault} fault */
  onFault(connection, fault) {
    const { servers } = this;
    const { server, lane } = connection;
    // That an old connection broke does not say that a new one would.
    if (!connection.greeted || connection.state === 'open') servers.note(server, fault);
    if (server === servers.current) {
      if (servers.proven && this.credentials) this.#waits.notBefore = now() + Math.random() * limits.JITTER_MS;
      if (connection.hasAnswered) servers.next();
      else if (connection.turn === servers.turn || servers.proven) servers.nextAfterFailure();
    }
    connection.hasAnswered = false;
    if (connection.state === 'open') { // one is enough to hear when the server is ready again
      for (const other of lane.connections) {
        if (other !== connection && other.server === server && other.greeted && !other.ready) other.retire();
      }
    }
    this.#moved();
  }

  dispatchSoon() {
    if (this.#scheduled) return;
    this.#scheduled = true;
    const run = () => {
      this.#scheduled = false;
      this.#dispatch();
    };
    // Sockets are read between two immediates. An acquire on a connection that has ended would be unknown.
    if (now() - this.#heardAt > limits.STALE_MS) setImmediate(() => setImmediate(run));
    else process.nextTick(run);
  }

  // ---- Acting.

  /** Only connections to the current server stay in use; but a wrong new certificate must not cost those that work. */
  #moved() {
    const { current, proven } = this.servers;
    for (const connection of this.connections()) {
      const { usable, server } = connection;
      if (usable && server !== current && (proven || server.fault?.type !== TlsError)) connection.retire();
    }
    this.dispatchSoon();
  }

  /** @param {Lane} lane @param {Fault} fault @param {(request: Request) => boolean} which */
  #refuse({ queue }, fault, which = () => true) {
    for (const request of [...queue].filter(which)) {
      queue.delete(request);
      request.settle({ fault: { ...fault, retry: 'never' } });
    }
  }

  #dispatch() {
    const { servers } = this;
    let due = Infinity;
    for (const lane of this.#lanes) {
      if (lane.queue.size > 0) this.#send(lane);
      if (lane.queue.size > 0 && !servers.proven && servers.allFailedSince(0)) {
        const hopeless = servers.allRefuseTls();
        this.#refuse(lane, servers.explain(),
          ({ kind, since }) => (hopeless || kind === 'once') && servers.allFailedSince(since));
      }
      if (lane.queue.size === 0) continue;
      const notBefore = Math.max(servers.pausedUntil, lane.notBefore);
      if (now() < notBefore) due = Math.min(due, notBefore);
      else this.#dial(lane);
    }
    if (due < Infinity) this.#alarm.set(due);
  }

  /** @param {Lane} lane */
  #send({ waits, queue, connections }) {
    const time = now();
    for (const connection of connections) {
      if (!connection.usable) continue;
      for (const request of queue) {
        if (waits && connection.awaited.size >= limits.WAITS_MAX) break;
        queue.delete(request);
        if (time < request.deadline) connection.put(request, time); // else its alarm is about to ring
      }
      connection.flush();
      if (queue.size === 0) return;
    }
  }

  /** @param {Lane} lane */
  #dial(lane) {
    const { servers } = this;
    const server = servers.current;
    const opening = [...lane.connections].filter((other) => other.state === 'opening' && other.server === server);
    const heard = servers.proven && now() - this.#heardAt < limits.GREETING_MS;
    if (!server.address) servers.lookUp(server.endpoint);
    if (!server.address || now() < server.refusedUntil || (!heard && opening.some(({ slow }) => slow))) {
      servers.nextAfterFailure();
      this.#moved();
      return;
    }
    const wanted = lane.waits && servers.proven ? Math.min(lane.queue.size / limits.WAITS_MAX, limits.DIALS_MAX) : 1;
    for (let count = opening.length; count < wanted; count++) lane.connections.add(new Connection(this, server, lane));
  }
}

module.exports = { Pool };
