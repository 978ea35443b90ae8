/* The limits of the protocol, the table and the sessions, each with its rationale. For an option of
 * loquetd, the value here is the default. A cluster's limits are in lq_replica_limits.h, and a limit
 * that one file uses is in that file. */
#ifndef LQ_LIMITS_H
#define LQ_LIMITS_H

/* ---- Wire protocol (docs/internals/protocol.md). These limits are not configurable. */

/* Maximum key length in bytes: enough for any path or URL used as a lock name, and cheap to copy.
 */
#define LQ_KEY_MAX 1024

/* Maximum length in bytes of the client name that is stored with a lock. Longer names are
 * truncated. A name consists of the client's address, a space and the text that the client reports
 * about itself. */
#define LQ_NAME_MAX 200

/* Maximum length in bytes of the value that an acquire may carry: enough for an address or a small
 * JSON document, and cheap to send to every watcher. */
#define LQ_VALUE_MAX 1024

/* Maximum number of slots in a pool, which is sent as the 16-bit limit of an acquire. */
#define LQ_POOL_SIZE_MAX 65535

/* Maximum length in bytes of a pool's item: enough for a host name or a file name. */
#define LQ_POOL_ITEM_MAX 255

/* Maximum number of slots in one grant: several times the GPUs of the largest hosts. */
#define LQ_POOL_COUNT_MAX 64

/* The largest list of items that the server stores, counting an LF after each item. A larger pool is
 * known only by its digest. */
#define LQ_LIST_ITEMS_MAX 256
#define LQ_LIST_BYTES_MAX 16384

/* Bounds on the lists of all keys together, and on the reservations. Neither counts toward
 * max_state_bytes, so that neither makes an acquire fail, and a snapshot copies both at once. They
 * are part of the state machine. */
#define LQ_LISTS_MAX        16384
#define LQ_LISTS_BYTES_MAX  (8 << 20)
#define LQ_RESERVATIONS_MAX 1000 /* as many as a holder query can index */

/* Maximum number of keys with the record of a run. The records do not count toward max_state_bytes.
 * A node writes this limit into each RUN command, so it can change without a new feature level. */
#define LQ_RUNS_MAX 4096

/* An identity with a lock quota spares one in this many of the records that others leave free. A sole
 * identity then gets 3,584, which is still enough for the warnings at 80% to come first. */
#define LQ_RUNS_SPARED 8

/* A full table may replace a record whose run began this long ago, which spares monthly jobs. The launch
 * of a run may be LQ_RUN_SKEW_MS ahead of a node's clock. A record may be twice as far ahead of another
 * node's, whose clock is as much behind. All three are part of the state machine. */
#define LQ_RUN_KEPT_MS    (40 * UINT64_C(86400000))
#define LQ_RUN_SKEW_MS    300000
#define LQ_RUN_HORIZON_MS 600000

/* A record has this many rows of past runs, with names of this many bytes, which bounds all rows at 16 MB. Only the
 * oldest rows may merge, so that the newest keep their details. All three are part of the state machine. */
#define LQ_PAST_RUNS_MAX       32
#define LQ_PAST_RUN_NAME_MAX   80
#define LQ_PAST_RUNS_MERGEABLE 23

/* A job that still runs after this long and its grace is overdue, even if its next run is not yet due. */
#define LQ_RUN_HUNG_MS UINT64_C(86400000)

/* The highest Unix time in a RUN frame, so that JSON can represent each exactly. */
#define LQ_RUN_TIME_MAX_MS (UINT64_C(1) << 53)

/* A waiter with a claim leaves its queue after half a lease of silence, but no sooner than this.
 * Clients ping once per second, so this allows for two late pings. */
#define LQ_SILENCE_MIN_MS 3000

/* Bounds on how early a waiter leaves its queue (lq_request_margin.c). The minimum covers a client's
 * scheduling delays. The maximum is well below the 5 s for which a node awaits a cancel's outcome. */
#define LQ_MARGIN_MIN_MS 20
#define LQ_MARGIN_MAX_MS 2000

/* Maximum length in bytes of the text that explains a pool mismatch, and of the items of one holder:
 * a slot, a length and a name for each. */
#define LQ_MISMATCH_TEXT_MAX 1024
#define LQ_ITEMS_BYTES_MAX   (LQ_POOL_COUNT_MAX * (3 + LQ_POOL_ITEM_MAX))

/* Size of the largest frame in either direction: a POOL request, which has a header of 53 bytes, a
 * list, a value and a key. */
#define LQ_FRAME_MAX (53 + LQ_LIST_BYTES_MAX + LQ_VALUE_MAX + LQ_KEY_MAX + 1)

