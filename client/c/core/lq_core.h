/* The client's pure core: any number of requests over few connections. Bytes and the time go in;
 * out come bytes, requests to connect, the next deadline and outcomes. The rules are the eight
 * duties of docs/protocol.md ("Writing a client").
 *
 * A request has a goal, and reaches it in steps, each one frame and its answer. ACQUIRE takes step
 * A, and after a long wait step K, which confirms the lease. RELEASE, RENEW, PING and WHO take one
 * step: R, K, P or W. Where A and K can't express what is wanted, S and L take their place
 * (lq_operation_encode.c); they go only to servers that know them.
 *
 * Step K may be sent more than once, and a delayed copy must not shorten a later lease. So at level 3
 * it is sent as X, which only extends. If the caller wants a shorter lease and X is answered X, one K
 * or L follows, which is never resent. Below level 3 the outcome counts the unanswered copies.
 *
 * To acquire a long lease takes more steps: L asks whether the servers allow it, before anybody waits
 * for it in vain; A takes the lock for a minute; K makes the lease as long as it should be. So
 * a grant whose answer is lost blocks nobody for hours. And after a T, step W asks who holds the
 * lock, if the caller wants to know.
 *
 *            first byte written              answer
 *   QUEUED --------------------> SENT ------------------> DONE, or for A:
 *     |  ^                       |  |                     GRANTED
 *     |  '--- channel lost ------'  |                        |  the gate, lq_core_take
 *     |       (R, K, P), or F       |                        +-- in time: DONE, ACQUIRED
 *     |                             |                        '-- late: DONE, INDETERMINATE; a chore
 *     |                             |                            releases the token
 *     |                             | deadline of an A that waits
 *     |                             v
 *     |                         CANCELLING, C was sent
 *     |                             +-- T or B: DONE, certainly not acquired
 *     |                             +-- A: DONE, INDETERMINATE; a chore releases the token
 *     |                             '-- no answer in time: DONE, INDETERMINATE; the channel is closed
 *     | deadline
 *     '--> DONE, TIMEOUT or CLOSED: certainly not sent
 *
 * A chore is a request that the core makes itself, and whose outcome nobody gets: the release of a
 * grant that the caller must not get.
 *
 * Channels (lq_channel.h) are connections. One is the common channel: R, K, P and acquires with
 * wait 0 are pipelined over it. Acquires that wait have channels of their own, LQ_CHANNEL_WAITS on
 * each, so that few others are lost when an unanswered one must be given up by closing its channel
 * (duty 3). All channels go to one address, the one that last worked (lq_dial.h). A new connection
 * gets no request before its server has answered a P: then we know that it is not frozen, and what
 * it can do, and it knows our name. A channel rests while its server says that it can't decide (I),
 * and other addresses are tried.
 *
 * The driver (lq_driver.c, uv/lq_uv.c) must read before it writes, and read before it calls
 * lq_core_tick. At the end of each of its turns it must call these until each has nothing more, in
 * this order: lq_core_next_dial, lq_core_next_output, lq_core_next_closed, lq_core_take,
 * lq_core_take_lost. */
#ifndef LQ_CORE_H
#define LQ_CORE_H

#include "loquet.h"
#include "lq_client_limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_core;
struct lq_operation; /* one request under way */
struct lq_channel;   /* one connection */

enum lq_goal { LQ_GOAL_ACQUIRE, LQ_GOAL_RELEASE, LQ_GOAL_RENEW, LQ_GOAL_PING, LQ_GOAL_WHO };

