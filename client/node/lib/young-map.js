// A Map for entries that come and go with every lock.
//
// V8 replaces the table of a Map or Set after some deletions, and links each outgrown table to the next. Once one table is
// in the old generation, all later ones therefore follow it there, with every entry that they have had. That doubles the
// cost of a lock. Moving to a copy from time to time cuts the chain.
'use strict';

/** A copy is made after this many more deletions than there are entries, and so before a small table has aged. */
const COPY_AFTER = 128;

/** @template K, V */
class YoungMap {
  /** @type {Map<K, V>} */ #map = new Map();
  #deletions = 0;

  get size() {
    return this.#map.size;
  }

  /** @param {K} key */
  get(key) {
    return this.#map.get(key);
  }

  /** @param {K} key @param {V} value */
  set(key, value) {
    this.#map.set(key, value);
  }

  /** @param {K} key */
  delete(key) {
    this.#map.delete(key);
    if (++this.#deletions < this.#map.size + COPY_AFTER) return;
    this.#deletions = 0;
    this.#map = new Map(this.#map);
  }

  /** Returns a copy, oldest first. */
  values() {
    return [...this.#map.values()];
  }
}

module.exports = { YoungMap };
