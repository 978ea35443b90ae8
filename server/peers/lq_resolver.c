/* A lookup has two owners, the thread and the libuv handle. The last to finish frees it. */
#include "lq_resolver.h"

#include "lq_check.h"
#include "lq_list.h"
#include "lq_mem.h"
#include "lq_thread.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>

struct lq_resolver {
    uv_async_t found;
    pthread_mutex_t mutex; /* guards `is_closed`, which the loop sets and the thread reads */
    bool is_closed;
    atomic_int n_owners;
    lq_resolved_fn *on_done;
    void *context;
    int code;
    struct addrinfo *infos;
    char host[NI_MAXHOST], port[NI_MAXSERV];
};

static void disown(struct lq_resolver *resolver)
{
    if (atomic_fetch_sub(&resolver->n_owners, 1) > 1) {
        return;
    }
    if (resolver->infos != NULL) {
        freeaddrinfo(resolver->infos);
    }
    (void)pthread_mutex_destroy(&resolver->mutex);
    lq_free(resolver);
}

static void *look_up(void *argument)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct lq_resolver *resolver = argument;
    resolver->code = getaddrinfo(resolver->host, resolver->port, &hints, &resolver->infos);
    LQ_CHECK(pthread_mutex_lock(&resolver->mutex) == 0);
    if (!resolver->is_closed) {
        LQ_CHECK(uv_async_send(&resolver->found) == 0);
    }
    LQ_CHECK(pthread_mutex_unlock(&resolver->mutex) == 0);
    disown(resolver);
    return NULL;
}

static void on_closed(uv_handle_t *handle)
{
    disown(LQ_CONTAINER(handle, struct lq_resolver, found));
}

void lq_resolver_close(struct lq_resolver *resolver)
{
    LQ_CHECK(pthread_mutex_lock(&resolver->mutex) == 0);
    resolver->is_closed = true;
    LQ_CHECK(pthread_mutex_unlock(&resolver->mutex) == 0);
    uv_close((uv_handle_t *)&resolver->found, on_closed);
}

static void on_found(uv_async_t *found)
{
    struct lq_resolver *resolver = LQ_CONTAINER(found, struct lq_resolver, found);
    struct addrinfo *infos = resolver->infos;
    resolver->infos = NULL;
    lq_resolver_close(resolver);
    resolver->on_done(resolver->context, resolver->code, infos);
}

static int start_thread(struct lq_resolver *resolver)
{
    pthread_t thread;
    int status = lq_thread_start(&thread, look_up, resolver);
    if (status == 0) {
        (void)pthread_setname_np(thread, "lq-names");
        (void)pthread_detach(thread);
    }
    return status;
}

struct lq_resolver *lq_resolver_start(uv_loop_t *loop, const char *host, const char *port,
                                      lq_resolved_fn *on_done, void *context)
{
    struct lq_resolver *resolver = lq_calloc(1, sizeof *resolver);
    (void)snprintf(resolver->host, sizeof resolver->host, "%s", host);
    (void)snprintf(resolver->port, sizeof resolver->port, "%s", port);
    resolver->on_done = on_done;
    resolver->context = context;
    atomic_init(&resolver->n_owners, 2);
    LQ_CHECK(pthread_mutex_init(&resolver->mutex, NULL) == 0);
    LQ_CHECK(uv_async_init(loop, &resolver->found, on_found) == 0);
    if (start_thread(resolver) != 0) {
        atomic_store(&resolver->n_owners, 1);
        lq_resolver_close(resolver);
        return NULL;
    }
    return resolver;
}
