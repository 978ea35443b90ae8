// The claim of one acquisition, through which the client can end a grant that it never saw ("Claims" in
// docs/protocol.md). A connection creates it with the first attempt at feature level 4.
'use strict';

const { drawClaim } = require('./entropy');
const { InvalidError } = require('./errors');
const { otherInstance } = require('./failures');
const { LEVEL_CLAIMS } = require('./wire');

/**
 * @import {Connection} from './connection'
 * @import {Failure} from './failures'
 */

class Claim {
  /** The number of the last attempt that may have been sent. */
  attempt = 0;
  /** @type {Failure | undefined} why the outcome of an attempt is unknown, if there is such an attempt */ unknown;
  /** A secret, and private so that no inspection shows it. */
  #bits = drawClaim();

  /** @param {Connection} connection */
  constructor(connection) {
    /** The connection of the last attempt. */
    this.connection = connection;
  }

  /** @param {import('./wire').Frame} frame a CLAIM, POOL or ABANDON, which then names the last attempt */
  fillIn(frame) {
    frame.claim = this.#bits;
    frame.attempt = this.attempt;
  }

  /**
   * Returns why the server of a connection cannot supersede or abandon the unknown attempt, if that is so.
   * @param {Connection} connection
   * @returns {Failure | undefined}
   */
  obstacle({ instance, level, label }) {
    if (!this.unknown) return undefined;
    if (instance !== this.connection.instance) return otherInstance(label);
    if (level >= LEVEL_CLAIMS) return undefined;
    return { type: InvalidError, retry: 'never', unsent: true, text: `${label} is below feature level 4` };
  }
}

module.exports = { Claim };
