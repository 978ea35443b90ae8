// Describes why a request got no response or was not executed, and whether it may be retried. Performs no I/O.
'use strict';

const {
  BusyError, ClosedError, DeniedError, InvalidError, PoolMismatchError, TlsError, UnavailableError,
} = require('./errors');
const { ACQUIRES, ErrorCode, Op, READS, Reason, levelFor } = require('./wire');

/**
 * @typedef {object} Failure
 * @property {typeof import('./errors').LoquetError} type the error class, if the request was definitely not executed
 * @property {string} text
 * @property {'again' | 'elsewhere' | 'never'} retry retry until the deadline, once per server, or not at all
 * @property {boolean} [leaderless] the server is reachable, but not ready
 * @property {boolean} [quarantined] the cluster accepts only releases
 * @property {boolean} [denied] the handshake has failed, and will until the client or the server is set up differently
 * @property {boolean} [overQuota] the server allows this identity no further connection
 * @property {boolean} [noDescriptor] this process cannot open another socket
 * @property {boolean} [silent] a timeout, which a stall of this process can cause too
 * @property {boolean} [superseded] another attempt of the claim may hold the key, so the outcome is unknown
 * @property {unknown} [cause]
 */

/** @type {Failure} */
const CLOSED = { type: ClosedError, retry: 'never', text: 'the client was closed' };

/** @type {(text: string, cause?: unknown) => Failure} */
const unreachable = (text, cause) => ({ type: UnavailableError, retry: 'again', text, cause });

/** @type {(text: string, cause?: unknown) => Failure} */
const insecure = (text, cause) => ({ type: TlsError, retry: 'again', text, cause, denied: true });

/** @type {(text: string) => Failure} */
const refused = (text) => ({ type: UnavailableError, retry: 'elsewhere', text });

/** @type {(type: Failure['type'], text: string) => Failure} */
const final = (type, text) => ({ type, retry: 'never', text });

/** @type {(server: string) => Failure} */
const timedOut = (server) => ({ ...unreachable(`${server} did not respond in time`), silent: true });

/** @param {string} host @param {NodeJS.ErrnoException | null} [error] undefined while the lookup is in progress */
function unresolved(host, error) {
  let problem = ` (${error?.code ?? error?.message})`;
  if (error === undefined) problem = ': the DNS lookup timed out';
  else if (error?.code === 'EAI_AGAIN') problem = ': the DNS lookup timed out, or the name server failed (EAI_AGAIN)';
  return unreachable(`cannot resolve host '${host}'${problem}`, error);
}

/** @type {(server: string) => Failure} */
const noLeader = (server) => ({ ...unreachable(`${server} has no leader`), leaderless: true });

/** @type {(server: string) => Failure} */
const stopping = (server) => ({ ...unreachable(`${server} is stopping`), leaderless: true });

/** @type {(server: string) => Failure} */
const quarantine = (server) => ({
  ...unreachable(`the cluster at ${server} is in quarantine: `
    + 'locks granted before its restore or restart may still be held'),
  leaderless: true,
  quarantined: true,
});

/** @type {(server: string) => Failure} */
const overQuota = (server) => ({
  ...unreachable(`${server} closed the connection: `
    + "this client's identity has reached its connection quota (connection_quota)"),
  overQuota: true,
});

/** @type {(server: string) => Failure} */
const singleServer = (server) => ({
  type: InvalidError,
  retry: 'again',
  denied: true,
  text: `${server} is a single server, which shares no locks with the other endpoints: `
    + 'list only one server, or only the nodes of one cluster',
});

/** @type {Map<number, string>} A FAILED acquire with one of these reasons means BUSY, and names the limit. */
const LIMITS = new Map([
  [Reason.LOCK_QUOTA, "this client's identity has reached its lock quota (lock_quota)"],
  [Reason.MAX_KEYS, 'the server has reached its limit on keys (max_keys)'],
  [Reason.MAX_WAITERS_PER_KEY, 'the key has reached its limit on waiters (max_waiters_per_key)'],
  [Reason.MAX_WAITERS, 'the server has reached its limit on waiters (max_waiters)'],
  [Reason.MAX_STATE_BYTES, 'the server has reached its limit on memory (max_state_bytes)'],
  [Reason.MAX_REQUESTS, 'the connection has reached its limit on pending requests (max_requests)'],
]);

/** @type {Failure} for an acquire, check or run withheld because of conflicting instance IDs; see instance-conflict.js */
const INSTANCE_CONFLICT = unreachable('connected to two different cluster instances');

/** @type {(server: string) => Failure} */
const otherInstance = (server) => final(InvalidError, `${server} belongs to another cluster instance`);

/** @type {(server: string, op: string) => Failure} */
const tooOld = (server, op) => final(InvalidError,
  `${server} is below feature level ${levelFor(op)}: upgrade all servers, then run 'loquet cluster raise'`);

/** @type {(server: string) => Failure} for a handshake without INFO, which says nothing about the other servers */
const noInfo = (server) => ({ ...tooOld(server, Op.PING), retry: 'again', denied: true });

/** @type {Failure} */
const NEEDS_LIST = unreachable("the server asked for the pool's list, but no time was left to send it");

/** @param {string} text from another client or a server. Makes it safe to show in a terminal or log. */
const printable = (text) => text.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, '?');

