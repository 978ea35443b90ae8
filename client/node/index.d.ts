// All durations are in milliseconds.

declare global {
  // Declared for projects whose `lib` setting does not include `Symbol.asyncDispose` yet.
  interface SymbolConstructor {
    readonly asyncDispose: unique symbol;
  }
}

/**
 * Each option is either PEM data or the path of a PEM file. Files are read again for each new connection. If a server's
 * certificate has no DNS name, Node.js verifies its CN.
 */
export interface TlsOptions {
  /** The client's certificate. Default: `LOQUET_TLS_CERT`. */
  cert?: string | URL | Uint8Array | undefined;
  /** The certificate's private key. Default: `LOQUET_TLS_KEY`, or else `cert`. */
  key?: string | URL | Uint8Array | undefined;
  /**
   * The CA that signed the servers' certificates, which may be an intermediate. Default: `LOQUET_TLS_CA`, or else the
   * trust stores of the system and of Node.js.
   */
  ca?: string | URL | Uint8Array | undefined;
}

export interface ClientOptions {
  /**
   * Up to 16 `HOST[:PORT]` entries, comma-separated or as an array. Default: `LOQUET_ENDPOINTS`, or else the
   * `loquet.conf` that `LOQUET_CONFIG` names, which then also has the defaults for `tls`. Otherwise the client uses
   * `127.0.0.1:7311`, and throws an {@link InvalidError} if the `loquet` command's own files name other servers.
   */
  endpoints?: string | readonly string[] | undefined;
  /** The holder name shown to other clients; `''` sends no name. Default: `LOQUET_NAME`, or else `HOST/PID SCRIPT`. */
  name?: string | undefined;
  /**
   * Enables TLS, with no fallback to plain TCP. Default: enabled if `LOQUET_TLS` is 1, or if `LOQUET_TLS_CA` or
   * `LOQUET_TLS_CERT` is set.
   */
  tls?: boolean | TlsOptions | undefined;
  /**
   * Receives reconnects (info) and losses (error). It is warned of failed renewals and background releases, leaked locks,
   * work that waits for its own key, and why no server was ever reached. Tokens are never logged. Default: none, unless
   * `NODE_DEBUG=loquet`, which logs to stderr. Without a logger, the console is warned that a leaked lock is being renewed,
   * or that a lock was lost because threads are forbidden. The warnings of {@link Client.scheduled} then go to
   * `process.emitWarning`.
   */
  logger?: Logger | undefined;
  /** Called for every event, like the subscribers of the diagnostics channel `loquet`. Its errors are only logged. */
  onEvent?: ((event: ClientEvent) => unknown) | undefined;
}

/** `console` and the loggers of pino, winston and bunyan fit this interface. */
export interface Logger {
  info(message: string): unknown;
  warn(message: string): unknown;
  error(message: string): unknown;
}

export type EventKind =
  | 'connected' | 'disconnected' | 'acquired' | 'acquire_failed' | 'renewed' | 'renew_failed' | 'lost' | 'released';

/**
 * Each acquired or adopted lock ends with one `released` or `lost` event, unless it is detached. `acquired`,
 * `acquire_failed` and `released` are emitted in the asynchronous context of the call, and `lost` in that of the call
 * that acquired the lock, unless its release finds the loss. So are the log line of a loss and the listeners of `signal`,
 * and a held lock therefore keeps its context alive. Background events have no context. Each key of a set has its own events.
 */
export interface ClientEvent {
  readonly kind: EventKind;
  readonly key?: string | undefined;
  readonly token?: bigint | undefined;
  /** The endpoint, as `HOST:PORT`. */
  readonly server?: string | undefined;
  /** How long the acquire or renewal took. For `released` and `lost`, how long the lock was held. */
  readonly duration?: number | undefined;
  /** A {@link LoquetError}, or the reason of an aborted signal. `released` has one if the release failed. */
  readonly error?: unknown;
  /** Returns the fields, with the token as a string. */
  toJSON(): Record<string, unknown>;
}

