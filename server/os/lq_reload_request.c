#include "lq_reload_request.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* The two waits together stay below systemd's default timeout of 90 s. */
#define START_MS  20000
#define RESULT_MS 60000

/* How many connections from other processes the requester discards before it gives up. */
#define OTHER_CONNECTIONS_MAX 16

static socklen_t address_of(pid_t server, struct sockaddr_un *ret_address)
{
    int len;
    *ret_address = (struct sockaddr_un){.sun_family = AF_UNIX};
    len = snprintf(ret_address->sun_path + 1, sizeof ret_address->sun_path - 1,
                   "loquetd-reload-%ld", (long)server);
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len);
}

static bool get_peer(int fd, struct ucred *ret_peer)
{
    socklen_t len = sizeof *ret_peer;
    return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, ret_peer, &len) == 0;
}

/* ---- The server's side. */

int lq_reload_request_accept(void)
{
    struct sockaddr_un address;
    struct ucred peer;
    socklen_t len = address_of(getpid(), &address);
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && (connect(fd, (struct sockaddr *)&address, len) != 0 || !get_peer(fd, &peer) ||
                    (peer.uid != 0 && peer.uid != geteuid()))) {
        (void)close(fd);
        return -1;
    }
    return fd;
}

void lq_reload_request_finish(int fd, const char *problem)
{
    if (fd >= 0) {
        (void)send(fd, problem, strlen(problem) + 1, MSG_NOSIGNAL);
        (void)close(fd);
    }
}

/* ---- The requester's side. */

static bool await_input(int fd, int timeout_ms)
{
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, timeout_ms) > 0;
}

static int accept_server(int listener, pid_t server)
{
    for (int i = 0; i < OTHER_CONNECTIONS_MAX && await_input(listener, START_MS); i++) {
        struct ucred peer;
        int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
        if (fd >= 0 && get_peer(fd, &peer) && peer.pid == server) {
            return fd;
        }
        if (fd >= 0) {
            (void)close(fd);
        }
    }
    return -1;
}

static int print_result(int listener, pid_t server)
{
    char text[LQ_RELOAD_RESULT] = "";
    int fd = accept_server(listener, server);
    bool has_result =
        fd >= 0 && await_input(fd, RESULT_MS) && recv(fd, text, sizeof text - 1, 0) > 0;
    if (fd >= 0) {
        (void)close(fd);
    }
    if (!has_result) {
        (void)fprintf(stderr,
                      "loquetd: process %ld was signaled but reported no result: it is stalled or "
                      "stopping; see its log\n",
                      (long)server);
        return 1;
    }
    if (text[0] == '\0') {
        (void)printf("loquetd: reloaded\n");
        return 0;
    }
    for (char *at = text; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ') {
            *at = '?';
        }
    }
    (void)fprintf(stderr, "loquetd: %s\n", text);
    return 1;
}

int lq_reload_request(pid_t server)
{
    struct sockaddr_un address;
    socklen_t len = address_of(server, &address);
    int listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0), status = 1;
    bool is_listening = listener >= 0 && bind(listener, (struct sockaddr *)&address, len) == 0 &&
                        listen(listener, OTHER_CONNECTIONS_MAX) == 0;
    int error = errno;
    /* Signal the server in any case, so that a process that occupies the name cannot block reloads. */
    if (kill(server, SIGUSR1) != 0) {
        (void)fprintf(stderr, "loquetd: --reload: cannot signal process %ld: %s\n", (long)server,
                      strerror(errno));
    } else if (!is_listening) {
        (void)fprintf(stderr, "loquetd: process %ld was signaled, but its result is unknown: %s\n",
                      (long)server,
                      error == EADDRINUSE ? "another reload is waiting for it" : strerror(error));
    } else {
        status = print_result(listener, server);
    }
    if (listener >= 0) {
        (void)close(listener);
    }
    return status;
}
