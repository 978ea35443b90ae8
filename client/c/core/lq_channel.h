/* One connection, seen from the client: frames in, frames out, requests that wait for an answer,
 * and how long the server has been silent. Pure; bounded.
 *
 * The output has two parts. The first is fixed: the rest of a frame that was partly written, and C
 * and P. Behind it stand the frames of queued requests, which are made anew for each write. Once
 * the first byte of such a frame is written, it belongs to the fixed part, and its request counts
 * as sent. */
#ifndef LQ_CHANNEL_H
#define LQ_CHANNEL_H

#include "lq_client_limits.h"
#include "lq_core.h"
#include "lq_frame.h"
#include "lq_heap.h"
#include "lq_list.h"

struct lq_operation;

enum lq_channel_kind {
    LQ_CHANNEL_COMMON,  /* for R, K, P, W and wait 0 */
    LQ_CHANNEL_WAITING, /* for acquires that wait */
};
#define LQ_CHANNEL_N_KINDS 2

/* DIALLING ---> GREETING ---> OPEN ---> CLOSED, which each of them may come to at once.
 *
 * Each connection begins with the P that asks for the frames I and F. Nothing else is sent before it
 * is answered. Even if a server is frozen, its kernel accepts connections and bytes, and an acquire
 * that was sent is never sent again. And only then do we know whether the server takes our name,
 * which has to come before the requests, and the frames S, L and W. A P for level 3 goes ahead of
 * it, in the same write.
 *
 * A cluster in quarantine says that it can't decide, but accepts releases. So if a server at level 3
 * greets as not ready, the greeting has a second step, the inquiry: a renewal of token 0, whose F
 * gives the reason.
 *
 * A channel whose server says that it can't decide rests (lq_channel_failure.c): what was sent on it may be
 * answered, but it takes only pings until the server says that it can. */
enum lq_channel_phase {
    LQ_CHANNEL_DIALING,
    LQ_CHANNEL_PROBING, /* connected, but takes no requests yet; counts as being dialled */
    LQ_CHANNEL_OPEN,
    LQ_CHANNEL_CLOSED,
};

/* Requests that were sent are found by their number (owner, token, nonce) in this many lists, since
 * answers may come in any order. */
#define LQ_CHANNEL_BUCKETS 64

struct lq_channel {
    struct lq_list link;       /* in the core's list `open` or `closed` */
    struct lq_list ready;      /* in the core's list of that name */
    struct lq_list with_room;  /* in the core's list of that name */
    struct lq_heap_node timer; /* in the core's heap */
    enum lq_channel_kind kind;
    enum lq_channel_phase phase;
    size_t address;    /* SIZE_MAX: the core's addresses have changed since */
    uint64_t attempt;  /* the attempt in which it was dialled (lq_dial.h) */
    bool is_full;      /* the kernel takes no more */
    bool is_draining;  /* takes no new requests; closed once its requests are over */
    bool is_suspended; /* its server can't decide now */
    bool is_parked;    /* its handshake is slow, and others are tried meanwhile (lq_tls_policy.h) */
    bool is_probed;    /* the first P was answered */
    bool has_extensions; /* its server says I and F, so it also knows S, L and W */
    bool knows_level_3;  /* its last I said so: it takes X */
    bool needs_inquiry;  /* its server greeted at level 3 as not ready */
    bool is_inquiring;   /* the inquiry is unanswered */
    bool
        accepts_releases; /* the inquiry found a leader: queued releases go here although it rests */
    bool has_responded;   /* its server has answered a request, or a later P */
    bool is_reused;       /* was idle, and got no answer since: it may have been dead for long */
    bool is_idle;         /* counted as such */
    bool ping_pending;    /* its answer has not come */
    void *io;             /* the driver's */

    uint64_t received_ms; /* when the last byte came, or we began to wait for one */
    uint64_t pinged_ms;   /* when the open P was made */
    uint64_t ping_nonce;
    uint64_t instance; /* the id of its cluster; 0: none, or not known */
    uint64_t
        check_by_ms; /* when it counts as dead unless a byte comes (lq_instance_guard.h); 0: never */
    uint64_t due_ms;          /* DIALLING, GREETING: when to give up. Idle: when to close */
    uint64_t handshake_by_ms; /* when it must be open at the latest; 0: it has no TLS */