export interface AdoptOptions {
  /** How long the lock stays held if its holder dies, from 1000 ms to the servers' `max_lease`. Default: 30,000. */
  lease?: number | undefined;
  /** Whether the lease is renewed in the background, by a thread while the event loop is blocked. Default: true. */
  renew?: boolean | undefined;
  /**
   * The maximum hold time, up to a year. That long after the grant, the lock is reported lost and no longer renewed. It
   * stays held until it is released or its lease ends. Default: none.
   */
  maxHold?: number | undefined;
}

/** Up to 1024 bytes. A string is encoded as UTF-8. */
export type Value = string | Uint8Array;

export interface AcquireOptions extends AdoptOptions {
  /** How long to wait for the lock, including the time to connect; at most a day. Default: 0, a single attempt. */
  wait?: number | undefined;
  /**
   * Keeps the key held for this long after the grant, even if the lock is released or the process dies. From 1000 ms to
   * the servers' `max_lease`. Default: 0, no minimum. For a scheduled job, use {@link Client.scheduled} instead.
   */
  keepAtLeast?: number | undefined;
  /** The maximum number of concurrent holders (a semaphore), up to 65,535. Default: 1. */
  limit?: number | undefined;
  /** Acquires a read lock, which admits other readers but no exclusive holder. Cannot be combined with `limit`. */
  shared?: boolean | undefined;
  /** Aborts the wait. The call rejects with the signal's reason, and a grant that races with the abort is released. */
  signal?: AbortSignal | undefined;
  /** Shown to observers of the key while this grant is its oldest. */
  value?: Value | undefined;
  /**
   * Up to 65,535 distinct items, or a size. It sets the limit, and the lock's `slots` and `items` say what it got.
   * All clients of the key must use the same pool, but it may grow at its end.
   */
  pool?: readonly string[] | number | undefined;
  /** How many slots of the pool to acquire together, up to 64. Default: 1. */
  count?: number | undefined;
}

/** Any value of type {@link AcquireOptions}, but no object literal with a pool, which a set of keys cannot have. */
export type LockAllOptions = Omit<AcquireOptions, 'pool'> | (AcquireOptions & { pool?: undefined });

/** What is known of a token that held its key at one moment during a check. */
export interface TokenCheck {
  /** The time left on the lease when the response arrived, unless the holder releases or shortens it. */
  remaining: number;
  /** The holder's lowest slot, if it acquired the key with a pool. */
  slot?: number;
}

/** One holder of a key, or a reservation of a key that has no holder. */
export interface Holder {
  /** The name in the holder's certificate, or else its address, as seen by the servers. */
  identity: string;
  /** The holder's address, if `identity` is the name in its certificate. */
  remoteAddress?: string;
  /** The name that the holder chose. It is not authenticated. */
  name: string;
  /** The time since the grant, or null if unknown. */
  heldFor: number | null;
  /** The time left on the holder's lease; Infinity for a reservation. */
  remaining: number;
  /** The smallest limit among all holders of the key. */
  limit: number;
  /** The holder's slots in a pool. */
  slots: number[];
  /** The items for `slots`. Empty if the server does not know them. */
  items: string[];
  /** The reason, if this is a reservation. `identity` is then the operator's. */
  reservation: string | null;
}

export interface KeyState {
  /** The holder at the requested index, or null if there is none. */
  holder: Holder | null;
  /** The number of holders of the key. */
  holders: number;
  /** The number of waiters for the key. */
  waiters: number;
}

/**
 * An acquired lock. If it is dropped without a release, it is still renewed, because its work may still be running. The
 * client warns its `logger` once the garbage collector has found the lock, which can take a long time in an idle process.
 * Without a logger, the client uses `console.warn`, but not before the lock's first automatic renewal, which is due after
 * 10 s with the default lease.
 *
 * To hold a lock for the life of the process without that warning, keep a reference to it. A top-level `const lock` that
 * no function uses does not count as a reference, so assign the lock to a property of `globalThis`.
 */
