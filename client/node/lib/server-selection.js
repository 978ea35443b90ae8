// Selects the server to connect to. The first server is chosen at random and used as long as it works. After a failure,
// the servers are tried round-robin. Each time all of them have failed, the backoff grows exponentially. Every address
// of a host name counts as a separate server.
'use strict';

const { dns, net } = require('./builtins').builtins();
const { now, runningTime } = require('./clock');
const { withoutContext } = require('./context');
const failures = require('./failures');
const { ADDRESSES_MAX, BACKOFF_MIN_MS, LOOKUP_GAP_MS, LOOKUP_MS, REDIALS_MAX, TLS_BACKOFF_MS } = require('./limits');
const { soon } = require('./real-timers');

/**
 * @import {Endpoint} from './arguments'
 * @import {Failure} from './failures'
 */

/**
 * @typedef {object} Server
 * @property {Endpoint} endpoint
 * @property {string} address empty until the host name is resolved
 * @property {Failure} [failure] the last failure, unless the server has been ready since
 * @property {number} failureNumber the value of `failureCount` at the last failure
 * @property {number} failedAt the running time of the last failure
 * @property {number} refusedUntil after it has denied this client, the server is not dialed before this time
 * @property {number} responseTime how long its latest response took; a waiting acquire only lowers this
 * @property {number} [movedAt] the running time at which a known name gained this address, until a race has dialed it
 */

/** @type {(endpoint: Endpoint, address: string) => Server} */
const newServer = (endpoint, address) => (
  { endpoint, address, failureNumber: 0, failedAt: -Infinity, refusedUntil: 0, responseTime: 0 });

/** @param {Server[]} servers */
const anyOf = (servers) => servers[Math.floor(Math.random() * servers.length)];

/**
 * Like dns.lookup, but reports an exception too, as from a test tool that blocks the network.
 * @param {string} host
 * @param {(error: NodeJS.ErrnoException | null, found: import('node:dns').LookupAddress[]) => void} done
 */
function resolve(host, done) {
  try {
    dns.lookup(host, { all: true }, done);
  } catch (error) {
    soon(() => done(/** @type {Error} */ (error), []));
  }
}

class ServerSelection {
  /**
   * Incremented whenever the current server changes, so that connections that fail together cause only one failover.
   */
  generation = 0;
  /** Whether the current server has reported being ready at any time since it was selected. */
  confirmed = false;
  failureCount = 0;
  /** The dials that have failed since a server was last ready, except extra ones. */
  failedDials = 0;
  /** When a ready server was last lost. */
  lostAt = -Infinity;
  pausedUntil = 0;
  #failedInRound = 0;
  #refreshAt = 0;
  #backoff = BACKOFF_MIN_MS;
  /** @type {Map<Endpoint, number>} the running time at which each pending lookup started */ #lookingUp = new Map();
  #all;
  #maxBackoff;
  #onChange;