    struct lq_list queued; /* assigned to this channel, not one byte written */
    size_t n_queued;
    size_t n_sent;          /* requests in `sent` */
    size_t n_placeholders;  /* ghosts in `sent` */
    size_t n_sent_acquires; /* acquires in `sent`, ghosts included */
    struct lq_list sent[LQ_CHANNEL_BUCKETS];

    size_t in_len, in_used;
    size_t out_len, out_sent, out_fixed;
    uint8_t in[LQ_CHANNEL_IN_MAX];
    uint8_t out[LQ_CHANNEL_OUT_MAX];
};

/* A channel that is being dialled. Freed with lq_free. */
struct lq_channel *lq_channel_new(size_t address);

/* Whether bytes may come and go. */
bool lq_channel_is_connected(const struct lq_channel *channel);

/* Whether it takes no requests yet. */
bool lq_channel_is_dialing(const struct lq_channel *channel);

/* Whether a TLS handshake was begun on it. */
bool lq_channel_is_secure(const struct lq_channel *channel);

/* ---- Requests. */

/* Puts a request at the end of the queue. */
void lq_channel_queue(struct lq_channel *channel, struct lq_operation *request);

/* Takes a request, queued, sent or a ghost, away from its channel. */
void lq_channel_remove(struct lq_operation *request);

/* Takes a request that was sent away from its channel, and leaves a ghost in its place. */
void lq_channel_leave_placeholder(struct lq_operation *request);

/* Makes a request that was sent a ghost. */
void lq_channel_make_placeholder(struct lq_operation *request);

/* The request that an answer belongs to, or NULL. Not for E, nor for answers to the channel's own
 * P. */
struct lq_operation *lq_channel_match(struct lq_channel *channel, const struct lq_frame *frame);

/* If exactly one frame is unanswered, and it is that of a request: this request; else NULL. */
struct lq_operation *lq_channel_sole_request(struct lq_channel *channel);

/* Whether it carries requests that somebody waits for. */
bool lq_channel_is_busy(const struct lq_channel *channel);

/* How many more acquires it may carry. */
size_t lq_channel_room(const struct lq_channel *channel);

/* ---- Bytes out. */

/* Appends a C, P, I or the inquiry to the fixed part; false when it does not fit. */
bool lq_channel_put(struct lq_channel *channel, const struct lq_frame *frame);

/* Makes the frames of queued requests, and returns all bytes to write. Requests whose deadline has
 * passed are taken away. */
const uint8_t *lq_channel_output(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms,
                                 size_t *ret_len);

/* `len` of those were handed to the kernel: requests count as sent. */
void lq_channel_wrote(struct lq_core *core, struct lq_channel *channel, size_t len);

/* Whether there is anything to write. */
bool lq_channel_has_output(const struct lq_channel *channel);

/* ---- Bytes in. */

/* Where to put received bytes, and how many fit: at least one, if every whole frame was taken with
 * lq_channel_next before. */
uint8_t *lq_channel_space(struct lq_channel *channel, size_t *ret_cap);

/* `len` bytes were put there. */
void lq_channel_received(struct lq_channel *channel, size_t len, uint64_t now_ms);

/* The next answer. Its key points into the channel until the next call. */
enum lq_decoded lq_channel_next(struct lq_channel *channel, struct lq_frame *ret_frame);

/* ---- Silence. */

/* Makes the two probes. */
void lq_channel_send_probes(struct lq_channel *channel);

/* Makes the inquiry. It uses the key of a queued request, on which the client may have rights. */
void lq_channel_inquire(struct lq_channel *channel, const struct lq_operation *request);

/* Makes the I that says who we are, for the requests behind it. */
void lq_channel_send_name(struct lq_channel *channel, const char *name);

/* Makes a ping, unless one is unanswered. */
void lq_channel_ping(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* Takes the answer to a ping; false when no such ping is open. */
bool lq_channel_pong(struct lq_channel *channel, uint64_t nonce);

/* When to ping a silent server, or, with a ping open, to give it up; LQ_NEVER while no answer is
 * awaited. */
uint64_t lq_channel_silence_ms(const struct lq_channel *channel);

#endif
