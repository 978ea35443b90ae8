// One in-memory connection to a FakeServer. It is a socket to the client, and executes the frames that the client writes.
// Responses are delivered in microtasks, so no timer has to run.
'use strict';

const { buffer: { Buffer }, events: { EventEmitter } } = require('../builtins').builtins();
const { now } = require('../clock');
const failures = require('../failures');
const { digestOf } = require('../pool');
const { soon } = require('../real-timers');
const { decodeStep, encodeAnswer } = require('../run-record');
const wire = require('../wire');
const { applyStep } = require('./runs');

const { Op, Reason } = wire;

/**
 * @import {Table, Waiter} from './table'
 * @typedef {{op: string, text: string, id: bigint, wait: number, lease: number, limit: number, mode: number,
 *   value?: Buffer, claim: string, attempt: number, pool: bigint, token: bigint, count?: number, hasList?: number,
 *   list?: string[], previous: string}} Request times in ms; `claim` includes the key
 * @typedef {{table: Table, available: boolean, nextFailures: ('busy' | 'unknown' | 'lost')[], failing: Set<string>,
 *   lists: Map<bigint, string[]>, runs: Map<string, import('./runs').RunRecord>, maxLease: number,
 *   instance: bigint}} State `failing` has the claims that must end unknown, so that their later attempts are refused;
 *   `lists` are by digest
 */

const IDENTITY = '127.0.0.1';

/**
 * Decodes the frames of one write. The client never splits a frame.
 * @param {Buffer} bytes
 * @returns {Generator<Request>}
 */
function* decodeRequests(bytes) {
  for (let at = 0; at < bytes.length;) {
    /** @type {any} the fields come from the layout table */
    const request = { op: String.fromCharCode(bytes[at++]), limit: 1 };
    for (const { name, size } of wire.REQUESTS.get(request.op)?.fields ?? []) {
      if (name === 'claim') request.claim = bytes.toString('hex', at, at + size);
      else if (size === 8) request[name] = bytes.readBigUInt64BE(at);
      else request[name] = bytes.readUIntBE(at, size);
      at += size;
    }
    if (request.listSize) request.list = bytes.toString('utf8', at, at += request.listSize).split('\n').slice(0, -1);
    if (request.previousSize) request.previous = bytes.toString('utf8', at, at += request.previousSize);
    if (request.valueSize) request.value = Buffer.from(bytes.subarray(at, at += request.valueSize));
    const end = bytes.indexOf('\n', at);
    const text = bytes.toString('utf8', at, end);
    yield { ...request, id: BigInt(request.id ?? 0), text, claim: request.claim && request.claim + text };
    at = end + 1;
  }
}

/**
 * Returns the name that a server reports for a holder, which is cut before a short last word.
 * @param {{name: string} | undefined} holder
 */
function nameOf(holder) {
  const whole = holder ? `${IDENTITY} ${holder.name}`.trim() : '';
  const ending = / [!-~]{1,12}$/.exec(whole)?.[0] ?? '';
  const start = Buffer.from(whole.slice(0, whole.length - ending.length)).subarray(0, 200 - ending.length);
  return start.toString().trimEnd() + ending;
}

class Session extends EventEmitter {
  connecting = false;
  #name = '';
  /** @type {Map<bigint, {request: Request, waiter: Waiter}>} by owner */ #waiting = new Map();
  /** @type {Map<bigint, Request>} by ID */ #watches = new Map();
  #state;
  #connection;

  /** @param {State} state @param {import('../connection').Connection} connection the client's end */
  constructor(state, connection) {
    super();
    this.#state = state;
    this.#connection = connection;
    soon(() => this.emit('connect'));
  }

  // ---- The methods of net.Socket that the client uses.

  unref() {}

  setNoDelay() {
    return this;
  }

  setKeepAlive() {}

  /** @param {Buffer} bytes */
  write(bytes) {
    for (const request of decodeRequests(bytes)) this.#execute(request);
  }

  destroy() {
    this.removeAllListeners('data').removeAllListeners('connect');
    this.#cancelAll();
    this.emit('close');
  }

  // ---- The server's side.

  /** Reports whether the server is available. If it is not, withdraws all waits and ends all watches. */
  announce() {
    this.#send({ op: Op.INFO, text: 'fake', level: wire.LEVEL_LONG_STEPS, ready: Number(this.#state.available) });
    if (this.#state.available) return;
    this.#cancelAll();
    for (const watch of this.#watches.values()) this.#fail(watch, Reason.NO_LEADER);
    this.#watches.clear();
  }

  /** @param {import('./table').Change} change */
  notify({ key, isForced }) {
    for (const watch of this.#watches.values()) {
      if (watch.text === key && (isForced || watch.mode === wire.WATCH_CHANGES)) this.#sendEvent(watch);
    }
  }

  /** @param {Request} watch */
  #sendEvent(watch) {
    const { table, instance } = this.#state;
    const holders = table.holders(watch.text);
    this.#respond(watch, Op.WATCH,
      { instance, revision: table.revision, holders: holders.length, name: nameOf(holders[0]), value: holders[0]?.value });
  }

