/* The life of a guest.
 *
 *   COMING --- no handshake, or a good one ---------------------> through, to the loop
 *      |------ a bad one ---> REFUSED --- its turn ---> TOLD --+
 *      +------ it left, its time is over, or room is needed ---+-> closed
 *
 * Handshakes that have begun go first: of a crowd, the first is through after one handshake, not after
 * half of all. Alerts are paced: who tries again as soon as it is refused is slowed down by waiting for
 * the refusal, and nobody else is. */
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_handshaker_impl.h"
#include "lq_heap.h"
#include "lq_limits.h"

#include <errno.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

/* Guests that have begun and are served, for each fresh one. */
#define BEGUN 8

static void move(struct lq_handshaker *gate, struct lq_guest *guest, enum lq_guest_state state,
                 uint64_t until_ms)
{
    lq_list_remove(&guest->in_list);
    lq_list_append(&gate->guests[state], &guest->in_list);
    guest->state = state;
    guest->until_ms = until_ms;
}

static void unwatch(struct lq_guest *guest)
{
    if (guest->watcher >= 0) {
        LQ_CHECK(epoll_ctl(guest->watcher, EPOLL_CTL_DEL, guest->stream.fd, NULL) == 0);
        guest->watcher = -1;
    }
}

/* It is the loop's from here on. */
static void hand_back(struct lq_handshaker *gate, struct lq_guest *guest)
{
    unwatch(guest);
    lq_list_remove(&guest->in_list);
    gate->n_guests--;
    LQ_CHECK(pthread_mutex_lock(&gate->mutex) == 0);
    lq_list_append(&gate->returned, &guest->in_list);
    LQ_CHECK(pthread_mutex_unlock(&gate->mutex) == 0);
    LQ_CHECK(uv_async_send(&gate->news) == 0);
}

static void drop(struct lq_handshaker *gate, struct lq_guest *guest)
{
    unwatch(guest);
    guest->stream.ops->close(&guest->stream);
    hand_back(gate, guest);
}

static void watch(struct lq_handshaker *gate, struct lq_guest *guest, int watcher, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.ptr = guest};
    unwatch(guest);
    if (epoll_ctl(watcher, EPOLL_CTL_ADD, guest->stream.fd, &event) == 0) {
        guest->watcher = watcher;
    } else {
        drop(gate, guest);
    }
}

/* ---- Events. */

static void refuse(struct lq_handshaker *gate, struct lq_guest *guest)
{
    uint64_t now_ms = lq_clock_ms(), next_ms = gate->alert_at_ms + LQ_ALERT_GAP_MS;
    gate->alert_at_ms = next_ms < now_ms ? now_ms : lq_earlier(next_ms, now_ms + LQ_ALERT_LATE_MS);
    guest->fault = *lq_tls_fault(&guest->stream);
    move(gate, guest, LQ_GUEST_REFUSED, gate->alert_at_ms);
    unwatch(guest);
}

static void shake(struct lq_handshaker *gate, struct lq_guest *guest)
{
    switch (lq_tls_shake(&guest->stream)) {
    case LQ_SHAKE_DONE:
        hand_back(gate, guest);
        break;
    case LQ_SHAKE_READ:
        watch(gate, guest, gate->begun, EPOLLIN);
        break;
    case LQ_SHAKE_WRITE:
        watch(gate, guest, gate->begun, EPOLLOUT);
        break;
    case LQ_SHAKE_FAILED:
        refuse(gate, guest);
        break;
    case LQ_SHAKE_ENDED:
        (void)lq_tls_fail(&guest->fault, 0,
                          "it left during the handshake; perhaps it does not accept the "
                          "certificate of this server");
        drop(gate, guest);
        break;
    }
}

static void begin(struct lq_handshaker *gate, struct lq_guest *guest, uint32_t events)
{
    uint8_t first = 0;
    ssize_t n = recv(guest->stream.fd, &first, 1, MSG_PEEK);
    if (n < 0 && errno == EAGAIN) {
        return;
    }
    if (n == 1 && first != LQ_TLS_FIRST_BYTE) {
        hand_back(gate, guest);
    } else if (n != 1 || (events & EPOLLRDHUP) != 0) {
        drop(gate, guest); /* it has left: nothing is computed for it */
    } else {
        lq_tls_accept(&guest->stream, guest->trust, gate->port);
        shake(gate, guest);
    }
}

static void drain(struct lq_handshaker *gate, struct lq_guest *guest)
{
    uint8_t bytes[4096];
    ssize_t n = recv(guest->stream.fd, bytes, sizeof bytes, 0);
    if (n == 0 || (n < 0 && errno != EAGAIN)) {
        drop(gate, guest);
    }
}