export interface Lock {
  readonly key: string;
  /** The fencing token, which is greater than every earlier token. Pass it to the resource that the lock protects. */
  readonly token: bigint;
  /** The numbers, from 0 and ascending, that no other holder of the pool has. Empty if the lock was adopted or has no pool. */
  readonly slots: readonly number[];
  /** The pool's items for `slots`. Empty unless the pool is an array. */
  readonly items: readonly string[];
  /** The first of `slots`. */
  readonly slot: number | undefined;
  /** The first of `items`. */
  readonly item: string | undefined;
  /**
   * Aborted with a {@link LostError} when the lock is lost. Inside `using`, it is also aborted when the caller's signal
   * is.
   */
  readonly signal: AbortSignal;
  /**
   * Whether the lock is still held. It is computed from the clock and the confirmed renewals, so it is accurate even while
   * the event loop is blocked. Once false, it stays false.
   */
  readonly held: boolean;
  /** How long the lock can be relied on without another renewal. */
  readonly remaining: number;
  /** Throws a {@link LostError} unless the lock is held. Does not contact a server. Safe to destructure. */
  readonly check: () => void;
  /**
   * Restarts the lease. If `lease` is given, it also applies to later renewals. Rejects with an {@link UnknownError} if
   * an unanswered, shorter renewal may still override this one; in that case the lock is still held.
   */
  renew(options?: { lease?: number | undefined }): Promise<void>;
  /**
   * Releases the lock. Resolves to true, or to false if the lock was detached. Rejects with a {@link LostError} if the
   * lock was lost, so that the work may have been unprotected. If no server answers within 5 s, the call rejects too, and
   * the release continues in the background. Safe to call again.
   */
  release(): Promise<boolean>;
  /**
   * Stops renewing without releasing, and resolves to the token so that another process can adopt the lock. Rejects
   * with an {@link UnknownError}, and keeps the lock, if an unanswered renewal may still shorten the next holder's
   * lease.
   */
  detach(): Promise<bigint>;
  /** Returns a snapshot, with the token as a string. */
  toJSON(): {
    key: string; token: string; slot?: number; item?: string; slots?: readonly number[]; items?: readonly string[];
    held: boolean; remaining: number;
  };
  /** Releases the lock. Rejects only if the lock was lost, with a {@link LostError}. */
  [Symbol.asyncDispose](): Promise<void>;
}

export type Work<T> = (lock: Lock) => T | PromiseLike<T>;

export interface ScheduleOptions {
  /** No two runs are due closer together than this. It is whole seconds, from 1000 ms to 366 days. */
  oncePer: number;
  /**
   * Repeats the job's whole schedule, as `'[DAYS] TIMES ZONE'`. A call belongs to the latest due time. Examples:
   *
   * - `'02:00 UTC'`. If `oncePer` is below a day, a single time repeats at that period around the clock.
   * - `'Mon-Fri 09:00,17:30 Europe/Paris'`, or `'Mon-Fri 09:00-17:45 UTC'`, whose range repeats every `oncePer`.
   * - `'1st 02:00 UTC'`, `'last 23:55 UTC'`, `'Jan,Jul 1st 06:00 UTC'`, or `'1st-7th Mon 02:00 UTC'` for the first Monday.
   *
   * An interval timer has no due times, and passes `'any'`. A call then skips if a run began within three quarters of `oncePer`.
   */
  at: string;
  /**
   * How late the next run may begin before the servers report the job as overdue, from 1000 ms to 366 days; or `'never'` for a
   * job without a regular schedule. Default: two hours. Servers below feature level 8 report no job as overdue.
   */
  overdueAfter?: number | 'never' | undefined;
  /**
   * Waits for another replica's run to end, and repeats it if it fails or its process dies. The job must be safe to repeat.
   * Default: false.
   */
  takeOver?: boolean | undefined;
  /**
   * How long to wait for a turn, through outages too; at most a day. Default: half of `oncePer`, and at most an hour. With
   * `takeOver`, the default is three quarters of `oncePer` once the run has begun.
   */
  wait?: number | undefined;
  /** See {@link AdoptOptions.lease}. The lock is always renewed. */
  lease?: number | undefined;
  /** See {@link AdoptOptions.maxHold}. A job that outlasts it is lost, and may overlap with the next one. */
  maxHold?: number | undefined;
  /** Ends the wait, or aborts the lock's signal. The call rejects with its reason, even if the job then returns. */
  signal?: AbortSignal | undefined;
}