  /** @param {Request} request */
  #watch(request) {
    if (request.mode !== wire.WATCH_ONCE) this.#watches.set(request.id, request);
    this.#sendEvent(request);
  }

  /** @param {{op: string, text: string} & Record<string, unknown>} frame */
  #send(frame) {
    const bytes = wire.encode(frame, wire.RESPONSES);
    soon(() => this.emit('data', bytes));
  }

  /** @param {Request} request @param {string} op @param {object} [fields] */
  #respond({ id, text }, op, fields) {
    this.#send({ op, id, text, ...fields });
  }

  /** @param {Request} request @param {number} reason */
  #fail(request, reason) {
    this.#respond(request, Op.FAILED, { failed: request.op.charCodeAt(0), reason });
  }

  /** @param {Request} request */
  #execute(request) {
    const { op, id, text, lease } = request;
    if (op === Op.PING && id === wire.PROBE) this.announce();
    if (op === Op.PING) this.#respond(request, Op.PING);
    else if (op === Op.INFO) this.#name = text;
    else if (op === Op.CANCEL) this.#cancel(id);
    else if (op === Op.UNWATCH) this.#watches.delete(id);
    else if (!this.#state.available) this.#fail(request, Reason.NO_LEADER);
    else if (lease > this.#state.maxLease) this.#fail(request, Reason.RANGE);
    else if (wire.ACQUIRES.has(op)) this.#acquire(request);
    else if (op === Op.LINK) this.#link(request);
    else if (op === Op.ABANDON) this.#abandon(request);
    else if (op === Op.WATCH) this.#watch(request);
    else if (op === Op.CHECK) this.#check(request);
    else if (op === Op.DETAILS) this.#who(request);
    else if (op === Op.RUN) this.#run(request);
    else this.#releaseOrRenew(request);
  }

  /** @param {Request} request A wait needs no timer, because the client cancels it at its deadline. */
  #acquire(request) {
    const { table, nextFailures, failing, lists } = this.#state;
    const { id, text: key, wait, lease, limit, value, claim, attempt, pool: digest, count } = request;
    if (attempt <= table.latestAttempt(key, claim)) {
      this.#fail(request, Reason.SUPERSEDED);
      return;
    }
    if (request.list) lists.set(digest, request.list);
    if (request.hasList && !lists.has(digest)) {
      this.#fail(request, Reason.NEEDS_LIST);
      return;
    }
    const pool = digest ? { digest, items: digest === digestOf(limit, []) ? [] : lists.get(digest) } : undefined;
    const failure = failing.has(claim) ? 'busy' : nextFailures.shift();
    const end = (/** @type {() => void} */ respond) => {
      this.#waiting.delete(id);
      if (failure === 'lost' || failure === 'unknown') this.#lose(id);
      else respond();
    };
    /** @type {Waiter} */
    const waiter = {
      key, name: this.#name, limit, lease, value, claim, attempt, pool, count,
      onGrant: ({ token, slots }) => end(() => this.#respond(request, pool ? Op.POOL : Op.GRANTED, { token, slots })),
      onSuperseded: () => end(() => this.#fail(request, Reason.SUPERSEDED)),
    };
    this.#waiting.set(id, { request, waiter });
    if (failure === 'unknown') failing.add(claim);
    if (failure === 'busy' || failure === 'unknown') end(() => this.#respond(request, Op.BUSY));
    else if (!table.accepts(waiter)) end(() => this.#respond(request, Op.MISMATCH));
    else if (!table.acquire(waiter, wait > 0)) end(() => this.#respond(request, Op.TIMEOUT));
  }

  /** @param {Request} request It shares the fate of its acquire, so it has no response if that one's was lost. */
  #link(request) {
    const { table } = this.#state;
    const { id, text: key, previous, lease, limit, value, claim, attempt } = request;
    const previousClaim = claim.slice(0, -key.length) + previous;
    const isLinked = table.holders(previous).some((holder) => holder.claim === previousClaim && holder.attempt === attempt);
    const isSuperseded = attempt <= table.latestAttempt(key, claim);
    /** @type {bigint | undefined} */ let token;
    const onGrant = (/** @type {import('./table').Grant} */ grant) => (token = grant.token);
    if (isLinked && !isSuperseded) {
      table.acquire({ key, name: this.#name, limit, lease, value, claim, attempt, onGrant, onSuperseded() {} }, false);
    } else if (!isSuperseded) {
      table.abandon(key, claim, attempt);
    }
    if (this.#awaitedAcquires(id).length === 0) return;
    if (token) this.#respond(request, Op.GRANTED, { token });
    else this.#fail(request, isSuperseded ? Reason.SUPERSEDED : Reason.NOT_LINKED);
  }

  /** @param {Request} request */
  #abandon(request) {
    this.#state.failing.delete(request.claim);
    this.#state.table.abandon(request.text, request.claim, request.attempt);
    this.#respond(request, Op.ABANDON);
  }

  /** @param {bigint} owner */
  #awaitedAcquires(owner) {
    return [...this.#connection.awaited].filter(({ purpose, frame }) => purpose === 'acquire' && frame?.id === owner);
  }

  /** @param {bigint} owner Makes the outcome of one acquire unknown. Closing the connection would affect others too. */
  #lose(owner) {
    const connection = this.#connection;
    for (const request of this.#awaitedAcquires(owner)) {
      connection.awaited.delete(request);
      request.settle({ failure: failures.unreachable(`lost the connection to ${connection.label}`), uncertain: true });
    }
  }

  /** @param {bigint} owner */
  #cancel(owner) {
    const waiting = this.#waiting.get(owner);
    if (!waiting) return;
    this.#waiting.delete(owner);
    if (this.#state.available) this.#respond(waiting.request, Op.TIMEOUT);
    else this.#fail(waiting.request, Reason.NO_LEADER);
    this.#state.table.withdraw(waiting.waiter);
  }

  /** Cancels the newest wait first, so that canceling one does not grant another. The waiters keep their positions. */
  #cancelAll() {
    for (const { waiter } of this.#waiting.values()) this.#state.table.keepPosition(waiter);
    for (const owner of [...this.#waiting.keys()].reverse()) this.#cancel(owner);
  }

  /** @param {Request} request */
  #releaseOrRenew(request) {
    const { table } = this.#state;
    const grant = table.find(request.text, request.id);
    if (grant) grant.isImmune = true;
    if (!grant) {
      this.#respond(request, Op.NOT_HELD);
    } else if (request.op === Op.RELEASE) {
      this.#respond(request, Op.RELEASE);
      table.remove(grant);
    } else if (request.op === Op.EXTEND_ONLY && grant.endsAt > now() + request.lease) {
      this.#respond(request, Op.EXTEND_ONLY);
    } else {
      table.renew(grant, request.lease);
      this.#respond(request, Op.RENEWED);
    }
  }

  /** @param {import('./table').Grant | undefined} grant */
  #leftOf(grant) {
    return grant ? Math.max(0, Math.floor(Math.min(grant.endsAt - now(), this.#state.maxLease))) : 0;
  }

  /** @param {Request} request */
  #check(request) {
    const grant = this.#state.table.find(request.text, request.token);
    const slot = grant?.slots[0] ?? wire.NO_SLOT;
    this.#respond(request, Op.CHECK, { isHeld: grant ? 1 : 0, left: this.#leftOf(grant), slot });
  }

  /** @param {Request} request */
  #run(request) {
    const { table, runs, instance } = this.#state;
    const { text: key, token, value } = request;
    const grant = table.find(key, token);
    const name = grant?.limit === 1 && !grant.pool ? nameOf(grant) : undefined;
    const [verdict, record] = applyStep(decodeStep(/** @type {Buffer} */ (value)), token, name, runs.get(key));
    if (record.attempts > 0) runs.set(key, record);
    const clock = Math.max(1, Math.floor(Date.now())); // as a call reads it
    this.#respond(request, Op.RUN, { instance, name: record.name, value: encodeAnswer({ ...record, verdict, clock }) });
  }

  /** @param {Request} request */
  #who({ id, text: key }) {
    const { table } = this.#state;
    const holders = table.holders(key);
    const holder = holders.at(Number(id));
    this.#send({
      op: Op.DETAILS,
      id,
      holders: holders.length,
      limit: holder ? Math.min(...holders.map(({ limit }) => limit)) : 0,
      waiters: table.waiterCount(key),
      held: BigInt(holder ? Math.floor(now() - holder.grantedAt) : 0),
      left: this.#leftOf(holder),
      name: nameOf(holder),
      reservations: 0,
      reservationSize: 0,
      slots: holder?.slots,
      items: holder?.slots.map((slot) => holder.pool?.items?.[slot] ?? ''),
      text: key,
    });
  }
}

module.exports = { Session };