/* Size of the largest frame without a list or items: a WATCH response, which has a header of 30 bytes,
 * a name (whose length is a one-byte field), a value and a key. Buffers that every connection has
 * are sized for this. */
#define LQ_SHORT_FRAME_MAX (30 + 255 + LQ_VALUE_MAX + LQ_KEY_MAX + 1)

/* ACQUIRE and RENEW frames encode `wait` and `lease` in seconds, as one byte each. */
#define LQ_SECONDS_MAX 255

/* SHARE and EXTEND frames use milliseconds and allow up to one day, enough for a nightly job. */
#define LQ_WAIT_MAX_MS  86400000
#define LQ_LEASE_MIN_MS 1000
#define LQ_LEASE_MAX_MS 86400000

/* Highest holder index that a WHO request can query. Index 0 is the oldest holder. */
#define LQ_HOLDER_INDEX_MAX 999

/* ---- Cluster membership. */

/* Maximum number of cluster members, including non-voting standbys. Having more than 7 voters only
 * makes a cluster slower. */
#define LQ_MEMBERS_MAX 15

/* Maximum length of a "HOST:PORT" address, without the NUL. */
#define LQ_ADDRESS_MAX 262

/* ---- Limits of the lock table (see docs/internals/protocol.md). */

/* Maximum number of keys held at the same time. */
#define LQ_KEYS_DEFAULT 4000000

/* Maximum number of waiters on one key. A longer queue would be of little use: it would almost
 * certainly take more than 255 s to serve, and an ACQUIRE frame cannot wait longer than 255 s. */
#define LQ_WAITERS_PER_KEY_DEFAULT 10000

/* Maximum number of waiters across all keys. */
#define LQ_WAITERS_DEFAULT 1000000

/* Maximum size of the lock table's state in bytes. lq_table.h defines how that size is calculated.
 */
#define LQ_STATE_BYTES_DEFAULT (UINT64_C(2) << 30)

/* Maximum length of a lease. If a holder dies, its lock stays held for up to this long. Forced
 * recovery of a cluster must also wait this long. */
#define LQ_LEASE_DEFAULT_MS 3600000

/* Maximum quarantine (the period after a restart or restore in which no lock is granted). It
 * exceeds the longest lease plus rounding and the margin for clock drift. */
#define LQ_QUARANTINE_MAX_MS (2 * LQ_LEASE_MAX_MS)

/* ---- Limits of client connections. */

/* Maximum number of pending requests per connection. */
#define LQ_REQUESTS_DEFAULT 65536

/* Maximum size of the lists of pools in acquires that the lock table has yet to see, per server and per
 * identity. A further acquire with a list is busy. The latter allows 1,024 of the largest lists. */
#define LQ_PENDING_LISTS_BYTES              (64 << 20)
#define LQ_PENDING_LISTS_BYTES_PER_IDENTITY (16 << 20)

/* A holder query of 6 bytes can have 16 KiB of item names in its response, and one read has over a
 * thousand queries. So a response omits the names if its connection has this many bytes unsent. */
#define LQ_UNSENT_FOR_ITEMS_MAX (128 << 10)

/* The server stops reading from a client that has too many unread responses. If that pause lasts
 * this many seconds, the server closes the connection. */
#define LQ_UNREAD_TIMEOUT_S_DEFAULT 30

/* Maximum number of watches per connection and per server. A client may watch each lock that it
 * holds. A watch takes about 100 bytes, and each watched key about 150 plus its length. */
#define LQ_WATCHES_PER_CONNECTION_DEFAULT 65536
#define LQ_WATCHES_DEFAULT                1000000

/* An identity with a lock quota may have twice as many watches on a server, plus this number. That
 * allows one watch per lock even while a dead connection still has the old ones. The rest is for
 * observers, which an identity with a small quota may also need. */
#define LQ_WATCHES_BEYOND_QUOTA 1000

/* A connection's watches get no further events while this many bytes of events are unwritten. A
 * response thus never waits behind more than one write of events. */
#define LQ_WATCH_UNREAD_BYTES 16384

/* Maximum number of connections that await a write only because of watch events. This is a quarter
 * of the writes of one event loop iteration, which leaves the rest to responses. */
#define LQ_WATCH_WRITES 32

/* ---- Scheduling under overload (consensus/session/lq_scheduler.h). */

/* A connection counts as light while it has at most this many requests queued. This is also the
 * length of its turn. */
#define LQ_SCHEDULER_LIGHT 8