/** One run of a scheduled job. */
export interface Run {
  /** When the run was due, or with `at: 'any'` when its first call began. All attempts share it. */
  readonly launched: Date;
  /** The number of this attempt, from 1. */
  readonly attempt: number;
}

/** The job must not release or detach its lock, because its run would then count as lost. */
export type Job<T> = (lock: Lock, run: Run) => T | PromiseLike<T>;

/** The locks on several keys. Its members are those of a {@link Lock}, and the loss of one key is the loss of the set. */
export interface LockSet extends Pick<Lock, 'signal' | 'held' | 'remaining' | 'check' | 'renew' | 'release'> {
  /** The fencing token of each key, in the order in which the keys were acquired. */
  readonly tokens: ReadonlyMap<string, bigint>;
  /** Returns a snapshot, with the tokens as strings. */
  toJSON(): { tokens: Record<string, string>; held: boolean; remaining: number };
  /** Releases all keys. Rejects only if the set was lost, with a {@link LostError}. */
  [Symbol.asyncDispose](): Promise<void>;
}

export interface ElectionOptions {
  /** How long a leader that has crashed stays elected, from 1000 ms to the servers' `max_lease`. Default: 30,000. */
  lease?: number | undefined;
  /** The longest term, like {@link AdoptOptions.maxHold}. Default: none. */
  maxHold?: number | undefined;
}

export interface SignalOptions {
  /** Ends the call, which then rejects with the signal's reason. */
  signal?: AbortSignal | undefined;
}

/**
 * One term as the leader. It is renewed automatically, but not while the event loop is blocked. It reports its loss like a
 * {@link Lock}.
 */
export interface Leadership extends Pick<Lock, 'key' | 'token' | 'signal' | 'held' | 'remaining' | 'check' | 'toJSON'> {
  /** Ends the term, like {@link Lock.release}. Safe to destructure. */
  readonly resign: () => Promise<boolean>;
  /** Resigns. Rejects only if the term was lost, with a {@link LostError}. */
  [Symbol.asyncDispose](): Promise<void>;
}

export type Lead<T> = (leadership: Leadership) => T | PromiseLike<T>;

/** The oldest holder of a key. Another client chose its name and value, so escape them before you display them. */
export interface Leader extends Pick<Holder, 'identity' | 'remoteAddress' | 'name'> {
  value: Uint8Array;
  /** The value, decoded as UTF-8. Invalid bytes become U+FFFD. */
  text: string;
}

export interface ElectionState {
  /** Null if the key is free. */
  leader: Leader | null;
  /** The number of holders, which exceeds 1 only for a semaphore or a read lock. */
  holders: number;
  /** Identifies the history that `revision` refers to. It changes when a cluster is restored or a single server restarts. */
  instance: bigint;
  /** Increases with each state of one instance. */
  revision: bigint;
  /** Whether the instance has changed or was rolled back since the previous state, so that the revisions are unrelated. */
  reset: boolean;
  /** Returns the fields, with `instance` and `revision` as strings and the leader's `value` in base64. */
  toJSON(): Record<string, unknown>;
}

/** It starts with the first `next()`. Only a pending `next()` keeps the process alive. */
export interface Observer extends AsyncIterableIterator<ElectionState> {
  next(): Promise<IteratorResult<ElectionState, undefined>>;
  /** Ends the observer and any pending `next()`. Leaving a `for await` loop calls it. */
  return(): Promise<IteratorResult<ElectionState, undefined>>;
  [Symbol.asyncIterator](): Observer;
  [Symbol.asyncDispose](): Promise<void>;
}

