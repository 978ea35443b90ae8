/* Server internals, private to lq_server*.c and lq_client_*.c. */
#ifndef LQ_SERVER_IMPL_H
#define LQ_SERVER_IMPL_H

#include "lq_address.h"
#include "lq_clock_drift.h"
#include "lq_eviction.h"
#include "lq_handshaker.h"
#include "lq_http_api.h"
#include "lq_limits.h"
#include "lq_list.h"
#include "lq_log_rate_limit.h"
#include "lq_loop_stats.h"
#include "lq_node.h"
#include "lq_sd_notify.h"
#include "lq_server.h"
#include "lq_session_hub.h"
#include "lq_stream.h"
#include "lq_token_reserve.h"

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

struct lq_client_conn;

enum lq_input_end {
    LQ_INPUT_HANGUP, /* the client has closed its sending side, but input may be left to read */
    LQ_INPUT_EOF,
    LQ_INPUT_BROKEN,
};

/* The protocol of a client port. Operations without a comment are like those of lq_session.h. */
struct lq_client_protocol {
    enum lq_port_kind port;
    const char *option, *log_msg; /* for the listening address */
    /* `names` are those of the client's certificate, or NULL. Returns false if the connection is
     * over its quota. */
    bool (*open)(struct lq_client_conn *conn, const char *address, const char *names);
    bool (*wants_input)(const struct lq_client_conn *conn);
    void (*input)(struct lq_client_conn *conn, const uint8_t *bytes, size_t len);
    void (*on_end)(struct lq_client_conn *conn, enum lq_input_end end);
    /* Prepares the output, and returns what to do with the connection. */
    enum lq_session_action (*advance)(struct lq_client_conn *conn);
    size_t (*views)(const struct lq_client_conn *conn, struct lq_view *ret_views, size_t n);
    void (*wrote)(struct lq_client_conn *conn, size_t len);
    bool (*drain)(struct lq_client_conn *conn);
    /* Ends the connection because its certificate is no longer accepted. */
    void (*revoke)(struct lq_client_conn *conn);
    /* Returns the names that the ACL applies to, or NULL. */
    const char *(*names)(const struct lq_client_conn *conn);
    void (*closed)(struct lq_client_conn *conn);
};

extern const struct lq_client_protocol lq_binary_protocol, lq_http_protocol;

enum {
    LQ_LISTENER_BINARY,
    LQ_LISTENER_HTTP,
    LQ_LISTENERS,
};

/* HTTP connections in `unproven` that take more than a little memory; see lq_client_strangers.c. */
enum lq_stranger_kind {
    LQ_STRANGER_ENCRYPTED,
    LQ_STRANGER_BUFFERING,
    LQ_STRANGER_KINDS,
};

struct lq_listener {
    struct lq_server *server;
    const struct lq_client_protocol *protocol;
    char address[LQ_ADDRESS_TEXT_SIZE]; /* as bound */
    uv_poll_t poll;
    struct lq_handshaker *handshaker; /* NULL without TLS */
    struct lq_eviction_log evictions;
    uv_timer_t retry; /* resumes accepting after descriptors ran out, or when an eviction is due */
    uint64_t next_warn_ms; /* earliest time for the next rate-limited warning */
    int fd;                /* -1 when not listening */
    /* the listener has stopped accepting, because the server has too many connections or no free
     * descriptors */
    bool is_paused;
};

/* Maximum number of system calls for writing responses in one event loop iteration. Remaining
 * writes are deferred to the next iteration. */
#define LQ_ITERATION_CALLS (LQ_ITERATION_WORK / LQ_ITERATION_CALL_COST)

/* The phases of a graceful shutdown; see lq_server_stop.c. */
enum lq_stop_step {
    LQ_STOP_SERVING,
    LQ_STOP_TRANSFERRING,
    LQ_STOP_RESPONDING,
    LQ_STOP_FLUSHING,
    LQ_STOP_CLOSING,
    LQ_STOP_LEAVING,
};

/* See lq_server_revocations.c. */
struct lq_server_revocations {
    uint64_t enforced_version;
    /* Only on a standalone server. While `is_writing`, a thread owns `next` and `write_error`. */
    struct lq_revocations stored, next;
    uint64_t stored_version;
    bool is_writing;
    int write_error; /* of the latest write, until a request has reported it */
};