/* Nor may their keys and values exceed this size. One read (LQ_READ_BYTES) holds only a few large
 * requests, so a connection that pipelines them would otherwise always count as light. */
#define LQ_SCHEDULER_LIGHT_BYTES 5120

/* Requests per turn of a pipelining connection. Each turn costs a write to the connection, so
 * shorter turns would cost throughput. */
#define LQ_SCHEDULER_TURN 128

/* Urgent and light requests may exceed the backend's room by this many, so that they need not wait
 * for a commit before their own. */
#define LQ_SCHEDULER_HEADROOM 2048

/* The server reads ahead of the scheduler, so that it sees pings, cancels and renewals behind other
 * requests. Connections with queued requests share the total, within the limits per connection. */
#define LQ_READ_AHEAD_TOTAL 16384
#define LQ_READ_AHEAD_MIN   32
#define LQ_READ_AHEAD_MAX   4096

/* The input of a broken connection cannot wait in its socket. The server queues it beyond the
 * read-ahead, until this many requests are queued in total. */
#define LQ_READ_AHEAD_BROKEN 65536

/* Limits of a node's commit window, in commands (consensus/replica/proposer/lq_commit_window.h). The minimum
 * is about two milliseconds of work, or two full log entries, so that one is applied while the next
 * is written. The maximum allows a million commands per second at a commit latency of 130 ms. */
#define LQ_WINDOW_MIN 1536
#define LQ_WINDOW_MAX 131072

/* A window exceeds the measured need by LQ_WINDOW_MIN plus this much per millisecond of latency, so
 * that a distant node gets up to speed in about as many round trips as a near one. */
#define LQ_WINDOW_ALLOWANCE_PER_MS 32

/* Interval at which busy nodes measure the unloaded commit latency. That idles their pipeline for
 * about two round trips. */
#define LQ_WINDOW_PROBE_MS 4000

/* Maximum sustained rate of grants. It stays below one per microsecond even if the wall clock is
 * slewed by 10 % (consensus/session/lq_token_pace.h). */
#define LQ_GRANTS_PER_MS 900

/* ---- Limits on the work in one event loop iteration. An iteration must use less than 10 ms of CPU
 * time. Work is estimated in units of about one microsecond. A few rare events have no budget:
 * telling all clients that the server is stopping or not ready, restarting a quarantine, abandoning
 * a snapshot, and the kernel's work when thousands of connections close at once. */

/* The event loop stops reading input and starts to process it once the estimated work reaches this
 * many units. Each frame counts as one unit (1 us). In reality most frames cost less, and an
 * acquire that joins a queue costs up to 4 us. */
#define LQ_ITERATION_WORK 1024

/* Estimated cost of one system call (read, write, accept or close), in units of work. */
#define LQ_ITERATION_CALL_COST 8

/* Validating this many bytes of a pool's list costs one unit of work. */
#define LQ_ITERATION_LIST_BYTES 128

/* Maximum number of bytes per read from a connection. One read holds at most 819 requests, so an
 * event loop iteration can exceed LQ_ITERATION_WORK by that many. */
#define LQ_READ_BYTES 8192

/* Maximum number of expired locks that one event loop iteration handles, by removing each lock or
 * granting it to a waiter. The next iteration handles the remaining expired locks first, and only
 * then new requests. */
#define LQ_ITERATION_EXPIRES 512

/* Maximum number of waiters that one event loop iteration adds as further holders of shared locks.
 * The next iteration handles the remaining waiters. The limit exists because each waiter may have
 * its own connection, so each grant may cost a system call. A grant that results directly from a
 * release or an expiry does not count toward the limit. */
#define LQ_ITERATION_ADMITS 512

/* Maximum number of waiting acquires that time out in one event loop iteration. The next iteration
 * handles the remainder. */
#define LQ_ITERATION_TIMEOUTS 512

/* Work that one event loop iteration spends on closing sessions. Canceling a request, ending a watch and inspecting
 * an unsent response each count as one. */
#define LQ_ITERATION_CLOSE_WORK 512

/* Work that one event loop iteration spends on watch events, not counting their writes. An event
 * counts as one unit, plus one per 256 bytes. */
#define LQ_ITERATION_WATCH_WORK 512

/* A hash map is resized incrementally: each insertion or removal moves this many buckets to the new
 * array. At this rate, the resize is complete when the map has grown halfway to its next doubling.
 * Moving a bucket costs two cache misses, about 0.3 us. */
#define LQ_MAP_STEP 2

/* Maximum number of locks or history events that a search examines in one event loop iteration.
 * Each costs up to two cache misses. */
#define LQ_ITERATION_SEARCHED 4096

