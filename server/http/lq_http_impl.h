/* Internals of the HTTP lock API. Private to server/http. */
#ifndef LQ_HTTP_IMPL_H
#define LQ_HTTP_IMPL_H

#include "lq_buffer.h"
#include "lq_heap.h"
#include "lq_http_api.h"
#include "lq_http_call.h"
#include "lq_http_limits.h"
#include "lq_http_parser.h"
#include "lq_list.h"

/* Buffer size for an IP address as text. */
#define LQ_HTTP_ADDRESS_SIZE 46

struct lq_http {
    struct lq_http_options options;
    struct lq_hub *hub;
    const struct lq_backend *backend;
    const struct lq_bearer_tokens *tokens;    /* NULL if there is no token file */
    const struct lq_revocations *revocations; /* may be NULL */
    uint64_t now_ms;                          /* the latest time that a caller has passed */
    uint64_t work;
    bool is_stopping;
    struct lq_list conns, touched;
    struct lq_list turns; /* the connections whose long response is yet to be built, oldest first */
    struct lq_heap timers;
    struct lq_http_counters counters;
    struct lq_buffer openapi; /* empty until it is first requested */
    struct lq_buffer scratch; /* the body or event that is being built */
};

/* See lq_http_conn.c. */
enum lq_http_phase {
    LQ_HTTP_READING,
    LQ_HTTP_PENDING,
    LQ_HTTP_DESCRIBING,
    LQ_HTTP_STREAMING,
    LQ_HTTP_CLOSING,
    LQ_HTTP_ABORTED,
};

/* What a connection's only timer measures. */
enum lq_http_timer {
    LQ_HTTP_TIMER_NONE,
    LQ_HTTP_TIMER_IDLE,
    LQ_HTTP_TIMER_REQUEST,
    LQ_HTTP_TIMER_DESCRIBE,
    LQ_HTTP_TIMER_HEARTBEAT,
    LQ_HTTP_TIMER_WRITE,
    LQ_HTTP_TIMER_ACK,
};

/* What is kept of the current request until its response is complete. */
struct lq_http_exchange {
    enum lq_http_operation operation;
    uint64_t started_ms;
    uint32_t lease_ms;
    bool may_wait;    /* a watch, or an acquire with a wait */
    bool may_shorten; /* a renewal that is not extend-only */
    bool has_claim;   /* an acquire whose client sent a claim */
    bool has_left;    /* the client has given up; see LQ_HTTP_HALF_CLOSE_MS */
    bool is_head, is_http_1_0, keeps_alive;
    struct lq_http_event_id last_event; /* the latest that the client has */
};

/* The bearer token of a session. */
struct lq_http_bearer {
    struct lq_bearer_digest digest;
    char name[];
};

struct lq_http_conn {
    struct lq_http *http;
    void *link;
    const char *certificate_names; /* NULL without a certificate */
    char address[LQ_HTTP_ADDRESS_SIZE];
    bool is_encrypted, is_excess, is_proven;
    bool is_half_closed, is_eof;
    bool is_over_quota;     /* its last request is served although its identity is over the quota */
    bool is_last;           /* the connection closes after the current response */
    bool is_revoked;        /* its certificate or token is no longer accepted */
    bool is_session_ending; /* its token was removed between two requests */
    bool has_name;          /* the session has a self-reported name from an earlier request */
    bool is_due;            /* `timer` has expired */
    bool has_turn;          /* it may build one long response */
    enum lq_http_phase phase;
    enum lq_http_timer timer;
    struct lq_heap_node by_deadline;
    struct lq_list in_conns, in_touched, in_turns;
    struct lq_session *session;    /* NULL before a token identifies the client, or when closing */
    struct lq_http_bearer *bearer; /* NULL unless the session belongs to a token */
    struct lq_http_parser *parser; /* NULL between requests */
    struct lq_http_exchange exchange;
    char *items; /* the packed items of the pending acquire (lq_pool_json.h), or NULL */
    struct lq_buffer unlisted;  /* that acquire's frame, if it was sent without its list */
    struct lq_buffer pipelined; /* input that follows the current request; at most one read */
    struct lq_buffer out;       /* at most one response or event */
    size_t out_sent;
    /* The size of the grant's frame, while `out` has its response and no byte was written. Until
     * then the frame stays in the session, which releases the lock if the connection closes. */
    size_t grant_len;
    uint64_t ack_wait_ms; /* the next polling interval while a grant is withheld, otherwise 0 */
};

/* ---- lq_http_api.c */

/* Returns the OpenAPI description with this server's version and max_lease. */
const struct lq_buffer *lq_http_description(struct lq_http *http);

