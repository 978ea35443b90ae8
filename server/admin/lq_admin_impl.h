/* Inside of the admin interface: what the files of server/admin share. Nobody else includes this.
 *
 *   lq_admin.c          life, loop, time limits
 *   lq_admin_listen.c   accepting
 *   lq_admin_tls_tunnel.c   TLS in front of libmicrohttpd
 *   lq_admin_access.c   who may ask what
 *   lq_admin_http.c     requests and answers, as libmicrohttpd has them
 *   lq_admin_host.c     which names of this server a request may use
 *   lq_admin_route.c    method and path -> handler
 *   lq_admin_status.c     handlers that tell
 *   lq_admin_membership.c   handlers that change
 *   lq_admin_instance.c creating a cluster, and its quarantine
 *   lq_admin_feature_level.c    the level: telling and raising
 *   lq_admin_query.c    parameters
 *   lq_admin_job.c      requests that are answered later
 *   lq_admin_locks.c, lq_admin_history.c, lq_admin_activity.c, lq_admin_force_release.c   handlers about locks
 *   lq_admin_snapshot.c the state as a file
 *   lq_admin_metrics.c  for Prometheus
 *   lq_admin_json.c     values and faults as JSON */
#ifndef LQ_ADMIN_IMPL_H
#define LQ_ADMIN_IMPL_H

#include "lq_address.h"
#include "lq_admin.h"
#include "lq_force_release.h"
#include "lq_handshaker.h"
#include "lq_link_policy.h"
#include "lq_list.h"
#include "lq_listing.h"
#include "lq_stream.h"

#include <jansson.h>
#include <microhttpd.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

/* How long a connection may live without a request that is answered, so that nobody holds a place
 * by saying little or nothing; and the same while all places are taken. */
#define LQ_ADMIN_TIMEOUT_MS      10000
#define LQ_ADMIN_FULL_TIMEOUT_MS 1000

/* The longest body of a request; all that are right are far shorter. */
#define LQ_ADMIN_BODY_MAX 4096

/* This much of a body that is too long is read before it is refused, since an answer in the middle
 * of it could be lost to a reset. A longer one is not read to its end. */
#define LQ_ADMIN_DISCARD_MAX 65536

/* Memory that libmicrohttpd has for one connection: its headers and a piece of its body. */
#define LQ_ADMIN_CONN_BYTES ((size_t)16384)

/* Requests that are answered later, at once: the other connections stay free for probes. And how long
 * each may take. */
#define LQ_ADMIN_JOBS_MAX 48
#define LQ_ADMIN_JOB_MS   8000

/* Parameters of a request that are looked at: more than any route has. */
#define LQ_ADMIN_PARAMETERS_MAX 8

/* One connection. */
struct lq_admin_conn {
    struct lq_list in_conns; /* of those that were not cut, the one that is due first at the head */
    uint64_t since_ms;       /* accepted, or its latest request was answered */
    int fd;                  /* libmicrohttpd's */
    char address[LQ_STREAM_ADDRESS];
    bool has_input; /* its first byte was inspected */
    bool is_encrypted;
    struct lq_admin_tunnel *tunnel;   /* of such a one; NULL once that is closed */
    char names[LQ_CERTIFICATE_NAMES]; /* of its certificate, or empty */
};

struct lq_admin {
    struct lq_admin_user user;
    struct lq_address address; /* as configured */
    uv_loop_t *loop;
    struct MHD_Daemon *daemon;
    uv_poll_t poll;           /* the daemon's epoll descriptor */
    uv_timer_t timer;         /* what is due next, of everything here */
    uv_poll_t accepting;      /* the listening socket */
    int fd;                   /* the listening socket; -1: none (any more) */
    bool is_accepting;        /* `accepting` runs: there is room, and there are descriptors */
    uint64_t accept_again_ms; /* after running out of descriptors; else LQ_NEVER */
    struct lq_handshaker *handshaker; /* NULL: without TLS */
    struct lq_list tunnels;
    size_t n_tunnels;
    struct lq_list conns;
    struct lq_list pending; /* links that libmicrohttpd has not reported as started yet */
    size_t n_conns;         /* including pending links and those that were cut */
    uint64_t timeout_ms;
    struct lq_list jobs; /* in the order in which they came */
    size_t n_jobs;
    size_t n_downloads; /* snapshots that are being sent */
    uint64_t last_job;
    struct lq_limiter changes; /* that were logged */
    bool is_running;           /* inside of MHD_run */
    unsigned n_open;           /* handles of the loop */
};