/** @param {string} difference the text of a MISMATCH */
const poolMismatch = (difference = '') => final(PoolMismatchError,
  `pool mismatch: other clients of this key use a different list of items${difference
    ? `, and the order counts: ${printable(difference)}` : ' or a different size; the order of the items counts'}`);

/**
 * @param {number} reason the reason in a FAILED frame
 * @param {import('./wire').Frame} request
 * @param {string} server
 * @param {string} identity the name in the client's certificate
 */
function ofReason(reason, { op, text }, server, identity) {
  const isRead = READS.has(op);
  const isAttempt = ACQUIRES.has(op);
  if (isAttempt && reason === Reason.SUPERSEDED) {
    return { ...unreachable(`${server} reports that the attempt was superseded`), superseded: true };
  }
  if (isAttempt && reason === Reason.SILENT) {
    return unreachable(`${server} ended the wait, because this client was silent for too long`);
  }
  if (isAttempt && reason === Reason.OTHER_POOL) return poolMismatch();
  if (op === Op.POOL && reason === Reason.NEEDS_LIST) return NEEDS_LIST;
  if (op === Op.CHECK && reason === Reason.RANGE) return final(InvalidError, `${server} does not accept this token`);
  switch (reason) {
    case Reason.NO_RIGHT: return final(DeniedError,
      `${identity} lacks the right '${isRead ? 'see' : 'lock'}' on '${text}'`);
    case Reason.RANGE: return final(InvalidError,
      op === Op.WATCH ? `${server} does not allow this kind of watch`
        : `${server} does not allow a lease this long: max_lease, which also limits keepAtLeast, is 1 h `
          + 'unless changed. Ask for less, or raise it on every node with loquetd --max-lease');
    case Reason.LEVEL: return tooOld(server, op);
    case Reason.NO_LEADER: return noLeader(server);
    case Reason.STOPPING: return stopping(server);
    case Reason.QUARANTINE: return isRead || op === Op.CHECK ? refused(quarantine(server).text) : quarantine(server);
    case Reason.MAX_WATCHES: return final(BusyError, `${server} has reached its limit on watches `
      + '(max_watches, max_watches_per_connection, lock_quota or max_state_bytes)');
    default: return refused(`${server} refused the request (reason ${reason})`);
  }
}

/** @param {{code: number, text: string}} notification an ERROR frame @param {string} server */
function ofError({ code, text }, server) {
  switch (code) {
    case ErrorCode.STOPPING: return stopping(server);
    case ErrorCode.NO_LEADER: return noLeader(server);
    case ErrorCode.NEEDS_TLS: return insecure(`${server} requires TLS: set the tls option, LOQUET_TLS_CA or LOQUET_TLS=1`);
    case ErrorCode.CERTIFICATE: return unreachable(`${server} no longer accepts the certificate of this connection`);
    case ErrorCode.CONNECTION_QUOTA: return overQuota(server);
    case ErrorCode.SINGLE_SERVER: return singleServer(server);
    default: return refused(`${server} closed the connection with error ${code}: ${text}`);
  }
}

/** @type {[RegExp, string][]} matched against OpenSSL's messages, because error codes vary between Node.js versions */
const ALERTS = [
  [/alert certificate expired/, 'rejected the client certificate: it has expired'],
  [/alert certificate revoked/, 'rejected the client certificate: it is revoked'],
  [/alert bad certificate/, 'rejected the client certificate: it is not valid yet, has no name, or is malformed'],
  [/alert (unknown ca|decrypt error)/, 'rejected the client certificate: it is not signed by a CA that the server trusts'],
  [/alert unsupported certificate/,
    'rejected the client certificate: it lacks the key usage clientAuth, or this is a peer port'],
  [/alert certificate unknown/, 'rejected the client certificate: it violates its CA\'s constraints; ' +
    'if its only name is a plain CN, the server needs trust_plain_cn'],
  [/alert certificate required/, 'requires a client certificate: set tls.cert and tls.key, or LOQUET_TLS_CERT and _KEY'],
  [/alert (handshake failure|protocol version)/, 'rejected the TLS handshake'],
  [/wrong version number|packet length too long/, 'does not use TLS'],
];

/** @param {NodeJS.ErrnoException} error a socket error @param {string} server */
function ofSocket(error, server) {
  const alert = ALERTS.find(([pattern]) => pattern.test(error.message));
  if (alert) return insecure(`${server} ${alert[1]}`, error);
  if (error.code === 'EMFILE' || error.code === 'ENFILE') {
    const text = `cannot connect to ${server}: too many open files (${error.code})`;
    return { ...unreachable(text, error), noDescriptor: true };
  }
  const what = error.syscall === 'connect' ? 'cannot connect to' : 'lost the connection to';
  return unreachable(`${what} ${server} (${error.code ?? error.message})`, error);
}

/** @param {number} ms the total length of the stalls */
const blocked = (ms) => `this process was blocked for ${(ms / 1000).toFixed(1)} s`;

module.exports = {
  CLOSED, INSTANCE_CONFLICT, LIMITS, NEEDS_LIST, unreachable, insecure, timedOut, unresolved, noLeader, tooOld,
  noInfo, otherInstance, poolMismatch, printable, ofReason, ofError, ofSocket, blocked,
};
