// A test double for applications that use Loquet. All durations are in milliseconds.
import type { Client, ClientOptions, Value } from './index';

export interface FakeServerOptions {
  /** The longest lease that is allowed, like `max_lease` of `loquetd`. Default: an hour. */
  maxLease?: number | undefined;
}

export interface HoldOptions {
  /** The holder's name. Default: `another client`. */
  name?: string | undefined;
  /** When the hold expires. Default: never. */
  lease?: number | undefined;
  limit?: number | undefined;
  shared?: boolean | undefined;
  value?: Value | undefined;
  pool?: readonly string[] | number | undefined;
  count?: number | undefined;
}

export interface FakeHolder {
  key: string;
  token: bigint;
  name: string;
  limit: number;
  /** Absent if the holder has no value. */
  value?: Uint8Array;
  /** The first of `slots`. */
  slot?: number;
  /** Absent if the holder has no pool. */
  slots?: number[];
}

/**
 * An in-memory lock service with FIFO queues, limits, pools, increasing tokens, leases, claims, values, watches,
 * token checks and the records of scheduled runs. It opens no socket.
 *
 * It needs no timer to respond. If a test advances fake timers, waits time out and leases expire accordingly, except that
 * a lock that is renewed automatically stays held while the server is available. A lease that is granted during a
 * synchronous advance starts after it.
 *
 * The fake timers of jest, vitest, sinon and `node:test` do not affect a client of a real server, although Node.js reports
 * no socket errors while sinon fakes `process.nextTick`.
 */
export class FakeServer {
  constructor(options?: FakeServerOptions);
  /** Returns a real client of this server. The options `endpoints` and `tls` are ignored. */
  client(options?: ClientOptions): Client;
  /** Holds a key as another client would. Throws a `HeldError` or `PoolMismatchError` if it cannot do so at once. */
  hold(key: string, options?: HoldOptions): {
    token: bigint; slot?: number; item?: string; slots?: readonly number[]; items?: readonly string[]; release(): void;
  };
  /** Ends the leases of all holders of a key, and returns their number. Their locks are lost before the call returns. */
  expire(key: string): number;
  /** Releases a key as an operator would. For its holders, this is the same as `expire`. */
  forceRelease(key: string): number;
  /** Deletes the record of a scheduled job, so that the next call runs it again. Returns whether there was one. */
  forget(key: string): boolean;
  /**
   * Starts or ends an outage. During an outage, calls fail at once with an `UnavailableError`, except for waiting
   * acquires, which keep trying until their deadlines, and campaigns and observers, which continue. Leases keep running.
   */
  setAvailable(available: boolean): void;
  /** Makes the next acquire fail with a `BusyError` or an `UnknownError`, without being granted. Calls accumulate. */
  failNextAcquire(outcome: 'busy' | 'unknown'): void;
  /**
   * Executes the next acquire, but loses its response. As with a real server, a waiting call continues, and one without
   * a wait fails with an `UnknownError` and abandons its attempt. Calls accumulate.
   */
  loseNextResponse(): void;
  /** Lists the holders of a key, oldest first, or those of all keys. */
  holders(key?: string): FakeHolder[];
  /** Returns the number of acquires that are queued for a key. */
  waiters(key: string): number;
  /** Closes all clients and drops all locks and run records. */
  close(): Promise<void>;
}