/* ---- lq_admin.c */

/* Something may be ready: has libmicrohttpd look, and sets the timer for what comes next. */
void lq_admin_run(struct lq_admin *admin);

/* ---- lq_admin_listen.c */

/* Begins to accept on admin->fd, which listens. False: it can't, which was logged. */
bool lq_admin_listen_start(struct lq_admin *admin);

/* There is room for another connection. */
void lq_admin_listen_resume(struct lq_admin *admin);

/* Takes from the gate those for which there is room. */
void lq_admin_listen_admit(struct lq_admin *admin);

/* ---- lq_admin_tls_tunnel.c */

/* Serves an encrypted stream, and owns it from now on. */
void lq_admin_tunnel_open(struct lq_admin *admin, struct lq_stream stream);

/* Its link is gone: it ends once the client has the rest. */
void lq_admin_tunnel_detach(struct lq_admin_tunnel *tunnel);

void lq_admin_tunnel_close(struct lq_admin_tunnel *tunnel);

/* Closes all, after giving each client as much as it takes at once. */
void lq_admin_tunnels_stop(struct lq_admin *admin);

/* ---- lq_admin_conn.c */

/* Hands a socket to libmicrohttpd. NULL: it was closed instead, which is a connection lost. */
struct lq_admin_conn *lq_admin_conn_add(struct lq_admin *admin, int fd);

/* Lets libmicrohttpd read, dispatch and write whatever is ready. */
void lq_admin_conns_run(struct lq_admin *admin);

/* Restarts the connection's timeout. */
void lq_admin_conn_refresh(struct lq_admin *admin, struct lq_admin_conn *conn);

/* The callback for MHD_OPTION_NOTIFY_CONNECTION. */
void lq_admin_conn_notify(void *admin, struct MHD_Connection *connection, void **socket_context,
                          enum MHD_ConnectionNotificationCode code);

/* ---- lq_admin_http.c */

/* Adds the common headers to `response`, queues it and releases it. Returns MHD_NO, which closes the
 * connection, if that fails or `response` is NULL. */
enum MHD_Result lq_admin_http_respond(struct MHD_Connection *connection, unsigned status,
                                      struct MHD_Response *response, const char *type);

/* Has the daemon call what is in this file. NULL when there is no memory or descriptor left. */
struct MHD_Daemon *lq_admin_http_start(struct lq_admin *admin);

/* A connection waits for its job, and is not cut meanwhile; it goes on in the next run. */
void lq_admin_http_suspend(struct MHD_Connection *connection);
void lq_admin_http_resume(struct lq_admin *admin, struct MHD_Connection *connection);

/* The client has taken a part of a long answer: its time begins anew. */
void lq_admin_http_progress(struct lq_admin *admin, struct MHD_Connection *connection);

/* ---- lq_admin_host.c: pure. */

/* Whether a request with this Host header may be answered: it has none, or names an IP address,
 * localhost, `own` (what this server is called) or the host of a member's address. A page of a
 * foreign site whose name was made to point here names that site. */
bool lq_admin_host_is_known(const char *header, const char *own, const struct lq_members *members);

/* ---- lq_admin_route.c */

struct lq_admin_parameter {
    const char *name;
    const char *value; /* decoded; may hold NUL */
    size_t len;
};

struct lq_admin_request {
    const struct lq_admin_user *user;
    const struct lq_node_view *view; /* as the request came */
    const char *method;
    const char *path;         /* decoded, without the query */
    const char *content_type; /* NULL: none given */
    const char *body;
    size_t body_len;
    uint32_t node; /* from the path, if it has one */
    struct lq_admin_parameter parameters[LQ_ADMIN_PARAMETERS_MAX];
    size_t n_parameters;
    const char *address, *by; /* who asks, and what it calls itself; may be empty */
    const char *names;        /* of its certificate, as long as its connection lasts; NULL: none */
    bool is_encrypted;
    bool has_room; /* for a job */
};

struct lq_admin_answer {
    unsigned status;    /* of HTTP; 0: there is no answer yet */
    json_t *json;       /* owned by whoever has the answer; NULL: `text` */
    const char *text;   /* lives until the next call of the user */
    char allow[32];     /* the methods that this path has, when another was used; else empty */
    const char *type;   /* of `text`; NULL: plain */
    const char *policy; /* what a browser may do with it; NULL: nothing */
    void *memory;       /* of `text`, if that is owned like `json` */
    bool is_change;     /* of the cluster, and it was taken */
    struct lq_admin_job *job; /* owned, too: it will make the answer */
};