/* ---- Lock inspection API (server/admin/openapi.yaml). */

/* Limits of one response page: the number of locks, waiters or events, and the total size of their
 * keys and values. A page is bounded because it is built in a single event loop iteration. */
#define LQ_PAGE_DEFAULT 50
#define LQ_PAGE_MAX     250
#define LQ_PAGE_BYTES   32768

/* The idle pools that a listing of locks names besides its page. A longer prefix finds the others. */
#define LQ_PAGE_IDLE_POOLS 10

/* Maximum pagination offset into the holders and waiters of a key. It is limited because the list
 * is walked up to the offset within a single event loop iteration. */
#define LQ_PAGE_OFFSET_MAX 20000

/* Number of key prefix searches whose results are cached. The cache makes it cheap to repeat a
 * search, as the web UI does when it polls. This size is enough for a few web UI users. */
#define LQ_SEARCH_CACHE_SIZE 16

/* Minimum size of the event history. A quarter of the history is reserved for events about lost
 * locks, and that quarter must hold several events of the maximum size. */
#define LQ_HISTORY_BYTES_MIN 65536

/* Number of expired grants that a node remembers, in order to count those whose holder returns. At
 * 100 expiries per second, they cover a pause of over two minutes. They take less than 1 MiB. */
#define LQ_EXPIRED_GRANTS_MAX 16384

/* Maximum number of log lines per second for each kind of message about locks or clients. Further
 * lines are only counted. */
#define LQ_LOG_LINES_PER_S 20

/* The same for forced releases, of which a bulk release makes millions. journald by default drops all
 * of a service's lines beyond 10,000 in 30 s. */
#define LQ_LOG_FORCED_PER_S 250

/* ---- Time. */

/* Interval at which an in-memory server sweeps expired keys (docs/internals/protocol.md, "Expiry"). */
#define LQ_SWEEP_MS_DEFAULT 5000

/* A connection is closed after the server sends an ERROR frame or the client's input ends. The
 * server first waits up to this long for the remaining responses to be sent. */
#define LQ_LINGER_MS 1000

/* The server detects an unreachable client host within this time (see docs/internals/protocol.md). */
#define LQ_DEAD_CLIENT_MS 15000

/* ---- TLS. */

/* Maximum time from accepting a connection to completing its TLS handshake. The time is long enough
 * for thousands of earlier handshakes to be processed first. */
#define LQ_HANDSHAKE_MS 10000

/* The TLS alerts that report failed handshakes are rate-limited on each port. LQ_ALERT_GAP_MS is
 * the minimum interval between two alerts. LQ_ALERT_LATE_MS is the maximum delay of an alert. That
 * delay is shorter than the 5 s that a client allows for a connection attempt. */
#define LQ_ALERT_GAP_MS  20
#define LQ_ALERT_LATE_MS 4000

/* Maximum number of connections that wait for or perform a handshake on the peer port, and likewise
 * on the admin port. It is reduced to 1/16 of the file descriptor limit if that is lower. */
#define LQ_HANDSHAKES_MAX 1024

/* Like LQ_HANDSHAKES_MAX, for the client port, where these connections also count toward the
 * connection limit. No more handshakes than this can complete within LQ_HANDSHAKE_MS. */
#define LQ_CLIENT_HANDSHAKES_MAX 8192

/* Maximum number of handshakes that each port performs at once. Each takes up to 100 KB. */
#define LQ_ACTIVE_HANDSHAKES_MAX 256

/* Any connection may start its handshake while fewer than this many wait for their clients. The
 * rest of LQ_ACTIVE_HANDSHAKES_MAX is a reserve (server/net/lq_handshake_scheduler.h). */
#define LQ_SHARED_HANDSHAKES_MAX 192

/* Like LQ_SHARED_HANDSHAKES_MAX, for the newest connections of an address that has stalled. */
#define LQ_STALLED_HANDSHAKES_MAX 208

/* An address with fewer handshakes in progress than this may use the reserve. The number is small
 * so that the reserve lasts for bursts from several addresses. */
#define LQ_HANDSHAKE_SHARE 8

/* Maximum length of the name of a bearer token, which leaves room for its address in LQ_NAME_MAX. */
#define LQ_BEARER_NAME_MAX 150

/* ---- Eviction of unauthenticated connections (server/net/lq_eviction.h). */

/* The longest grace period for a TLS handshake or a client's first frame. */
#define LQ_GRACE_MS 1000

/* The longest grace period for an HTTP request or a peer's HELLO. It is well below the timeouts of
 * health probes and peers, which may have to wait this long. */
#define LQ_SHORT_GRACE_MS 250

#endif
