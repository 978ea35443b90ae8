// All times are milliseconds.

declare global {
  // For projects whose `lib` does not have it yet.
  interface SymbolConstructor {
    readonly asyncDispose: unique symbol;
  }
}

/** Each is the path of a PEM file, which is read again for new connections, or the PEM itself. */
export interface TlsOptions {
  /** The client's certificate. Default: `LOQUET_TLS_CERT`. */
  cert?: string | URL | Uint8Array | undefined;
  /** Its private key. Default: `LOQUET_TLS_KEY`. */
  key?: string | URL | Uint8Array | undefined;
  /** Who signed the servers' certificates. Default: `LOQUET_TLS_CA`, else the CAs that Node.js trusts. */
  ca?: string | URL | Uint8Array | undefined;
}

export interface ClientOptions {
  /** `HOST[:PORT]`, at most 16, with commas or as an array. Default: `LOQUET_ENDPOINTS`, else `127.0.0.1:7311`. */
  endpoints?: string | readonly string[] | undefined;
  /** Told to those who find a lock held; `''` says nothing. Default: `LOQUET_NAME`, else `HOST/PID SCRIPT`. */
  name?: string | undefined;
  /** Default: on if `LOQUET_TLS_CA` or `LOQUET_TLS_CERT` is set. With TLS there is no falling back to plain TCP. */
  tls?: boolean | TlsOptions | undefined;
}

export interface AdoptOptions {
  /** How long the lock outlives a holder that died: 1000 ms to what the servers allow. Default: 30,000. */
  lease?: number | undefined;
  /** Whether the lease is renewed in the background. Default: true. */
  renew?: boolean | undefined;
}

export interface AcquireOptions extends AdoptOptions {
  /** How many ms to wait for the lock, connecting included; up to a day. Default: 0, one attempt. */
  wait?: number | undefined;
  /** How many may hold the key at once, up to 65,535. Default: 1. */
  limit?: number | undefined;
  /** As a reader: beside other readers, and never beside a plain holder. Not together with `limit`. */
  shared?: boolean | undefined;
  /** Ends the wait: the call rejects with the signal's reason, and a grant that crosses this is released. */
  signal?: AbortSignal | undefined;
}

export interface Holder {
  /** What the servers know: the name in its certificate, or its address. */
  identity: string;
  /** What it calls itself, which proves nothing. */
  name: string;
  /** The ms since its grant, if known. */
  heldFor: number | null;
  /** The ms that are left of its lease. */
  remaining: number;
  /** The smallest limit among all holders of the key. */
  limit: number;
}

export interface KeyState {
  /** The one that was asked for; null if there is none. */
  holder: Holder | null;
  /** How many hold the key. */
  holders: number;
  /** How many wait for the key. */
  waiters: number;
}

export interface Lock {
  readonly key: string;
  /** The fencing token: greater than all earlier ones. Pass it to whatever the lock guards. */
  readonly token: bigint;
  /** Aborted with a {@link LostError} when the lock is lost, and in `using` with the caller's signal. */
  readonly signal: AbortSignal;
  /** By the clock, so it is right after a blocked event loop too. Once false, it stays so. */
  readonly held: boolean;
  /** For how many ms the lock counts as held without another renewal. */
  readonly remaining: number;
  /** Throws a {@link LostError} unless the lock is held. Asks no server. May be destructured. */
  readonly check: () => void;
  /**
   * Lets the lease count anew. A `lease` that is given also holds for later renewals. Rejects with an
   * {@link UnknownError} if an unanswered, shorter renewal may still override this one; the lock is still held then.
   */
  renew(options?: { lease?: number | undefined }): Promise<void>;
  /** Resolves to false if the lock was lost or detached. Renewal ends even if this rejects. Safe to repeat. */
  release(): Promise<boolean>;
  /**
   * Ends renewal without a release, and resolves to the token, for another process to adopt. Rejects with an
   * {@link UnknownError}, and keeps the lock, if an unanswered renewal may still shorten the next holder's lease.
   */
  detach(): Promise<bigint>;
  /** Releases. Rejects with a {@link LostError} if the lock was lost, and for no other reason. */
  [Symbol.asyncDispose](): Promise<void>;
}

