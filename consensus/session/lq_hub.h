/* The hub: all sessions of a node, their requests and their backend. Events of the connections are
 * queued as they come; a turn acts on them once: what is due first, then the requests in their
 * order, then endings and timeouts. */
#ifndef LQ_HUB_H
#define LQ_HUB_H

#include "lq_acl.h"
#include "lq_backend.h"
#include "lq_histogram.h"
#include "lq_session.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_hub_options {
    uint64_t requests_max;      /* open requests of one connection; at least 1 */
    uint64_t unread_max;        /* bytes of unread answers of one connection, before it is paused */
    uint64_t unread_total_max;  /* of all together, before those with unread answers are paused */
    uint64_t unread_timeout_ms; /* a connection paused this long is aborted */
    uint8_t secret[16];         /* keys the hash map of owners */
    const char *name;           /* of this server, for people: at most LQ_KEY_MAX bytes, owned
                                   by the caller; NULL: none */
    /* Called, unless NULL, when a bad frame ends a session: its client or NULL, and the code of its E. */
    void (*on_bad_frame)(void *context, const struct lq_caller *caller, uint8_t error);
    void *context;
    /* Called, unless NULL, when a client lacks a right: with the link of its session. */
    void (*on_denied)(void *link, const struct lq_need *need);
};

/* What happened since the hub was made. */
struct lq_hub_counters {
    uint64_t requests;   /* frames decoded, all kinds */
    uint64_t granted;    /* answers A made */
    uint64_t timeouts;   /* answers T made */
    uint64_t busy;       /* answers B made, and F to an acquire */
    uint64_t errors;     /* frames E made for a bad frame */
    uint64_t taken_back; /* grants released because nothing of their A could be written */
    uint64_t overdue;    /* requests whose outcome did not become known in time */
    uint64_t lost;       /* others, whose outcome never will */
    struct lq_histogram until_granted, until_not_granted; /* from an acquire to its outcome */
};

/* Makes a hub over a backend, which stays the caller's and must outlive it. */
struct lq_hub *lq_hub_new(const struct lq_hub_options *options, struct lq_backend *backend);

/* Frees the hub with all its sessions and requests; NULL is fine. Nothing is answered or released. */
void lq_hub_free(struct lq_hub *hub);

/* These count from now on, and stay the caller's; NULL: all may do all. The following turns cancel the
 * waits that they do not allow. */
void lq_hub_set_acl(struct lq_hub *hub, const struct lq_acl *acl);

/* One turn at `now_ms`, which never decreases. Afterwards take the touched sessions. */
void lq_hub_turn(struct lq_hub *hub, uint64_t now_ms);

/* The next session that has something to write or whose wish may have changed, or NULL when all
 * were taken. */
struct lq_session *lq_hub_take_touched(struct lq_hub *hub);

/* Frames taken in since the latest turn: the shell acts before they become too many (LQ_TURN_WORK). */
uint64_t lq_hub_input_work(const struct lq_hub *hub);

/* When the next turn is due without any event: ms, 0 for at once, LQ_NEVER. */
uint64_t lq_hub_deadline(const struct lq_hub *hub);

/* The server is about to stop: clients are told to ask another server, but are still served. */
void lq_hub_announce_shutdown(struct lq_hub *hub);

/* The server stops: sessions take no more input, and the following turns cancel what waits. Each
 * session ends with E 6 as soon as all its requests are answered. If some never are, the shell has
 * to close the connection. Safe to repeat. */
void lq_hub_stop(struct lq_hub *hub);

/* Whether every session has made its last answer. */
bool lq_hub_has_stopped(const struct lq_hub *hub);

/* Whether all sessions are closed, and all grants that their clients did not hear of are
 * released. */
bool lq_hub_is_empty(const struct lq_hub *hub);

/* Sessions that are not gone. */
uint64_t lq_hub_n_sessions(const struct lq_hub *hub);

/* Whether this was the last ping of a session that is open. Looks at the newest LQ_TURN_SEARCHED. */
bool lq_hub_was_pinged(const struct lq_hub *hub, uint64_t nonce);

struct lq_hub_counters lq_hub_counters(const struct lq_hub *hub);

#endif