/* What last went wrong with a request; lq_error_text.h puts it into words. */
enum lq_why {
    LQ_WHY_NOTHING,
    LQ_WHY_DIAL,          /* could not connect */
    LQ_WHY_EOF,           /* the server closed the connection */
    LQ_WHY_BROKEN,        /* reading or writing failed */
    LQ_WHY_GARBAGE,       /* bytes that are no answer */
    LQ_WHY_UNASKED,       /* an answer that belongs to no request */
    LQ_WHY_ERROR_FRAME,   /* E: `error_code` */
    LQ_WHY_SILENT,        /* the server gave no sign of life */
    LQ_WHY_SLOW,          /* no answer in time */
    LQ_WHY_LATE,          /* a grant came after its deadline and is given back */
    LQ_WHY_LEASE_OVER,    /* a grant's lease ended before it could be confirmed */
    LQ_WHY_NOT_SENT,      /* the deadline came before a connection */
    LQ_WHY_GIVEN_UP,      /* its caller gave it up */
    LQ_WHY_SHUT,          /* the client is being closed */
    LQ_WHY_HELD,          /* T: somebody holds the lock */
    LQ_WHY_FULL,          /* B: the server is at a limit */
    LQ_WHY_NOT_HELD,      /* N: the token does not hold the key */
    LQ_WHY_NO_LEADER,     /* the server can't decide now */
    LQ_WHY_STOPPING,      /* the server is being stopped */
    LQ_WHY_REFUSED,       /* the server did not do it, for the reason `code`, unknown here */
    LQ_WHY_RANGE,         /* a time or number is more than the servers allow */
    LQ_WHY_LEVEL,         /* the cluster can't do it before its level is raised */
    LQ_WHY_OLD,           /* the server is too old to know the request, so it was not sent there */
    LQ_WHY_NO_RIGHT,      /* our name lacks the right: `denied` */
    LQ_WHY_UNTRUSTED,     /* the server's certificate is wrong: `code` is OpenSSL's verdict */
    LQ_WHY_ALERT,         /* the server refuses ours, or the handshake: `code` is its TLS alert */
    LQ_WHY_NO_TLS,        /* we speak TLS, and the server does not */
    LQ_WHY_NEEDS_TLS,     /* E 10: the other way round */
    LQ_WHY_DISMISSED,     /* E 11: the certificate of the connection is no longer accepted */
    LQ_WHY_QUARANTINE,    /* F 6: the servers accept only releases for now */
    LQ_WHY_TWO_INSTANCES, /* live connections lead to two cluster instances: `conflict` */
    LQ_WHY_STRAY,         /* renewed, but an unanswered renewal may still shorten the lease */
};

/* Who holds a lock, as a server said. */
struct lq_holder {
    bool is_known;     /* a server said it */
    uint16_t holders;  /* how many there are; 0: the lock is free, and only `waiters` counts */
    uint16_t limit;    /* the smallest limit of theirs */
    uint32_t waiters;  /* how many wait for it */
    uint64_t held_ms;  /* for how long this one holds it; LQ_HELD_UNKNOWN */
    uint32_t left_ms;  /* what is left of its lease */
    uint16_t name_len; /* 0 also when there are holders, but none at the place that was asked for */
    char name[256];    /* UTF-8 and a zero: what the server knows, a blank, what the holder says */
};

/* What a caller wants. The key is copied. */
struct lq_order {
    enum lq_goal goal;
    const void *key; /* checked with lq_key_is_valid; PING has none */
    size_t key_len;
    uint64_t token;    /* RELEASE, RENEW */
    uint32_t lease_ms; /* ACQUIRE, RENEW: 1,000 to LQ_LEASE_MAX_MS; RENEW also 0: as long as
                                 the lease that it has, of which nothing is known afterwards */
    bool extends_only; /* RENEW: a lease that already ends later need not be shortened */
    uint32_t wait_ms;  /* ACQUIRE: 0 to LQ_WAIT_MAX_MS; its deadline follows from it */
    uint16_t limit;    /* ACQUIRE: hold it together with others, at most so many; 0 is 1 */
    uint16_t index;    /* WHO: which holder, from 0, the longest-standing first */
    struct lq_holder
        *holder;          /* WHO: gets the answer. ACQUIRE: NULL, or gets who holds the lock when
                                 the outcome is HELD, which may come LQ_WHO_MS later for it. Valid
                                 until the outcome is taken, or the core freed */
    uint64_t deadline_ms; /* others: when to give up */
    uint64_t redial_until_ms; /* repeat rounds of failing addresses until then; 0: one round */
    void *user;               /* the caller's, handed back with the outcome */
};

/* What a name has no right to. */
struct lq_denied {
    bool is_read;                  /* else locking */
    uint16_t key_len;              /* of the whole key */
    uint8_t key[LQ_KEY_SHOWN_MAX]; /* its beginning */
};

/* Two servers that belong to different cluster instances. */
struct lq_conflict {
    size_t addresses[2]; /* SIZE_MAX: the core's addresses have changed since */
    uint64_t instances[2];
};

