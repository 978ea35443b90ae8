// One attempt for several keys of a set: a CLAIM for the first, and a LINK for each of the others ("Links" in
// docs/internals/protocol.md). Performs no I/O.
//
// The attempt has its response only once all its frames have theirs. A server releases the grants that it could not
// deliver, so a client that kept a later key while it waited again for an earlier one could deadlock.
'use strict';

const { Op, isResponseTo } = require('./wire');

/** @import {Frame, Response} from './wire' */

class Chain {
  /** @type {Frame[]} */ frames;
  /** @type {Response[]} by frame */ #responses = [];
  #unanswered;
  #lastGranted = -1;
  #firstRefused = Infinity;

  /** @param {Frame} first a CLAIM @param {string[]} laterKeys */
  constructor(first, laterKeys) {
    const { id, lease, limit, value, claim, attempt } = first;
    this.frames = [first];
    let previous = first.text;
    for (const text of laterKeys) {
      this.frames.push({ op: Op.LINK, text, id, lease, limit, value, claim, attempt, previous });
      previous = text;
    }
    this.#unanswered = this.frames.length;
  }

  /** Whether the attempt has had an effect, however it ends. */
  get hasGrant() {
    return this.#lastGranted >= 0;
  }

  /** The response to the first frame, once all have theirs. */
  get response() {
    return this.#unanswered === 0 ? this.#responses[0] : undefined;
  }

  /** The grants of a complete attempt, in the order of their keys. */
  get grants() {
    return this.#responses.slice(0, this.#lastGranted + 1);
  }

  /**
   * Stores a response. Returns false if no frame awaits it, or if a key would be granted after one that was refused.
   * @param {Response} response
   */
  accept(response) {
    const inTurn = this.frames.length - this.#unanswered; // Nearly all responses arrive in order.
    const index = this.frames[inTurn].text === response.text ? inTurn
      : this.frames.findIndex(({ text }) => text === response.text);
    if (index < 0 || this.#responses[index] || !isResponseTo(response, this.frames[index])) return false;
    const isGrant = response.op === Op.GRANTED;
    if (isGrant ? index > this.#firstRefused : index < this.#lastGranted) return false;
    if (isGrant) this.#lastGranted = Math.max(this.#lastGranted, index);
    else this.#firstRefused = Math.min(this.#firstRefused, index);
    this.#responses[index] = response;
    this.#unanswered--;
    return true;
  }
}

module.exports = { Chain };
