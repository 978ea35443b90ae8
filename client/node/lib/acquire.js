// One acquire, by the duties of a client in docs/protocol.md. It is never sent twice unless a server said that
// it was not done, and a grant that the caller does not get is released.
'use strict';

const { randomBytes } = require('node:crypto');
const { anyAborted, ask, errorOf, release, renew, retries } = require('./ask');
const { BusyError, UnknownError } = require('./errors');
const faults = require('./faults');
const { checkInstances } = require('./instances');
const { LEASE_AT_ONCE_MS, LEASE_FIRST_MS, MARGIN_MS, TRANSPORT_MS } = require('./limits');
const { Lock, endOfLease } = require('./lock');
const { Request } = require('./request');
const { now } = require('./time');
const { acquireFrame, renewFrame } = require('./wire');

/** @import {Connection} from './connection' */

let lastOwner = randomBytes(8).readBigUInt64BE() >> 1n;

class Acquisition {
  /** @type {Connection | undefined} where it was sent last */ connection;
  #pool;
  #terms;
  #deadline;
  #signals;
  #isLong;
  /** Whether a renewal that can shorten the lease went unanswered. */
  #strayed = false;

  /** @param {import('./pool').Pool} pool @param {import('./arguments').Terms} terms */
  constructor(pool, terms) {
    this.#pool = pool;
    this.#terms = terms;
    this.#deadline = now() + (terms.wait || TRANSPORT_MS); // duties 1 and 7
    this.#signals = terms.signal ? [terms.signal, pool.closing] : [pool.closing];
    this.#isLong = terms.lease > LEASE_AT_ONCE_MS;
  }

  /** Resolves to null if the key is held by another. */
  async run() {
    const { key, lease } = this.#terms;
    this.#throwIfAborted();
    if (this.#isLong) await this.#checkLength();
    const { answer, sentAt } = await this.#answer();
    if (answer.op !== 'A') { // duty 6
      this.#throwIfAborted();
      if (answer.op === 'T') return null;
      throw new BusyError(`'${key}' was not acquired: ${this.connection?.label} is busy, at one of its limits`, { key });
    }
    try {
      this.#throwIfLate(Infinity);
      const since = this.#isLong || now() - sentAt > lease / 2 ? await this.#renew(answer.token, sentAt) : sentAt;
      this.#throwIfLate(endOfLease(since, lease));
      return new Lock(this.#pool, this.#terms, { token: answer.token, sentAt: since, stray: this.#strayed });
    } catch (error) {
      this.#giveBack(answer.token);
      throw error;
    }
  }

  #throwIfAborted() {
    this.#terms.signal?.throwIfAborted();
    if (this.#pool.closing.aborted) throw errorOf(this.#terms.key, 'acquired', { fault: faults.CLOSED });
  }

  /** Duty 5. @param {number} leaseEnd */
  #throwIfLate(leaseEnd) {
    const { key } = this.#terms;
    this.#throwIfAborted();
    if (now() < Math.min(this.#deadline, leaseEnd)) return;
    throw new UnknownError(`'${key}' was granted too late, and is being released`, { key });
  }

  /** @param {bigint} token */
  #giveBack(token) {
    const { key, lease } = this.#terms;
    release(this.#pool, key, token, now() + Math.min(lease, this.#isLong ? LEASE_FIRST_MS : TRANSPORT_MS));
  }

  /** Learns before the wait whether the servers allow so long a lease: they check that ahead of the token. */
  async #checkLength() {
    const { key, lease, wait } = this.#terms;
    const { fault } = await ask(this.#pool, renewFrame(key, 0n, lease),
      { deadline: this.#deadline, signals: this.#signals, kind: wait > 0 ? 'insist' : 'once' });
    this.#throwIfAborted();
    if (fault) throw errorOf(key, 'acquired', { fault });
  }

  async #answer() {
    const { key, wait, limit } = this.#terms;
    const lease = this.#isLong ? LEASE_FIRST_MS : this.#terms.lease; // duty 9
    const mayRetry = retries(this.#pool);
    for (;;) {
      const owner = ++lastOwner;
      const request = new Request(
        (time) => acquireFrame(key, owner, { wait: Math.min(wait, this.#deadline - time), lease, limit }), // duty 2
        this.#deadline, wait > 0 ? 'wait' : 'once');
      this.#pool.submit(request);
      await request.until(this.#deadline, this.#signals);
      this.connection = request.connection;
      const outcome = request.outcome ?? await this.#giveUp(request, owner);
      if (outcome.answer) return { answer: outcome.answer, sentAt: request.sentAt };
      this.#throwIfAborted();
      if (outcome.fault === faults.HELD_BACK) {
        await this.#checkInstances();
        continue;
      }
      const spent = outcome.doubt || (wait === 0 && !outcome.fault.unsent); // duties 4 and 8
      if (spent || !mayRetry(request, outcome.fault)) throw errorOf(key, 'acquired', outcome);
    }
  }

  async #checkInstances() {
    const fault = await checkInstances(this.#pool, () => now() >= this.#deadline || anyAborted(this.#signals));
    this.#throwIfAborted();
    if (fault) throw errorOf(this.#terms.key, 'acquired', { fault });
  }

  /**
   * The deadline has come, or the caller is gone (duty 3).
   * @param {Request} request
   * @param {bigint} owner
   * @returns {Promise<import('./request').Outcome>}
   */
  async #giveUp(request, owner) {
    const { connection } = request;
    if (!connection) return { fault: this.#pool.withdraw(request) };
    const fault = faults.silent(connection.label);
    if (request.kind === 'wait') {
      connection.write({ op: 'C', text: this.#terms.key, id: owner });
      await request.until(now() + MARGIN_MS, this.#signals);
    }
    if (request.outcome) return request.outcome;
    if (anyAborted(this.#signals)) this.#pool.track(this.#cleanUp(request, connection));
    else connection.fail(fault);
    return { fault, doubt: true };
  }

  /**
   * Sees an aborted acquire to its end, without harm to others on its connection.
   * @param {Request} request
   * @param {Connection} connection
   */
  async #cleanUp(request, connection) {
    await request.until(request.kind === 'wait' ? now() + MARGIN_MS : this.#deadline);
    request.onSettled = () => {
      if (request.outcome?.answer?.op === 'A') this.#giveBack(request.outcome.answer.token);
    };
    if (request.outcome) {
      request.onSettled();
    } else {
      this.#pool.leave(connection);
      connection.abandon(request);
    }
  }

  /**
   * Makes a lease long, or has it count anew after a long wait. Returns the time from which it counts.
   * @param {bigint} token
   * @param {number} sentAt of the acquire
   */
  async #renew(token, sentAt) {
    const { key, lease } = this.#terms;
    const deadline = Math.min(this.#deadline, now() + (this.#isLong ? TRANSPORT_MS : MARGIN_MS));
    const result = await renew(this.#pool, { key, token, lease }, { deadline, signals: this.#signals });
    this.#throwIfAborted();
    this.#strayed = result.stray;
    if (!result.fault && result.answer.op !== 'N') return result.sentAt;
    if (result.fault && !this.#isLong) return sentAt;
    const why = result.fault?.text ?? 'it was over already';
    throw new UnknownError(`'${key}' was granted, but its lease could not be confirmed: ${why}`, { key });
  }
}

module.exports = { Acquisition };
