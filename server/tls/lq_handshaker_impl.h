/* What the two sides of a gate share: lq_handshaker.c is the loop's, lq_handshaker_thread.c the thread's. */
#ifndef LQ_HANDSHAKER_IMPL_H
#define LQ_HANDSHAKER_IMPL_H

#include "lq_handshaker.h"
#include "lq_list.h"

#include <pthread.h>

/* In the order in which they make room. */
enum lq_pending_state {
    LQ_PENDING_ALERTED, /* has its alert, which a reset might overtake: is read until it leaves */
    LQ_PENDING_REFUSED, /* waits for its alert */
    LQ_PENDING_HANDSHAKING,
};

#define LQ_PENDING_STATES 3

/* A connection at the gate. Back at the loop, it is through if its stream is open. */
struct lq_pending_conn {
    struct lq_list in_list;
    struct lq_stream stream;
    struct lq_trust_store *trust;
    enum lq_pending_state state;
    uint64_t deadline_ms;
    int epoll_fd; /* the epoll descriptor that has it, or -1 */
    char address[LQ_STREAM_ADDRESS];
    struct lq_tls_fault fault; /* `why` is empty if there is nothing to log */
};

struct lq_handshaker {
    enum lq_port_kind port;
    size_t max;
    int wakeup_fd; /* an eventfd that wakes the thread */
    uv_async_t async;

    /* Of both. */
    pthread_mutex_t mutex;
    struct lq_list added, returned;
    bool is_stopping;

    /* The loop's. */
    struct lq_security *security;
    void (*on_progress)(void *context);
    void *context;
    pthread_t thread;
    struct lq_list ready;
    size_t n_owned;

    /* The thread's. */
    int new_epoll,
        active_epoll; /* epoll descriptors: guests before their first byte, and all others */
    struct lq_list pending[LQ_PENDING_STATES]; /* each by `until_ms` */
    size_t n_pending;
    uint64_t alert_at_ms; /* when the latest refusal is told */
};

/* The thread; returns once `is_stopping` is set and the bell rung. */
void *lq_handshaker_run(void *context);

#endif