static void serve(struct lq_handshaker *gate, int watcher, int max)
{
    struct epoll_event events[BEGUN];
    int n = epoll_wait(watcher, events, max, 0);
    for (int i = 0; i < n; i++) {
        struct lq_guest *guest = events[i].data.ptr;
        if (guest->state == LQ_GUEST_TOLD) {
            drain(gate, guest);
        } else if (guest->stream.tls == NULL) {
            begin(gate, guest, events[i].events);
        } else {
            shake(gate, guest);
        }
    }
}

/* ---- Time and room. */

static struct lq_guest *first_in(const struct lq_handshaker *gate, int state)
{
    const struct lq_list *list = &gate->guests[state];
    return lq_list_is_empty(list) ? NULL : LQ_CONTAINER(list->next, struct lq_guest, in_list);
}

static bool is_silent(const struct lq_guest *guest)
{
    uint8_t first = 0;
    return guest->stream.tls == NULL &&
           (recv(guest->stream.fd, &first, 1, MSG_PEEK) != 1 || first != LQ_TLS_FIRST_BYTE);
}

static void expire(struct lq_handshaker *gate, struct lq_guest *guest, uint64_t now_ms)
{
    switch (guest->state) {
    case LQ_GUEST_COMING:
        if (is_silent(guest)) {
            hand_back(gate, guest);
            break;
        }
        (void)lq_tls_fail(&guest->fault, 0, "its handshake was not over after %d s",
                          LQ_HANDSHAKE_MS / 1000);
        drop(gate, guest);
        break;
    case LQ_GUEST_REFUSED:
        lq_tls_refuse(&guest->stream);
        move(gate, guest, LQ_GUEST_TOLD, now_ms + LQ_LINGER_MS);
        watch(gate, guest, gate->begun, EPOLLIN);
        break;
    case LQ_GUEST_TOLD:
        drop(gate, guest);
        break;
    }
}

/* Does what is due; returns for how long nothing more is, as poll takes it. */
static int keep_time(struct lq_handshaker *gate)
{
    uint64_t now_ms = lq_clock_ms(), next_ms = LQ_NEVER;
    for (int state = LQ_GUEST_STATES - 1; state >= 0; state--) {
        struct lq_guest *guest;
        while ((guest = first_in(gate, state)) != NULL && guest->until_ms <= now_ms) {
            expire(gate, guest, now_ms);
        }
        next_ms = guest == NULL ? next_ms : lq_earlier(next_ms, guest->until_ms);
    }
    return next_ms == LQ_NEVER ? -1 : (int)(next_ms - now_ms);
}

static void make_room(struct lq_handshaker *gate)
{
    for (int state = 0; state < LQ_GUEST_STATES && gate->n_guests >= gate->max; state++) {
        struct lq_guest *guest = first_in(gate, state);
        if (guest == NULL) {
            continue;
        }
        if (state == LQ_GUEST_REFUSED) {
            lq_tls_refuse(&guest->stream);
        } else if (state == LQ_GUEST_COMING) {
            (void)lq_tls_fail(&guest->fault, 0, "it was the oldest of %zu in their handshake",
                              gate->max);
        }
        drop(gate, guest);
    }
}

/* False: the gate stops. */
static bool answer_bell(struct lq_handshaker *gate)
{
    struct lq_list added, *member;
    eventfd_t rings;
    bool is_stopping;
    (void)eventfd_read(gate->bell, &rings);
    lq_list_init(&added);
    LQ_CHECK(pthread_mutex_lock(&gate->mutex) == 0);
    lq_list_splice(&added, &gate->added);
    is_stopping = gate->is_stopping;
    LQ_CHECK(pthread_mutex_unlock(&gate->mutex) == 0);
    while ((member = lq_list_take(&added)) != NULL) {
        struct lq_guest *guest = LQ_CONTAINER(member, struct lq_guest, in_list);
        make_room(gate);
        gate->n_guests++;
        guest->stream = lq_stream_tcp(guest->stream.fd);
        lq_stream_address(guest->stream.fd, guest->address);
        move(gate, guest, LQ_GUEST_COMING, lq_clock_ms() + LQ_HANDSHAKE_MS);
        watch(gate, guest, gate->fresh, EPOLLIN | EPOLLRDHUP);
    }
    return !is_stopping;
}

void *lq_handshaker_run(void *context)
{
    struct lq_handshaker *gate = context;
    struct pollfd polled[] = {
        {gate->bell, POLLIN, 0}, {gate->begun, POLLIN, 0}, {gate->fresh, POLLIN, 0}};
    (void)pthread_setname_np(pthread_self(), "lq-gate");
    while (answer_bell(gate)) {
        serve(gate, gate->begun, BEGUN);
        serve(gate, gate->fresh, 1);
        (void)poll(polled, 3, keep_time(gate));
    }
    return NULL;
}
