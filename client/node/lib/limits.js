// All limits, each with its reason. They follow those of the C client.
'use strict';

module.exports = {
  // Of the protocol.
  TEXT_MAX: 1024,
  LIMIT_MAX: 65_535,
  INDEX_MAX: 999,
  LEASE_MIN_MS: 1000,
  DAY_MS: 86_400_000,

  /** For whatever does not wait: one attempt, a release, a renewal, a question (duty 7). */
  REQUEST_MS: 5000,
  /** For the answer to a cancel (duty 3). */
  MARGIN_MS: 1250,
  /** A request is not sent elsewhere sooner: one lost packet costs 200 ms and more. */
  RESPONSE_MIN_MS: 500,
  /** To learn who holds a lock that was refused. A live server needs a few ms. */
  HOLDER_QUERY_MS: 250,
  /** For what is still under way when the client is closed. */
  CLOSE_MS: 2000,

  /** To connect: enough for one lost SYN. */
  DIAL_MS: 2000,
  /** For a new connection's first answer, if there are other servers to try. */
  PROBE_MS: 1000,
  /** What a crowded server allows for a TLS handshake. Beginning anew would only lengthen its queue. */
  HANDSHAKE_MS: 10_000,
  /** A server that owes answers is pinged after this silence, and left if it stays silent. */
  PING_AFTER_MS: 2000,
  PING_TIMEOUT_MS: 5000,
  /** For a connection to prove that it is live, when connections lead to two cluster instances. */
  INSTANCE_CHECK_MS: 2000,
  /** A spare connection is closed after this time. */
  IDLE_MS: 10_000,
  /** After this time without a look at the sockets, they may have been closed unnoticed. */
  STALE_MS: 50,
  /** The pause after a round in which all servers failed doubles between these. */
  BACKOFF_MIN_MS: 20,
  BACKOFF_MAX_MS: 1000,
  /** The pause before a server that TLS failed with is dialled again, on average. */
  REFUSED_MS: 1000,
  /** Waits spread their handshakes over this time after a server was lost, so that renewals get ahead. */
  JITTER_MS: 250,

  /** Acquires that wait on one connection: if it must be closed for one, all become unknown. */
  WAITS_MAX: 8,
  /** Connections that are dialled at once: far fewer than a server's backlog. */
  DIALS_MAX: 16,
  /** Endpoints, and addresses of each. A cluster has at most nine members. */
  ENDPOINTS_MAX: 16,

  /** The part of a lease that counts: a time service may slow the clock of Node.js by a tenth. */
  LEASE_SHARE: 0.9,
  /** A longer lease is taken for a minute first, as a lost answer would block the key for all of it (duty 9). */
  LEASE_AT_ONCE_MS: 255_000,
  LEASE_FIRST_MS: 60_000,
  /** How long a holder may not notice that its lock was taken away. */
  RENEW_MAX_MS: 60_000,
  RENEW_RETRY_MAX_MS: 10_000,
  /** Timers stand still while the machine sleeps, so a lock looks at the clock this often. */
  WAKE_MS: 1000,
};
