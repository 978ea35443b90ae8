#include "lq_check.h"
#include "lq_handshaker_impl.h"
#include "lq_log.h"
#include "lq_mem.h"
#include "lq_thread.h"

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

static void free_guest(struct lq_handshaker *gate, struct lq_guest *guest)
{
    if (guest->stream.fd >= 0) {
        guest->stream.ops->close(&guest->stream);
    }
    lq_trust_store_drop(guest->trust);
    lq_free(guest);
    gate->n_inside--;
}

static struct lq_guest *take_guest(struct lq_list *list)
{
    struct lq_list *member = lq_list_take(list);
    return member == NULL ? NULL : LQ_CONTAINER(member, struct lq_guest, in_list);
}

void lq_handshaker_add(struct lq_handshaker *gate, int fd)
{
    struct lq_guest *guest = lq_calloc(1, sizeof *guest);
    guest->stream = lq_stream_of(fd);
    guest->trust = lq_trust_store_hold(gate->security->trust);
    guest->watcher = -1;
    gate->n_inside++;
    LQ_CHECK(pthread_mutex_lock(&gate->mutex) == 0);
    lq_list_append(&gate->added, &guest->in_list);
    LQ_CHECK(pthread_mutex_unlock(&gate->mutex) == 0);
    LQ_CHECK(eventfd_write(gate->bell, 1) == 0);
}

static void on_returned(uv_async_t *news)
{
    struct lq_handshaker *gate = LQ_CONTAINER(news, struct lq_handshaker, news);
    struct lq_list returned;
    struct lq_guest *guest;
    lq_list_init(&returned);
    LQ_CHECK(pthread_mutex_lock(&gate->mutex) == 0);
    lq_list_splice(&returned, &gate->returned);
    LQ_CHECK(pthread_mutex_unlock(&gate->mutex) == 0);
    while ((guest = take_guest(&returned)) != NULL) {
        if (guest->fault.why[0] != '\0') {
            lq_security_refused(gate->security, gate->port, guest->address, guest->fault.names,
                                guest->fault.why);
        }
        if (guest->stream.fd >= 0) {
            lq_list_append(&gate->through, &guest->in_list);
        } else {
            free_guest(gate, guest);
        }
    }
    gate->on_news(gate->context);
}

/* It is judged once more: the files may have been read again during its handshake. */
bool lq_handshaker_take(struct lq_handshaker *gate, struct lq_stream *ret_stream)
{
    struct lq_guest *guest;
    bool is_taken = false;
    while (!is_taken && (guest = take_guest(&gate->through)) != NULL) {
        is_taken = lq_security_objection(gate->security, gate->port, &guest->stream) == NULL;
        if (is_taken) {
            *ret_stream = guest->stream;
            guest->stream.fd = -1;
        }
        free_guest(gate, guest);
    }
    return is_taken;
}

size_t lq_handshaker_count(const struct lq_handshaker *gate)
{
    return gate == NULL ? 0 : gate->n_inside;
}

/* ---- Beginning and end. */

static void on_closed(uv_handle_t *handle)
{
    struct lq_handshaker *gate = LQ_CONTAINER(handle, struct lq_handshaker, news);
    (void)close(gate->bell);
    (void)close(gate->fresh);
    (void)close(gate->begun);
    (void)pthread_mutex_destroy(&gate->mutex);
    lq_free(gate);
}

/* 0, or an errno. */
static int start_thread(struct lq_handshaker *gate)
{
    gate->bell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    gate->fresh = epoll_create1(EPOLL_CLOEXEC);
    gate->begun = epoll_create1(EPOLL_CLOEXEC);
    if (gate->bell < 0 || gate->fresh < 0 || gate->begun < 0) {
        return errno;
    }
    return lq_thread_start(&gate->thread, lq_handshaker_run, gate);
}

struct lq_handshaker *lq_handshaker_start(struct lq_security *security, enum lq_port_kind port,
                                          size_t max, void (*on_news)(void *context), void *context)
{
    struct lq_handshaker *gate = lq_malloc(sizeof *gate);
    int error;
    *gate = (struct lq_handshaker){
        .port = port, .max = max, .security = security, .on_news = on_news, .context = context};
    lq_list_init(&gate->added);
    lq_list_init(&gate->returned);
    lq_list_init(&gate->through);
    for (int i = 0; i < LQ_GUEST_STATES; i++) {
        lq_list_init(&gate->guests[i]);
    }
    LQ_CHECK(pthread_mutex_init(&gate->mutex, NULL) == 0);
    LQ_CHECK(uv_async_init(security->timer.loop, &gate->news, on_returned) == 0);
    error = start_thread(gate);
    if (error != 0) {
        lq_log(LQ_LOG_ERROR, "cannot start a thread for handshakes",
               LQ_TEXT("reason", strerror(error)));
        uv_close((uv_handle_t *)&gate->news, on_closed);
        return NULL;
    }
    return gate;
}

void lq_handshaker_stop(struct lq_handshaker *gate)
{
    struct lq_guest *guest;
    if (gate == NULL) {
        return;
    }
    LQ_CHECK(pthread_mutex_lock(&gate->mutex) == 0);
    gate->is_stopping = true;
    LQ_CHECK(pthread_mutex_unlock(&gate->mutex) == 0);
    LQ_CHECK(eventfd_write(gate->bell, 1) == 0);
    LQ_CHECK(pthread_join(gate->thread, NULL) == 0);
    lq_list_splice(&gate->through, &gate->added);
    lq_list_splice(&gate->through, &gate->returned);
    for (int i = 0; i < LQ_GUEST_STATES; i++) {
        lq_list_splice(&gate->through, &gate->guests[i]);
    }
    while ((guest = take_guest(&gate->through)) != NULL) {
        free_guest(gate, guest);
    }
    uv_close((uv_handle_t *)&gate->news, on_closed);
}
