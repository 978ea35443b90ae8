/* Inside of hub and sessions: what lq_hub.c, lq_session.c and lq_request_lifecycle.c share. Nobody else
 * includes this. */
#ifndef LQ_HUB_IMPL_H
#define LQ_HUB_IMPL_H

#include "lq_caller.h"
#include "lq_hub.h"
#include "lq_limits.h"

/* Size of the buffer in which kept and new input is joined. */
#define LQ_SCRATCH_BYTES (2 * (LQ_READ_BYTES + LQ_FRAME_MAX))

/* Requests are allocated in a few sizes, by the length of the key, so that one long key does not
 * make all of them large. */
#define REQUEST_SIZES 5

enum lq_session_state {
    LQ_SESSION_OPEN,
    LQ_SESSION_ENDING,   /* no more input; open requests come to their end */
    LQ_SESSION_FINISHED, /* every answer is in `out` */
    LQ_SESSION_ABORTED,  /* nothing more is answered; the shell is to close the connection */
    LQ_SESSION_GONE,     /* the connection is gone; freed when nothing is left to take back */
};

struct lq_session {
    struct lq_hub *hub;
    void *link;
    uint64_t id;
    enum lq_session_state state;
    uint8_t error;         /* ENDING: the code of the E that comes last, or 0 for none */
    bool has_probed;       /* its client is told whether this server can decide (I) */
    bool supports_level_3; /* its probe also asked for the instance id (D) */
    bool
        supports_failed; /* and can be told that a request was not done: it has probed, or sent S, L or W */
    bool is_held_back; /* a release or renewal waits in `carry` for a free place, or its turn */
    struct lq_list in_hub;
    struct lq_list in_touched;
    struct lq_list in_progress; /* ENDING, GONE; or OPEN with kept input to go on with */
    struct lq_list requests;    /* open, in their order */
    struct lq_list cancelling;  /* open, but already cancelled, or not to be cancelled */
    uint64_t n_open;            /* in both lists; cancels are not counted */
    uint64_t n_changes;         /* of them, releases and renewals */
    uint64_t n_unchecked; /* of them at most, taken under earlier rights and not looked at since */
    uint64_t n_fresh;     /* not yet handed to the backend */
    struct lq_list in_stalled;    /* too much is unread since the latest turn */
    struct lq_heap_node by_stall; /* while too much is unread: when that is overdue */
    uint8_t *carry; /* bytes not decoded yet: the beginning of a frame, or held back */
    size_t carry_len;
    struct lq_caller *caller; /* its client; NULL: unknown */
    const char *names;        /* of its certificate; NULL: it has none */
    struct lq_outbuf out;
    uint64_t last_nonce; /* of its pings; 0 before the first */
};

struct lq_hub {
    struct lq_hub_options options;
    struct lq_backend *backend;
    const struct lq_acl *acl; /* NULL: all may do all */
    uint64_t now_ms;          /* of the latest turn */
    uint64_t last_session_id;
    uint64_t n_sessions;
    uint64_t n_responsive; /* sessions that can still get answers */
    bool is_ready;         /* as clients were told last */
    uint8_t level;         /* the same */
    bool is_shutting_down; /* the server is about to stop */
    uint64_t instance;     /* as clients were told last */
    uint64_t unread_total;
    bool is_over_total; /* as of the latest turn */
    struct lq_hub_counters counters;
    struct lq_list sessions; /* all, including those whose connection is gone */
    struct lq_list touched;
    struct lq_list progress;
    struct lq_list fresh; /* requests of the coming turn, in their order */
    struct lq_list
        orphans; /* releases of no session: of grants that nobody heard of, or by force */
    uint64_t n_fresh;
    uint64_t input_work; /* frames since the latest turn */
    struct lq_map by_owner;
    struct lq_deadlines waits;
    struct lq_list stalled; /* sessions whose stall begins with the coming turn */
    struct lq_heap stalls;
    struct lq_pool requests[REQUEST_SIZES];
    struct lq_pool chunks;
    struct lq_pool carries; /* LQ_FRAME_MAX bytes each */
    uint8_t scratch[LQ_SCRATCH_BYTES];
};

/* ---- lq_request.c: a request by itself. */

/* Whether a frame with that op is one of level 2 or later, whose sender knows F. */
static inline bool lq_op_needs_level_2(uint8_t op)
{
    return op == LQ_OP_SHARE || op == LQ_OP_WHO || lq_op_renews_in_ms(op);
}

/* Why such a frame can't become a request at the active level; NONE: it can. */
enum lq_wire_reason lq_request_validate(const struct lq_frame *frame, uint8_t level);

/* Makes a request of a frame, by somebody (or NULL); it belongs to no session yet. */
struct lq_request *lq_request_new(struct lq_hub *hub, const struct lq_frame *frame,
                                  struct lq_caller *caller);

void lq_request_free(struct lq_hub *hub, struct lq_request *request);

