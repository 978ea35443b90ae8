/* State shared between the two sides of a handshaker: lq_handshaker.c runs on the event loop, and
 * lq_handshaker_thread.c on the thread. */
#ifndef LQ_HANDSHAKER_IMPL_H
#define LQ_HANDSHAKER_IMPL_H

#include "lq_handshake_scheduler.h"
#include "lq_handshaker.h"
#include "lq_list.h"

#include <pthread.h>

/* The states of a connection that the handshake thread owns. They are listed in eviction order:
 * when there are too many connections, those in an earlier-listed state are closed first. */
enum lq_pending_state {
    /* the TLS alert was sent; input is discarded until the client closes, so that no TCP reset
     * overtakes the alert */
    LQ_PENDING_ALERTED,
    /* the handshake failed; the TLS alert is not sent yet, because alerts are rate-limited */
    LQ_PENDING_REFUSED,
    LQ_PENDING_HANDSHAKING,
};

#define LQ_PENDING_STATES 3

/* A connection that the handshake thread owns. When it is handed back to the event loop, its stream
 * is still open unless the connection failed. */
struct lq_pending_conn {
    struct lq_list in_list;
    struct lq_stream stream;
    struct lq_trust_store *trust;
    struct lq_revoked_subjects *revoked; /* may be NULL */
    enum lq_pending_state state;
    uint64_t deadline_ms;
    struct lq_scheduled scheduled; /* in state HANDSHAKING */
    bool is_evicted;
    bool is_silent;         /* it timed out before its first byte */
    bool is_delayed;        /* its handshake started while the port was busy */
    struct lq_buffer alert; /* in state REFUSED: the TLS alert to send */
    int epoll_fd;           /* the epoll descriptor that watches this connection, or -1 */
    char address[LQ_STREAM_ADDRESS];
    /* why the connection failed; `fault.why` is empty if there is nothing to log */
    struct lq_tls_fault fault;
};

/* What the thread asks the event loop to log about an overloaded port. */
struct lq_overload_report {
    size_t n_queued; /* 0 if there is nothing to log */
    size_t n_active;
    uint64_t n_abandoned;
    char largest_address[LQ_STREAM_ADDRESS];
};

struct lq_handshaker {
    enum lq_port_kind port;
    int wakeup_fd; /* an eventfd that wakes the thread */
    uv_async_t async;

    /* Shared by both threads, and guarded by `mutex`. */
    pthread_mutex_t mutex;
    struct lq_list added, returned;
    /* the thread evicts connections until it has at most this many; SIZE_MAX if there is room */
    size_t shared_target;
    struct lq_overload_report overload;
    bool is_stopping;

    /* Used only by the event loop. */
    struct lq_security *security;
    void (*on_progress)(void *context);
    void *context;
    pthread_t thread;
    struct lq_eviction_log *evictions;
    struct lq_list authenticated, anonymous; /* ready connections with and without a certificate */
    bool took_authenticated;                 /* in the latest lq_handshaker_take */
    size_t n_owned, n_ready;

    /* Used only by the handshaker thread. */
    /* `new_epoll` watches connections until their handshake starts, and `active_epoll` afterward */
    int new_epoll, active_epoll;
    struct lq_list pending[LQ_PENDING_STATES]; /* one list per state, sorted by deadline */
    size_t n_pending;
    size_t target; /* the thread's copy of `shared_target` */
    struct lq_handshake_scheduler scheduler;
    uint64_t alert_at_ms; /* when the most recently scheduled TLS alert is due */
    uint64_t n_abandoned; /* connections that were closed or timed out in the queue */
    uint64_t next_report_ms;
};

/* The thread's main function. Returns once `is_stopping` is set and `wakeup_fd` is signaled. */
void *lq_handshaker_run(void *context);

#endif
