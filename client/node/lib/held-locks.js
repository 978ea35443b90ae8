// The leases that one client holds. One timer serves them all, and no event visits more of them than are due.
'use strict';

const { Alarm, beatListeners, checkForStall, lastStall, now, onAbort } = require('./clock');
const { Heap } = require('./heap');
const { immediately } = require('./real-timers');
const { YoungMap } = require('./young-map');

/**
 * @import {Entry} from './heap'
 * @import {Lease} from './lease'
 */

class HeldLocks {
  /** @type {YoungMap<string, Lease[]>} */ #byKey = new YoungMap();
  /** @type {Heap<Lease>} */ #timers = new Heap();
  /** The number of leases that keep the process alive. */
  #attended = 0;
  #alarm = new Alarm((readAt) => this.#tick(readAt));
  #alarmAt = Infinity;
  /** @type {(() => void) | undefined} */ #cancelCheck;

  /** Stays subscribed between locks, because a Set that changes with every lock burdens the garbage collector. */
  #onBeat = (/** @type {boolean} */ stalled) => {
    if (this.#byKey.size === 0) beatListeners.delete(this.#onBeat);
    else if (stalled) for (const { item } of this.#timers.upTo(now() + lastStall())) item.renewer.renewIfDue();
  };

  /** @param {AbortSignal} closing */
  constructor(closing) {
    onAbort(closing, () => this.#byKey.values().flat().forEach((lease) => lease.onClose()));
  }

  /** The number of keys. */
  get size() {
    return this.#byKey.size;
  }

  /** @param {string} key */
  of(key) {
    return [...this.#byKey.get(key) ?? []];
  }

  /** @param {Lease} lease */
  add(lease) {
    if (!this.#byKey.get(lease.key)?.push(lease)) this.#byKey.set(lease.key, [lease]);
    beatListeners.add(this.#onBeat);
    // Work that blocks right after the grant and then yields with setImmediate would block again before any timer runs.
    this.#cancelCheck ??= immediately(() => {
      this.#cancelCheck = undefined;
      checkForStall();
    });
  }

  /** @param {Entry<Lease>} timer @param {number} at when to call `tick` on the lease's clock */
  schedule(timer, at) {
    this.#timers.set(timer, at);
    if (at < this.#alarmAt) this.#setAlarm();
  }

  /** @param {Lease} lease Keeps the process alive until the lease ends. Call this at most once. */
  attend(lease) {
    lease.isAttended = true;
    if (++this.#attended === 1) this.#setAlarm();
  }

  /** @param {Entry<Lease>} timer that of the lease that has ended */
  delete(timer) {
    const lease = timer.item;
    const leases = this.#byKey.get(lease.key) ?? [];
    const index = leases.indexOf(lease);
    if (index < 0) return;
    if (leases.length === 1) this.#byKey.delete(lease.key);
    else leases.splice(index, 1);
    this.#timers.delete(timer);
    if ((lease.isAttended && --this.#attended === 0) || this.#byKey.size === 0) this.#setAlarm();
    if (this.#byKey.size > 0) return;
    this.#cancelCheck?.();
    this.#cancelCheck = undefined;
  }

  #setAlarm() {
    const { first } = this.#timers;
    this.#alarmAt = first?.at ?? Infinity;
    if (first) this.#alarm.set(first.at, this.#attended > 0);
    else this.#alarm.clear();
  }

  /** @param {number} readAt */
  #tick(readAt) {
    this.#alarmAt = -Infinity;
    for (const { item } of this.#timers.upTo(now())) item.clock.tick(readAt);
    this.#setAlarm();
  }
}

module.exports = { HeldLocks };
