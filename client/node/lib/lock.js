// An acquired lock. It renews its lease, and notifies the application if it is lost.
//
// A lock ends exactly once, by being released, detached or lost. It is lost when a server reports so or when its lease
// expires. `held` reads the clock instead of relying on a timer, which a blocked event loop would delay.
'use strict';

const { checkLease, checkOptions } = require('./arguments');
const { errorOf, release, renew, unansweredRenewalError } = require('./idempotent');
const { InvalidError, LostError } = require('./errors');
const { LEASE_SHARE, RENEW_MAX_MS, RENEW_RETRY_MAX_MS, REQUEST_MS, WAKE_MS } = require('./limits');
const { Alarm, now, onAbort } = require('./time');

/** @type {typeof Symbol.asyncDispose} Node.js before 18.18 lacks it, so fall back to the symbol that transpilers use */
const asyncDispose = Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose');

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
  #endsAt = 0;
  #renewAt = 0;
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
  /** @type {{done: Promise<unknown>, stop: AbortController} | undefined} */ #renewal;
  /** @type {ReturnType<typeof release> | undefined} */ #release;
  #alarm = new Alarm(() => this.#tick());
  #forgetClient;

  /**
   * @param {import('./pool').Pool} pool
   * @param {{key: string, lease: number, renew: boolean}} params
   * @param {{token: bigint, sentAt: number, mayShorten: boolean}} grant
   */
  constructor(pool, { key, lease, renew: renews }, { token, sentAt, mayShorten }) {
    this.key = key;
    this.token = token;
    this.#pool = pool;
    this.#lease = lease;
    this.#renews = renews;
    if (mayShorten) this.#unansweredLease = lease;
    this.#forgetClient = onAbort(pool.closing, () => this.#lose('the client was closed', { certain: false }));
    this.#countFrom(sentAt);
    this.#schedule();
  }

  get held() {
    if (!this.#ended && now() >= this.#endsAt) {
      const why = this.#renews ? 'no renewal was confirmed in time' : 'its lease expired without renewal';
      this.#lose(this.#failure ? `${why}: ${this.#failure.text}` : why, { certain: false });
    }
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

  /** @param {{lease?: number}} options */
  async renew(options = {}) {
    checkOptions(options, ['lease']);
    const lease = options.lease === undefined ? undefined : checkLease(options.lease);
    while (this.#renewal) await this.#renewal.done;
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
    while (this.#renewal) await this.#renewal.done;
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
    const forget = signal && onAbort(signal, () => (lock.#work ??= new AbortController()).abort(signal.reason));
    lock.#alarm.keepsProcess = true;
    lock.#schedule();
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

  #releaseOnce() {
    if (this.held) this.#end();
    this.#release ??= release(this.#pool, this.key, this.token);
    return this.#release;
  }

  #end() {
    this.#ended = true;
    this.#alarm.clear();
    this.#renewal?.stop.abort();
    this.#forgetClient();
  }

  /** @param {string} why @param {{certain: boolean}} details */
  #lose(why, { certain }) {
    this.#end();
    this.#loss = new LostError(`lock '${this.key}' ${certain ? 'is no longer' : 'may no longer be'} held: ${why}`,
      { key: this.key, certain });
    this.#work?.abort(this.#loss);
  }

  /** @param {number} sentAt */
  #countFrom(sentAt) {
    const lease = Math.min(this.#lease, this.#unansweredLease);
    this.#endsAt = endOfLease(sentAt, lease);
    this.#renewAt = sentAt + Math.min(lease / 3, RENEW_MAX_MS);
  }

  get #nextRenewal() {
    return this.#renews && !this.#renewal ? this.#renewAt : Infinity;
  }

  #schedule() {
    if (!this.#ended) this.#alarm.set(Math.min(this.#endsAt, this.#nextRenewal, now() + WAKE_MS));
  }

  #tick() {
    if (this.held && now() >= this.#nextRenewal) this.#renewFor(this.#lease);
    else this.#schedule();
  }

  /** @param {number} lease */
  #renewFor(lease, { shorten = false } = {}) {
    const before = this.#endsAt;
    // A shorter lease may take effect before the response arrives.
    this.#endsAt = Math.min(before, endOfLease(now(), lease));
    const capped = this.#capped && lease === this.#lease;
    const renewal = { key: this.key, token: this.token, lease, shorten, capped };
    const deadline = Math.min(now() + REQUEST_MS, this.#endsAt);
    const stop = new AbortController();
    const done = renew(this.#pool, renewal, { deadline, signals: [stop.signal] }).then((result) => {
      this.#renewal = undefined;
      this.#failure = result.failure;
      if (result.failure && !result.mayShorten) this.#endsAt = before;
      if (this.held) this.#renewed(lease, result);
      this.#schedule();
      return result;
    });
    this.#renewal = { done, stop };
    this.#schedule();
    return done;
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
      this.#renewAt = now() + Math.min(lease / 10, this.#lease / 10, RENEW_RETRY_MAX_MS);
    }
  }
}

module.exports = { Lock, asyncDispose, endOfLease };
