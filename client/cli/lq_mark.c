/* The client library is of no use here: it talks to one server at a time, and chooses its nonces
 * itself. */
#include "lq_mark.h"

#include "lq_check.h"
#include "lq_frame.h"
#include "lq_time.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

/* It has to differ from the nonces of other clients, and need not be secret. */
static uint64_t make_nonce(void)
{
    uint64_t nonce;
    if (getrandom(&nonce, sizeof nonce, GRND_NONBLOCK) != (ssize_t)sizeof nonce) {
        nonce = lq_time_now_us() ^ (uint64_t)getpid() << 40;
    }
    return nonce | 1; /* neither 0 nor LQ_PROBE_NONCE */
}

static void fail(struct lq_mark *mark, struct lq_mark_link *link, const char *reason)
{
    if (link->fd >= 0) {
        (void)close(link->fd);
    }
    link->fd = -1;
    mark->n_pending--;
    mark->reason = reason;
}

static void dial(struct lq_mark *mark, const struct lq_endpoint_address *address)
{
    const struct sockaddr *to = (const struct sockaddr *)&address->socket_address;
    struct lq_mark_link *link = &mark->links[mark->n++];

    mark->n_pending++;
    link->fd = socket(to->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (link->fd < 0 || (connect(link->fd, to, address->len) != 0 && errno != EINPROGRESS)) {
        fail(mark, link, strerrordesc_np(errno));
    }
}

void lq_mark_init(struct lq_mark *mark, const struct lq_endpoints *endpoints)
{
    struct lq_frame ping = {.op = LQ_OP_PING, .owner = make_nonce()};

    *mark = (struct lq_mark){.nonce = ping.owner, .reason = "no answer in time"};
    LQ_CHECK(lq_request_encode(&ping, mark->ping, sizeof mark->ping) == sizeof mark->ping);
    for (size_t i = 0; i < endpoints->n_addresses; i++) {
        dial(mark, &endpoints->addresses[i]);
    }
}

/* A new connection has room for the whole ping; one that was not made fails here. */
static void send_ping(struct lq_mark *mark, struct lq_mark_link *link)
{
    link->is_sent = true;
    if (send(link->fd, mark->ping, sizeof mark->ping, MSG_NOSIGNAL) < 0) {
        fail(mark, link, strerrordesc_np(errno));
    }
}

static void receive_pong(struct lq_mark *mark, struct lq_mark_link *link)
{
    uint8_t bytes[LQ_MARK_BYTES];
    ssize_t len = recv(link->fd, bytes, sizeof bytes - link->n_echoed, 0);

    if (len < 0 && errno == EAGAIN) {
        return;
    }
    if (len <= 0 || memcmp(bytes, mark->ping + link->n_echoed, (size_t)len) != 0) {
        fail(mark, link,
             len <= 0 ? "closed the connection" : "answered a ping with something else");
        return;
    }
    link->n_echoed += (size_t)len;
    if (link->n_echoed == LQ_MARK_BYTES) {
        mark->n_pending--;
        mark->n_marked++;
    }
}

static void turn(struct lq_mark *mark, uint64_t wait_ms, const struct lq_heed *heed)
{
    struct pollfd fds[LQ_ADDRESSES_MAX + LQ_HEED_FDS] = {0};
    size_t n = 0;

    for (; n < mark->n; n++) {
        const struct lq_mark_link *link = &mark->links[n];
        fds[n] = (struct pollfd){.fd = link->n_echoed < LQ_MARK_BYTES ? link->fd : -1,
                                 .events = link->is_sent ? POLLIN : POLLOUT};
    }
    for (size_t i = 0; heed != NULL && i < LQ_HEED_FDS; i++) {
        fds[n++] = (struct pollfd){.fd = heed->fds[i], .events = POLLIN};
    }
    (void)poll(fds, n, (int)wait_ms);
    for (size_t i = 0; i < mark->n; i++) {
        if (fds[i].revents != 0 && mark->links[i].is_sent) {
            receive_pong(mark, &mark->links[i]);
        } else if (fds[i].revents != 0) {
            send_ping(mark, &mark->links[i]);
        }
    }
}

bool lq_mark_next(struct lq_mark *mark, uint64_t until_ms, const struct lq_heed *heed)
{
    size_t n_marked = mark->n_marked;
    while (mark->n_marked == n_marked) {
        uint64_t now_ms = lq_time_now_ms();
        if (mark->n_pending == 0 || now_ms >= until_ms ||
            (heed != NULL && !heed->attend(heed->context))) {
            return false;
        }
        turn(mark, until_ms - now_ms, heed);
    }
    return true;
}

void lq_mark_done(struct lq_mark *mark)
{
    for (size_t i = 0; i < mark->n; i++) {
        if (mark->links[i].fd >= 0) {
            (void)close(mark->links[i].fd);
        }
    }
}
