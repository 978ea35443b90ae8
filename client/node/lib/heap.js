// A binary min-heap whose entries can be moved and removed in logarithmic time.
'use strict';

/** @template T */
class Entry {
  at = Infinity;
  /** The position in the heap, or -1. */
  index = -1;

  /** @param {T} item */
  constructor(item) {
    this.item = item;
  }
}

/** @template T */
class Heap {
  /** @type {Entry<T>[]} */ #entries = [];

  /** @returns {Entry<T> | undefined} */
  get first() {
    return this.#entries[0];
  }

  /** @param {Entry<T>} entry Adds or moves it. @param {number} at */
  set(entry, at) {
    entry.at = at;
    this.#place(entry, entry.index < 0 ? this.#entries.push(entry) - 1 : entry.index);
  }

  /** @param {Entry<T>} entry */
  delete(entry) {
    if (entry.index < 0) return;
    const last = /** @type {Entry<T>} */ (this.#entries.pop());
    if (last !== entry) this.#place(last, entry.index);
    entry.index = -1;
  }

  /** @param {number} limit Returns the entries up to this time, without visiting the others. */
  upTo(limit) {
    const entries = this.#entries;
    const found = entries[0]?.at <= limit ? [entries[0]] : [];
    for (const { index } of found) {
      for (const child of [entries[2 * index + 1], entries[2 * index + 2]]) if (child?.at <= limit) found.push(child);
    }
    return found;
  }

  /** @param {Entry<T>} entry @param {number} index a vacant position, from which the entry moves up or down */
  #place(entry, index) {
    const entries = this.#entries;
    for (;;) {
      let other = (index - 1) >> 1;
      if (index === 0 || entries[other].at <= entry.at) {
        other = 2 * index + 1;
        if (other + 1 < entries.length && entries[other + 1].at < entries[other].at) other++;
        if (other >= entries.length || entries[other].at >= entry.at) break;
      }
      entries[index] = entries[other];
      entries[index].index = index;
      index = other;
      entries[index] = entry;
    }
    entries[index] = entry;
    entry.index = index;
  }
}

module.exports = { Entry, Heap };