struct lq_operation_outcome {
    enum loquet_result result;
    void *user;
    uint64_t token;   /* of the request; ACQUIRED: the granted one */
    uint64_t owner;   /* ACQUIRE: of the last frame; each has a fresh one */
    uint64_t sent_ms; /* when the frame that began the lease was sent */
    uint64_t ends_ms; /* ACQUIRED, RENEWED: conservative end of the lease; else 0 */
    bool repeated;    /* R, K: was sent more than once, so the first one may have caused NOT_HELD */
    bool maybe_sent;  /* a server may have got some byte of the request; always false for WHO */
    unsigned n_stray; /* unanswered copies of its renewal that can shorten a lease (K and L, but
                           not L 0): they may be executed yet, and then count from that time */
    enum lq_why why;  /* NOTHING: a success, and no other result */
    bool is_vague;    /* HELD, FULL: this server would say the same if it had no leader */
    uint8_t error_code;          /* ERROR_FRAME: enum lq_wire_error */
    int code;                    /* DIAL, BROKEN: errno, 0: no answer */
    size_t address;              /* the one concerned, or tried last; SIZE_MAX: none */
    struct lq_denied denied;     /* NO_RIGHT */
    struct lq_conflict conflict; /* TWO_INSTANCES */
};

/* A new core without connection, for addresses 0 to n - 1 (at least one). `random` is any number
 * from the system's generator. */
struct lq_core *lq_core_new(size_t n_addresses, uint64_t random);

/* Frees a core, with all requests under way. Its channels must be closed (lq_core_next_closed after
 * lq_core_shut, or lq_core_drop_all) and its leases ended. NULL is fine. */
void lq_core_free(struct lq_core *core);

/* Sets what servers are told about this client, for people: text without line feed; what is longer
 * than LQ_NAME_MAX bytes is cut. Nothing is said without it. Connections that are open keep what
 * they said. */
void lq_core_set_name(struct lq_core *core, const char *name);

/* Replaces the addresses by others, 0 to n - 1, after names were looked up again. Open channels
 * stay. */
void lq_core_set_addresses(struct lq_core *core, size_t n_addresses);

/* Says which endpoint an address belongs to; until then each is one of its own. */
void lq_core_set_endpoint(struct lq_core *core, size_t address, size_t endpoint);

/* Returns true once after all addresses failed in a round: then names should be looked up again. */
bool lq_core_wants_lookup(struct lq_core *core);

/* ---- Requests. */

/* Begins a request, which the core owns. The pointer is valid until its outcome was taken. */
struct lq_operation *lq_core_submit(struct lq_core *core, const struct lq_order *params,
                                    uint64_t now_ms);

/* The caller gives up its acquire, which ends soon, as if its deadline were now. Its outcome still
 * comes. Other requests on its channel are not touched. Does nothing for other goals. */
void lq_core_give_up(struct lq_core *core, struct lq_operation *request, uint64_t now_ms);

/* The same for a caller that has more time: waits for the answer to C until `until_ms`. */
void lq_core_give_up_by(struct lq_core *core, struct lq_operation *request, uint64_t now_ms,
                        uint64_t until_ms);

/* Tells what last went wrong with a request that is under way: sets `why`, `error_code`, `code`,
 * `address`, `denied` and `n_stray` of the outcome, and nothing else. */
void lq_core_trouble(const struct lq_operation *request, struct lq_operation_outcome *ret_outcome);

/* The gate: returns the outcome of the next request that is over, in the order in which they ended;
 * false when there is none. The caller does not get a grant that comes here after its deadline, or
 * after the end of its lease (duty 5). */
bool lq_core_take(struct lq_core *core, uint64_t now_ms, struct lq_operation_outcome *ret_outcome);

/* Begins a chore: releases a grant that nobody may use. It gives up at the end of the lease, or
 * after LQ_TRANSPORT_MS, for a long one LQ_LEASE_FIRST_MS (LQ_UNDO_MS once the client is being
 * closed). */
void lq_core_release_grant(struct lq_core *core, const struct lq_order *acquire, uint64_t token,
                           uint64_t now_ms);

/* Begins to end all: acquires are given up, new orders end with CLOSED, other requests get
 * LQ_CANCEL_MARGIN_MS, leases are not renewed any more, chores may finish. Idempotent. */
void lq_core_shut(struct lq_core *core, uint64_t now_ms);

/* Whether there is no request, chore or lease, so that nothing will happen by itself. */
bool lq_core_is_idle(const struct lq_core *core);

/* Whether the core waits for bytes or a connection, so that somebody must watch the channels. */
bool lq_core_is_waiting(const struct lq_core *core);

/* ---- Channels. */

