// The shared memory in which the event loop describes its locks to the stand-in's thread, and reads that thread's
// results. A message per lock would cost half as much as the lock itself.
//
// A slot's `version` is odd while it describes a lock, and changes whenever the lock or its lease does. The thread marks
// each result with the version that it read before it sent the renewal, so a late result never counts for another lock or
// lease.
'use strict';

const { Buffer } = require('./builtins').builtins().buffer;
const { TEXT_MAX } = require('./limits');

const PAGE_SLOTS = 256;
/** Each page has room for keys of one size: this, or a power of two above it. */
const KEY_ROOM_MIN = 64;

/** @param {number} bytes per slot */
const column = (bytes) => new SharedArrayBuffer(PAGE_SLOTS * bytes);

/** @param {number} keyRoom All times are on the scale of now(). */
const newPage = (keyRoom) => ({
  keyRoom,
  version: new Int32Array(column(4)),
  // These are fixed for a version.
  client: new Float64Array(column(8)),
  instance: new BigUint64Array(column(8)),
  token: new BigUint64Array(column(8)),
  lease: new Int32Array(column(4)),
  keySize: new Int32Array(column(4)),
  keys: new Uint8Array(column(keyRoom)),
  // These only tell the thread when to renew.
  renewAt: new Float64Array(column(8)),
  endsAt: new Float64Array(column(8)),
  holdUntil: new Float64Array(column(8)),
  // The thread writes the rest. These three hold a version.
  overdue: new Int32Array(column(4)),
  confirmed: new Int32Array(column(4)),
  notHeld: new Int32Array(column(4)),
  sentAt: new BigInt64Array(column(8)),
  unanswered: new Int32Array(column(4)),
});

/** @typedef {ReturnType<typeof newPage>} Page */

/** @type {Page[]} */
const pages = [];
/** @type {Map<number, Slot[]>} by the room for a key */
const unused = new Map();

class Slot {
  /** The lease that the thread asks for; 0 until `describe` is called. */
  lease = 0;
  #version = 0;
  #page;
  #index;
  #keys;

  /**
   * @param {number} client
   * @param {{key: string, token: bigint}} lock
   * @param {(page: Page) => void} onNewPage
   */
  static take(client, { key, token }, onNewPage) {
    let room = KEY_ROOM_MIN;
    while (room < 3 * key.length && room < TEXT_MAX) room *= 2; // A code unit takes at most three bytes.
    const slot = unused.get(room)?.pop() ?? Slot.#grow(room, onNewPage);
    const page = slot.#page;
    const index = slot.#index;
    page.client[index] = client;
    page.token[index] = token;
    page.keySize[index] = slot.#keys.write(key, index * room, room);
    page.unanswered[index] = 0;
    return slot;
  }

  /** @param {number} room @param {(page: Page) => void} onNewPage */
  static #grow(room, onNewPage) {
    const page = newPage(room);
    const keys = Buffer.from(page.keys.buffer);
    const [first, ...others] = Array.from({ length: PAGE_SLOTS }, (_, index) => new Slot(page, index, keys));
    unused.set(room, others.reverse());
    pages.push(page);
    onNewPage(page);
    return first;
  }

  /** @param {Page} page @param {number} index @param {Buffer} keys */
  constructor(page, index, keys) {
    this.#page = page;
    this.#index = index;
    this.#keys = keys;
  }

  /**
   * Lets the thread renew the lock. If the lease differs from the last call's, the thread's results so far are void.
   * @param {number} lease
   * @param {bigint} instance
   * @param {{renewAt: number, endsAt: number}} validity
   * @param {number} holdUntil
   */
  describe(lease, instance, { renewAt, endsAt }, holdUntil) {
    const page = this.#page;
    const index = this.#index;
    page.renewAt[index] = renewAt;
    page.endsAt[index] = endsAt;
    page.holdUntil[index] = holdUntil;
    if (lease === this.lease) return;
    if (this.lease !== 0) this.#nextVersion();
    page.lease[index] = this.lease = lease;
    page.instance[index] = instance;
    page.overdue[index] = page.confirmed[index] = page.notHeld[index] = 0;
    this.#nextVersion();
  }

  free() {
    if (this.lease !== 0) this.#nextVersion();
    this.lease = 0;
    unused.get(this.#page.keyRoom)?.push(this);
  }

  /** A time before the thread sent its latest renewal that a server has confirmed, if there is one. */
  get renewedAt() {
    return this.#says(this.#page.confirmed) ? Number(Atomics.load(this.#page.sentAt, this.#index)) : undefined;
  }

  /** Whether a server has told the thread that the token does not hold the key. */
  get isNotHeld() {
    return this.#says(this.#page.notHeld);
  }

  /** Whether the thread has tried to renew the lock since its last success. */
  get isOverdue() {
    return this.#says(this.#page.overdue);
  }

  /** Whether a renewal of the thread's may still arrive. */
  get hasUnanswered() {
    return this.#page.unanswered[this.#index] > 0;
  }

  /** @param {Int32Array} results An atomic read is a slow call, and nearly always finds no result. */
  #says(results) {
    return results[this.#index] !== 0 && this.lease !== 0 && Atomics.load(results, this.#index) === this.#version;
  }

  #nextVersion() {
    this.#version = (this.#version + 1) | 0;
    Atomics.store(this.#page.version, this.#index, this.#version);
  }
}

module.exports = { Slot, pages };
