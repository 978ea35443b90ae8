// The arithmetic of `keepAtLeast` (the "keep a minimum hold" rule). Performs no I/O.
'use strict';

/** @param {number} ms Rounds up to whole seconds, which every server version supports. */
const leaseCovering = (ms) => Math.max(0, Math.ceil(ms / 1000) * 1000);

/** @typedef {{keep: number, lease: number}} MinHoldTerms `lease` is the one that the application has asked for */

class MinHold {
  #keep;

  /** @param {MinHoldTerms} terms @param {number} grantedAt */
  constructor({ keep, lease }, grantedAt) {
    this.#keep = keep;
    this.lease = lease;
    this.endsAt = grantedAt + keep;
  }

  /** @param {number} time Returns the lease that covers the rest of the hold, or 0 if the key may be freed. */
  rest(time) {
    return leaseCovering(Math.min(this.endsAt - time, this.#keep));
  }
}

module.exports = { MinHold, leaseCovering };