/** Leader election on one key, whose exclusive holder is the leader. */
export interface Election {
  readonly key: string;
  /**
   * Resolves once this client is elected. It retries through outages, and rejects only if it is aborted or with a
   * {@link DeniedError}, {@link TlsError}, {@link InvalidError} or {@link ClosedError}.
   */
  campaign(value: Value, options?: SignalOptions): Promise<Leadership>;
  /**
   * Campaigns, and calls `lead` for each term. The leadership's signal is aborted when the term is lost or the caller's
   * signal is aborted. After a loss, `run` waits for `lead` to settle, ignores its outcome, and campaigns again. Otherwise
   * it resigns and returns the result of `lead`, or rejects with its error or with the signal's reason.
   */
  run<T>(value: Value, options: SignalOptions | undefined, lead: Lead<T>): Promise<T>;
  run<T>(value: Value, lead: Lead<T>): Promise<T>;
  /** Returns the current state. The read is linearizable. */
  leader(options?: SignalOptions): Promise<ElectionState>;
  /**
   * Yields the current state, and then the latest state after each change of the key's holders. It may skip states, never
   * goes backward, and continues through outages. It fails like `campaign`, or with a {@link BusyError} if the server has
   * too many watches.
   */
  observe(options?: SignalOptions): Observer;
}

/**
 * A lock client. One is enough for a thread. It connects on first use, and does not keep an idle process alive, even with
 * a lock or a background release. An abandoned acquire does for 2 s. In an outage, so can a renewal or a connection attempt.
 */
export class Client {
  /** Throws an {@link InvalidError} if an option is invalid or a TLS file cannot be loaded. */
  constructor(options?: string | readonly string[] | ClientOptions);
  /**
   * Acquires the lock, runs `work`, and releases the lock once `work` has settled. Returns the result of `work`, but
   * rejects with a {@link LostError} if the lock was lost in the meantime, with any error of `work` as its `cause`.
   */
  using<T>(key: string, options: AcquireOptions | undefined, work: Work<T>): Promise<T>;
  using<T>(key: string, work: Work<T>): Promise<T>;
  /**
   * Runs a job that every replica schedules on only one of them, and records how it ends. It needs feature level 6. Give
   * each job one fixed key, because the servers have room for 4,096 records.
   *
   * Resolves to the job's result, or to undefined if this run has succeeded. Without `takeOver`, it also resolves to undefined
   * if another replica has begun this run, and still holds the key a lease later.
   *
   * Rejects with the job's own error, or with a {@link LostError} as `using` does. If the job cannot start, the call rejects
   * with an {@link UnfinishedError}, or with an error of `acquire`, such as a {@link HeldError} if an earlier run outlasts the
   * wait. From feature level 8, it rejects with an {@link InvalidError} if it would repeat the run of a replica whose time
   * zone or tz data differ.
   *
   * It warns of a skip that does not look like another replica's run of the same tick, of a daily or rarer run that starts
   * later than both half of `oncePer` and `overdueAfter`, of an earlier run that was lost, and of a result that it could not
   * record. In an outage, it tries to record a success for the wait, the lease or 60 s, whichever is longest, but for only
   * 2 s after an abort or `close`.
   */
  scheduled<T>(key: string, options: ScheduleOptions, job: Job<T>): Promise<T | undefined>;
  /** Acquires the lock on `key`, which must be 1 to 1024 bytes of UTF-8 without a line feed. */
  acquire(key: string, options?: AcquireOptions): Promise<Lock>;
  /** Like `acquire`, but resolves to null instead of rejecting with a {@link HeldError}. Other errors still reject. */
  tryAcquire(key: string, options?: AcquireOptions): Promise<Lock | null>;
  /**
   * Acquires 1 to 64 keys, in an order that cannot deadlock with other callers of this method. `wait` covers them all. On
   * failure it releases the keys that it has acquired, and the error's `key` names the one that failed.
   */
  lockAll(keys: Iterable<string> & object, options?: LockAllOptions): Promise<LockSet>;
  /** Returns the election on `key`, without contacting a server. Throws an {@link InvalidError} for a bad argument. */
  election(key: string, options?: ElectionOptions): Election;
  /**
   * Takes over a lock that was acquired elsewhere, by renewing it. Rejects with a {@link LostError} if the token does
   * not hold the key. Only one client may renew a lock, so the first holder must have awaited {@link Lock.detach}.
   */
  adopt(key: string, token: bigint | string, options?: AdoptOptions): Promise<Lock>;
  /** Releases a lock that was acquired elsewhere. Resolves to false if the token does not hold the key. */
  release(key: string, token: bigint | string): Promise<boolean>;
  /**
   * Asks the cluster whether the token holds the key, and changes nothing. Resolves to null if it does not, and rejects on
   * any failure. The lock may end right after the check, so prefer fencing where the resource allows it.
   */
  check(key: string, token: bigint | string): Promise<TokenCheck | null>;
  /** Returns the state of a key and one of its holders. `index` selects the holder; 0 is the oldest. */
  who(key: string, index?: number): Promise<KeyState>;
  /** Resolves when a ready server has responded. */
  ping(): Promise<void>;
  /**
   * Aborts pending acquires and observers, and waits up to 2 s for pending releases and results of jobs. Locks that are
   * still held are reported as lost, but not released. Their own release still works, and frees the key. All other calls
   * fail, including `release(key, token)`.
   */
  close(): Promise<void>;
  /** Returns the configuration, without credentials. */
  toJSON(): { endpoints: string[]; name: string };
  [Symbol.asyncDispose](): Promise<void>;
}

