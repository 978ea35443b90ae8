// Starts and ends the stand-in's thread (see stand-in.js), which all clients share.
//
// The first lock starts the thread. It sleeps while no client has locks, and is ended if that lasts, or soon after the last
// client has closed. While it cannot start, or has failed, only the event loop renews. It is tried again for as long as
// there are locks, and then takes over all of them.
'use strict';

const { fs, workerThreads } = require('./builtins').builtins();
const { beatListeners, clockBase, now } = require('./clock');
const { isGranted } = require('./command-config');
const { withoutContext } = require('./context');
const limits = require('./limits');
const { after, withRealTicks } = require('./real-timers');
const { pages } = require('./stand-in-slot');
const { SOURCE } = require('./stand-in-source');
const { Op, RESPONSES } = require('./wire');

/** The responses that the thread understands. Any other ends its connection. */
const UNDERSTOOD = [Op.INSTANCE, Op.INFO, Op.PING, Op.RENEWED, Op.EXTEND_ONLY, Op.NOT_HELD, Op.FAILED];
const NO_DIRECTORY = 'the working directory of this process has been deleted';

/** @type {{worker: import('node:worker_threads').Worker, beat: () => void, isUp: Int32Array} | undefined} */
let thread;
/** @type {{why: string, since: number, retryAt: number} | undefined} that of the latest start */
let failure;
/** @type {Map<number, object>} the settings of the clients that have locks */
const clients = new Map();
/** The number of open clients that have ever had a lock. */
let users = 0;
/** @type {(() => void) | undefined} */
let cancelEnd;

/** V8 aborts the process if it cannot reserve the thread's memory, as under `ulimit -v`. */
function hasSmallAddressSpace() {
  try {
    const text = isGranted({ name: 'read' }) && fs.readFileSync('/proc/self/limits', 'latin1');
    return Number(/^Max address space +(\d+)/m.exec(text || '')?.[1]) < limits.STAND_IN_ADDRESS_SPACE_MIN;
  } catch {
    return false; // Only Linux has that file, and a permission may be missing.
  }
}

/** process.cwd() would answer from a cache. */
function isDirectoryDeleted() {
  try {
    if (isGranted({ name: 'read' })) fs.realpathSync.native('.');
    return false;
  } catch (error) {
    return Object(error).code === 'ENOENT';
  }
}

function start() {
  if (hasSmallAddressSpace()) throw new Error('the address space of this process is limited to under 2 GiB');
  const heartbeat = new BigInt64Array(new SharedArrayBuffer(8));
  const isUp = new Int32Array(new SharedArrayBuffer(4));
  const headerSizes = Object.fromEntries(UNDERSTOOD.map((op) => [op, RESPONSES.get(op)?.headerSize]));
  // The thread must not load the application's preloaded modules, or attach itself to the standard streams.
  const options = {
    eval: true, execArgv: [], env: {}, stdout: true, stderr: true, resourceLimits: { codeRangeSizeMb: 16 },
  };
  const workerData = { clock: clockBase(), heartbeat, isUp, headerSizes, limits };
  const worker = withoutContext(() => withRealTicks(() => new workerThreads.Worker(SOURCE, { ...options, workerData })));
  worker.on('error', (error) => thread?.worker === worker && fail(error)).unref();
  thread = { worker, isUp, beat: () => Atomics.store(heartbeat, 0, BigInt(Math.floor(now()))) };
  beatListeners.add(thread.beat);
  pages.forEach(share);
  clients.forEach((settings, id) => tell(id, settings));
}

const isUp = () => thread !== undefined && Atomics.load(thread.isUp, 0) === 1;

function end() {
  if (!thread) return;
  if (isUp()) failure = undefined;
  beatListeners.delete(thread.beat);
  thread.worker.terminate();
  thread = undefined;
}

/** @param {unknown} error A start is expensive, so the next one waits for as long as the starts have been failing. */
function fail(error) {
  const { syscall, message = String(error) } = Object(error);
  end();
  const time = now();
  const since = failure?.since ?? time;
  const retryAt = time + Math.min(time - since, limits.STAND_IN_REFRESH_MS);
  failure = { why: syscall === 'uv_cwd' ? NO_DIRECTORY : message, since, retryAt };
}

function endIfUnused() {
  cancelEnd?.();
  if (clients.size === 0) cancelEnd = after(end, users > 0 ? limits.STAND_IN_IDLE_MS : limits.STAND_IN_CLOSED_MS, false);
}

/** Starts the thread, unless it exists or has just failed. */
function ensure() {
  if (thread || (failure && now() < failure.retryAt)) return;
  try {
    start();
  } catch (error) {
    fail(error);
  }
}

/** Returns why the thread is not up, if that is known. A blocked loop has yet to hear of a start that has failed. */
function whyFailed() {
  return thread && isDirectoryDeleted() ? NO_DIRECTORY : failure?.why;
}

/** @param {import('./stand-in-slot').Page} page */
function share(page) {
  thread?.worker.postMessage({ page });
}

/** @param {number} id that of a client with locks @param {object} settings how to reach its servers */
function tell(id, settings) {
  cancelEnd?.();
  clients.set(id, settings);
  thread?.beat();
  thread?.worker.postMessage({ id, settings });
}

/** @param {number} id that of a client without locks */
function forget(id) {
  clients.delete(id);
  thread?.worker.postMessage({ id });
  endIfUnused();
}

/** Counts a client as a user of the thread, until the returned function is called. */
function addUser() {
  users++;
  return () => {
    if (--users === 0) endIfUnused();
  };
}

module.exports = { addUser, ensure, forget, isUp, share, tell, whyFailed };