/* Does what is asked for and says what came of it. */
struct lq_admin_answer lq_admin_answer(const struct lq_admin_request *request);

/* ---- lq_admin_access.c */

/* What a route needs. The strictest is 0, for a route that forgets to say. */
enum lq_admin_access {
    LQ_ACCESS_ADMIN_ALL,
    LQ_ACCESS_ADMIN_KEY, /* of the parameter key */
    LQ_ACCESS_SEE_KEY,
    LQ_ACCESS_SEE_PREFIX, /* of the parameter prefix */
    LQ_ACCESS_SEE_SOME,   /* for what shows no key */
    LQ_ACCESS_OPEN,       /* not even TLS */
};

/* A refusal, which was logged and counted; else an answer with status 0. */
struct lq_admin_answer lq_admin_check_access(const struct lq_admin_request *request,
                                             enum lq_admin_access access);

/* Of a request that was let in, with its `names`. */
bool lq_admin_allows(const struct lq_security *security, const char *names,
                     const struct lq_need *need);

json_t *lq_admin_security(const struct lq_node_view *view);

/* ---- lq_admin_query.c */

struct lq_admin_query {
    const struct lq_admin_request *request;
    unsigned taken;               /* a bit for each parameter */
    struct lq_admin_answer fault; /* the first; to be answered if lq_admin_query_end is false */
};

/* Takes the fault over. */
void lq_admin_query_fail(struct lq_admin_query *query, struct lq_admin_answer fault);

/* Where the parameter is not given: NULL, 0, the usual limit, false (it is not `other`), length 0. */
const struct lq_admin_parameter *lq_admin_query_take(struct lq_admin_query *query,
                                                     const char *name);
uint64_t lq_admin_query_number(struct lq_admin_query *query, const char *name, uint64_t min,
                               uint64_t max);
size_t lq_admin_query_limit(struct lq_admin_query *query);
bool lq_admin_query_is(struct lq_admin_query *query, const char *name, const char *usual,
                       const char *other);
size_t lq_admin_query_text(struct lq_admin_query *query, const char *name,
                           uint8_t ret_text[LQ_KEY_MAX]);

/* The parameter `key`, which must be there. */
size_t lq_admin_query_key(struct lq_admin_query *query, uint8_t ret_key[LQ_KEY_MAX]);

/* Whether all was right, and there are no other parameters than those taken. */
bool lq_admin_query_end(struct lq_admin_query *query);

/* Digits and nothing else, within 64 bits. */
bool lq_admin_decimal(const char *text, size_t len, uint64_t *ret_number);

/* ---- lq_admin_job.c */

struct lq_admin_job {
    /* The handler's. `step` does a slice of the work, and gives status 0 until it is done. */
    struct lq_admin_answer (*step)(struct lq_admin_job *job, const struct lq_node_view *view);
    struct lq_query query; /* a listing */
    uint8_t key[LQ_KEY_MAX];
    size_t key_len;
    uint64_t token; /* one lock */
    struct lq_range range;
    struct lq_recall recall; /* history */
    const char *names;       /* activity: those of its request */
    struct lq_moment as_of;
    struct lq_force_release *force;     /* a release; owned */
    struct lq_admin_download *download; /* a snapshot; owned */

    struct lq_admin *admin;
    struct lq_list in_jobs;
    struct MHD_Connection *connection;
    uint64_t started_ms;
    struct lq_admin_answer response; /* once it is done */
};

/* An answer that a copy of this job will make. */
struct lq_admin_answer lq_admin_defer(const struct lq_admin_job *job);

static inline bool lq_admin_has_room(const struct lq_admin *admin)
{
    return admin->fd >= 0 && admin->n_jobs < LQ_ADMIN_JOBS_MAX;
}

/* Suspends the connection until the job, which stays the caller's, is done. False: there is no room,
 * and it has its answer. */
bool lq_admin_job_begin(struct lq_admin *admin, struct lq_admin_job *job,
                        struct MHD_Connection *connection);

/* Once the listening socket is closed, this ends them all. */
void lq_admin_jobs_step(struct lq_admin *admin);

/* Of one that is done, or was not begun. NULL is fine. */
void lq_admin_job_free(struct lq_admin_job *job);

