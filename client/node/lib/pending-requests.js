// The requests that a connection has sent, until their responses arrive.
'use strict';

const { List } = require('./list');
const { isResponseTo } = require('./wire');
const { YoungMap } = require('./young-map');

/**
 * @import {Request} from './request'
 * @import {Response} from './wire'
 */

class PendingRequests {
  /** @type {List<Request>} those that a caller is still waiting for */ awaited = new List();
  /**
   * All of them, including abandoned ones, by ID and oldest first.
   * @type {YoungMap<bigint | undefined, Request[]>}
   */
  #byId = new YoungMap();

  /** @param {bigint | undefined} id @param {Request} request */
  add(id, request) {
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
    const request = same[index];
    if (same.length === 1) this.#byId.delete(response.id);
    else same.splice(index, 1);
    this.awaited.delete(request);
    return request;
  }

  takeAll() {
    const requests = this.#byId.values().flat();
    this.#byId = new YoungMap();
    for (const request of requests) this.awaited.delete(request);
    return requests;
  }
}

module.exports = { PendingRequests };
