/* One connection of a simulated client, from its first to its last byte: encodes requests, decodes
 * answers, finds the request that each belongs to, tells the checks. Its user hears of answers and
 * of the end.
 *
 * A link lives until its end was told (by the node, or by a reset), or until it is closed, vanishes
 * or is freed by its user. */
#ifndef SIM_CLIENT_LINK_H
#define SIM_CLIENT_LINK_H

#include "lq_buffer.h"
#include "lq_list.h"
#include "sim_checks.h"

/* A request that awaits its answer. */
struct sim_pending {
    uint64_t id;               /* the checks' */
    uint8_t op;                /* A, R, K, W or P */
    uint8_t frame_op;          /* S in place of A, L or X of K; 0: the same */
    bool keeps_lease;          /* L, X: for as long as the lease it has, at least `lease_ms` */
    bool is_invalid;           /* a number in it is out of range */
    bool may_exceed_max_lease; /* its lease is above the max_lease of some nodes */
    bool was_repeated;         /* A: see sim_client_repeat_acquire */
    bool is_brief;             /* A: see sim_client_acquire_briefly */
    uint16_t limit;            /* A */
    uint16_t index;            /* W */
    uint32_t wait_ms, lease_ms;
    bool is_cancelled;
    uint32_t key;
    uint64_t owner, token;
    uint64_t acquire; /* R, K: id of the acquire whose grant it is about; 0: of none */
    uint64_t sent_us;
};

struct sim_link;

struct sim_link_user {
    /* `token`: that of an A. */
    void (*on_response)(struct sim_link *link, const struct sim_pending *request, uint8_t op,
                        uint64_t token);
    /* The connection is over, and the link is gone when this returns. */
    void (*on_closed)(struct sim_link *link);
};

struct sim_link {
    struct lq_list in_list; /* the user's */
    struct sim *sim;
    struct sim_checks *checks;
    const struct sim_link_user *user;
    void *owner; /* the user's */
    struct sim_conn *conn;
    uint32_t node;
    unsigned number; /* of the client, for the timeline */
    uint64_t since_us;
    bool is_closing;   /* its client sent the eof, or bytes that make the node end it */
    bool is_slow;      /* its client does not read all the time */
    bool has_probed;   /* and so hears whether the node can decide, and what was not done */
    bool has_probed_3; /* and hears the instance id, and levels above 2 */
    bool has_instance;
    uint64_t instance; /* as the node said last */
    bool is_ready;     /* the node, as it said last */
    uint8_t level;     /* the cluster's, as it said last; 0: it said nothing */
    struct lq_buffer in, out;
    struct sim_pending *pending; /* in the order sent */
    size_t n_pending, cap_pending;
};

/* Connects; NULL: refused. */
struct sim_link *sim_link_open(struct sim *sim, struct sim_checks *checks, uint32_t node,
                               const struct sim_link_user *user, void *owner, unsigned number);

/* Gathers a request; id, is_cancelled and sent_us are the link's. Returns its id. Nothing is gathered on a link that is ending. */
uint64_t sim_link_request(struct sim_link *link, const struct sim_pending *request);

/* Gathers the probe with that nonce; before anything else, or at any time. */
void sim_link_probe(struct sim_link *link, uint64_t nonce);

/* Gathers a name of `len` bytes, at most LQ_KEY_MAX, that no other client has. */
void sim_link_name(struct sim_link *link, size_t len);

/* Gathers the cancel of a pending acquire. */
void sim_link_cancel(struct sim_link *link, struct sim_pending *request);

/* Gathers bytes that are no frame. */
void sim_link_garbage(struct sim_link *link);

/* Sends what was gathered. */
void sim_link_flush(struct sim_link *link);

/* The client says that it will send no more. */
void sim_link_half_close(struct sim_link *link);

/* The client reads `bytes` more, or UINT64_MAX: always. */
void sim_link_window(struct sim_link *link, uint64_t bytes);

/* The client closes hard, or its host vanishes; the link is freed. */
void sim_link_close(struct sim_link *link);
void sim_link_vanish(struct sim_link *link);

#endif