/* ---- lq_request_lifecycle.c: the life of requests between decoding and answer. */

/* The hash of an open acquire in `by_owner`. */
uint64_t lq_request_owner_hash(const struct lq_map_node *node, const void *hub);

/* Makes a request of a decoded frame and queues it for the coming turn. */
void lq_requests_add(struct lq_hub *hub, struct lq_session *session, const struct lq_frame *frame);

/* Queues a release that belongs to no session. */
void lq_requests_add_orphan(struct lq_hub *hub, struct lq_request *request);

/* The same as lq_requests_submit, for the requests of sessions that their clients ended. */
void lq_requests_submit_ended(struct lq_hub *hub);

/* Hands all queued requests to the backend, in their order, and takes its answers after each. */
void lq_requests_submit(struct lq_hub *hub);

/* Takes whatever answers the backend has. */
void lq_requests_take_answers(struct lq_hub *hub);

/* Cancels an open acquire, which may be freed by that. */
void lq_requests_cancel(struct lq_hub *hub, struct lq_request *request);

/* Cancels acquires whose wait is over, a slice of them. */
void lq_requests_time_out(struct lq_hub *hub);

/* Cancels the open acquires of a session that ends, at most `budget`; returns what is left of the
 * budget. */
uint64_t lq_requests_cancel_all(struct lq_session *session, uint64_t budget);

/* Releases the grant that an unsent A announced to this session; nobody gets an answer to that. */
void lq_requests_release_unsent(struct lq_session *session, const struct lq_frame *grant);

/* ---- lq_force_release.c */

/* Its request has had its last answer. */
void lq_force_release_complete(struct lq_force_release *force, enum lq_answer_kind kind);

/* ---- lq_session.c */

/* Whether the session can still get answers: not once its connection is gone or is to be aborted,
 * or its last frame was made. */
static inline bool lq_session_can_respond(const struct lq_session *session)
{
    return session->state == LQ_SESSION_OPEN || session->state == LQ_SESSION_ENDING;
}

/* Whether its client ended it, not a bad frame or the server. */
static inline bool lq_session_ended_by_client(const struct lq_session *session)
{
    return session->state == LQ_SESSION_GONE ||
           (session->state != LQ_SESSION_OPEN && session->error == 0);
}

/* Whether its client ended it, and all that was sent before was executed. */
static inline bool lq_session_is_drained(const struct lq_session *session)
{
    return lq_session_ended_by_client(session) && session->n_fresh == 0;
}

/* Appends an answer; does nothing when the session gets no more answers. */
void lq_session_put(struct lq_session *session, const struct lq_frame *answer);

/* Answers the frame of an acquire with B. */
void lq_session_put_busy(struct lq_session *session, const struct lq_frame *frame);

/* One of its requests has had its last answer. */
void lq_session_request_done(struct lq_session *session);

/* Goes on ending a session: a slice of at most `budget`; returns what is left of it. May free the
 * session. */
uint64_t lq_session_progress(struct lq_session *session, uint64_t budget);

/* Has the connection closed without another answer; to be called once, while the connection
 * exists. */
void lq_session_abort(struct lq_session *session);

/* Has lq_session_progress called in this turn or the next. */
void lq_session_schedule_progress(struct lq_session *session);

/* Puts it among those that lq_hub_take_touched gives. */
void lq_session_touch(struct lq_session *session);

/* Starts or stops the timer for a client that does not read. */
void lq_session_update_stall_timer(struct lq_session *session);

/* Frees it, whatever state it is in. */
void lq_session_free(struct lq_session *session);

/* ---- lq_session_acl.c */

bool lq_session_is_authorized(const struct lq_session *session, const struct lq_frame *frame);

/* Refuses a frame that it may not send, perhaps by ending it. False: not yet, since the answers to
 * earlier releases and renewals have to come first. */
bool lq_session_deny(struct lq_session *session, const struct lq_frame *frame);

/* Cancels waits whose right was taken away; looks at `budget` of them, and returns what is left. */
uint64_t lq_session_check_waits(struct lq_session *session, uint64_t budget);

/* ---- lq_session_notifications.c: what clients are told besides outcomes. */

/* Answers a ping, and takes the client's name. A client that has probed is told whether this server
 * can decide, now and whenever that changes. */
void lq_session_on_ping_or_info(struct lq_session *session, const struct lq_frame *frame);

/* Tells that a request was not done and never will be, in frames that its client knows. */
void lq_session_refuse(struct lq_session *session, const struct lq_request *request,
                       enum lq_wire_reason reason);

/* The same for a frame of a client that knows F. */
void lq_session_refuse_frame(struct lq_session *session, const struct lq_frame *frame,
                             enum lq_wire_reason reason);

/* Tells all who have probed if the server can decide now and could not before, or the other way
 * round, or if the level was raised. */
void lq_hub_notify_status(struct lq_hub *hub);

#endif
