// One try to get one frame answered: queued in the pool, then sent on a connection, then settled.
'use strict';

const { Alarm, onAbort } = require('./time');

/**
 * @import {Response, Frame} from './wire'
 * @import {Failure} from './failures'
 */

/**
 * With `doubt` the request may have been done all the same.
 * @typedef {{response: Response, failure?: undefined, uncertain?: undefined}
 *   | {response?: undefined, failure: Failure, uncertain?: boolean}} Outcome
 */

class Request {
  /** @type {import('./connection').Connection | undefined} set as soon as a byte may have left */ connection;
  /** @type {Outcome | undefined} */ outcome;
  /** @type {(() => void) | undefined} */ onSettled;
  /** @type {Frame | undefined} as it was sent */ frame;
  sentAt = 0;
  /** How many failures the pool had seen when this was queued. */
  since = 0;

  /**
   * @param {(now: number, level: number) => Frame} render makes the frame for a server at that level; no side effects
   * @param {number} deadline
   * @param {'wait' | 'once' | 'persistent'} kind 'wait' goes over connections for waits;
   *   'once' is over when each server was tried, while the others look for one until their deadline
   */
  constructor(render, deadline, kind) {
    this.render = render;
    this.deadline = deadline;
    this.kind = kind;
  }

  /** @param {Outcome} outcome */
  settle(outcome) {
    this.outcome = outcome;
    this.onSettled?.();
  }

  /**
   * Waits until there is an outcome, the time has come, or one of the signals is aborted.
   * @param {number} time
   * @param {AbortSignal[]} signals
   * @returns {Promise<void>}
   */
  until(time, signals = []) {
    if (this.outcome || signals.some((signal) => signal.aborted)) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = () => {
        alarm.clear();
        for (const stop of stops) stop();
        resolve();
      };
      const stops = signals.map((signal) => onAbort(signal, wake));
      const alarm = new Alarm(wake);
      alarm.keepsProcess = true;
      alarm.set(time);
      this.onSettled = wake;
    });
  }
}

module.exports = { Request };