struct lq_server {
    uv_loop_t loop;
    const struct lq_config *config; /* as it was at startup */
    struct lq_config options;       /* with the changes that reloads have applied */
    struct lq_reload *reload;       /* the reload in progress, or NULL */
    bool is_reload_queued;
    struct lq_reload_status reload_status;
    struct lq_node *node;             /* NULL in standalone mode */
    struct lq_backend *backend;       /* the node's backend, or the standalone one */
    struct lq_token_reserve *reserve; /* only for a standalone server with a data directory */
    struct lq_hub *hub;
    struct lq_security *security; /* NULL without TLS */
    struct lq_http *http;         /* NULL if the HTTP lock API is disabled */
    struct lq_server_revocations revocations;
    struct lq_listener listeners[LQ_LISTENERS];
    /* client connections without a certificate that have not sent a valid request yet */
    struct lq_eviction_set unproven;
    struct lq_eviction_set strangers[LQ_STRANGER_KINDS];
    uv_check_t check; /* processes input and timers after each poll of the event loop */
    uv_idle_t idle;   /* active while work is pending, so that polling does not block */
    uv_timer_t timer; /* fires at the next deadline */
    uv_timer_t watch; /* runs liveness checks while `watched` is not empty */
    uv_timer_t drift_timer;
    struct lq_clock_drift drift;
    uv_signal_t signals[4];
    struct lq_list conns; /* all client connections */
    /* connections that are over their quota or whose write side is shut down, oldest first */
    struct lq_list lingering;
    /* connections that need liveness checks, because the kernel may not report their failure */
    struct lq_list watched;
    uint64_t n_conns, n_plain_conns, max_conns;
    uint64_t n_excess_conns; /* how many of `n_conns` are over the connection quota */
    bool has_checked_quota_level;
    uint64_t n_calls;   /* system calls made on client connections in this event loop iteration */
    bool is_restarting; /* see lq_server_restart */
    enum lq_stop_step stop;
    uint64_t wake_at_ms;    /* the next deadline, as of the latest iteration */
    uint64_t stop_at_ms;    /* when to advance the shutdown; LQ_NEVER while serving */
    uint64_t stop_limit_ms; /* when the current shutdown phase times out */
    struct lq_loop_stats turns;
    uint64_t started_ms, started_wall_us;
    struct lq_monitor monitor;
    struct lq_log_rate_limit notices;
    struct lq_sd_notify notify;
    struct lq_admin *admin;   /* NULL if the admin API is disabled */
    struct lq_node_view view; /* the latest status view built for the admin API */
    uint8_t buffer[LQ_READ_BYTES];
};

/* A client connection. After its session has finished, the connection lingers and discards input,
 * so that a TCP reset cannot destroy the last response. */
struct lq_client_conn {
    struct lq_server *server;
    struct lq_stream stream;
    uv_poll_t poll;
    struct lq_listener *listener;
    const struct lq_client_protocol *protocol; /* NULL while lingering or closing */
    union {
        struct lq_session *session;
        struct lq_http_conn *http;
    };
    int interest; /* the events that `poll` waits for */
    /* the client has shut down its sending side, but input may be left to read */
    bool is_half_closed;
    bool is_eof;    /* all input has been read */
    bool is_excess; /* over the connection quota; in `server->lingering` from the start */
    uint64_t linger_until_ms;
    struct lq_list in_conns;
    struct lq_list in_lingering;
    struct lq_list in_watched;
    struct lq_evictable in_unproven;
    struct lq_evictable in_strangers;
    struct lq_eviction_set *strangers; /* the set that has `in_strangers`, or NULL */
    struct lq_buffer first_frame; /* while in `unproven`: the input so far, if it is incomplete */
    bool is_blocked;              /* output is pending because the client is not reading */
    bool is_unacked;              /* output was written, and no data or TCP ACK has arrived since */
    uint64_t unacked_since_ms;    /* loop time at which `is_unacked` was set */
    /* Event loop time of the last liveness check. Before the first check, the time at which the
     * connection was added to `server->watched`. */
    uint64_t checked_at_ms;
};

/* ---- lq_client_listener.c */

/* Initializes the listeners, which share the connection limit and the eviction set. */
void lq_listeners_init(struct lq_server *server);

/* Starts listening on `address`. Logs an error and returns false on failure. */
bool lq_listener_start(struct lq_listener *listener, const char *address);

/* Resumes accepting where it was paused, for example after a connection has closed. */
void lq_listeners_resume(struct lq_server *server);

void lq_listeners_stop(struct lq_server *server);

/* ---- lq_client_conn.c */

/* Starts serving an accepted connection and takes ownership of `stream`. */
void lq_client_conn_open(struct lq_listener *listener, struct lq_stream stream);

/* Writes pending output, closes the connection if its session asks for that, and updates the poll
 * events. Called at the end of an event loop iteration. */
void lq_client_conn_serve(struct lq_client_conn *conn);

/* Closes the connection immediately, in any state. */
void lq_client_conn_close(struct lq_client_conn *conn);

/* ---- lq_client_strangers.c */

/* Puts an HTTP connection into the set that fits its state and its `buffered` bytes, or into none. */
void lq_strangers_update(struct lq_client_conn *conn, size_t buffered);

