/* Internals of lq_clients.h, private to this folder. */
#ifndef LQ_CLIENTS_IMPL_H
#define LQ_CLIENTS_IMPL_H

#include "lq_address.h"
#include "lq_clients.h"
#include "lq_eviction.h"
#include "lq_handshaker.h"
#include "lq_limits.h"
#include "lq_list.h"
#include "lq_stream.h"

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

/* Strangers are HTTP connections that have not authenticated, and so are in `unproven`. These kinds
 * take more than a little memory; see lq_client_strangers.c. */
enum lq_stranger_kind {
    LQ_STRANGER_ENCRYPTED,
    LQ_STRANGER_BUFFERING,
    LQ_STRANGER_KINDS,
};

struct lq_listener {
    struct lq_clients *clients;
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

struct lq_clients {
    struct lq_clients_options with;
    struct lq_listener listeners[LQ_LISTENERS];
    /* client connections without a certificate that have not sent a valid request yet */
    struct lq_eviction_set unproven;
    struct lq_eviction_set strangers[LQ_STRANGER_KINDS];
    uv_timer_t watch;     /* runs liveness checks while `watched` is not empty */
    struct lq_list conns; /* all client connections */
    /* connections that are over their quota or whose write side is shut down, oldest first */
    struct lq_list lingering;
    /* connections that need liveness checks, because the kernel may not report their failure */
    struct lq_list watched;
    uint64_t n_conns, n_plain_conns;
    uint64_t n_excess_conns; /* how many of `n_conns` are over the connection quota */
    uint64_t n_calls; /* system calls made on client connections in this event loop iteration */
    uint8_t buffer[LQ_READ_BYTES];
};

/* A client connection. After its session has finished, the connection lingers and discards input,
 * so that a TCP reset cannot destroy the last response. */
struct lq_client_conn {
    struct lq_clients *clients;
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
    bool is_excess; /* over the connection quota; in `clients->lingering` from the start */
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
     * connection was added to `clients->watched`. */
    uint64_t checked_at_ms;
};

/* ---- lq_client_listener.c */

void lq_listeners_init(struct lq_clients *clients);

/* Resumes accepting where it was paused, for example after a connection has closed. */
void lq_listeners_resume(struct lq_clients *clients);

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
void lq_strangers_evict(struct lq_clients *clients);

/* ---- lq_client_liveness.c */

/* Starts checking once a second whether the client of `conn` is still alive. The checks continue as
 * long as any of these is true:
 * - The client is not reading the server's output.
 * - The event loop is not polling the socket for any event.
 * - Some output has not been acknowledged. */
void lq_liveness_watch(struct lq_client_conn *conn);

/* ---- lq_clients.c */

/* If enough client input has accumulated, has it processed and the responses written now. This may close
 * any connection. Call it from a libuv callback, before reading or accepting.
 *
 * The reason is that libuv may dispatch tens of thousands of ready sockets after one poll. Leaving
 * some of those sockets unread would not help, because libuv would report them again immediately.
 */
void lq_clients_flush_if_full(struct lq_clients *clients);

#endif