/* ---- Handlers about locks, and the metrics. */

struct lq_admin_answer lq_admin_locks(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_lock(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_history(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_activity(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_ping(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_force(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_force_unknown(void);
struct lq_admin_answer lq_admin_metrics(const struct lq_admin_request *request);

/* ---- lq_admin_snapshot.c */

struct lq_admin_answer lq_admin_snapshot(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_snapshot_timeout(void);

/* Queues the file of a job whose answer has no JSON. The job must live until the request is over. */
enum MHD_Result lq_admin_snapshot_reply(struct lq_admin_job *job);

/* Frees the job's download, if it has one. */
void lq_admin_snapshot_drop(struct lq_admin_job *job);

/* ---- lq_admin_status.c */

static inline bool lq_admin_is_standalone(const struct lq_node_view *view)
{
    return view->node == 0;
}

struct lq_moment lq_admin_now(const struct lq_node_view *view);

/* An answer that says which moment it shows, and is to be filled further. */
struct lq_admin_answer lq_admin_response_as_of(const struct lq_node_view *view,
                                               struct lq_moment moment);

struct lq_admin_answer lq_admin_web_ui(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_livez(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_readyz(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_status(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_members(const struct lq_admin_request *request);

/* ---- lq_admin_membership.c */

struct lq_admin_answer lq_admin_add(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_promote(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_demote(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_remove(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_replace(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_transfer(const struct lq_admin_request *request);

/* A fault, if the request has a body with any field; else an answer with status 0. */
struct lq_admin_answer lq_admin_no_body(const struct lq_admin_request *request);

/* The answer to any result but INVALID, which each change explains itself. */
struct lq_admin_answer lq_admin_result(const struct lq_admin_request *request,
                                       enum lq_change_result result);

/* ---- lq_admin_instance.c */

/* Adds instance_id, bootstrap, creation and quarantine to a node's status. */
void lq_admin_set_instance(json_t *object, const struct lq_node_view *view);
struct lq_admin_answer lq_admin_init(const struct lq_admin_request *request);
struct lq_admin_answer lq_admin_end_quarantine(const struct lq_admin_request *request);

/* ---- lq_admin_feature_level.c */

json_t *lq_admin_level(const struct lq_node_view *view);
struct lq_admin_answer lq_admin_raise(const struct lq_admin_request *request);

/* ---- lq_admin_json.c */

/* Put a value into an object. What is no UTF-8 becomes a placeholder, a number above 2^63-1 (such
 * as UINT64_MAX for "never") null. */
void lq_admin_set(json_t *object, const char *name, json_t *value); /* takes `value` over */
void lq_admin_set_text(json_t *object, const char *name, const char *text);
void lq_admin_set_number(json_t *object, const char *name, uint64_t number);
void lq_admin_set_bool(json_t *object, const char *name, bool value);

/* All 64 bits, in decimal, as a string: readers that keep numbers as doubles would round them. */
void lq_admin_set_u64_string(json_t *object, const char *name, uint64_t number);

/* A cluster or instance id in 16 hexadecimal digits, or null for 0. */
void lq_admin_set_id(json_t *object, const char *name, uint64_t id);

/* A node's id, or null for 0. */
void lq_admin_set_node(json_t *object, const char *name, uint32_t node);

/* The field "node" of a holder or waiter: null on a single server. */
void lq_admin_set_origin(json_t *object, const struct lq_node_view *view, uint32_t node);

/* A key or a name, which is UTF-8; null if it is empty. */
void lq_admin_set_bytes(json_t *object, const char *name, const uint8_t *bytes, size_t len);

/* The time from one to the other, at least 0; null if `then_ms` is LQ_NEVER. */
void lq_admin_set_since(json_t *object, const char *name, uint64_t then_ms, uint64_t now_ms);

/* The body of a request as an object, the caller's; an empty one is {}. NULL: `ret_fault` says why. */
json_t *lq_admin_body(const struct lq_admin_request *request, struct lq_admin_answer *ret_error);

/* {"result": word} with that status. */
struct lq_admin_answer lq_admin_success(unsigned status, const char *word);

/* {"error": error, "message": ...} with that status. */
__attribute__((format(printf, 3, 4))) struct lq_admin_answer
lq_admin_error(unsigned status, const char *error, const char *format, ...);

#define LQ_ADMIN_INVALID(...) lq_admin_error(MHD_HTTP_BAD_REQUEST, "invalid", __VA_ARGS__)

#endif
