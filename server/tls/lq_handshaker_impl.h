/* What the two sides of a gate share: lq_handshaker.c is the loop's, lq_handshaker_thread.c the thread's. */
#ifndef LQ_HANDSHAKER_IMPL_H
#define LQ_HANDSHAKER_IMPL_H

#include "lq_handshaker.h"
#include "lq_list.h"

#include <pthread.h>

/* In the order in which they make room. */
enum lq_guest_state {
    LQ_GUEST_TOLD,    /* has its alert, which a reset might overtake: is read until it leaves */
    LQ_GUEST_REFUSED, /* waits for its alert */
    LQ_GUEST_COMING,
};

#define LQ_GUEST_STATES 3

/* A connection at the gate. Back at the loop, it is through if its stream is open. */
struct lq_guest {
    struct lq_list in_list;
    struct lq_stream stream;
    struct lq_trust_store *trust;
    enum lq_guest_state state;
    uint64_t until_ms;
    int watcher; /* the epoll descriptor that has it, or -1 */
    char address[LQ_STREAM_ADDRESS];
    struct lq_tls_fault fault; /* `why` is empty if there is nothing to log */
};

struct lq_handshaker {
    enum lq_port_kind port;
    size_t max;
    int bell; /* an eventfd that wakes the thread */
    uv_async_t news;

    /* Of both. */
    pthread_mutex_t mutex;
    struct lq_list added, returned;
    bool is_stopping;

    /* The loop's. */
    struct lq_security *security;
    void (*on_news)(void *context);
    void *context;
    pthread_t thread;
    struct lq_list through;
    size_t n_inside;

    /* The thread's. */
    int fresh, begun; /* epoll descriptors: guests before their first byte, and all others */
    struct lq_list guests[LQ_GUEST_STATES]; /* each by `until_ms` */
    size_t n_guests;
    uint64_t alert_at_ms; /* when the latest refusal is told */
};

/* The thread; returns once `is_stopping` is set and the bell rung. */
void *lq_handshaker_run(void *context);

#endif
