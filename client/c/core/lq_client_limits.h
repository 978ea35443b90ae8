/* All limits of the client, each with its reason. Those of the wire are in lq_limits.h. */
#ifndef LQ_CLIENT_LIMITS_H
#define LQ_CLIENT_LIMITS_H

#include "lq_heap.h" /* LQ_NEVER */

/* Transport deadline of wait 0, release, renew and ping (protocol, duty 7). */
#define LQ_TRANSPORT_MS 5000

/* How long after the deadline we wait for the answer to C (protocol, duty 3). */
#define LQ_ANSWER_MARGIN_MS 1250

/* The same after the caller gave up: a person may be waiting, and a live server answers in
 * milliseconds. */
#define LQ_CANCEL_MARGIN_MS 500

/* Closing a client: remaining work, such as compensating releases, may take this long in all. Calls
 * end within their own margins, which are shorter. */
#define LQ_CLOSE_MS 2000

/* A compensating release may take this long once the client is being closed: the caller of close
 * waits for it. */
#define LQ_UNDO_MS 1250

/* A channel that waits for answers sends a ping after this much silence, and gives the server up
 * when no byte comes within the patience after it. So a frozen server is noticed in 7 s, while a
 * pause of a few seconds (a busy machine, a migration) does no harm. */
#define LQ_PING_AFTER_MS   2000
#define LQ_PING_TIMEOUT_MS 5000

/* How long a connection may take to prove that it is live, when connections lead to two cluster
 * instances: time for several lost packets, and well within LQ_TRANSPORT_MS. */
#define LQ_INSTANCE_CHECK_MS 2000

/* Acquires that wait on one connection. If one must be given up by closing the connection, the
 * others on it are lost, too. 1,000 waiting acquires need 125 connections. */
#define LQ_CHANNEL_WAITS 8

/* How long, and how many, idle connections for waiting acquires are kept: enough for a caller that
 * acquires again and again, too few to burden the server. */
#define LQ_CHANNEL_IDLE_MS  10000
#define LQ_CHANNEL_IDLE_MAX 2

/* Connections that are dialled at once to an address that works: far fewer than a server's backlog
 * of connections. */
#define LQ_CHANNEL_DIALS 16

/* Bytes that are made for one write: 15 of the largest frames, several hundred usual ones. */
#define LQ_CHANNEL_OUT_MAX 16384

/* Bytes read at a time: at least one of the largest frames. */
#define LQ_CHANNEL_IN_MAX 4096

/* How long connecting to an address may take: enough for one lost SYN, which the kernel repeats
 * after 1 s. */
#define LQ_DIAL_MS 2000

/* How long a new connection's first answer may take, if there are other addresses to try. A live
 * server answers a P in milliseconds. A lost packet is repeated after 200 ms, and again after 400
 * ms more: there is time for both. With wait 0, four frozen servers can be tried within
 * LQ_TRANSPORT_MS. */
#define LQ_PROBE_TIMEOUT_MS 1000

/* Unanswered releases and renewals go to another connection after a third of their time, but not
 * sooner than this: a lost packet costs 200 ms and more. */
#define LQ_RESPONSE_MIN_MS 500

/* Pause between rounds of trying all addresses: doubles from the first to the second. The first
 * suits a lease of one second. */
#define LQ_BACKOFF_MIN_MS 20
#define LQ_BACKOFF_MAX_MS 1000

/* Endpoints in one list, and addresses that they may have in all: a cluster has at most nine
 * members. */
#define LQ_ENDPOINTS_MAX 16
#define LQ_ADDRESSES_MAX 32

/* Longest host name (RFC 1035: 253), with room. */
#define LQ_HOST_MAX 255

/* Leases are shortened by this percentage: clock rates differ by at most 1 % each way. */
#define LQ_LEASE_MARGIN_PERCENT 2

/* Future times that we give to callers in CLOCK_BOOTTIME or to the kernel's timers are shortened by
 * this percentage. The system may let that clock run slower to correct it: by a twelfth with chrony
 * as Debian sets it up, by a tenth at most. */
#define LQ_SLEW_PERCENT 10

/* Unacknowledged bytes end a connection after 15 s; an idle one is probed after 5 s, twice. */
#define LQ_USER_TIMEOUT_MS      15000
#define LQ_KEEPALIVE_IDLE_S     5
#define LQ_KEEPALIVE_INTERVAL_S 5
#define LQ_KEEPALIVE_PROBES     2

/* The most reads in one turn: a server that sends without end must not delay the check of
 * deadlines. */
#define LQ_READS_PER_TURN 16

/* Bytes of a key that are shown in a message: enough to know it by. */
#define LQ_KEY_SHOWN_MAX 60

/* ---- TLS (lq_tls_policy.h). */

/* How long a handshake and the first answer may take: as long as servers allow. */
#define LQ_HANDSHAKE_MS 10000

/* A server that has done its part of a handshake is busy, not frozen: it has this long to judge ours
 * before another is tried. With wait 0 as much is left for that one. */
#define LQ_TLS_VERIFY_MS 2500

/* Pause before an address is dialled again where a certificate was refused, give or take a quarter. */
#define LQ_TLS_BACKOFF_MS 1000

/* Acquires that wait are dialled for up to this much later after a loss: time for a server to shake
 * hands with some hundred clients that have to renew. */
#define LQ_JITTER_MS 250

/* Bytes in a file of certificates: those of all public CAs together are about 220 kB. */
#define LQ_TLS_FILE_MAX (4 << 20)

/* ---- Long leases. */

/* The longest lease that is taken in one step. If the answer to an acquire is lost, the lock is
 * blocked until its lease ends. So for a longer lease LQ_LEASE_FIRST_MS are asked for at first, and
 * the rest once the grant is known. */
#define LQ_LEASE_AT_ONCE_MS 255000
#define LQ_LEASE_FIRST_MS   60000

/* How long a holder may not notice that its lock was taken away, and the pause after a renewal that
 * failed. */
#define LQ_RENEW_MAX_MS       60000
#define LQ_RENEW_RETRY_MAX_MS 10000

/* Which servers are too old for S, L and W is forgotten after this time: they may have been upgraded. */
#define LQ_OLD_SERVER_TTL_MS 60000

/* How long a refused acquire may take to learn who holds the lock. A live server answers in
 * milliseconds; the caller waits for it only if it wants to know. */
#define LQ_WHO_MS 250

/* ---- Work under a lease (lq_renewal_plan.h). */

/* KILL comes a tenth of the lease before its conservative end, within these bounds: time for a busy
 * machine to schedule us, and for the kernel to end the processes. */
#define LQ_KILL_MARGIN_MIN_MS 100
#define LQ_KILL_MARGIN_MAX_MS 1000

/* TERM comes a fifth of the lease before KILL, within these bounds. */
#define LQ_GRACE_MIN_MS 200
#define LQ_GRACE_MAX_MS 10000

#endif
