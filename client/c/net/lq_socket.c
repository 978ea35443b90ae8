#include "lq_socket.h"

#include "lq_time.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

static void set_option(int fd, int level, int name, int value)
{
    (void)setsockopt(fd, level, name, &value, sizeof value); /* all options are best-effort */
}

static int open_socket(int family)
{
    int fd = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0) {
        set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
        set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, LQ_USER_TIMEOUT_MS);
        set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
        set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, LQ_KEEPALIVE_IDLE_S);
        set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, LQ_KEEPALIVE_INTERVAL_S);
        set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, LQ_KEEPALIVE_PROBES);
    }
    return fd;
}

static void lose(struct lq_core *core, struct lq_connection *connection, enum lq_why why, int code)
{
    lq_core_lost(core, connection, lq_time_now_ms(), why, code);
}

void lq_socket_not_opened(struct lq_core *core, struct lq_connection *connection, int code)
{
    if (code == EMFILE || code == ENFILE) {
        lq_core_out_of_descriptors(core, connection, lq_time_now_ms(), code);
    } else {
        lose(core, connection, LQ_WHY_DIAL, code);
    }
}

int lq_socket_dial(struct lq_core *core, struct lq_connection *connection,
                   const struct lq_endpoint_address *address)
{
    int code, fd = open_socket(address->socket_address.ss_family);

    if (fd < 0) {
        lq_socket_not_opened(core, connection, errno);
        return -1;
    }
    if (connect(fd, (const struct sockaddr *)&address->socket_address, address->len) == 0 ||
        errno == EINPROGRESS) {
        return fd;
    }
    code = errno;
    (void)close(fd);
    lose(core, connection, LQ_WHY_DIAL, code);
    return -1;
}

/* Returns whether the socket is connected to itself. If nothing is listening on a local port, the
 * kernel may choose that same port as the source port (a TCP simultaneous open). */
static bool is_self_connected(int fd)
{
    struct sockaddr_storage ours = {0}, theirs = {0};
    socklen_t our_len = sizeof ours, their_len = sizeof theirs;

    return getsockname(fd, (struct sockaddr *)&ours, &our_len) == 0 &&
           getpeername(fd, (struct sockaddr *)&theirs, &their_len) == 0 && our_len == their_len &&
           ours.ss_family != AF_UNIX && memcmp(&ours, &theirs, our_len) == 0;
}

bool lq_socket_is_writable(int fd)
{
    struct pollfd pollfd = {.fd = fd, .events = POLLOUT};

    return poll(&pollfd, 1, 0) > 0;
}

bool lq_socket_finish_dial(struct lq_core *core, struct lq_connection *connection, int fd)
{
    int code = 0;
    socklen_t len = sizeof code;

    if (!lq_socket_is_writable(fd)) {
        return false;
    }
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &code, &len) != 0) {
        code = errno;
    }
    if (code == 0 && is_self_connected(fd)) {
        code = ECONNREFUSED;
    }
    if (code != 0) {
        lose(core, connection, LQ_WHY_DIAL, code);
    }
    return code == 0;
}

bool lq_socket_is_temporary(int code)
{
    return code == EAGAIN || code == EWOULDBLOCK || code == EINTR;
}

void lq_socket_receive(struct lq_core *core, struct lq_connection *connection, int fd)
{
    size_t cap;
    ssize_t n;

    for (int i = 0; i < LQ_READS_PER_ITERATION && lq_core_is_open(connection); i++) {
        uint8_t *space = lq_core_input_buffer(core, connection, &cap);
        n = recv(fd, space, cap, 0);
        if (n > 0) {
            lq_core_received(core, connection, (size_t)n, lq_time_now_ms());
            if ((size_t)n < cap) {
                return; /* a short read means that the socket is drained */
            }
        } else if (n == 0) {
            lose(core, connection, LQ_WHY_EOF, 0);
        } else if (lq_socket_is_temporary(errno)) {
            return;
        } else {
            lose(core, connection, LQ_WHY_BROKEN, errno);
        }
    }
}

void lq_socket_transmit(struct lq_core *core, struct lq_connection *connection, int fd)
{
    while (lq_core_is_open(connection)) {
        size_t len;
        const uint8_t *bytes = lq_core_output(core, connection, lq_time_now_ms(), &len);
        ssize_t n;

        if (len == 0) {
            return;
        }
        n = send(fd, bytes, len, MSG_NOSIGNAL);
        if (n > 0) {
            lq_core_wrote(core, connection, (size_t)n);
        } else if (n == 0 || lq_socket_is_temporary(errno)) {
            lq_core_full(core, connection);
            return;
        } else {
            lose(core, connection, LQ_WHY_BROKEN, errno);
        }
    }
}
