// The clocks, and helpers for timers and abort signals.
//
// Leases and deadlines use now(). Timeouts that judge a server use runningTime(), which stops while this process is
// stalled: blocked by synchronous code, stopped by a signal, or suspended.
//
// All alarms and the heartbeat share one timer of Node.js. Nearly every alarm is cleared before the next heartbeat, and so
// never touches that timer. The timer stops during a suspend, but the heartbeat soon finds the alarms that have become due.
'use strict';

const { os, perfHooks: { performance } } = require('./builtins').builtins();
const { Entry, Heap } = require('./heap');
const { BACKOFF_MAX_MS, BACKOFF_MIN_MS, DAY_MS, STALL_MIN_MS } = require('./limits');
const { List } = require('./list');
const { after, immediately, startTimer } = require('./real-timers');

/** Bound now, so that a later mock of performance.now has no effect. */
const monotonic = performance.now.bind(performance);

/** While any alarm is set, a heartbeat runs at this interval. A late heartbeat reveals a stall. */
const BEAT_MS = 100;
/** The system uptime may have a resolution of one second. */
const UPTIME_STEP_MS = 1000;
/** Smaller differences between two clocks are treated as noise. */
const JUMP_MS = 50;

/** Returns the system uptime in ms, or NaN if a sandbox denies access to it. */
function uptime() {
  try {
    return os.uptime() * 1000;
  } catch {
    return NaN;
  }
}

let slept = 0;
let wallAhead = Date.now() - monotonic();
let uptimeAhead = uptime() - monotonic();

/**
 * Returns a monotonic time in milliseconds. The time includes periods in which the machine was suspended, because
 * leases keep running then.
 *
 * Every call reads the wall clock, which is cheap. If the wall clock has jumped, the function also reads the system
 * uptime, which shows whether the machine was suspended or the wall clock was changed.
 */
function now() {
  const awake = monotonic();
  const jump = Date.now() - awake - wallAhead;
  if (Math.abs(jump) > JUMP_MS) {
    const ahead = uptime() - monotonic();
    const missed = ahead - uptimeAhead;
    slept += Math.max(0, Number.isNaN(missed) ? jump : Math.min(jump, missed));
    wallAhead += jump;
    // Keep the maximum, so that the rounding errors of the uptime do not add up when a faked Date jumps often.
    if (!(missed < 0 && missed >= -UPTIME_STEP_MS)) uptimeAhead = ahead;
  }
  return awake + slept;
}

/** Returns what a thread must add to its performance.now() to get now(), if its timeOrigin is the same. */
const clockBase = () => ({ timeOrigin: performance.timeOrigin, offset: slept });

/** @type {Heap<Alarm>} those that wait for their time */
const alarms = new Heap();
/** This includes the alarms that are about to fire. */
let alarmsSet = 0;
/** The number of those that keep the process alive. */
let keepers = 0;
/** @type {import('./real-timers').Timer | undefined} */
let timer;
let timerAt = Infinity;
let isBeating = false;
let beatAt = 0;
let stalled = 0;
let lastStep = 0;
/** @type {Set<(stalled: boolean) => void>} called at each heartbeat, which follows a stall without delay */
const beatListeners = new Set();

/** @param {number} time */
const lateness = (time) => (isBeating ? Math.max(0, time - beatAt - BEAT_MS - STALL_MIN_MS) : 0);

/** Returns the total length of all stalls so far, including one that is in progress. */
const stalledTime = (time = now()) => stalled + lateness(time);

/** Returns a time in milliseconds that advances only while the event loop runs. */
const runningTime = (time = now()) => time - stalledTime(time);

/** Returns the time between the last two heartbeats if the process stalled between them, or else 0. */
const lastStall = () => lastStep;

function beat() {
  const time = now();
  const late = lateness(time);
  stalled += late;
  lastStep = late > 0 ? time - beatAt : 0;
  beatAt = time;
  isBeating = alarmsSet > 0;
  if (isBeating) advanceTimer();
  for (const listener of beatListeners) listener(late > 0);
}

/** Has the timer fire for the next heartbeat or alarm. Postponing it could let a further stall go first. */
function advanceTimer() {
  const time = now();
  const at = Math.max(time + 1, Math.min(beatAt + BEAT_MS, alarms.first?.at ?? Infinity));
  if (at >= timerAt) return;
  const previous = timer;
  timer = startTimer(onTimer, Math.ceil(at - time)); // first, because it can throw at the limit of the stack
  timerAt = at;
  previous?.cancel();
  timer.keepProcess(keepers > 0);
}

function onTimer() {
  const time = now();
  timer = undefined;
  timerAt = Infinity;
  for (let due; (due = alarms.first) && due.at <= time;) due.item.fireAfterPoll(time);
  if (time >= beatAt + BEAT_MS) beat();
  else advanceTimer();
}

