// An acquired lock. It renews its lease, and notifies the application if it is lost.
//
// A lock ends exactly once, by being released, detached or lost. It is lost when a server reports so or when its lease
// expires. `held` reads the clock instead of relying on a timer, which a blocked event loop would delay.
//
// Once an automatically renewed lock has been held for a second, it watches its key and renews on every event. The
// renewal reveals a forced release (the "notice a loss early" rule in docs/protocol.md).
'use strict';

const { inspect } = require('./builtins').builtins().util;
const { checkLease, checkOptions } = require('./arguments');
const { errorOf, release, renew, unansweredRenewalError } = require('./idempotent');
const { InvalidError, LostError } = require('./errors');
const { blocked } = require('./failures');
const { LEASE_SHARE, RENEW_MAX_MS, RENEW_RETRY_MAX_MS, REQUEST_MS, WAKE_MS, WATCH_AFTER_MS } = require('./limits');
const { Alarm, lastStall, now, onAbort, stalledTime } = require('./time');
const { keepWatching } = require('./watch');
const { WATCH_CHANGES, WATCH_FORCED } = require('./wire');

/** @type {typeof Symbol.asyncDispose} Node.js before 18.18 lacks it, so fall back to the symbol that transpilers use */
const asyncDispose = Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose');

/** @typedef {{done: Promise<unknown>, stop: AbortController, isAwaited?: boolean}} Renewal */

const NOT_HELD = 'its lease expired, or another client released it';

/**
 * Returns the time at which a lock is declared lost. This leaves the application a tenth of the lease, at most one
 * second, to stop its work.
 * @param {number} sentAt when the request that started the lease was sent
 * @param {number} lease
 */
function endOfLease(sentAt, lease) {
  return sentAt + lease * LEASE_SHARE - Math.min(lease / 10, 1000);
}

class Lock {
  #pool;
  #lease;
  #renews;
  #isExclusive;
  #endsAt = 0;
  #renewAt = 0;
  /** After a stall, the next renewal may be sent as early as this. */
  #earliestRenewal = 0;
  #grantedAt = now();
  /** The value of stalledTime() when the lease was last confirmed. */
  #stalledBefore = 0;
  /** Whether the 'released' or 'lost' event was emitted. */
  #endReported = false;
  /** The shortest lease among unanswered renewals. Such a renewal may still arrive and override a later one. */
  #unansweredLease = Infinity;
  /**
   * Whether the servers' max_lease was lowered below this lease. If so, renewals ask to keep the current lease length.
   */
  #capped = false;
  #ended = false;
  #detached = false;
  /** Whether an earlier release got no response, so that a retry may find the lock already released. */
  #unansweredRelease = false;
  /** @type {LostError | undefined} */ #loss;
  /** @type {import('./failures').Failure | undefined} why the latest renewal failed */ #failure;
  /** @type {AbortController | undefined} backs `signal`; created lazily because it is expensive */ #work;
  /** @type {Renewal | undefined} */ #renewal;
  /** @type {ReturnType<typeof release> | undefined} */ #release;
  /** @type {AbortController | undefined} ends the watch on the key, once that has started */ #watch;
  /** Whether the watch has reported an event since the last renewal started. */
  #isInDoubt = false;
  #alarm = new Alarm((readAt) => this.#tick(readAt));

  /**
   * @param {import('./pool').Pool} pool
   * @param {{key: string, lease: number, limit: number, renew: boolean}} params
   * @param {{token: bigint, sentAt: number, mayShorten: boolean}} grant
   */
  constructor(pool, { key, lease, limit, renew: renews }, { token, sentAt, mayShorten }) {
    this.key = key;
    this.token = token;
    this.#pool = pool;
    this.#lease = lease;
    this.#renews = renews;
    this.#isExclusive = limit === 1;
    if (mayShorten) this.#unansweredLease = lease;
    pool.locks.add(this);
    this.#countFrom(sentAt);
    this.#schedule();
  }

