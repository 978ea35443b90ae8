// Reports what a client does to its hook, to the diagnostics channel 'loquet' and to its logger.
'use strict';

const { diagnostics, util } = require('./builtins').builtins();
const { invalid } = require('./arguments');
const { now } = require('./clock');
const { printable } = require('./errors');
const { soon } = require('./real-timers');

/**
 * @import * as api from '../index'
 * @typedef {Omit<api.ClientEvent, 'kind' | 'toJSON'>} Fields
 */

const LEVELS = /** @type {const} */ (['info', 'warn', 'error']);
/** Messages that an outage would repeat are logged at most this often. */
const REPEAT_MS = 10_000;
/** Losses name different keys, so this many are logged in that time. */
const LOSSES_LOGGED = 10;

const channel = diagnostics.channel('loquet');
const debug = util.debuglog('loquet');

class ClientEvent {
  /** @param {api.EventKind} kind @param {Fields} fields */
  constructor(kind, fields) {
    this.kind = kind;
    for (const [name, value] of Object.entries(fields)) if (value !== undefined) Reflect.set(this, name, value);
  }

  /** Converts the token to a string, because JSON has no BigInt. */
  toJSON() {
    return Object.fromEntries(Object.entries(this)
      .map(([name, value]) => [name, name === 'token' ? String(value) : value]));
  }
}

/**
 * Calls application code. Passes whatever it throws or rejects with to `onError`.
 * @param {() => unknown} call
 * @param {(error: unknown) => void} onError
 */
function callSafely(call, onError) {
  try {
    const result = call();
    if (result !== undefined) Promise.resolve(result).catch(onError);
  } catch (error) {
    onError(error);
  }
}

class Reporter {
  #hook;
  /** @type {api.Logger | undefined} */ #logger;
  /** @type {Map<string, {since: number, count: number}>} the current period of each topic */ #periods = new Map();
  /** The server of the last 'connected' event. */
  #server = '';
  #isDisconnected = false;

  /** @param {api.ClientOptions} options */
  constructor({ logger, onEvent }) {
    if (logger !== undefined && !LEVELS.every((level) => typeof logger?.[level] === 'function')) {
      throw invalid('logger', 'an object with the methods info, warn and error, such as console', logger);
    }
    if (onEvent !== undefined && typeof onEvent !== 'function') throw invalid('onEvent', 'a function', onEvent);
    this.#hook = onEvent;
    this.#logger = logger ?? (debug.enabled ? { info: debug, warn: debug, error: debug } : undefined);
  }

  get logs() {
    return this.#logger !== undefined;
  }

  /** Whether any event would be received. */
  get wanted() {
    return this.#hook !== undefined || this.logs || channel.hasSubscribers;
  }

  /** @param {api.EventKind} kind @param {Fields} fields */
  emit(kind, fields) {
    if (!this.wanted) return;
    const event = new ClientEvent(kind, fields);
    if (this.logs) this.#logEvent(kind, fields);
    if (channel.hasSubscribers) channel.publish(event);
    const hook = this.#hook;
    if (!hook) return;
    callSafely(() => hook(event), (error) => {
      const why = util.types.isNativeError(error) ? error.message : util.inspect(error, { depth: 0 });
      this.log('warn', `the onEvent hook failed: ${why}`, 'hook');
    });
  }

  // Connection events are deferred, so that a hook cannot call the router while the router is changing its state.

  /** @param {string} server */
  connected(server) {
    if (this.wanted) soon(() => this.emit('connected', { server }));
  }

  /** @param {string} server @param {import('./failures').Failure | undefined} failure */
  disconnected(server, failure) {
    if (!this.wanted) return;
    soon(() => this.emit('disconnected', { server, error: failure && new failure.type(failure.text, failure) }));
  }

  /**
   * @param {typeof LEVELS[number]} level
   * @param {string} text
   * @param {string} topic
   * @param {number} burst how many messages on this topic are logged per period
   * @param {api.Logger} [fallback] receives the message if the client has no logger
   */
  log(level, text, topic, burst = 1, fallback) {
    let period = this.#periods.get(topic);
    let skipped = 0;
    if (!period || now() - period.since >= REPEAT_MS) {
      skipped = (period?.count ?? 0) - burst;
      period = { since: now(), count: 0 };
      this.#periods.set(topic, period);
    }
    if (++period.count > burst) return;
    const suffix = skipped > 0 ? ` (${skipped} similar messages were not logged)` : '';
    callSafely(() => (this.#logger ?? fallback)?.[level](`loquet: ${printable(text)}${suffix}`), () => {});
  }

  /** @param {api.EventKind} kind @param {Fields} fields */
  #logEvent(kind, { server = '', error }) {
    const message = /** @type {Error | undefined} */ (error)?.message ?? '';
    const isServerInUse = server === this.#server && !this.#isDisconnected;
    if (kind === 'connected') {
      const hasMoved = this.#server !== '' && server !== this.#server;
      if (this.#isDisconnected || hasMoved) this.log('info', `reconnected to ${server}`, kind);
      this.#server = server;
      this.#isDisconnected = false;
    } else if (kind === 'disconnected' && error && isServerInUse) {
      this.#isDisconnected = true;
      this.log('info', message, kind);
    } else if (kind === 'renew_failed') {
      this.log('warn', message, kind);
    } else if (kind === 'lost') {
      this.log('error', message, kind, LOSSES_LOGGED);
    }
  }
}

module.exports = { Reporter, callSafely };