/** Runs the heartbeat now if it is late. */
function checkForStall() {
  if (lateness(now()) > 0) beat();
}

/**
 * A timer that never fires early, and lets the event loop read sockets before the callback runs. After a blocked event
 * loop, a plain timer would report a timeout even though the response had long since arrived.
 */
class Alarm {
  isSet = false;
  #keepsProcess = false;
  #callback;
  /** @type {Entry<Alarm>} */ #entry = new Entry(this);
  /** @type {(() => void) | undefined} */ #cancelFiring;

  /**
   * @param {(readAt: number) => void} callback `readAt` is a time after which the sockets were read. It can be long
   *   before now(), because application code may run between the read and the callback.
   */
  constructor(callback) {
    this.#callback = callback;
  }

  /** @param {number} at when to fire, on the scale of now() @param {boolean} keepsProcess until then */
  set(at, keepsProcess = false) {
    this.clear();
    this.isSet = true;
    this.#keepsProcess = keepsProcess;
    alarmsSet++;
    alarms.set(this.#entry, at);
    if (keepsProcess && keepers++ === 0) timer?.keepProcess(true);
    if (!isBeating) beat();
    else if (at < timerAt) advanceTimer();
  }

  clear() {
    if (!this.isSet) return;
    this.isSet = false;
    alarmsSet--;
    alarms.delete(this.#entry);
    this.#cancelFiring?.();
    this.#cancelFiring = undefined;
    if (this.#keepsProcess && --keepers === 0) timer?.keepProcess(false);
  }

  /** @param {number} readAt */
  fireAfterPoll(readAt) {
    alarms.delete(this.#entry);
    this.#cancelFiring = immediately(() => {
      this.clear();
      this.#callback(readAt);
    });
  }
}

/** @param {number} ms @returns {Promise<void>} */
const sleep = (ms) => new Promise((resolve) => after(resolve, ms, true));

class Subscription {
  /** @type {object | undefined} */ list;
  /** @type {Subscription | undefined} */ previous;
  /** @type {Subscription | undefined} */ next;

  /** @param {() => void} listener */
  constructor(listener) {
    this.listener = listener;
  }
}

/** @type {WeakMap<AbortSignal, List<Subscription>>} */
const subscriptions = new WeakMap();

/** @this {AbortSignal} */
function notifyListeners() {
  const all = subscriptions.get(this);
  this.removeEventListener('abort', notifyListeners);
  for (let first; (first = all?.first);) {
    all?.delete(first);
    first.listener();
  }
}

/**
 * Calls `listener` when `signal` is aborted, and returns a function that unsubscribes. All subscriptions share one
 * event listener, because Node.js warns of a leak when there are more than ten.
 * @param {AbortSignal} signal
 * @param {() => void} listener
 */
function onAbort(signal, listener) {
  const all = subscriptions.get(signal) ?? new List();
  const subscription = new Subscription(listener);
  if (all.size === 0) {
    subscriptions.set(signal, all);
    signal.addEventListener('abort', notifyListeners);
  }
  all.add(subscription);
  return () => {
    if (all.delete(subscription) && all.size === 0) signal.removeEventListener('abort', notifyListeners);
  };
}

/**
 * Resolves after `ms`, or as soon as one of the signals is aborted or the functions in `wakers` are called.
 * @param {number} ms
 * @param {AbortSignal[]} signals
 * @param {{keepsProcess?: boolean, wakers?: Set<() => void>}} options
 * @returns {Promise<void>}
 */
async function pause(ms, signals, { keepsProcess = false, wakers } = {}) {
  if (signals.some(({ aborted }) => aborted)) return;
  await new Promise((resolve) => {
    const wake = () => {
      for (const stop of stops) stop();
      wakers?.delete(wake);
      resolve(undefined);
    };
    const stops = [after(wake, Math.ceil(ms), keepsProcess), ...signals.map((signal) => onAbort(signal, wake))];
    wakers?.add(wake);
  });
}

/** Keeps the process alive until the returned function is called. */
function keepAlive() {
  let cancel = () => {};
  const renew = () => (cancel = after(renew, DAY_MS, true));
  renew();
  return () => cancel();
}

/** The pauses between the attempts of an endless operation. They start over after an attempt that lasted a while. */
class Backoff {
  #limit = BACKOFF_MIN_MS;
  #attemptAt = now();

  next() {
    if (now() - this.#attemptAt > BACKOFF_MAX_MS) this.#limit = BACKOFF_MIN_MS;
    const ms = this.#limit * (1 + Math.random()) / 2;
    this.#limit = Math.min(2 * this.#limit, BACKOFF_MAX_MS);
    this.#attemptAt = now() + ms;
    return ms;
  }
}

module.exports = {
  now, clockBase, runningTime, stalledTime, lastStall, beatListeners, checkForStall, Alarm, sleep, onAbort, pause,
  keepAlive, Backoff,
};
