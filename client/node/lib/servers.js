// Whose turn it is. One server is chosen at random and kept while it works; then the next, in rounds,
// with a growing pause after each round in which all failed. Every address of a name counts as a server.
'use strict';

const dns = require('node:dns');
const net = require('node:net');
const { TlsError } = require('./errors');
const failures = require('./failures');
const { BACKOFF_MAX_MS, BACKOFF_MIN_MS, ENDPOINTS_MAX, REFUSED_MS } = require('./limits');
const { now } = require('./time');

/**
 * @import {Endpoint} from './arguments'
 * @import {Failure} from './failures'
 */

/**
 * @typedef {object} Server
 * @property {Endpoint} endpoint
 * @property {string} address empty while its name has none
 * @property {Failure} [failure] the latest, unless it has worked since
 * @property {number} failureNumber the number of its latest failure
 * @property {number} refusedUntil it is not dialled before, since TLS failed
 */

/** @type {(endpoint: Endpoint, address: string) => Server} */
const newServer = (endpoint, address) => ({ endpoint, address, failureNumber: 0, refusedUntil: 0 });

/** @param {Server[]} servers */
const anyOf = (servers) => servers[Math.floor(Math.random() * servers.length)];

class Servers {
  /** Grows whenever another server's turn begins, so that many connections that fail together count once. */
  generation = 0;
  /** Whether the current server has said in this turn that it is ready. */
  confirmed = false;
  failureCount = 0;
  pausedUntil = 0;
  #failedInRound = 0;
  #backoff = BACKOFF_MIN_MS;
  /** @type {Set<Endpoint>} */ #lookingUp = new Set();
  #all;
  #onChange;

  /** @param {Endpoint[]} endpoints @param {() => void} onChange called when a name was looked up */
  constructor(endpoints, onChange) {
    this.#all = endpoints.map((endpoint) => newServer(endpoint, net.isIP(endpoint.host) ? endpoint.host : ''));
    this.#onChange = onChange;
    this.current = anyOf(this.#all);
  }

  get count() {
    return this.#all.length;
  }

  /** @param {Server} server it is ready */
  use(server) {
    if (server !== this.current) this.generation++;
    this.current = server;
    this.confirmed = true;
    this.pausedUntil = server.refusedUntil = server.failureNumber = 0;
    server.failure = undefined;
  }

  /** Only an answer to a request ends the pauses: a server may greet well and then fail every time. */
  succeeded() {
    this.#failedInRound = 0;
    this.#backoff = BACKOFF_MIN_MS;
  }

  /** Notes that a server can't be asked. @param {Server} server @param {Failure} failure */
  recordFailure(server, failure) {
    server.failure = failure;
    server.failureNumber = ++this.failureCount;
    if (failure.type === TlsError) server.refusedUntil = now() + REFUSED_MS * (0.75 + Math.random() / 2);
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
    this.#backoff = Math.min(2 * this.#backoff, BACKOFF_MAX_MS);
    for (const { endpoint } of this.#all) this.lookUp(endpoint);
  }

  /** @param {number} failureCount an earlier value of the member of that name */
  allFailedSince(failureCount) {
    return this.#all.every((server) => server.failureNumber > failureCount || server.refusedUntil > now());
  }

  /** Of each endpoint. Its other addresses may be dead, like one of localhost. */
  allRefuseTls() {
    const refusing = new Set(this.#all.filter(({ failure }) => failure?.type === TlsError).map(({ endpoint }) => endpoint));
    return this.#all.every(({ failure, endpoint }) => failure && !failure.leaderless && refusing.has(endpoint));
  }

  /** The fault that explains best why nothing can be sent. */
  explain() {
    const known = this.#all.flatMap(({ failure }) => failure ?? []);
    const best = known.find((failure) => failure.quarantined) ?? known.find((failure) => failure.leaderless)
      ?? known.find((failure) => failure.type === TlsError) ?? known[0];
    if (!best) return failures.timedOut(this.current.endpoint.label);
    return this.allRefuseTls() ? best : failures.unreachable(best.text, best.cause);
  }

  /** Runs beside all else, so a resolver that hangs stops no renewal. @param {Endpoint} endpoint */
  lookUp(endpoint) {
    if (net.isIP(endpoint.host) || this.#lookingUp.has(endpoint)) return;
    this.#lookingUp.add(endpoint);
    dns.lookup(endpoint.host, { all: true }, (error, found) => {
      this.#lookingUp.delete(endpoint);
      const old = this.#all.filter((server) => server.endpoint === endpoint);
      if (!error && found.length > 0) {
        this.#replace(old, [...new Set(found.map(({ address }) => address))].slice(0, ENDPOINTS_MAX));
      } else if (!old[0].address) { // else the name keeps the addresses that it had
        this.recordFailure(old[0], failures.unreachable(`no address for host '${endpoint.host}' (${error?.code})`, error));
      }
      this.#onChange();
    });
  }

  /** @param {Server[]} old those of one endpoint @param {string[]} addresses */
  #replace(old, addresses) {
    const added = addresses.filter((address) => !old.some((server) => server.address === address));
    const servers = old.filter(({ address }) => addresses.includes(address))
      .concat(added.map((address) => newServer(old[0].endpoint, address)));
    this.#all.splice(this.#all.indexOf(old[0]), old.length, ...servers);
    if (added.length > 0) this.pausedUntil = 0;
    if (!this.confirmed && !this.#all.includes(this.current)) {
      this.current = anyOf(servers);
      this.generation++;
    }
  }
}

module.exports = { Servers };