export type Work<T> = (lock: Lock) => T | PromiseLike<T>;

/** One is enough for a process. It connects on first use, and does not keep an idle process alive. */
export class Client {
  /** Throws an {@link InvalidError} for wrong options and unusable TLS files. */
  constructor(options?: string | readonly string[] | ClientOptions);
  /**
   * Acquires, runs the work, and releases when that has settled. Settles as the work does, unless the lock
   * was lost meanwhile: then it rejects with a {@link LostError}.
   */
  using<T>(key: string, options: AcquireOptions | undefined, work: Work<T>): Promise<T>;
  using<T>(key: string, work: Work<T>): Promise<T>;
  /** Resolves to a lock, or rejects. A key is 1 to 1024 bytes of UTF-8 without a line feed. */
  acquire(key: string, options?: AcquireOptions): Promise<Lock>;
  /** Resolves to null where `acquire` rejects with a {@link HeldError}. All other errors stay errors. */
  tryAcquire(key: string, options?: AcquireOptions): Promise<Lock | null>;
  /** Takes over a token from elsewhere by renewing it. A {@link LostError} says that it does not hold the key. */
  adopt(key: string, token: bigint | string, options?: AdoptOptions): Promise<Lock>;
  /** Releases a token from elsewhere. Resolves to false if it did not hold the key, or no longer. */
  release(key: string, token: bigint | string): Promise<boolean>;
  /** Who holds a key. `index` counts several holders from 0, the longest-standing first. */
  who(key: string, index?: number): Promise<KeyState>;
  /** Resolves when a server that can decide has answered. */
  ping(): Promise<void>;
  /**
   * Ends waits, and gives releases that are under way 2 s. Locks that are still held are lost to their work,
   * and stay taken until their leases end: release them first.
   */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

export type ErrorCode =
  | 'LOQUET_HELD' | 'LOQUET_BUSY' | 'LOQUET_UNAVAILABLE' | 'LOQUET_UNKNOWN' | 'LOQUET_LOST'
  | 'LOQUET_DENIED' | 'LOQUET_TLS' | 'LOQUET_INVALID' | 'LOQUET_CLOSED';

export class LoquetError extends Error {
  constructor(message: string, details?: { key?: string; cause?: unknown });
  /** Stable, unlike the message. */
  readonly code: ErrorCode;
  readonly key: string | undefined;
}

/** Not acquired: another held the key for the whole wait. */
export class HeldError extends LoquetError {
  constructor(message: string, details?: { key?: string; holder?: Holder | null });
  readonly code: 'LOQUET_HELD';
  /** Null if the server did not tell. */
  readonly holder: Holder | null;
}

/** The lock can no longer be relied on. */
export class LostError extends LoquetError {
  constructor(message: string, details?: { key?: string; cause?: unknown; certain?: boolean });
  readonly code: 'LOQUET_LOST';
  /** False if no server said so, but the lease could not be renewed. */
  readonly certain: boolean;
}

/** Not acquired: the server is at one of its limits. */
export class BusyError extends LoquetError { readonly code: 'LOQUET_BUSY'; }
/** Not done: no server could be reached, or none had a leader. */
export class UnavailableError extends LoquetError { readonly code: 'LOQUET_UNAVAILABLE'; }
/** It was sent, and the answer was lost or late. After an acquire, do not work; trying again is fine. */
export class UnknownError extends LoquetError { readonly code: 'LOQUET_UNKNOWN'; }
/** Not done: the client's certificate lacks the right. */
export class DeniedError extends LoquetError { readonly code: 'LOQUET_DENIED'; }
/** Not done: with every server, one side refused the other's certificate, or only one side speaks TLS. */
export class TlsError extends LoquetError { readonly code: 'LOQUET_TLS'; }
/** Not done: an argument is wrong, or asks for what these servers do not allow. */
export class InvalidError extends LoquetError { readonly code: 'LOQUET_INVALID'; }
/** The client was closed. */
export class ClosedError extends LoquetError { readonly code: 'LOQUET_CLOSED'; }
