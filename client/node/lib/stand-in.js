// Has a thread renew the locks whose renewals are overdue because the event loop is blocked (the "renew while the event
// loop is blocked" rule).
//
// A blocked loop can tell the thread nothing, so everything is prepared at the grant. A message says how to reach a
// client's servers, and a slot (stand-in-slot.js) describes each lock. The thread (stand-in-thread.js, with its program
// in stand-in-source.js) watches the loop's heartbeat, and connects only once that has stopped.
'use strict';

const { onAbort } = require('./clock');
const { STAND_IN_REFRESH_MS } = require('./limits');
const { after, soon } = require('./real-timers');
const { Slot } = require('./stand-in-slot');
const thread = require('./stand-in-thread');
const { Op, encode } = require('./wire');

let hasWarned = false;
let lastId = 0;

/** One client's use of the thread. */
class StandIn {
  #id = ++lastId;
  #locks = 0;
  /** @type {{servers: string, tls: unknown} | undefined} what the thread knows of this client */ #told;
  /** @type {(() => void) | undefined} */ #cancelRefresh;
  /** @type {(() => void) | undefined} set from the first lock on */ #removeUser;
  #router;

  /** @param {import('./router').Router} router */
  constructor(router) {
    this.#router = router;
    onAbort(router.closing, () => {
      this.#withdraw();
      this.#removeUser?.();
    });
  }

  /** @param {{key: string, token: bigint}} lock Returns its slot, unless the servers are fake. */
  add(lock) {
    if (this.#router.simulation) return undefined;
    this.#removeUser ??= thread.addUser();
    if (!this.#told) this.#tell();
    thread.ensure();
    this.#locks++;
    return Slot.take(this.#id, lock, thread.share);
  }

  /** @param {Slot} slot */
  delete(slot) {
    this.#locks--;
    slot.free();
  }

  /** @param {Slot} slot Returns why the thread has not kept a lock that a blocked event loop has lost, if that is known. */
  explainLoss(slot) {
    if (thread.isUp()) return slot.isOverdue ? 'reached no server that would renew it' : undefined;
    const why = thread.whyFailed();
    if (why === undefined) return 'had not started'; // The whole process may have been stopped, so this needs no warning.
    const text = `locks are not renewed while the event loop is blocked, because the thread for that cannot run (${why}). `
      + 'Remove that cause, or choose a longer lease';
    // The lock has yet to end, so a logger must not see it now.
    if (!hasWarned) soon(() => this.#router.events.log('warn', text, 'thread', 1, console));
    hasWarned = true;
    return `cannot run (${why})`;
  }

  /** Keeps the thread's addresses and certificates up to date for as long as the client has locks. */
  #tell() {
    const { servers: selection, credentials, probes } = this.#router;
    const all = [selection.current, ...selection.inOrder().slice(0, -1)];
    // The names come last, in case they move while the loop is blocked.
    const servers = [
      ...all.filter(({ address }) => address).map(({ address, endpoint }) => ({ ...endpoint, address })),
      ...new Set(all.filter(({ address, endpoint }) => address !== endpoint.host).map(({ endpoint }) => endpoint)),
    ].map((server) => ({ address: server.host, ...server }));
    const told = { servers: JSON.stringify(servers), tls: credentials?.reload() };
    if (told.servers !== this.#told?.servers || told.tls !== this.#told.tls) {
      const pings = probes.map((id) => new Uint8Array(encode({ op: Op.PING, id, text: '' })));
      thread.tell(this.#id, { servers, tls: told.tls, probes: pings });
    }
    this.#told = told;
    this.#cancelRefresh = after(() => this.#refresh(), STAND_IN_REFRESH_MS, false);
  }

  #refresh() {
    if (this.#locks === 0) {
      this.#withdraw();
    } else {
      this.#tell();
      thread.ensure();
    }
  }

  #withdraw() {
    if (!this.#told) return;
    this.#told = undefined;
    this.#cancelRefresh?.();
    thread.forget(this.#id);
  }
}

module.exports = { StandIn };