/* Returns whether a revocation names the token with this name and digest. */
bool lq_http_is_token_revoked(const struct lq_http *http, const char *name,
                              const struct lq_bearer_digest *digest);

/* Makes lq_http_take_touched return the connection. */
void lq_http_touch(struct lq_http_conn *conn);

/* ---- lq_http_session.c: the session behind a connection. */

/* Gives the connection a session for the bearer token `digest` with its `name`, or for its own
 * identity if `name` is NULL. Keeps the current session if it has that identity. Returns false if
 * the identity is over its connection quota, unless the request renews or gives up a lock. */
bool lq_http_session_bind(struct lq_http_conn *conn, const char *name,
                          const struct lq_bearer_digest *digest);

/* Closes the session, if there is one. */
void lq_http_session_close(struct lq_http_conn *conn);

void lq_http_session_send(struct lq_http_conn *conn, const struct lq_frame *frame);

/* Decodes the session's next frame without consuming it. Returns its size, or 0 if there is none.
 * The frame is valid until lq_session_wrote. */
size_t lq_http_session_peek(const struct lq_http_conn *conn, struct lq_frame *ret_frame);

/* ---- lq_http_route.c */

/* Responds to a complete request, or submits it to the session. */
void lq_http_route(struct lq_http_conn *conn, const struct lq_http_request *request);

/* ---- lq_http_outcome.c */

/* Consumes the session's frames until there is output or none is left, and handles its end. */
void lq_http_take_outcome(struct lq_http_conn *conn);

/* Fills in the error for a FAILED frame with this reason. Always returns false. */
bool lq_http_fail_for(const struct lq_http_conn *conn, uint8_t reason,
                      struct lq_http_error *ret_error);

/* ---- lq_http_state.c. These functions need an empty `conn->out`. */

/* Returns true if the response to the WATCH response `event` is long and must wait. The connection is
 * then touched when it has its turn. */
bool lq_http_await_turn(struct lq_http_conn *conn, const struct lq_frame *event);

/* Responds to /v1/holders, after the WATCH response `event` has arrived. */
void lq_http_respond_holders(struct lq_http_conn *conn, const struct lq_frame *event);

/* Responds with 409. `holder` is a WATCH or WHO response, or NULL if the holder is unknown. */
void lq_http_respond_held(struct lq_http_conn *conn, const struct lq_frame *holder);

/* ---- lq_http_slots.c */

/* Sends a POOL frame, with `conn->items` as its list if that is needed. */
void lq_http_slots_send_acquire(struct lq_http_conn *conn, struct lq_frame *frame);

/* Sends that frame again with its list. Returns false if it had one, or the connection is ending. */
bool lq_http_slots_resend_acquire(struct lq_http_conn *conn);

/* Appends the JSON fields for the slots of a SLOT or POOL response, each after a comma. */
void lq_http_slots_add_fields(const struct lq_http_conn *conn, const struct lq_frame *grant,
                              struct lq_buffer *body);

/* ---- lq_http_grant.c */

/* Keeps the grant's frame of `len` bytes in the session, after its response was queued. */
void lq_http_grant_queued(struct lq_http_conn *conn, size_t len);

/* Returns how many bytes of `conn->out`, from its start, may be written. */
size_t lq_http_grant_writable(const struct lq_http_conn *conn);

/* Reports that at least one more byte of `conn->out` was written. */
void lq_http_grant_wrote(struct lq_http_conn *conn);

bool lq_http_grant_awaits_ack(const struct lq_http_conn *conn);

/* Lets a withheld grant proceed, aborts the connection, or continues to wait. */
void lq_http_grant_check(struct lq_http_conn *conn);

/* ---- lq_http_response.c. These functions need an empty `conn->out`. */

/* These functions queue a response and end the exchange. They take ownership of `body`. */
void lq_http_respond(struct lq_http_conn *conn, enum lq_http_code code, json_t *body);
void lq_http_respond_error(struct lq_http_conn *conn, const struct lq_http_error *error);
void lq_http_respond_openapi(struct lq_http_conn *conn);
void lq_http_respond_done(struct lq_http_conn *conn, const struct lq_frame *frame);
void lq_http_respond_checked(struct lq_http_conn *conn, const struct lq_frame *frame);

/* Queues the state in a WATCH response, unless the client already has it. Starts the event stream
 * if necessary. */
void lq_http_stream_state(struct lq_http_conn *conn, const struct lq_frame *event);

void lq_http_stream_heartbeat(struct lq_http_conn *conn);

/* Ends the event stream, which is started if necessary, with an event for `error` unless it is NULL. */
void lq_http_stream_end(struct lq_http_conn *conn, const struct lq_http_error *error);

/* ---- lq_openapi.c, which the build generates from openapi.json. */

extern const char lq_openapi[];

#endif
