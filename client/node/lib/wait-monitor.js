// Moves waiting claims and releases away from a server that is frozen or cut off (the "ping while you wait" rule).
//
//   pinged each second --no pong, or not ready--> in doubt --another connection is ready--> closed
//            ^                                       |
//            +---------------recovers----------------+
//
// The router dials while any connection is in doubt. Closing one makes its attempts unknown, and their calls supersede
// them. One alarm serves all connections, so that a short wait costs no timer.
//
// Silence after a new wait or a release causes one early ping, with a shorter timeout. A connection that is in doubt
// only for that ping stays in use until it loses the race. A release is then resent, if the winner is another server.
'use strict';

const { Alarm, now, runningTime } = require('./clock');
const failures = require('./failures');
const { WAIT_CHECK_MIN_MS, WAIT_PING_AFTER_MS } = require('./limits');

/** @import {Connection} from './connection' */

class WaitMonitor {
  /** @type {Map<Connection, number>} since when each connection has been in doubt */ #doubted = new Map();
  #alarm = new Alarm(() => this.#check());
  #checkAt = Infinity;
  #router;

  /** @param {import('./router').Router} router */
  constructor(router) {
    this.#router = router;
  }

  /**
   * Returns whether a request that belongs in this group is in doubt, and no other connection is ready to take it.
   * @param {import('./connection-group').ConnectionGroup} group
   */
  needsConnection({ waits }) {
    if (this.#doubted.size === 0) return false;
    return [...this.#doubted].some(([connection, since]) => (
      (waits ? connection.hasWaitingClaim : connection.hasDoubtedRelease) && !this.#hasWinner(connection, since)));
  }

  get doubtsServerInUse() {
    return [...this.#doubted.keys()].some(({ usable, isVerifying }) => usable && isVerifying);
  }

  /** @param {number} time when a connection received input, which may end a doubt in either way */
  onInput(time) {
    if (this.#doubted.size > 0) this.checkBy(time);
  }

  stop() {
    this.#alarm.clear();
  }

  /** @param {number} time */
  checkBy(time) {
    if (time >= this.#checkAt) return;
    this.#checkAt = time;
    this.#alarm.set(time);
  }

  /** @param {Connection} doubted @param {number} since */
  #hasWinner(doubted, since) {
    return this.#router.connections().some(({ usable, receivedAt, server }) => {
      const mayTakeOver = server !== doubted.server || doubted.hasWaitingClaim;
      return usable && receivedAt >= since && mayTakeOver;
    });
  }

  #check() {
    const time = now();
    const before = this.#doubted;
    let soonest = Infinity;
    this.#doubted = new Map();
    this.#checkAt = Infinity;
    for (const connection of this.#router.connections()) {
      soonest = Math.min(soonest, this.#checkEarly(connection, runningTime(time)));
      if (!connection.hasWaitingClaim) {
        if (connection.hasDoubtedRelease) this.#doubt(connection, before.get(connection), time);
        continue;
      }
      // The server counts a client's silence in real time, but only running time counts against the server.
      if (time >= connection.writtenAt + WAIT_PING_AFTER_MS) connection.ping({ again: true });
      soonest = Math.min(soonest, connection.writtenAt + WAIT_PING_AFTER_MS - time);
      const left = connection.doubtfulAt - runningTime(time);
      if (left > 0) soonest = Math.min(soonest, left);
      else if (connection.usable) this.#router.leave(connection.server); // It has already left one that is not ready.
      if (left <= 0 || runningTime(time) >= connection.earlyDoubtAt) this.#doubt(connection, before.get(connection), time);
    }
    this.checkBy(time + Math.max(soonest, WAIT_CHECK_MIN_MS));
  }

  /**
   * Sends the early ping when it is due. Returns the time until it is due or overdue.
   * @param {Connection} connection
   * @param {number} running the running time
   */
  #checkEarly(connection, running) {
    if (connection.awaited.size === 0) return Infinity;
    if (running < connection.earlyPingAt) return connection.earlyPingAt - running;
    connection.ping();
    return running < connection.earlyDoubtAt ? connection.earlyDoubtAt - running : Infinity;
  }

  /** @param {Connection} connection @param {number | undefined} since unset for a new doubt @param {number} time */
  #doubt(connection, since, time) {
    const { ready, label, hasWaitingClaim } = connection;
    if (since !== undefined && this.#hasWinner(connection, since)) {
      if (hasWaitingClaim) connection.close(ready ? failures.timedOut(label) : failures.noLeader(label), { failed: true });
      else this.#resendReleases(connection);
      return;
    }
    this.#doubted.set(connection, since ?? time);
    if (since !== undefined) return;
    // Verifying enters a connection in the race, and keeps acquires off it.
    for (const other of this.#router.connections()) {
      if (other.usable && other.server === connection.server) other.verify();
      else if (other.usable) other.ping();
    }
    this.#router.dispatchSoon();
  }

  /** @param {Connection} connection */
  #resendReleases(connection) {
    this.#router.failOver(connection);
    for (const request of connection.releases) {
      connection.abandon(request);
      request.settle({ failure: failures.timedOut(connection.label), uncertain: true });
    }
  }
}

module.exports = { WaitMonitor };
