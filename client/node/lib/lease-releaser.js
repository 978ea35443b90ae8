// Releases one lease, or leaves it to expire at the end of its minimum hold. A response that the lock is not held is a
// loss, unless an earlier attempt may have freed the key.
'use strict';

const { now, pause } = require('./clock');
const { CLOSED } = require('./failures');
const { errorOf } = require('./idempotent-request');
const { DEADLINE_MARGIN_MS } = require('./limits');
const { HELD_TOO_LONG, NOT_HELD, lossError } = require('./loss');
const { Op } = require('./wire');

/** @import {Result} from './idempotent-request' */

class LeaseReleaser {
  /** Whether an attempt may have freed the key without a response to its caller, or has left it to expire. */
  mayBeReleased = false;
  /** Whether an earlier release got no response, so that a retry may find the lock already released. */
  #unansweredRelease = false;
  /** @type {Promise<Result> | undefined} */ #release;
  #owner;

  /** @param {import('./lease').Lease} owner */
  constructor(owner) {
    this.#owner = owner;
  }

  async release() {
    const owner = this.#owner;
    if (owner.isDetached) return false;
    const result = await this.#releaseOnce();
    this.mayBeReleased ||= result.uncertain;
    if (result.response?.op === Op.NOT_HELD && !this.mayBeReleased && !owner.loss) owner.lose(NOT_HELD, { certain: true });
    if (owner.loss) throw owner.loss;
    if (result.response) return true;
    this.#unansweredRelease = true;
    this.#release = undefined; // lets the caller retry the release
    throw errorOf(owner.key, 'released', result);
  }

  /** Ignores a failed release: the work was done under the lock, and the release continues in the background. */
  async dispose() {
    const owner = this.#owner;
    // Release the lock if it is held. If the application already called release(), examine that call's result instead,
    // because the application may have ignored it.
    if (owner.held || (this.#release && !owner.loss)) {
      const { response, uncertain } = await this.#releaseOnce();
      if (response?.op === Op.NOT_HELD && !uncertain && !this.#unansweredRelease) owner.lose(NOT_HELD, { certain: true });
    } else if (owner.loss?.certain === false) {
      const released = this.#releaseOnce();
      // After any other loss, the servers are probably unreachable.
      if ([HELD_TOO_LONG, CLOSED.text].some((why) => owner.loss?.message.endsWith(why))) await released;
    }
    if (owner.loss) throw owner.loss;
  }

  #releaseOnce() {
    const owner = this.#owner;
    const minHold = owner.minHold?.rest(now()) ? owner.minHold : undefined;
    if (owner.held) owner.end({ sparesRenewal: minHold !== undefined });
    if (!this.#release) {
      this.#release = minHold ? this.#leaveToExpire(minHold) : owner.router.releases.release(this.#grant);
      if (owner.router.events.wanted) this.#release.then((result) => this.#report(result));
    }
    return this.#release;
  }

  get #grant() {
    const { key, token, validity: { lease, confirmedBy: grantedBy } } = this.#owner;
    return { key, token, lease, grantedBy, onReleased: () => (this.mayBeReleased = true) };
  }

  /**
   * Sets the lease to the rest of the minimum hold. If it may last longer, a release follows when the hold ends.
   * @param {import('./min-hold').MinHold} minHold
   */
  async #leaveToExpire(minHold) {
    const { key, renewer, router: { events, releases } } = this.#owner;
    const renewal = renewer.continueRenewal();
    if (renewal) { // It would extend the hold if it arrived last.
      await Promise.race([renewal.done, pause(DEADLINE_MARGIN_MS, [renewal.stop.signal], { keepsProcess: true })]);
      renewal.stop.abort();
      await renewal.done;
    }
    const result = await releases.release({ ...this.#grant, minHold });
    if (result.response?.op === Op.RELEASE || result.response?.op === Op.NOT_HELD) return result;
    this.mayBeReleased ||= !result.failure;
    renewer.leftUnanswered ||= result.uncertain;
    if (renewer.leftUnanswered && !result.failure) {
      events.log('warn', `'${key}' may stay held beyond keepAtLeast: an unanswered renewal may still arrive and `
        + 'extend the lease. Keep the client open until the hold ends, or use loquet force-release', 'keepAtLeast');
    }
    const mayOutlast = result.failure || renewer.leftUnanswered
      || now() >= Math.min(result.sentAt + DEADLINE_MARGIN_MS, minHold.endsAt);
    if (mayOutlast) releases.releaseAt(this.#grant, minHold.endsAt);
    return result;
  }

  /** @param {Result} result */
  #report(result) {
    const owner = this.#owner;
    const { response, server, uncertain } = result;
    if (response?.op === Op.NOT_HELD && !uncertain) owner.reportEnd('lost', server, lossError(owner.key, NOT_HELD, true));
    else owner.reportEnd('released', server, result.failure && errorOf(owner.key, 'released', result));
  }
}

module.exports = { LeaseReleaser };