/* A connection to be made now to `ret_address`; NULL: none. The channel then counts as being
 * dialled. */
struct lq_channel *lq_core_next_dial(struct lq_core *core, uint64_t now_ms, size_t *ret_address);

/* The connection being dialled was made, and a TLS handshake begins: lq_core_connected is to follow
 * when that is over. */
void lq_core_securing(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* The connection being dialled is open. */
void lq_core_connected(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* The connection, open or being dialled, is gone; `code` is an errno or 0. lq_core_next_closed will
 * return the channel. */
void lq_core_lost(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms,
                  enum lq_why why, int code);

/* An open channel that has bytes to write and is not known to be full; NULL: none. */
struct lq_channel *lq_core_next_output(struct lq_core *core);

/* The bytes to write now, at most LQ_CHANNEL_OUT_MAX; `ret_len` 0: none. Each call makes the frames
 * anew of which no byte was written: so the wire wait of an acquire is up to date (duty 2), and a
 * request past its deadline is not sent (duty 3). */
const uint8_t *lq_core_output(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms,
                              size_t *ret_len);

/* `len` (at least 1) of them went to the kernel. */
void lq_core_wrote(struct lq_core *core, struct lq_channel *channel, size_t len);

/* The kernel takes no more: lq_core_next_output does not return the channel until lq_core_writable
 * was called. */
void lq_core_full(struct lq_core *core, struct lq_channel *channel);
void lq_core_writable(struct lq_core *core, struct lq_channel *channel);

/* Whether the channel waits for lq_core_writable. */
bool lq_core_is_full(const struct lq_channel *channel);

/* Where to put received bytes of an open channel; there is room for at least one. Then call
 * lq_core_received with their number. They may close the channel: see lq_core_is_open. */
uint8_t *lq_core_space(struct lq_core *core, struct lq_channel *channel, size_t *ret_cap);
void lq_core_received(struct lq_core *core, struct lq_channel *channel, size_t len,
                      uint64_t now_ms);
bool lq_core_is_open(const struct lq_channel *channel);

/* Whether it is neither open nor being dialled: lq_core_next_closed will return it. */
bool lq_core_is_closed(const struct lq_channel *channel);

/* Returns a channel that the core does not need any more, and forgets it: the driver closes its
 * socket. NULL: none. */
struct lq_channel *lq_core_next_closed(struct lq_core *core, void **ret_io);

/* Counts all channels as closed, as after a fork; requests sent on them end as if they were
 * lost. */
void lq_core_drop_all(struct lq_core *core, uint64_t now_ms);

/* Set and return a pointer that the driver keeps with a channel; NULL at first. */
void lq_core_set_io(struct lq_channel *channel, void *io);
void *lq_core_io(const struct lq_channel *channel);

/* ---- Time. */

void lq_core_tick(struct lq_core *core, uint64_t now_ms);

/* When lq_core_tick should be called next, or LQ_NEVER; 0: now. */
uint64_t lq_core_due_ms(const struct lq_core *core);

/* ---- Leases that are kept (lq_lease.h). */

/* One lock that is renewed. The caller owns the memory; only the core uses the fields. */
struct lq_lease;

/* What is known of the lease of a lock that is held. */
struct lq_known {
    uint64_t sent_ms;  /* when it began, at the earliest */
    uint64_t ends_ms;  /* its conservative end */
    uint32_t stray_ms; /* the shortest lease of a stray renewal, which may begin at any time yet, in
                         place of a longer one; UINT32_MAX: there is none */
};

/* Begins to renew the lock automatically. The key is copied. */
void lq_core_keep(struct lq_core *core, struct lq_lease *lease, const struct lq_order *lock,
                  const struct lq_known *known);

/* To be called when the caller itself renews a lock that is kept, for a lease that may be shorter.
 * Until a call with LQ_NEVER, there is no automatic renewal, and the lock counts as lost at
 * `lost_ms` at the latest. */
void lq_core_cap_lease(struct lq_core *core, struct lq_lease *lease, uint64_t lost_ms);

/* Ends the automatic renewal. Does nothing when the lock is not kept. */
void lq_core_unkeep(struct lq_core *core, struct lq_lease *lease);

/* Returns the next lease that was lost, which is then not kept any more; NULL: none. */
struct lq_lease *lq_core_take_lost(struct lq_core *core, uint64_t now_ms,
                                   enum loquet_loss *ret_loss);

#endif