/* Closes connections of the sets that are too large. */
void lq_strangers_evict(struct lq_server *server);

/* ---- lq_server_quota.c */

/* Limits the life of a new connection that is over its quota. Returns false if it closed it. */
bool lq_server_keep_excess(struct lq_server *server, struct lq_client_conn *conn);

/* These two functions log a refusal by a quota. `context` is `server->notices`. */
void lq_server_log_quota(void *context, enum lq_quota_kind kind, const uint8_t *identity,
                         size_t len);
void lq_server_log_watch_quota(void *context, const uint8_t *identity, size_t len);

/* Logs that the server has reached max_connections, and which identity has the most. */
void lq_server_log_full(const struct lq_server *server);

/* Warns once if the feature level is too low for the configured lock quota. */
void lq_server_check_quota_level(struct lq_server *server);

/* ---- lq_server_reload.c */

/* Starts an explicit reload, or queues one if another is in progress. */
void lq_server_reload(struct lq_server *server);

/* Finishes the reload. This is the `on_reloaded` callback of lq_security. */
void lq_server_on_reloaded(void *context, bool is_applied);

/* ---- lq_server_stop.c */

/* Starts a graceful shutdown in response to signal `signum`. Repeated calls have no effect. */
void lq_server_stop(struct lq_server *server, int signum);

/* Shuts the server down shortly, after which lq_server_run starts it again in this process. */
void lq_server_restart(struct lq_server *server);

/* Advances the shutdown, if one was requested or the node has failed. Called after each event loop
 * iteration. */
void lq_server_advance_shutdown(struct lq_server *server, uint64_t now_ms);

/* ---- lq_server_tls_config.c */

/* Sets up TLS if a certificate is configured. Logs an error and returns false if the files are
 * unusable. */
bool lq_server_start_security(struct lq_server *server);

/* Returns the limit on concurrent TLS handshakes per port; see LQ_HANDSHAKES_MAX. */
size_t lq_server_handshakes_max(void);

/* Logs a request that the ACL denied. This is the `on_denied` callback of lq_hub. */
void lq_server_denied(void *connection, const struct lq_need *need);

/* ---- lq_server_admin_adapter.c */

/* Starts the admin API. Logs an error and returns false if an explicitly configured address is
 * unusable. */
bool lq_server_start_admin(struct lq_server *server);

/* Returns the limit on admin connections; see LQ_ADMIN_CONNS_MAX. */
size_t lq_server_admin_conns_max(void);

/* Reports readiness to the service manager, if there is one. */
void lq_server_start_notify(struct lq_server *server);

/* ---- lq_server_http_adapter.c */

/* Starts the HTTP lock API if it is configured. Logs an error and returns false on failure. */
bool lq_server_start_http(struct lq_server *server);

/* Passes the current bearer tokens and revocations to the HTTP lock API. */
void lq_server_set_http_credentials(struct lq_server *server);

/* ---- lq_server.c */

/* Returns the lock table, in either cluster or standalone mode. */
struct lq_table *lq_server_table(const struct lq_server *server);

/* Makes the event loop run another iteration without waiting for I/O. */
void lq_server_wake(struct lq_server *server);

bool lq_server_init_loop(struct lq_server *server); /* logs an error and returns false on failure */

/* Closes all handles except client connections. The loop exits once all handles are closed. */
void lq_server_close(struct lq_server *server);

void lq_server_log_counters(const struct lq_server *server, const char *msg);

/* If enough client input has accumulated, processes it and writes the responses now. This may close
 * any connection. Call it from a libuv callback, before reading or accepting.
 *
 * The reason is that libuv may dispatch tens of thousands of ready sockets after one poll. Leaving
 * some of those sockets unread would not help, because libuv would report them again immediately.
 */
void lq_server_flush_if_full(struct lq_server *server);

/* Starts checking once a second whether the client of `conn` is still alive. The checks continue as
 * long as any of these is true:
 * - The client is not reading the server's output.
 * - The event loop is not polling the socket for any event.
 * - Some output has not been acknowledged. */
void lq_server_watch(struct lq_server *server, struct lq_client_conn *conn);

/* ---- lq_server_revocations.c */

/* Enforces the stored revocations. Logs an error and returns false if they cannot be read. */
bool lq_server_start_revocations(struct lq_server *server);

const struct lq_revocations *lq_server_revocations(const struct lq_server *server);

/* Logs and enforces any change of the revocations. Call it before the hub submits requests. */
void lq_server_sync_revocations(struct lq_server *server);

/* The `change_revocation` callback of the admin API. */
enum lq_change_result lq_server_change_revocation(void *context,
                                                  const struct lq_revocation_change *wanted,
                                                  char ret_why[LQ_ADMIN_WHY_SIZE]);

#endif