export type ErrorCode =
  | 'LOQUET_HELD' | 'LOQUET_BUSY' | 'LOQUET_UNAVAILABLE' | 'LOQUET_UNKNOWN' | 'LOQUET_LOST'
  | 'LOQUET_DENIED' | 'LOQUET_TLS' | 'LOQUET_INVALID' | 'LOQUET_POOL_MISMATCH' | 'LOQUET_UNFINISHED' | 'LOQUET_CLOSED';

export class LoquetError extends Error {
  constructor(message: string, details?: { key?: string; cause?: unknown });
  /** Identifies the kind of error. Codes are stable across releases; messages are not. */
  readonly code: ErrorCode;
  readonly key: string | undefined;
  /** Returns the name, the message and all fields except `cause`. */
  toJSON(): { name: string; message: string; code: ErrorCode };
}

/** The lock was not acquired because others held the key for the whole wait. */
export class HeldError extends LoquetError {
  constructor(message: string, details?: {
    key?: string; holder?: Holder | Omit<Holder, 'slots' | 'items' | 'reservation'> | null;
  });
  readonly code: 'LOQUET_HELD';
  /** The current holder, or null if the server did not report it. */
  readonly holder: Holder | null;
}

/** The lock can no longer be relied on. */
export class LostError extends LoquetError {
  constructor(message: string, details?: { key?: string; cause?: unknown; certain?: boolean });
  readonly code: 'LOQUET_LOST';
  /** True if a server confirmed the loss; false if the lease merely could not be renewed. */
  readonly certain: boolean;
}

/** The lock was not acquired because the server has reached a resource limit. */
export class BusyError extends LoquetError { readonly code: 'LOQUET_BUSY'; }
/** The request was not executed because no server was reachable and had a leader. */
export class UnavailableError extends LoquetError { readonly code: 'LOQUET_UNAVAILABLE'; }
/**
 * The request was sent, but no response arrived in time. After an acquire, do not start the work. It is safe to try
 * again. The client abandons the attempt in the background, so that it does not block the key.
 */
export class UnknownError extends LoquetError { readonly code: 'LOQUET_UNKNOWN'; }
/** The request was not executed because the client's certificate lacks the required permission. */
export class DeniedError extends LoquetError { readonly code: 'LOQUET_DENIED'; }
/** TLS failed with every server: a certificate was rejected, or only one side uses TLS. Nothing was executed. */
export class TlsError extends LoquetError { readonly code: 'LOQUET_TLS'; }
/** The request was not executed: an argument is invalid, or the servers do not allow or support it. */
export class InvalidError extends LoquetError { readonly code: 'LOQUET_INVALID'; }
/** The lock was not acquired because its pool does not agree with that of a holder, waiter or reserved item. */
export class PoolMismatchError extends LoquetError { readonly code: 'LOQUET_POOL_MISMATCH'; }
/** The job was not started: this run has failed or was lost and `takeOver` is off, or a later run has begun. */
export class UnfinishedError extends LoquetError { readonly code: 'LOQUET_UNFINISHED'; }
/** The client was closed. */
export class ClosedError extends LoquetError { readonly code: 'LOQUET_CLOSED'; }