  get held() {
    if (!this.#ended && now() >= this.#endsAt) this.#lose(this.#whyExpired(), { certain: false });
    return !this.#ended;
  }

  get remaining() {
    return this.held ? Math.max(0, Math.floor(this.#endsAt - now())) : 0;
  }

  get signal() {
    this.#work ??= new AbortController();
    if (!this.held && this.#loss) this.#work.abort(this.#loss);
    return this.#work.signal;
  }

  /** This is a getter so that destructuring, as in `({ token, check }) => ...`, works. */
  get check() {
    return () => {
      if (this.held) return;
      throw this.#loss ?? new LostError(`'${this.key}' was released or detached`, { key: this.key, certain: true });
    };
  }

  toJSON() {
    return { key: this.key, token: String(this.token), held: this.held, remaining: this.remaining };
  }

  /** @param {number} _ @param {import('node:util').InspectOptions} options */
  [inspect.custom](_, options) {
    return `Lock ${inspect({ ...this.toJSON(), token: this.token }, options)}`;
  }

  /** @param {{lease?: number}} options */
  async renew(options = {}) {
    checkOptions(options, ['lease']);
    const lease = options.lease === undefined ? undefined : checkLease(options.lease);
    while (this.#renewal) await this.#join(this.#renewal);
    this.check();
    const result = await this.#renewFor(lease ?? this.#lease, { shorten: true });
    this.check();
    if (result.failure) throw errorOf(this.key, 'renewed', result);
    if (this.#unansweredLease < this.#lease) {
      throw unansweredRenewalError(this.key, 'was renewed, but its lease is uncertain');
    }
  }

  async release() {
    if (this.#detached) return false;
    const result = await this.#releaseOnce();
    if (this.#loss) return false;
    if (result.response) return result.response.op === 'R';
    this.#unansweredRelease ||= result.uncertain;
    this.#release = undefined; // lets the caller retry the release
    throw errorOf(this.key, 'released', result);
  }

  async detach() {
    // Wait for a pending renewal, so that it cannot arrive after a renewal by the process that adopts the lock.
    while (this.#renewal) await this.#join(this.#renewal);
    this.check();
    // Do not detach if an unanswered renewal may still shorten the lease. The process that adopts the lock would not
    // know about that renewal.
    if (this.#unansweredLease < Infinity) throw unansweredRenewalError(this.key, 'was not detached');
    this.#end();
    this.#detached = true;
    return this.token;
  }

  /** Ignores a failed release: the work was done under the lock, and the lease will expire. */
  async [asyncDispose]() {
    // Release the lock if it is held. If the application already called release(), examine that call's result instead,
    // because the application may have ignored it.
    if (this.held || (this.#release && !this.#loss)) {
      const { response, uncertain } = await this.#releaseOnce();
      if (response?.op === 'N' && !uncertain && !this.#unansweredRelease) this.#lose(NOT_HELD, { certain: true });
    } else if (this.#loss?.certain === false) {
      this.#releaseOnce(); // Not awaited, because the servers are probably unreachable.
    }
    if (this.#loss) throw this.#loss;
  }

  /**
   * Runs `work` under a lock, and releases the lock once `work` has settled.
   * @template T
   * @param {Lock} lock
   * @param {(lock: Lock) => T} work
   * @param {AbortSignal | undefined} signal forwarded to `lock.signal`
   * @returns {Promise<Awaited<T>>}
   */
  static async guard(lock, work, signal) {
    const forget = Lock.attend(lock, signal);
    try {
      signal?.throwIfAborted();
      lock.check();
      return await work(lock);
    } catch (error) {
      await lock[asyncDispose]().catch((loss) => {
        if (error !== loss && Object(error).cause !== loss) loss.cause = error;
      });
      throw error;
    } finally {
      forget?.();
      await lock[asyncDispose](); // A LostError takes precedence over whatever `work` returned or threw.
    }
  }

  /**
   * Keeps the process alive while the lock is held, and forwards `signal` to `lock.signal`. Returns a function that ends
   * the forwarding.
   * @param {Lock} lock
   * @param {AbortSignal | undefined} signal
   */
  static attend(lock, signal) {
    lock.#alarm.keepsProcess = true;
    lock.#schedule();
    return signal && onAbort(signal, () => (lock.#work ??= new AbortController()).abort(signal.reason));
  }

  /** @param {Lock} lock */
  static isLost(lock) {
    return !lock.held && lock.#loss !== undefined;
  }

  /** @param {Lock} lock Ends automatic renewal. The lock stays held until its lease expires. */
  static stopRenewing(lock) {
    if (!lock.#renews || lock.#ended) return;
    lock.#renews = false;
    lock.#watch?.abort();
    lock.#pool.simulation?.onLockEnd(lock.key, lock.token);
  }

  /** @param {Lock} lock */
  static onStall(lock) {
    lock.#renewIfDue();
  }

  /** @param {Lock} lock */
  static onClose(lock) {
    if (!lock.#ended) lock.#lose('the client was closed', { certain: false });
  }

  /**
   * Reports a loss without waiting for the next renewal. Only a FakeServer can do that.
   * @param {Lock} lock
   * @param {{certain: boolean}} details
   */
  static revoke(lock, { certain }) {
    if (lock.held) lock.#lose(certain ? NOT_HELD : lock.#whyExpired(), { certain });
  }

  /** @param {Lock} lock */
  static renews(lock) {
    return lock.#renews;
  }

  /** @param {Renewal} renewal Waits for a renewal, and keeps the next automatic one from overtaking the caller. */
  #join(renewal) {
    renewal.isAwaited = true;
    return renewal.done;
  }

  #releaseOnce() {
    if (this.held) this.#end();
    if (!this.#release) {
      this.#release = release(this.#pool, this.key, this.token);
      if (this.#pool.events.wanted) this.#release.then((result) => this.#reportRelease(result));
    }
    return this.#release;
  }

  /** @param {import('./idempotent').Result} result */
  #reportRelease(result) {
    const { response, server, uncertain } = result;
    if (response?.op === 'N' && !uncertain) this.#reportEnd('lost', server, this.#lossError(NOT_HELD, true));
    else this.#reportEnd('released', server, result.failure && errorOf(this.key, 'released', result));
  }

  /** @param {'released' | 'lost'} kind @param {string | undefined} server @param {Error | undefined} error */
  #reportEnd(kind, server, error) {
    if (this.#endReported) return;
    this.#endReported = true;
    this.#pool.events.emit(kind, { key: this.key, token: this.token, server, duration: now() - this.#grantedAt, error });
  }

  #end() {
    this.#ended = true;
    this.#alarm.clear();
    this.#renewal?.stop.abort();
    this.#watch?.abort();
    this.#pool.locks.delete(this);
    this.#pool.simulation?.onLockEnd(this.key, this.token);
  }

  #whyExpired() {
    const stalled = stalledTime() - this.#stalledBefore;
    const wasBlocked = this.#renews && stalled >= this.#lease / 3;
    const failure = wasBlocked && this.#failure?.silent ? undefined : this.#failure;
    const causes = [wasBlocked && blocked(stalled), failure?.text].filter(Boolean).join(', and ');
    const why = this.#renews ? 'no renewal was confirmed in time' : 'its lease expired without renewal';
    return causes ? `${why}: ${causes}` : why;
  }

  /** @param {string} why @param {boolean} certain */
  #lossError(why, certain) {
    const { key } = this;
    return new LostError(`lock '${key}' ${certain ? 'is no longer' : 'may no longer be'} held: ${why}`, { key, certain });
  }

  /** @param {string} why @param {{certain: boolean}} details */
  #lose(why, { certain }) {
    this.#end();
    this.#loss = this.#lossError(why, certain);
    this.#work?.abort(this.#loss);
    this.#reportEnd('lost', undefined, this.#loss);
  }

  /** @param {number} sentAt */
  #countFrom(sentAt) {
    const lease = Math.min(this.#lease, this.#unansweredLease);
    const interval = Math.min(lease / 3, RENEW_MAX_MS);
    this.#endsAt = endOfLease(sentAt, lease);
    this.#renewAt = sentAt + interval;
    this.#earliestRenewal = sentAt + interval / 2;
    this.#stalledBefore = stalledTime();
  }

  get #nextRenewal() {
    if (!this.#renews || this.#renewal) return Infinity;
    return this.#isInDoubt ? 0 : this.#renewAt;
  }

  get #watchAt() {
    return this.#renews && !this.#watch ? this.#grantedAt + WATCH_AFTER_MS : Infinity;
  }

  #startWatching() {
    this.#watch = new AbortController();
    keepWatching(this.#pool, {
      key: this.key,
      mode: this.#isExclusive ? WATCH_CHANGES : WATCH_FORCED,
      signal: this.#watch.signal,
      isHint: true,
      onEvent: () => {
        if (this.#isInDoubt) return;
        this.#isInDoubt = true;
        this.#schedule();
      },
    });
  }

  #schedule() {
    if (!this.#ended) this.#alarm.set(Math.min(this.#endsAt, this.#nextRenewal, this.#watchAt, now() + WAKE_MS));
  }

  /** @param {number} readAt */
  #tick(readAt) {
    if (now() >= this.#watchAt) this.#startWatching();
    // The lease may have ended during a stall after `readAt`. Read the socket again before giving up on a renewal.
    if (this.#renewal && readAt < this.#endsAt) this.#schedule();
    else if (this.held && !this.#renewIfDue()) this.#schedule();
  }

  /** Starts a renewal if it is due, or would be overdue after another stall like the last one. Returns whether it did. */
  #renewIfDue() {
    const time = now();
    const earliest = this.#isInDoubt ? 0 : this.#earliestRenewal;
    if (time < Math.max(earliest, this.#nextRenewal - lastStall()) || !this.held) return false;
    this.#renewFor(this.#lease);
    return true;
  }

  /** @param {number} lease */
  #renewFor(lease, { shorten = false } = {}) {
    const before = this.#endsAt;
    this.#isInDoubt = false;
    // A shorter lease may take effect before the response arrives.
    this.#endsAt = Math.min(before, endOfLease(now(), lease));
    const capped = this.#capped && lease === this.#lease;
    const renewal = { key: this.key, token: this.token, lease, shorten, capped };
    const stop = new AbortController();
    const startedAt = now();
    const onFailure = this.#failureReporter(startedAt);
    // An explicit renewal has a caller and therefore a deadline. An automatic one outlasts stalls while the lease does.
    const deadline = Math.min(this.#endsAt, shorten ? startedAt + REQUEST_MS : Infinity);
    const limits = { deadline, timeout: REQUEST_MS, signals: [stop.signal], onFailure };
    const done = renew(this.#pool, renewal, limits).then((result) => {
      const isAwaited = shorten || this.#renewal?.isAwaited;
      this.#renewal = undefined;
      this.#failure = result.failure;
      if (result.failure && !result.mayShorten) this.#endsAt = before;
      // A confirmation counts even if a stall kept it unread past #endsAt: it proves that the lease never expired.
      if (!this.#ended) this.#renewed(lease, result);
      if (this.held && !result.failure) {
        const { key, token } = this;
        this.#pool.events.emit('renewed', { key, token, server: result.server, duration: now() - startedAt });
      }
      if (isAwaited || !this.#renewIfDue()) this.#schedule();
      return result;
    });
    this.#renewal = { done, stop };
    this.#schedule();
    return done;
  }

  /**
   * Returns a function that records the failed attempts of one renewal, and emits an event for the first of them.
   * @param {number} startedAt
   */
  #failureReporter(startedAt) {
    const { key, token } = this;
    const { events } = this.#pool;
    let reported = false;
    return (/** @type {import('./failures').Failure} */ failure) => {
      this.#failure = failure;
      if (reported || this.#ended || !events.wanted) return;
      reported = true;
      events.emit('renew_failed', { key, token, duration: now() - startedAt, error: errorOf(key, 'renewed', { failure }) });
    };
  }

  /** @param {number} lease @param {import('./idempotent').Result} result */
  #renewed(lease, result) {
    if (result.mayShorten) this.#unansweredLease = Math.min(this.#unansweredLease, lease);
    if (!result.failure && result.response.op !== 'N') {
      this.#lease = lease;
      this.#countFrom(result.sentAt);
    } else if (result.response) {
      this.#lose(NOT_HELD, { certain: true });
    } else if (result.failure.type === InvalidError && lease === this.#lease && !this.#capped) {
      this.#capped = true;
    } else {
      this.#renewAt = this.#earliestRenewal = now() + Math.min(lease / 10, this.#lease / 10, RENEW_RETRY_MAX_MS);
    }
  }
}

module.exports = { Lock, asyncDispose, endOfLease };
