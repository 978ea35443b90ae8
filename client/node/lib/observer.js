// The async iterator that Election.observe() returns. It turns the events of a watch into states that never go backward,
// and keeps only the latest state for a slow application (the "resume watches" rule in docs/internals/protocol.md).
'use strict';

const { keepAlive, onAbort, pause } = require('./clock');
const { withoutContext } = require('./context');
const { CLOSED } = require('./failures');
const { errorOf } = require('./idempotent-request');
const { checkInstances } = require('./instance-conflict');
const { asyncDispose } = require('./lease');
const { CONFLICT_POLL_MS } = require('./limits');
const { ElectionState } = require('./state');
const { keepWatching } = require('./watch');
const { WATCH_CHANGES } = require('./wire');

/**
 * @import {Request} from './request'
 * @import {WatchEvent} from './wire'
 * @typedef {IteratorResult<ElectionState, undefined>} Step
 */

/** @param {WatchEvent} a @param {WatchEvent} b */
const isSameState = (a, b) => a.holders === b.holders && a.name === b.name && a.value.equals(b.value);

class Observer {
  #router;
  #key;
  #signal;
  #stop = new AbortController();
  #started = false;
  /** @type {Request | undefined} the request that delivered the last event */ #request;
  /** @type {WatchEvent | undefined} the event with the highest revision since the last reset */ #last;
  /** @type {{event: WatchEvent, isFirst: boolean} | undefined} held back by an instance conflict */ #withheld;
  #isResolving = false;
  /** @type {ElectionState | undefined} */ #unread;
  /** @type {{error: unknown} | undefined} why the observer ended, until the application is told */ #failure;
  /** @type {{resolve: (step: Step) => void, reject: (error: unknown) => void}[]} pending calls of next() */ #readers = [];
  /** @type {(() => void) | undefined} */ #allowExit;

  /** @param {import('./router').Router} router @param {string} key @param {AbortSignal | undefined} signal */
  constructor(router, key, signal) {
    this.#router = router;
    this.#key = key;
    this.#signal = signal;
  }

  [Symbol.asyncIterator]() {
    return this;
  }

  /** @returns {Promise<Step>} */
  next() {
    return new Promise((resolve, reject) => {
      this.#readers.push({ resolve, reject });
      if (!this.#started) withoutContext(() => this.#run());
      this.#serve();
    });
  }

  /** @returns {Promise<Step>} Unlike that of a generator, it does not wait for a pending next(), but ends it. */
  async return() {
    this.#started = true;
    this.#unread = this.#failure = undefined;
    this.#end(undefined);
    return { done: true, value: undefined };
  }

  async [asyncDispose]() {
    await this.return();
  }

  async #run() {
    const key = this.#key;
    const signal = this.#signal;
    const abort = () => {
      this.#unread = undefined;
      this.#end({ error: signal?.reason });
    };
    this.#started = true;
    if (signal?.aborted) abort();
    const forget = signal && onAbort(signal, abort);
    const failure = await keepWatching(this.#router, {
      key, mode: WATCH_CHANGES, signal: this.#stop.signal, onEvent: (event, request) => this.#onEvent(event, request),
    });
    forget?.();
    this.#end({ error: errorOf(key, 'observed', { failure: failure ?? CLOSED }) });
  }

  /** @param {{error: unknown} | undefined} failure */
  #end(failure) {
    if (this.#stop.signal.aborted) return;
    this.#stop.abort();
    this.#failure = failure;
    this.#serve();
  }

  #serve() {
    while (this.#readers.length > 0 && (this.#unread || this.#stop.signal.aborted)) {
      const [reader] = this.#readers.splice(0, 1);
      if (this.#unread) {
        reader.resolve({ done: false, value: this.#unread });
        this.#unread = undefined;
      } else if (this.#failure) {
        reader.reject(this.#failure.error);
        this.#failure = undefined;
      } else {
        reader.resolve({ done: true, value: undefined });
      }
    }
    if (this.#readers.length > 0) {
      this.#allowExit ??= keepAlive();
    } else {
      this.#allowExit?.();
      this.#allowExit = undefined;
    }
  }

  /** @param {WatchEvent} event @param {Request} request */
  #onEvent(event, request) {
    const isFirst = request !== this.#request || this.#withheld?.isFirst === true;
    this.#request = request;
    this.#withheld = this.#router.hasConflict() ? { event, isFirst } : undefined;
    if (!this.#withheld) this.#accept(event, isFirst);
    else if (!this.#isResolving) this.#resolveConflict();
  }

  /** Waits until only one cluster instance responds, and reports the latest event if its watch has survived. */
  async #resolveConflict() {
    const { signal } = this.#stop;
    const isOver = () => signal.aborted || !this.#withheld;
    this.#isResolving = true;
    while (await checkInstances(this.#router, isOver) && !isOver()) await pause(CONFLICT_POLL_MS, [signal]);
    this.#isResolving = false;
    if (this.#withheld && !this.#request?.outcome) this.#accept(this.#withheld.event, this.#withheld.isFirst);
    this.#withheld = undefined;
  }

  /** @param {WatchEvent} event @param {boolean} isFirst whether it is the first event since the watch was resumed */
  #accept(event, isFirst) {
    const last = this.#last;
    const isSameInstance = last?.instance === event.instance;
    const advances = isSameInstance && event.revision > last.revision;
    const isStale = isSameInstance && !advances && !isFirst;
    if (this.#stop.signal.aborted || isStale) return;
    this.#last = event;
    const hasResumed = isSameInstance && isFirst && event.revision >= last.revision;
    if (hasResumed && isSameState(event, last)) return;
    // A first event is linearizable, so if it does not advance, the cluster was rolled back.
    this.#unread = new ElectionState(event, { reset: (last !== undefined && !advances) || this.#unread?.reset === true });
    this.#serve();
  }
}

module.exports = { Observer };
