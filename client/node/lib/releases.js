// Releases locks. A release that gets no answer in time continues in the background (the "finish a release" rule in
// docs/protocol.md), where it does not keep the process alive.
//
// Only a few background releases are in flight, so that a server that returns is not flooded and renewals are not delayed.
// Each stands for a grant, so their number cannot grow during an outage.
'use strict';

const { withoutContext } = require('./context');
const { ClosedError, TlsError, UnavailableError } = require('./errors');
const { errorOf, sendIdempotent } = require('./idempotent');
const { BACKOFF_MIN_MS, RELEASES_MAX, RELEASE_GRACE_MS } = require('./limits');
const { Backoff, now, pause, sleep } = require('./time');

/**
 * @import {Connection} from './connection'
 * @import {Result} from './idempotent'
 */

/**
 * @typedef {object} Grant
 * @property {string} key
 * @property {bigint} token
 * @property {number} lease
 * @property {Connection | undefined} grantedBy only its cluster instance gets the background release
 * @property {() => void} [onReleased] called if the background release has freed the key
 */

/** @param {Result} result */
const isUnanswered = ({ failure }) => failure?.type === UnavailableError || failure?.type === TlsError;

class Releases {
  #pool;
  /** @type {Map<string, Grant & {deadline: number}>} those that wait for their turn, oldest first */ #waiting = new Map();
  /** @type {Set<string>} */ #running = new Set();

  /** @param {import('./pool').Pool} pool */
  constructor(pool) {
    this.#pool = pool;
  }

  /**
   * Resolves within about 5 s, and never rejects.
   * @param {Grant} grant
   * @returns {Promise<Result>}
   */
  release(grant) {
    const pool = this.#pool;
    return pool.track(sendIdempotent(pool, { op: 'R', text: grant.key, id: grant.token }).then((result) => {
      if (!result.failure || !isUnanswered(result) || pool.closing.aborted) return result;
      const id = `${grant.token} ${grant.key}`;
      if (!this.#running.has(id)) this.#waiting.set(id, { ...grant, deadline: now() + grant.lease + RELEASE_GRACE_MS });
      if (this.#running.size < RELEASES_MAX) withoutContext(() => pool.track(this.#work()));
      const text = `${result.failure.text}; the release continues in the background`;
      return { ...result, failure: { ...result.failure, text } };
    }));
  }

  /** Takes one release after the other, until none is waiting. */
  async #work() {
    for (const [id, grant] of this.#waiting) {
      this.#waiting.delete(id);
      this.#running.add(id);
      const result = await this.#retry(grant);
      this.#running.delete(id);
      if (result.response?.op === 'R') grant.onReleased?.();
      if (!result.failure || result.failure.type === ClosedError) continue;
      this.#pool.events.log('warn', errorOf(grant.key, 'released', result).message, 'release');
    }
  }

  /** @param {Grant & {deadline: number}} grant */
  async #retry({ key, token, grantedBy, deadline }) {
    const pool = this.#pool;
    const frame = { op: 'R', text: key, id: token };
    for (const backoff = new Backoff(); ;) {
      // A test should not have to sit out the time that close() allows while its FakeServer is unavailable.
      const isLast = pool.closing.aborted && pool.simulation;
      const result = await sendIdempotent(pool, frame, { deadline, purpose: 'hint', grantedBy });
      if (!isUnanswered(result) || isLast || now() >= deadline) return result;
      if (pool.closing.aborted) await sleep(BACKOFF_MIN_MS);
      else await pause(backoff.next(), [pool.closing], { wakers: pool.simulation && pool.readyListeners });
    }
  }
}

module.exports = { Releases };
