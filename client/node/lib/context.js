// Keeps the work that calls share, such as timers and sockets, out of their AsyncLocalStorage contexts. It would otherwise
// report to the request that happened to start it, and keep that request's context alive.
'use strict';

const { AsyncResource } = require('./builtins').builtins().asyncHooks;

class Scope extends AsyncResource {
  /** Jest's --detectOpenHandles reports any resource that lacks this method. */
  hasRef() {
    return false;
  }
}

const empty = new Scope('loquet');

// The package may be loaded during a request, and Node.js has no public way to leave all contexts.
for (const symbol of Object.getOwnPropertySymbols(empty)) {
  if (['kResourceStore', 'context_frame'].includes(symbol.description ?? '')) Reflect.set(empty, symbol, undefined);
}

/**
 * Runs `action`, and whatever it starts, in no context.
 * @template T
 * @param {() => T} action
 */
const withoutContext = (action) => empty.runInAsyncScope(action);

/** Returns an object whose `runInAsyncScope` returns to the current context. */
const currentContext = () => new Scope('loquet');

module.exports = { currentContext, withoutContext };
