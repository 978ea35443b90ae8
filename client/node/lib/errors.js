// The public error classes. They are documented in index.d.ts.
'use strict';

/** @import * as api from '../index' */

/** @type {Map<unknown, symbol>} The property that marks each class's errors, in every copy of this package. */
const brands = new Map();

class LoquetError extends Error {
  /** @type {api.ErrorCode} */ code = 'LOQUET_UNKNOWN';

  /** @param {string} message @param {{key?: string, cause?: unknown}} [details] */
  constructor(message, { key, cause } = {}) {
    super(printable(message), cause === undefined ? undefined : { cause });
    this.key = key;
  }

  /**
   * Lets `instanceof` recognize the errors of another copy, since a bundler may load this package more than once.
   * @param {unknown} value
   */
  static [Symbol.hasInstance](value) {
    const brand = brands.get(this);
    if (!brand || Object(value) !== value) return super[Symbol.hasInstance](value);
    return brand in Object(Object.getPrototypeOf(value));
  }

  /** Adds the name and the message, which JSON.stringify omits for an Error. */
  toJSON() {
    return { .../** @type {{code: api.ErrorCode}} */ (this), name: this.name, message: this.message };
  }
}

class BusyError extends LoquetError { code = /** @type {const} */ ('LOQUET_BUSY'); }
class UnavailableError extends LoquetError { code = /** @type {const} */ ('LOQUET_UNAVAILABLE'); }
class UnknownError extends LoquetError { code = /** @type {const} */ ('LOQUET_UNKNOWN'); }
class DeniedError extends LoquetError { code = /** @type {const} */ ('LOQUET_DENIED'); }
class TlsError extends LoquetError { code = /** @type {const} */ ('LOQUET_TLS'); }
class InvalidError extends LoquetError { code = /** @type {const} */ ('LOQUET_INVALID'); }
class PoolMismatchError extends LoquetError { code = /** @type {const} */ ('LOQUET_POOL_MISMATCH'); }
class UnfinishedError extends LoquetError { code = /** @type {const} */ ('LOQUET_UNFINISHED'); }
class ClosedError extends LoquetError { code = /** @type {const} */ ('LOQUET_CLOSED'); }

class HeldError extends LoquetError {
  code = /** @type {const} */ ('LOQUET_HELD');

  /** @param {string} message @param {ConstructorParameters<typeof api.HeldError>[1]} [details] */
  constructor(message, details = {}) {
    super(message, details);
    this.holder = /** @type {api.Holder | null} */ (details.holder ?? null);
  }
}

class LostError extends LoquetError {
  code = /** @type {const} */ ('LOQUET_LOST');

  /** @param {string} message @param {{key?: string, cause?: unknown, certain?: boolean}} [details] */
  constructor(message, details = {}) {
    super(message, details);
    this.certain = details.certain ?? false;
  }
}

/**
 * Escapes control characters, because keys, names and server messages end up in terminals and logs.
 * @param {string} text
 */
function printable(text) {
  return String(text).replace(/[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

module.exports = {
  LoquetError, HeldError, BusyError, UnavailableError, UnknownError, LostError, DeniedError, TlsError, InvalidError,
  PoolMismatchError, UnfinishedError, ClosedError, printable,
};

// Set the names explicitly, because a minifier renames the classes.
for (const [name, type] of Object.entries(module.exports)) {
  if (type === printable) continue;
  Object.defineProperty(type, 'name', { value: name });
  Object.defineProperty(type.prototype, 'name', { value: name, writable: true, configurable: true });
  const brand = Symbol.for(`loquet.${name}`);
  Object.defineProperty(type.prototype, brand, { value: true });
  brands.set(type, brand);
}
