#include "lq_listen_socket.h"

#include "lq_address.h"
#include "lq_check.h"
#include "lq_log.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Sockets bound before dropping privileges: one each for clients, peers and the admin API. */
#define BOUND_MAX 4

static struct {
    const char *address;
    int fd;
} bound[BOUND_MAX];
static size_t n_bound;

/* Returns a socket bound to one resolved address, or -1 with errno set. */
static int bind_to(const struct addrinfo *info)
{
    int on = 1, error;
    int fd = socket(info->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return -1;
    }
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        bind(fd, info->ai_addr, info->ai_addrlen) != 0) {
        error = errno;
        (void)close(fd);
        errno = error;
        return -1;
    }
    return fd;
}

static int listen_on(int fd, int backlog)
{
    int error;
    if (fd >= 0 && listen(fd, backlog) != 0) {
        error = errno;
        (void)close(fd);
        errno = error;
        return -1;
    }
    return fd;
}

static const char *advice_for(int error)
{
    switch (error) {
    case EADDRINUSE:
        return "another process is listening on this port, possibly another loquetd (see `ss "
               "-ltnp`). Stop it or choose another port";
    case EADDRNOTAVAIL:
        return "this host has no such address. If the address is forwarded to it (NAT or a "
               "container), listen on 0.0.0.0 instead; for the peer port, use --peer-listen";
    case EACCES:
    case EPERM:
        return "ports below 1024 require CAP_NET_BIND_SERVICE or root; when starting as root, drop "
               "privileges with --user NAME";
    case EAFNOSUPPORT:
        return "this host does not support IPv6; use an IPv4 address";
    default:
        return "choose another address or port";
    }
}

static void log_failure(const char *address, const char *setting, int error)
{
    lq_log(LQ_LOG_ERROR, "cannot listen", LQ_TEXT("address", address), LQ_TEXT("setting", setting),
           LQ_TEXT("reason", strerror(error)), LQ_TEXT("advice", advice_for(error)));
}

static void log_optional_failure(const char *address, const char *setting, int error)
{
    lq_log(LQ_LOG_WARN, "cannot listen on a default address, and goes on without it",
           LQ_TEXT("address", address), LQ_TEXT("setting", setting),
           LQ_TEXT("reason", strerror(error)),
           LQ_TEXT("advice",
                   "set this option to another address, or to an empty string to disable it"));
}

static bool is_loopback(const struct sockaddr *address)
{
    const struct sockaddr_in *v4 = (const struct sockaddr_in *)(const void *)address;
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)(const void *)address;
    return address->sa_family == AF_INET6 ? IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr)
                                          : ntohl(v4->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
}

static bool is_number(const char *host)
{
    uint8_t bytes[sizeof(struct in6_addr)];
    return inet_pton(AF_INET, host, bytes) == 1 || inet_pton(AF_INET6, host, bytes) == 1;
}

/* Warns if clients may be unable to reach the server under a host name. That is the case if the
 * name has several addresses, of which only one is used, or if /etc/hosts maps the name to a
 * loopback address. */
static void check_name(const char *address, const char *setting, const struct addrinfo *infos,
                       const struct addrinfo *chosen)
{
    bool is_localhost = strncmp(address, "localhost", strlen("localhost")) == 0;
    if (infos->ai_next != NULL) {
        lq_log(LQ_LOG_WARN,
               "the name to listen on has several addresses, and only one of them is taken: give "
               "that address itself, or 0.0.0.0 or [::] for all",
               LQ_TEXT("address", address), LQ_TEXT("setting", setting));
    }
    if (!is_localhost && is_loopback(chosen->ai_addr)) {
        lq_log(LQ_LOG_WARN,
               "nobody but this host can connect: the name to listen on stands for a loopback "
               "address here, see /etc/hosts. Give an address, or 0.0.0.0 (--peer-listen for the "
               "other nodes)",
               LQ_TEXT("address", address), LQ_TEXT("setting", setting));
    }
}

