/* All limits, each with its reason. Caps that an operator may change are defaults here and options
 * of loquetd. */
#ifndef LQ_LIMITS_H
#define LQ_LIMITS_H

/* ---- The wire (docs/protocol.md); part of the protocol, not configurable. */

/* Longest key in bytes: room for any path or URL people name locks by, small enough to copy without
 * a thought. */
#define LQ_KEY_MAX 1024

/* Longest name of a client in bytes, as locks carry it: an address, a blank, and what the client says
 * of itself. What is longer is cut. */
#define LQ_NAME_MAX 200

/* Largest header of any frame: the answer W. */
#define LQ_HEADER_MAX 24

/* Largest frame of either direction: the answer W with its name, whose length is one byte, and key. */
#define LQ_FRAME_MAX (LQ_HEADER_MAX + 255 + LQ_KEY_MAX + 1)

/* `wait` and `lease` of A and K are one byte on the wire, in seconds. */
#define LQ_SECONDS_MAX 255

/* Those of S and L are milliseconds: up to a day, which is what a nightly job may take. */
#define LQ_WAIT_MAX_MS  86400000
#define LQ_LEASE_MIN_MS 1000
#define LQ_LEASE_MAX_MS 86400000

/* Holders that W can ask for by their place, the longest-standing first. */
#define LQ_HOLDER_INDEX_MAX 999

/* ---- Caps of the lock table (docs/protocol.md, "Caps"). */

/* Keys registered at once. */
#define LQ_KEYS_DEFAULT 4000000

/* Waiters on one key: beyond it, waiting longer than 255 s is near certain anyway. */
#define LQ_WAITERS_PER_KEY_DEFAULT 10000

/* Waiters on all keys. */
#define LQ_WAITERS_DEFAULT 1000000

/* Bytes of table state, counted as lq_table.h says. */
#define LQ_STATE_BYTES_DEFAULT (UINT64_C(2) << 30)

/* The longest lease. A lock whose holder died is blocked for as long, and forced recovery has to wait
 * for it. */
#define LQ_LEASE_DEFAULT_MS 3600000

/* The longest quarantine: above the longest lease with its rounding and the margin for clock drift. */
#define LQ_QUARANTINE_MAX_MS (2 * LQ_LEASE_MAX_MS)

/* ---- Caps of connections. */

/* Open requests of one connection. */
#define LQ_REQUESTS_DEFAULT 65536

/* Unread answers of one connection before its reading is paused. */
#define LQ_UNREAD_BYTES_DEFAULT (UINT64_C(64) << 20)

/* Unread answers of all connections before those that do not read are not read from either: the sum
 * of many stalled clients must not exhaust the machine although none of them reaches its own cap. */
#define LQ_UNREAD_TOTAL_DEFAULT (UINT64_C(1) << 30)

/* How long the reading of a connection may stay paused before it is closed. */
#define LQ_UNREAD_TIMEOUT_S_DEFAULT 30

/* ---- Work in one turn of the loop (bound: 10 ms of CPU). Its unit is about a microsecond. */

/* What is taken in before the turn acts. A frame counts 1: most cost less, a queued acquire up
 * to 4. */
#define LQ_TURN_WORK 1024

/* What a system call (reading, writing, accepting or closing a connection) counts. */
#define LQ_TURN_CALL_COST 8

/* Bytes read from one connection at a time: at most 819 requests, by which a turn may exceed its
 * measure. */
#define LQ_READ_BYTES 8192

/* Expired locks removed or handed on in one turn; the rest follows in the next turn, before new
 * requests. */
#define LQ_TURN_EXPIRES 512

/* Waiters that are let in beside others in one turn, besides those that come in with a release or an
 * expiry; the rest follows in the next. Each may be on a connection of its own, and so cost a call. */
#define LQ_TURN_ADMITS 512

/* Waits that end in one turn; the rest follows in the next. */
#define LQ_TURN_TIMEOUTS 512

/* Requests cancelled, and unsent answers looked at, for sessions that end, in one turn. */
#define LQ_TURN_ENDINGS 512

/* Hash buckets moved in each operation on a map that is being resized: a doubling is over after
 * half as many insertions as lead to the next. A bucket costs two cache misses, about 0.3 us. */
#define LQ_MAP_STEP 2

/* Locks, or events of the history, that a search looks at in one turn: up to two cache misses each. */
#define LQ_TURN_SEARCHED 4096

/* ---- Seeing locks (docs/locks-api.md). */

/* Locks, waiters or events in one answer, and bytes of keys in it: it is made in one turn. */
#define LQ_PAGE_DEFAULT   50
#define LQ_PAGE_MAX       250
#define LQ_PAGE_KEY_BYTES 32768

/* Holders and waiters of one key that an answer may pass over: they are walked in one turn. */
#define LQ_PAGE_OFFSET_MAX 20000

/* Searches that are kept up, so that asking again costs little: a few people with a page each. */
#define LQ_SEARCH_CACHE_SIZE 16

/* The smallest history: its quarter for losses has room for several of the largest events. */
#define LQ_HISTORY_BYTES_MIN 65536

/* Lines of one kind about locks or clients that are logged in a second; the others are counted. */
#define LQ_LOG_LINES_PER_S 20

/* ---- Time. */

/* Period of simple mode's sweep of expired keys (protocol, "Expiry"). */
#define LQ_SWEEP_MS_DEFAULT 5000

/* A connection that was told E, or whose input ended, is closed after its answers left, or after
 * this long. */
#define LQ_LINGER_MS 1000

/* Vanished hosts are noticed within this time (docs/protocol.md, "End of a connection"). */
#define LQ_VANISHED_MS 15000

/* ---- TLS. */

/* From accepting a connection to the end of its handshake: thousands may be ahead of it. */
#define LQ_HANDSHAKE_MS 10000

/* Between the alerts of two handshakes that failed on one port, and how late one comes at most: before
 * a client's 5 s for an attempt are over. */
#define LQ_ALERT_GAP_MS  20
#define LQ_ALERT_LATE_MS 4000

/* Connections in their handshake on the peer port, and on the admin port; fewer where that is more
 * than a sixteenth of the descriptors. Those of clients count as connections. */
#define LQ_HANDSHAKES_MAX 1024

#endif
