// The requests that a connection has sent, until their responses arrive.
'use strict';

const { isResponseTo } = require('./wire');

/**
 * @import {Request} from './request'
 * @import {Response} from './wire'
 */

class PendingRequests {
  /** @type {Set<Request>} those that a caller is still waiting for */ awaited = new Set();
  /**
   * All of them, including abandoned ones, by ID and oldest first.
   * @type {Map<bigint | undefined, Request[]>}
   */
  #byId = new Map();

  /** @param {bigint | undefined} id @param {Request} request */
  add(id, request) {
    // V8 keeps the outgrown tables of a long-lived collection, and the requests in them, until a full garbage collection.
    // Starting afresh lets a burst of requests die young.
    if (this.#byId.size === 0) this.#forget();
    this.awaited.add(request);
    if (!this.#byId.get(id)?.push(request)) this.#byId.set(id, [request]);
  }

  /** @param {bigint} id @param {string} op */
  has(id, op) {
    return this.#byId.get(id)?.some(({ frame }) => frame?.op === op) ?? false;
  }

  /** @param {Response} response Returns the oldest request that it answers, and removes that unless it awaits more. */
  take(response) {
    const same = this.#byId.get(response.id) ?? [];
    const index = same.findIndex(({ frame, chain }) => chain?.accept(response) ?? (frame && isResponseTo(response, frame)));
    if (index < 0) return undefined;
    if (same[index].chain && !same[index].chain.response) return same[index];
    const [request] = same.splice(index, 1);
    if (same.length === 0) this.#byId.delete(response.id);
    this.awaited.delete(request);
    return request;
  }

  takeAll() {
    const requests = [...this.#byId.values()].flat();
    this.#forget();
    return requests;
  }

  #forget() {
    this.awaited = new Set();
    this.#byId = new Map();
  }
}

module.exports = { PendingRequests };
