// Has a thread renew the locks whose renewals are overdue because the event loop is blocked (the "renew while the event
// loop is blocked" rule).
//
// A blocked loop can tell the thread nothing, so everything is prepared at the grant. The first lock starts the thread,
// which all clients share. A message says how to reach a client's servers, and a slot (stand-in-slot.js) describes each
// lock. The thread (stand-in-source.js) watches the loop's heartbeat, and connects only once that has stopped.
//
// The thread forgets a client that has no locks, sleeps while it knows none, and is ended if that lasts. If it cannot
// start, or fails, only the event loop renews.
'use strict';

const { fs, workerThreads } = require('./builtins').builtins();
const { beatListeners, clockBase, now, onAbort } = require('./clock');
const { isGranted } = require('./command-config');
const { withoutContext } = require('./context');
const limits = require('./limits');
const { after, withRealTicks } = require('./real-timers');
const { Slot, pages } = require('./stand-in-slot');
const { SOURCE } = require('./stand-in-source');
const { Op, RESPONSES, encode } = require('./wire');

/** The responses that the thread understands. Any other ends its connection. */
const UNDERSTOOD = [Op.INSTANCE, Op.INFO, Op.PING, Op.RENEWED, Op.EXTEND_ONLY, Op.NOT_HELD, Op.FAILED];

/** @type {{worker: import('node:worker_threads').Worker, beat: () => void} | undefined} */
let thread;
/** @type {string | undefined} why there is no thread, and never will be */
let whyNoThread;
let hasWarned = false;
let lastId = 0;
/** The number of clients that the thread knows. */
let known = 0;
/** @type {(() => void) | undefined} */
let cancelEnd;

/** @param {import('./stand-in-slot').Page} page */
const share = (page) => thread?.worker.postMessage({ page });

/** V8 aborts the process if it cannot reserve the thread's memory, as under `ulimit -v`. */
function hasSmallAddressSpace() {
  try {
    const text = isGranted({ name: 'read' }) && fs.readFileSync('/proc/self/limits', 'latin1');
    return Number(/^Max address space +(\d+)/m.exec(text || '')?.[1]) < limits.STAND_IN_ADDRESS_SPACE_MIN;
  } catch {
    return false; // Only Linux has that file, and a permission may be missing.
  }
}

function startThread() {
  try {
    if (hasSmallAddressSpace()) throw new Error('the address space of this process is limited to under 2 GiB');
    const heartbeat = new BigInt64Array(new SharedArrayBuffer(8));
    const headerSizes = Object.fromEntries(UNDERSTOOD.map((op) => [op, RESPONSES.get(op)?.headerSize]));
    // The thread must not load the application's preloaded modules, or attach itself to the standard streams.
    const options = {
      eval: true, execArgv: [], env: {}, stdout: true, stderr: true, resourceLimits: { codeRangeSizeMb: 16 },
    };
    const workerData = { clock: clockBase(), heartbeat, headerSizes, limits };
    const worker = withoutContext(() => withRealTicks(() => new workerThreads.Worker(SOURCE, { ...options, workerData })));
    worker.on('error', giveUp).unref();
    thread = { worker, beat: () => Atomics.store(heartbeat, 0, BigInt(Math.floor(now()))) };
    beatListeners.add(thread.beat);
    pages.forEach(share);
  } catch (error) {
    giveUp(error);
  }
}

function endThread() {
  if (!thread) return;
  beatListeners.delete(thread.beat);
  thread.worker.terminate();
  thread = undefined;
}

/** @param {unknown} error */
function giveUp(error) {
  whyNoThread = Object(error).message ?? String(error);
  endThread();
}

/** One client's use of the thread. */
class StandIn {
  #id = ++lastId;
  #locks = 0;
  /** @type {{servers: string, tls: unknown} | undefined} what the thread knows of this client */ #told;
  /** @type {(() => void) | undefined} */ #cancelRefresh;
  #router;

  /** @param {import('./router').Router} router */
  constructor(router) {
    this.#router = router;
    onAbort(router.closing, () => this.#withdraw());
  }

  /** @param {{key: string, token: bigint}} lock Returns its slot, unless there is no thread. */
  add(lock) {
    if (this.#router.simulation || whyNoThread !== undefined) return undefined;
    if (!thread) startThread();
    if (!thread) return undefined;
    if (!this.#told) this.#tell();
    this.#locks++;
    return Slot.take(this.#id, lock, share);
  }

  /** @param {Slot} slot */
  delete(slot) {
    this.#locks--;
    slot.free();
  }

  /** Says once why no thread has kept a lock that a blocked event loop has lost. */
  explainLoss() {
    if (whyNoThread === undefined || hasWarned) return;
    hasWarned = true;
    this.#router.events.log('warn', 'locks are not renewed while the event loop is blocked, because the thread for that '
      + `cannot run (${whyNoThread}). Allow worker threads, or choose a longer lease`, 'thread', 1, console);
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
    if (!this.#told && known++ === 0) cancelEnd?.();
    if (told.servers !== this.#told?.servers || told.tls !== this.#told.tls) {
      const pings = probes.map((id) => new Uint8Array(encode({ op: Op.PING, id, text: '' })));
      thread?.beat();
      thread?.worker.postMessage({ id: this.#id, settings: { servers, tls: told.tls, probes: pings } });
    }
    this.#told = told;
    const refresh = () => (this.#locks > 0 ? this.#tell() : this.#withdraw());
    this.#cancelRefresh = after(refresh, limits.STAND_IN_REFRESH_MS, false);
  }

  #withdraw() {
    if (!this.#told) return;
    this.#told = undefined;
    this.#cancelRefresh?.();
    thread?.worker.postMessage({ id: this.#id });
    if (--known === 0) cancelEnd = after(endThread, limits.STAND_IN_IDLE_MS, false);
  }
}

module.exports = { StandIn };