  /**
   * @param {Endpoint[]} endpoints
   * @param {number} maxBackoff
   * @param {() => void} onChange called after each DNS lookup
   */
  constructor(endpoints, maxBackoff, onChange) {
    this.#maxBackoff = maxBackoff;
    this.#all = endpoints.map((endpoint) => newServer(endpoint, net.isIP(endpoint.host) ? endpoint.host : ''));
    this.#onChange = onChange;
    this.current = anyOf(this.#all);
  }

  get count() {
    return this.#all.length;
  }

  /** Whether a lookup may be about to find a new address. */
  get isResolving() {
    return [...this.#lookingUp.values()].some((startedAt) => runningTime() - startedAt < LOOKUP_MS);
  }

  /** Returns all servers in round-robin order, ending with the current one. */
  inOrder() {
    const next = this.#all.indexOf(this.current) + 1;
    return [...this.#all.slice(next), ...this.#all.slice(0, next)];
  }

  /**
   * Makes a server that has reported being ready the current server.
   * @param {Server} server
   */
  use(server) {
    if (server !== this.current) this.generation++;
    this.current = server;
    this.confirmed = true;
    this.pausedUntil = this.failedDials = server.refusedUntil = server.failureNumber = 0;
    server.failure = undefined;
  }

  /**
   * Resets the backoff after a successful request. A handshake is not enough, because a server may complete handshakes
   * and still fail every request.
   */
  succeeded() {
    this.#failedInRound = 0;
    this.#backoff = BACKOFF_MIN_MS;
  }

  /**
   * Records that a server is unusable.
   * @param {Server} server
   * @param {Failure} failure
   * @param {{counts?: boolean}} [options] whether the server has now had its turn in this round
   */
  recordFailure(server, failure, { counts = true } = {}) {
    server.failure = failure;
    if (counts) server.failureNumber = ++this.failureCount;
    server.failedAt = runningTime();
    if (failure.denied) server.refusedUntil = now() + TLS_BACKOFF_MS * (0.75 + Math.random() / 2);
  }

  next() {
    this.current = this.#all[(this.#all.indexOf(this.current) + 1) % this.count];
    this.generation++;
    this.confirmed = false;
  }

  nextAfterFailure() {
    this.next();
    if (++this.#failedInRound < this.count) return;
    this.#failedInRound = 0;
    this.pausedUntil = now() + this.#backoff * (1 + Math.random()) / 2;
    this.#backoff = Math.min(2 * this.#backoff, this.#maxBackoff);
    this.lookUpAll();
  }

  lookUpAll() {
    for (const { endpoint } of this.#all) this.lookUp(endpoint);
  }

  /** Resolves all names again, because a silent server may have moved. Does nothing if it has done so recently. */
  refresh() {
    if (now() < this.#refreshAt) return;
    this.#refreshAt = now() + LOOKUP_GAP_MS;
    this.lookUpAll();
  }

  /** @param {number} failureCount an earlier value of `this.failureCount` */
  allFailedSince(failureCount) {
    return this.#all.every((server) => server.failureNumber > failureCount || server.refusedUntil > now());
  }

  /**
   * Returns whether a request for which every address has failed gets further dials, and if so keeps the backoff short.
   * An address may stand for several nodes, so one failure does not show that all are down.
   */
  extendRound() {
    if (this.failedDials > REDIALS_MAX || !this.#all.some(({ address }) => address)) return false;
    this.#backoff = BACKOFF_MIN_MS;
    return true;
  }

  /**
   * Returns whether every endpoint has denied this client. One denial per endpoint is enough if its other addresses
   * are unreachable, as is common for localhost.
   */
  allDeny() {
    const refusing = new Set(this.#all.filter(({ failure }) => failure?.denied).map(({ endpoint }) => endpoint));
    return this.#all.every(({ failure, endpoint }) => failure && !failure.leaderless && refusing.has(endpoint));
  }

  /** Returns the failure that best explains why no request can be sent, followed by the names that have no address. */
  explain() {
    const known = this.#all.flatMap(({ failure }) => failure ?? []);
    const best = known.find((failure) => failure.quarantined) ?? known.find((failure) => failure.leaderless)
      ?? known.find((failure) => failure.denied || failure.overQuota) ?? known[0];
    if (best && this.allDeny()) return best;
    const silent = this.current.address ? this.current : this.#all.find(({ address }) => address);
    const main = best ?? (silent && failures.timedOut(silent.endpoint.label));
    const lookups = this.#all.filter(({ address }) => !address)
      .map(({ failure, endpoint }) => (failure ?? failures.unresolved(endpoint.host)).text);
    const text = [...new Set(main ? [main.text, ...lookups] : lookups)].join('; ');
    return { ...failures.unreachable(text, main?.cause), silent: best ? best.silent : true };
  }

  /**
   * Resolves a host name in the background, so that a hung resolver does not block renewals.
   * @param {Endpoint} endpoint
   */
  lookUp(endpoint) {
    if (net.isIP(endpoint.host) || this.#lookingUp.has(endpoint)) return;
    this.#lookingUp.set(endpoint, runningTime());
    withoutContext(() => resolve(endpoint.host, (error, found) => {
      this.#lookingUp.delete(endpoint);
      const old = this.#all.filter((server) => server.endpoint === endpoint);
      if (!error && found.length > 0) {
        this.#replace(old, [...new Set(found.map(({ address }) => address))].slice(0, ADDRESSES_MAX));
      } else if (!old[0].address) { // If a resolved name fails to resolve again, it keeps its old addresses.
        this.recordFailure(old[0], failures.unresolved(endpoint.host, error));
      }
      this.#onChange();
    }));
  }

  /** @param {Server[]} old the current servers of one endpoint @param {string[]} addresses */
  #replace(old, addresses) {
    const movedAt = old[0].address ? runningTime() : undefined;
    const added = addresses.filter((address) => !old.some((server) => server.address === address))
      .map((address) => /** @type {Server} */ ({ ...newServer(old[0].endpoint, address), movedAt }));
    const servers = old.filter(({ address }) => addresses.includes(address)).concat(added);
    this.#all.splice(this.#all.indexOf(old[0]), old.length, ...servers);
    if (added.length > 0) this.pausedUntil = 0;
    const hasMoved = movedAt !== undefined && added.length > 0;
    if (!this.confirmed && (hasMoved || !this.#all.includes(this.current))) {
      this.current = anyOf(added.length > 0 ? added : servers);
      this.generation++;
    }
  }
}

module.exports = { ServerSelection };