/* Returns a socket bound to the first usable address in `infos`, or -1 with errno set. The socket
 * also listens, unless `backlog` is 0. */
static int open_first(const struct addrinfo *infos, int backlog, const struct addrinfo **ret_chosen)
{
    int fd = -1;
    errno = EADDRNOTAVAIL;
    for (const struct addrinfo *info = infos; info != NULL; info = info->ai_next) {
        fd = bind_to(info);
        fd = backlog == 0 ? fd : listen_on(fd, backlog);
        *ret_chosen = info;
        /* If the address is in use, fail. If the server listened on the next address instead,
         * clients would connect to the other process that uses this one. */
        if (fd >= 0 || errno == EADDRINUSE) {
            break;
        }
    }
    return fd;
}

static int open_socket(const char *address, const char *setting, int backlog,
                       void (*log_error)(const char *address, const char *setting, int error))
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE}, *infos;
    const struct addrinfo *chosen = NULL;
    struct lq_address parsed;
    int fd, error;
    LQ_CHECK(lq_address_parse(address, &parsed)); /* the configuration has already validated it */
    error = getaddrinfo(parsed.host, parsed.port, &hints, &infos);
    if (error != 0) {
        lq_log(LQ_LOG_ERROR, "cannot resolve the address to listen on", LQ_TEXT("address", address),
               LQ_TEXT("setting", setting), LQ_TEXT("reason", gai_strerror(error)));
        return -1;
    }
    fd = open_first(infos, backlog, &chosen);
    if (fd < 0) {
        log_error(address, setting, errno);
    } else if (!is_number(parsed.host)) {
        check_name(address, setting, infos, chosen);
    }
    freeaddrinfo(infos);
    return fd;
}

bool lq_listen_bind(const char *address, const char *setting)
{
    int fd = open_socket(address, setting, 0, log_failure);
    LQ_CHECK(n_bound < BOUND_MAX);
    if (fd >= 0) {
        bound[n_bound].address = address;
        bound[n_bound++].fd = fd;
    }
    return fd >= 0;
}

int lq_listen_open(const char *address, const char *setting, int backlog)
{
    for (size_t i = 0; i < n_bound; i++) {
        int fd = bound[i].fd;
        if (fd >= 0 && strcmp(bound[i].address, address) == 0) {
            bound[i].fd = -1;
            fd = listen_on(fd, backlog);
            if (fd < 0) {
                log_failure(address, setting, errno);
            }
            return fd;
        }
    }
    return open_socket(address, setting, backlog, log_failure);
}

int lq_listen_try(const char *address, const char *setting, int backlog)
{
    return open_socket(address, setting, backlog, log_optional_failure);
}

void lq_listen_address(int fd, char ret_text[LQ_ADDRESS_TEXT_SIZE])
{
    struct sockaddr_storage address;
    socklen_t len = sizeof address;
    if (getsockname(fd, (struct sockaddr *)&address, &len) == 0) {
        lq_address_format((struct sockaddr *)&address, len, ret_text);
    } else {
        memcpy(ret_text, "unknown", sizeof "unknown");
    }
}

void lq_listen_log(int fd, const char *msg)
{
    char text[LQ_ADDRESS_TEXT_SIZE];
    lq_listen_address(fd, text);
    lq_log(LQ_LOG_INFO, msg, LQ_TEXT("address", text));
}

bool lq_listen_is_public(int fd)
{
    struct sockaddr_storage address;
    socklen_t len = sizeof address;
    memset(&address, 0, sizeof address);
    return fd >= 0 && getsockname(fd, (struct sockaddr *)&address, &len) == 0 &&
           !is_loopback((struct sockaddr *)&address);
}

unsigned lq_listen_waiting(int fd)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof info;
    /* For a listening socket, Linux reports the length of the accept queue in this field. */
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 ? info.tcpi_unacked : 0;
}

bool lq_listen_is_exhausted(int error)
{
    return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
}
