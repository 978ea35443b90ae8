// Watches the time of one lease. It declares the lease lost when that expires or reaches its maximum hold time, and says
// when to renew it and to watch its key.
//
// `check` reads the clock instead of relying on a timer, which a blocked event loop would delay. It also reads the results
// of the stand-in, the thread that renews while the loop is blocked.
'use strict';

const { now } = require('./clock');
const { Entry } = require('./heap');
const { EARLY_NOTICE_AFTER_MS } = require('./limits');
const { HELD_TOO_LONG, NOT_HELD } = require('./loss');

class LeaseClock {
  grantedAt = now();
  /** The end of the maximum hold time. */
  holdUntil = Infinity;
  #watchAt = this.grantedAt + EARLY_NOTICE_AFTER_MS;
  /** @type {(() => void) | undefined} */ #cancelFakeHold;
  #owner;
  #timer;

  /** @param {import('./lease').Lease} owner */
  constructor(owner) {
    this.#owner = owner;
    this.#timer = new Entry(owner);
  }

  get heldUntil() {
    return Math.min(this.#owner.validity.endsAt, this.holdUntil);
  }

  /** Declares the lease lost if it is no longer held. */
  check() {
    const { renewer } = this.#owner;
    const time = now();
    renewer.countStandIn();
    if (renewer.slot?.isNotHeld) this.#owner.lose(NOT_HELD, { certain: true });
    else if (time >= this.heldUntil) this.#owner.lose(this.#whyExpired(), { certain: false });
  }

  /** @param {number} ms the maximum hold time, counted from now */
  limitHold(ms) {
    const owner = this.#owner;
    if (ms === Infinity || owner.isEnded) return;
    this.holdUntil = now() + ms;
    this.#cancelFakeHold = owner.router.simulation?.afterFakeTime(() => owner.lose(HELD_TOO_LONG, { certain: false }), ms);
    this.schedule();
  }

  /** Has `tick` called when something is next due. */
  schedule() {
    const { isEnded, renewer, router } = this.#owner;
    if (isEnded) return;
    renewer.instructStandIn();
    const watchAt = renewer.isAutomatic ? this.#watchAt : Infinity;
    router.locks.schedule(this.#timer, Math.min(this.heldUntil, renewer.dueAt, watchAt));
  }

  /** @param {number} readAt a time after which the sockets were read */
  tick(readAt) {
    const owner = this.#owner;
    const { renewer } = owner;
    if (renewer.isAutomatic && !owner.isEnded && now() >= this.#watchAt) {
      this.#watchAt = Infinity;
      owner.router.notices.add(owner);
    }
    // The lease may have ended during a stall after `readAt`. Read the socket again before giving up on a renewal.
    if (renewer.continueRenewal() && readAt < this.heldUntil) this.schedule();
    else if (owner.held && !renewer.renewIfDue()) this.schedule();
  }

  stop() {
    this.#cancelFakeHold?.();
    this.#owner.router.locks.delete(this.#timer);
  }

  #whyExpired() {
    const { validity, renewer, router } = this.#owner;
    if (this.holdUntil <= validity.endsAt) return HELD_TOO_LONG;
    const why = validity.whyExpired(renewer.isAutomatic);
    const thread = renewer.slot && validity.wasBlocked && router.standIn.explainLoss(renewer.slot);
    return thread ? `${why}; the thread that renews for a blocked event loop ${thread}` : why;
  }
}

module.exports = { LeaseClock };
