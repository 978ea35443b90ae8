// A doubly linked list of members that come and go with every lock. A Set would be slower, and would keep them from dying
// young (see young-map.js). The links are fields of the members, so each member is in at most one list.
'use strict';

/**
 * @template T
 * @typedef {{list: object | undefined, previous: T | undefined, next: T | undefined}} Links
 */

/** @template {Links<T>} T */
class List {
  size = 0;
  /** @type {T | undefined} the oldest member */ first;
  /** @type {T | undefined} */ #last;

  /** @param {T} member */
  add(member) {
    member.list = this;
    member.previous = this.#last;
    if (this.#last) this.#last.next = member;
    else this.first = member;
    this.#last = member;
    this.size++;
  }

  /** @param {T} member Returns whether it was in this list. */
  delete(member) {
    if (member.list !== this) return false;
    const { previous, next } = member;
    if (previous) previous.next = next;
    else this.first = next;
    if (next) next.previous = previous;
    else this.#last = previous;
    member.list = member.previous = member.next = undefined;
    this.size--;
    return true;
  }

  /** If the loop deletes the member after the current one, it starts over. */
  * [Symbol.iterator]() {
    for (let member = this.first; member;) {
      const { next } = member;
      yield member;
      member = !next || next.list === this ? next : this.first;
    }
  }
}

module.exports = { List };
