// The public Client class. Its methods are documented in index.d.ts.
'use strict';

const os = require('node:os');
const path = require('node:path');
const { isGeneratorFunction } = require('node:util').types;
const { Acquisition } = require('./acquire');
const args = require('./arguments');
const { sendIdempotent, errorOf, release, renew, unansweredRenewalError } = require('./idempotent');
const { Credentials } = require('./credentials');
const { LostError } = require('./errors');
const { CLOSED } = require('./failures');
const { heldError, stateOf } = require('./holder');
const { INDEX_MAX } = require('./limits');
const { Lock, asyncDispose } = require('./lock');
const { Pool } = require('./pool');

/** @import * as api from '../index' */

function defaultName() {
  return `${os.hostname().split('.')[0]}/${process.pid} ${path.basename(process.argv[1] ?? 'node')}`;
}

class Client {
  #pool;
  /** @type {Promise<void> | undefined} */ #closed;

  /** @param {string | readonly string[] | api.ClientOptions} given */
  constructor(given = {}) {
    const isList = typeof given === 'string' || Array.isArray(given);
    const options = /** @type {api.ClientOptions} */ (isList ? { endpoints: given } : given);
    args.checkOptions(options, ['endpoints', 'name', 'tls']);
    const { env } = process;
    const {
      endpoints = env.LOQUET_ENDPOINTS?.trim() || '127.0.0.1', name = env.LOQUET_NAME || defaultName(), tls,
    } = options;
    this.#pool = new Pool(args.parseEndpoints(endpoints), args.checkName(name), Credentials.from(tls, env));
  }

  /** @param {string} key @param {api.AcquireOptions} options */
  async acquire(key, options = {}) {
    const acquisition = new Acquisition(this.#pool, args.checkParams(key, options));
    const lock = await this.#pool.track(acquisition.run());
    if (lock) return lock;
    throw await heldError(key, acquisition.connection);
  }

  /** @param {string} key @param {api.AcquireOptions} options */
  async tryAcquire(key, options = {}) {
    return this.#pool.track(new Acquisition(this.#pool, args.checkParams(key, options)).run());
  }

  /**
   * @template T
   * @param {string} key
   * @param {api.AcquireOptions | api.Work<T> | undefined} options
   * @param {api.Work<T>} [work]
   * @returns {Promise<T>}
   */
  async using(key, options, work) {
    if (typeof options === 'function') {
      if (work !== undefined) throw args.invalid('the last argument', 'the work function', work);
      return this.using(key, {}, options);
    }
    if (typeof work !== 'function') throw args.invalid('work', 'a function', work);
    if (isGeneratorFunction(work)) {
      throw args.invalid('work', 'a non-generator function (a generator would run after the release)', work);
    }
    return Lock.guard(await this.acquire(key, options), work, options?.signal);
  }

  /** @param {string} key @param {bigint | string} given @param {api.AdoptOptions} options */
  async adopt(key, given, options = {}) {
    args.checkOptions(options, ['lease', 'renew']);
    const params = args.checkParams(key, options);
    const token = args.checkToken(given);
    const result = await renew(this.#pool, { key, token, lease: params.lease, shorten: true });
    if (result.failure) throw errorOf(key, 'renewed', result);
    if (result.response.op === 'N') throw new LostError(`token ${token} does not hold '${key}'`, { key, certain: true });
    if (this.#closed) throw errorOf(key, 'acquired', { failure: CLOSED });
    // A server may still execute an unanswered renewal, which could shorten the lease. Other processes that use this
    // token would not know about that risk.
    if (result.mayShorten) throw unansweredRenewalError(key, 'was renewed, but not adopted');
    const lock = new Lock(this.#pool, params, { token, ...result });
    lock.check();
    return lock;
  }

  /** @param {string} key @param {bigint | string} token */
  async release(key, token) {
    const result = await release(this.#pool, args.checkKey(key), args.checkToken(token));
    if (result.failure) throw errorOf(key, 'released', result);
    return result.response.op === 'R';
  }

  /** @param {string} key */
  async who(key, index = 0) {
    const id = BigInt(args.checkCount('index', index, 0, INDEX_MAX));
    const { response, failure } = await sendIdempotent(this.#pool, { op: 'W', text: args.checkKey(key), id });
    if (failure) throw errorOf(key, 'looked up', { failure });
    return stateOf(response);
  }

  async ping() {
    const { failure } = await sendIdempotent(this.#pool, { op: 'P', text: '', id: 0n }, { kind: 'once' });
    if (failure) throw new failure.type(failure.text, { cause: failure.cause });
  }

  close() {
    this.#closed ??= this.#pool.close();
    return this.#closed;
  }

  [asyncDispose]() {
    return this.close();
  }
}

module.exports = { Client };
