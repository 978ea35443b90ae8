/* Non-blocking plaintext streams over sockets, and detection of dead TCP peers. */
#include "lq_stream.h"

#include "lq_check.h"
#include "lq_limits.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

/* TCP keepalive or the server's own liveness check drops a connection after this much silence. Both
 * use coarse timers and may fire late, so the value is below the documented LQ_DEAD_CLIENT_MS. */
#define SILENCE_MS (LQ_DEAD_CLIENT_MS - 2000)

/* The keepalive timer fires after 4, 7, 10 and 13 s of idle time. The 13 s equal SILENCE_MS. */
#define KEEPALIVE_IDLE_S  4
#define KEEPALIVE_AGAIN_S 3
#define KEEPALIVE_PROBES  3

_Static_assert(SILENCE_MS == 1000 * (KEEPALIVE_IDLE_S + KEEPALIVE_PROBES * KEEPALIVE_AGAIN_S),
               "the last keepalive probe must coincide with SILENCE_MS");

/* The kernel may exceed this by the segment that it is filling, which has up to 64 KiB. */
#define UNSENT_BYTES 16384

static enum lq_stream_result failure(void)
{
    return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR ? LQ_STREAM_BLOCKED
                                                                     : LQ_STREAM_BROKEN;
}

static enum lq_stream_result tcp_read(struct lq_stream *stream, uint8_t *ret_bytes, size_t cap,
                                      size_t *ret_len)
{
    ssize_t n = recv(stream->fd, ret_bytes, cap, 0);
    *ret_len = n > 0 ? (size_t)n : 0;
    if (n < 0) {
        return failure();
    }
    return n == 0 ? LQ_STREAM_EOF : LQ_STREAM_OK;
}

static enum lq_stream_result tcp_write(struct lq_stream *stream, const struct lq_view *views,
                                       size_t n, size_t *ret_len)
{
    struct iovec parts[LQ_STREAM_VIEWS];
    struct msghdr message = {.msg_iov = parts};
    ssize_t sent;
    LQ_CHECK(n >= 1 && n <= LQ_STREAM_VIEWS);
    for (size_t i = 0; i < n; i++) {
        /* iov_base is not const, but sendmsg only reads from it. */
        parts[i].iov_base = (void *)(uintptr_t)views[i].bytes;
        parts[i].iov_len = views[i].len;
    }
    message.msg_iovlen = n;
    sent = n == 1 ? send(stream->fd, parts[0].iov_base, parts[0].iov_len, MSG_NOSIGNAL)
                  : sendmsg(stream->fd, &message, MSG_NOSIGNAL);
    *ret_len = sent > 0 ? (size_t)sent : 0;
    return sent < 0 ? failure() : LQ_STREAM_OK;
}

static void tcp_shutdown(struct lq_stream *stream)
{
    (void)shutdown(stream->fd, SHUT_WR); /* fails only if the connection is already dead */
}

static void tcp_close(struct lq_stream *stream)
{
    (void)close(stream->fd);
    stream->fd = -1;
}

static const struct lq_stream_ops tcp_ops = {
    .read = tcp_read, .write = tcp_write, .shutdown = tcp_shutdown, .close = tcp_close};

struct lq_stream lq_stream_of(int fd)
{
    return (struct lq_stream){.ops = &tcp_ops, .fd = fd};
}

/* Sets a socket option and ignores errors. It can fail only on a dead socket, which the first read
 * reports. */
static void set_option(int fd, int level, int name, int value)
{
    (void)setsockopt(fd, level, name, &value, sizeof value);
}

/* TCP_USER_TIMEOUT is deliberately not set, because it has two problems. First, it drops the
 * connection to a responsive host whose receive window stays closed. Second, its timer runs from
 * the first time the window closed, even if the window has reopened since. The liveness checks in
 * lq_server.c are used instead. */
struct lq_stream lq_stream_tcp(int fd)
{
    set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S);
    set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_AGAIN_S);
    set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_PROBES);
    return lq_stream_of(fd);
}

void lq_stream_limit_unsent(const struct lq_stream *stream)
{
    set_option(stream->fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, UNSENT_BYTES);
}

void lq_stream_reset_on_close(const struct lq_stream *stream, bool resets)
{
    const struct linger linger = {.l_onoff = resets};
    (void)setsockopt(stream->fd, SOL_SOCKET, SO_LINGER, &linger, sizeof linger);
}

void lq_stream_address(int fd, char ret_text[LQ_STREAM_ADDRESS])
{
    struct sockaddr_in6 address = {0};
    socklen_t len = sizeof address;
    const void *bytes = &address.sin6_addr;
    int family = AF_INET6;
    ret_text[0] = '\0';
    if (getpeername(fd, (struct sockaddr *)&address, &len) != 0) {
        return;
    }
    if (address.sin6_family == AF_INET) {
        family = AF_INET;
        bytes = &((const struct sockaddr_in *)(const void *)&address)->sin_addr;
    } else if (IN6_IS_ADDR_V4MAPPED(&address.sin6_addr)) { /* an IPv4 client on a [::] listener */
        family = AF_INET;
        bytes = &address.sin6_addr.s6_addr[12];
    }
    (void)inet_ntop(family, bytes, ret_text, LQ_STREAM_ADDRESS);
}

/* Reads TCP_INFO for the connection. Returns false on failure. */
static bool read_info(const struct lq_stream *stream, struct tcp_info *ret_info)
{
    socklen_t len = sizeof *ret_info;
    return getsockopt(stream->fd, IPPROTO_TCP, TCP_INFO, ret_info, &len) == 0;
}

bool lq_stream_is_unresponsive(const struct lq_stream *stream)
{
    struct tcp_info info;
    if (!read_info(stream, &info) || info.tcpi_state == TCP_CLOSE) {
        return true;
    }
    /* Require both a long silence and unanswered packets, because a live host can show either
     * symptom alone. If the host's receive window has been closed for a long time, TCP probes it
     * only rarely, so long silences are normal. If the window has just closed, probes follow each
     * other quickly, so several may be unanswered at once. */
    return info.tcpi_last_ack_recv > SILENCE_MS && (info.tcpi_probes >= 2 || info.tcpi_unacked > 0);
}

uint64_t lq_stream_last_send_ms(const struct lq_stream *stream, uint64_t now_ms)
{
    struct tcp_info info;
    if (!read_info(stream, &info) || info.tcpi_last_data_sent > now_ms) {
        return now_ms;
    }
    return now_ms - info.tcpi_last_data_sent;
}

uint64_t lq_stream_round_trip_ms(const struct lq_stream *stream)
{
    struct tcp_info info;
    return read_info(stream, &info) ? info.tcpi_rtt / 1000 : 0;
}

bool lq_stream_is_all_acknowledged(const struct lq_stream *stream)
{
    int n_left = 0;
    return ioctl(stream->fd, SIOCOUTQ, &n_left) == 0 && n_left == 0;
}

bool lq_stream_is_dead(const struct lq_stream *stream)
{
    struct tcp_info info;
    return !read_info(stream, &info) || info.tcpi_state == TCP_CLOSE;
}
