/* The HTTP lock API (docs/programs/http.md), without I/O. A connection translates HTTP requests into
 * frames for an ordinary session (lq_session.h) and the session's frames into HTTP responses. HTTP
 * clients therefore share the wait queues, ACL, quotas and scheduler with all other clients.
 *
 * The I/O layer drives a connection like a session. In addition, it calls lq_http_conn_advance
 * whenever lq_hub_take_touched or lq_http_take_touched returns the connection's link. */
#ifndef LQ_HTTP_API_H
#define LQ_HTTP_API_H

#include "lq_bearer_tokens.h"
#include "lq_http_error.h"
#include "lq_revocation.h"
#include "lq_session_hub.h"

/* What has become of the bytes that were written to a connection. */
enum lq_http_delivery {
    LQ_HTTP_IN_FLIGHT,
    LQ_HTTP_ACKNOWLEDGED, /* by the client's TCP stack */
    LQ_HTTP_RESET,
};

struct lq_http_options {
    bool requires_tls;
    bool requires_identity; /* over TLS, a request needs a certificate or a bearer token */
    uint64_t max_lease_ms;
    uint64_t unread_timeout_ms; /* a client must read a response within this time */
    void *context;
    /* Returns whether the server can grant locks. */
    bool (*is_ready)(void *context);
    /* Returns whether a plaintext request with this Host header may be served (lq_web_guard.h). */
    bool (*is_known_host)(void *context, const char *host);
    /* Reports a request without the required TLS or credentials. `why` contains no secret. */
    void (*on_refused)(void *context, const char *address, const char *why);
    void (*random)(uint8_t *ret_bytes, size_t len); /* unpredictable bytes */
    enum lq_http_delivery (*delivery)(void *link);
    const char *(*date)(void); /* the value of the Date header */
};

struct lq_http_counters {
    uint64_t connections, watches;     /* open now */
    uint64_t responses[LQ_HTTP_CODES]; /* since the start; an event stream counts once */
};

/* The other end of a connection. */
struct lq_http_peer {
    const char *address; /* an IP address, which is copied */
    const char *names;   /* of its certificate, or NULL; must outlive the connection */
    bool is_encrypted;
};

struct lq_http;
struct lq_http_conn;

/* ---- The state that all connections share. */

/* The hub and the backend must outlive the result. */
struct lq_http *lq_http_new(const struct lq_http_options *options, struct lq_hub *hub,
                            const struct lq_backend *backend);

/* All connections must be closed. Accepts NULL. */
void lq_http_free(struct lq_http *http);

/* Replaces the bearer tokens, which the caller continues to own. NULL accepts none. The waits and
 * watches of tokens that were removed or renamed end with 401. */
void lq_http_set_tokens(struct lq_http *http, const struct lq_bearer_tokens *tokens);

/* Replaces the revocations, which the caller continues to own. The tokens that they name are treated
 * as if they had been removed. */
void lq_http_set_revocations(struct lq_http *http, const struct lq_revocations *revocations);

/* Starts the shutdown, together with lq_hub_stop. Each connection closes after its next response. */
void lq_http_stop(struct lq_http *http);

/* Lets one connection build a response that lists many slots or reservations. Call it once per event
 * loop iteration, so that other clients never wait for a whole burst of such responses. */
void lq_http_iterate(struct lq_http *http);

/* Returns the link of the next connection that needs lq_http_conn_advance, or NULL. */
void *lq_http_take_touched(struct lq_http *http, uint64_t now_ms);

/* Returns when either of these two functions will have work: 0 for now, or LQ_NEVER. */
uint64_t lq_http_deadline(const struct lq_http *http);

/* Returns the cost of the parsing since the last call, in the units of LQ_ITERATION_WORK. */
uint64_t lq_http_take_work(struct lq_http *http);

struct lq_http_counters lq_http_counters(const struct lq_http *http);

/* ---- Connections. Functions without a comment are like those of lq_session.h. */

/* `link` also becomes the link of the connection's sessions. */
struct lq_http_conn *lq_http_conn_new(struct lq_http *http, void *link,
                                      const struct lq_http_peer *peer, uint64_t now_ms);

/* Returns true if the connection is over the quota of its address or certificate. It then closes
 * after its first request, which gets 429 unless it renews or gives up a lock. */
bool lq_http_conn_is_excess(const struct lq_http_conn *conn);

/* Returns true if the connection has carried a valid, authenticated request for a key, unless the
 * bearer token of the latest one was removed since or is over its quota. */
bool lq_http_conn_is_proven(const struct lq_http_conn *conn);

/* Returns the memory that incomplete and pipelined requests take. */
size_t lq_http_conn_buffered(const struct lq_http_conn *conn);

/* Returns the names that the ACL applies to the current request, or NULL. */
const char *lq_http_conn_names(const struct lq_http_conn *conn);

void lq_http_conn_input(struct lq_http_conn *conn, const uint8_t *bytes, size_t len,
                        uint64_t now_ms);
bool lq_http_conn_wants_input(const struct lq_http_conn *conn);

/* Reports that the client has closed its sending side, which ends waits and watches. If its
 * acquire has been pending for LQ_HTTP_HALF_CLOSE_MS, a grant is released instead of sent. Otherwise
 * it is sent only if the client still reads (lq_http_grant.c). Input may still follow, until
 * lq_http_conn_eof. */
void lq_http_conn_hangup(struct lq_http_conn *conn, uint64_t now_ms);
void lq_http_conn_eof(struct lq_http_conn *conn, uint64_t now_ms);

/* Lets a pending request finish although the certificate has expired, and then closes. Returns
 * false, and does nothing, if no request other than a watch is pending. */
bool lq_http_conn_drain(struct lq_http_conn *conn);

/* Closes the connection because its credentials are no longer accepted. A wait or watch gets 401. */
void lq_http_conn_revoke(struct lq_http_conn *conn);

/* Turns the session's frames into output, handles timeouts, and starts a pipelined request. */
void lq_http_conn_advance(struct lq_http_conn *conn, uint64_t now_ms);

/* Returns the next bytes to write. The view is empty if there are none. */
struct lq_view lq_http_conn_output(const struct lq_http_conn *conn);

void lq_http_conn_wrote(struct lq_http_conn *conn, size_t len);
enum lq_session_action lq_http_conn_action(const struct lq_http_conn *conn);

/* Frees the connection. A grant is released if the client cannot have seen it. */
void lq_http_conn_closed(struct lq_http_conn *conn);

#endif
