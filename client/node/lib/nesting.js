// Warns when the work function of `using` waits for the key that it already holds.
//
// Following the work across awaits needs an AsyncLocalStorage, which slows down every promise in the process on older
// versions of Node.js. It is therefore used only if the client has a logger to receive the warning.
'use strict';

const { AsyncLocalStorage } = require('./builtins').builtins().asyncHooks;

/**
 * @import {Lock} from '../index'
 * @import {Lease} from './lease'
 * @import {Router} from './router'
 */

/** @type {import('node:async_hooks').AsyncLocalStorage<Lease[]>} the enclosing calls */
const enclosing = new AsyncLocalStorage();

/**
 * Wraps `work` so that the acquires that it makes know about its lock.
 * @template T
 * @param {Router} router
 * @param {Lease} lease
 * @param {(lock: Lock) => T} work
 * @returns {(lock: Lock) => T}
 */
function trackNesting(router, lease, work) {
  if (!router.events.logs) return work;
  const outer = enclosing.getStore()?.filter(({ held }) => held) ?? [];
  return (lock) => enclosing.run([...outer, lease], work, lock);
}

/** @param {Router} router @param {import('./arguments').AcquireParams} params */
function warnIfNested({ events, locks }, { key, wait, limit }) {
  if (wait === 0 || !events.logs) return;
  const ours = locks.of(key);
  if (enclosing.getStore()?.some((lease) => ours.includes(lease) && (lease.isExclusive || limit === 1))) {
    events.log('warn', `waiting for '${key}', which is held by this client; locks are not reentrant`, 'nesting');
  }
}

module.exports = { trackNesting, warnIfNested };
