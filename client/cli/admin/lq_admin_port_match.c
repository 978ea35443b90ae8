/* This module does not use the client library, which talks to one server at a time and chooses its
 * own nonces. */
#include "lq_admin_port_match.h"

#include "lq_check.h"
#include "lq_frame.h"
#include "lq_libc.h"
#include "lq_time.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

/* Generates the nonce. It must differ from other clients' nonces, but need not be secret. */
static uint64_t make_nonce(void)
{
    uint64_t nonce;
    if (getrandom(&nonce, sizeof nonce, GRND_NONBLOCK) != (ssize_t)sizeof nonce) {
        nonce = lq_time_now_us() ^ (uint64_t)getpid() << 40;
    }
    return nonce | 1; /* an odd nonce cannot equal 0 or the reserved LQ_PROBE_NONCE */
}

static void fail(struct lq_admin_port_match *probe, struct lq_admin_port_match_link *link,
                 const char *reason)
{
    if (link->fd >= 0) {
        (void)close(link->fd);
    }
    link->fd = -1;
    probe->n_pending--;
    probe->reason = reason;
    if (link->handshake.why != LQ_WHY_NOTHING) {
        probe->denial = &link->handshake;
    }
}

static bool start_tls(struct lq_admin_port_match_link *link, const char *host)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    struct in_addr number;
    bool is_name = strchr(host, ':') == NULL && inet_pton(AF_INET, host, &number) != 1;

    (void)snprintf(link->handshake.host, sizeof link->handshake.host, "%s", host);
    if (context != NULL && lq_cli_tls_apply(context, &link->handshake)) {
        link->ssl = SSL_new(context);
    }
    SSL_CTX_free(context);
    if (link->ssl == NULL) {
        return false;
    }
    /* The ping is written right after the last TLS handshake message. Disable Nagle's algorithm,
     * which would delay the ping. */
    (void)setsockopt(link->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    SSL_set_connect_state(link->ssl);
    return SSL_set_fd(link->ssl, link->fd) == 1 &&
           (!is_name || SSL_set_tlsext_host_name(link->ssl, link->handshake.host) == 1);
}

static void dial(struct lq_admin_port_match *probe, const struct lq_endpoint_address *address,
                 const char *host, struct lq_admin_port_match_group *group)
{
    const struct lq_frame ping = {.op = LQ_OP_PING, .owner = group->nonce};
    const struct sockaddr *to = (const struct sockaddr *)&address->socket_address;
    struct lq_admin_port_match_link *link = &probe->links[probe->n++];

    LQ_CHECK(lq_request_encode(&ping, link->ping, sizeof link->ping) == sizeof link->ping);
    probe->n_pending++;
    link->group = group;
    link->events = POLLOUT;
    link->fd = socket(to->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (link->fd < 0 || (connect(link->fd, to, address->len) != 0 && errno != EINPROGRESS)) {
        fail(probe, link, lq_libc_error_text(errno));
    } else if (lq_cli_tls_is_on() && !start_tls(link, host)) {
        fail(probe, link, "TLS cannot be set up for this host");
    }
}

void lq_admin_port_match_init(struct lq_admin_port_match *probe,
                              const struct lq_endpoints *endpoints,
                              const size_t group_of[LQ_ENDPOINTS_MAX])
{
    uint64_t nonce = make_nonce();

    *probe = (struct lq_admin_port_match){.reason = "no response in time"};
    for (size_t i = 0; i < LQ_ENDPOINTS_MAX; i++) {
        probe->groups[i].nonce = nonce + 2 * i; /* still odd */
    }
    for (size_t i = 0; i < endpoints->n_addresses; i++) {
        const struct lq_endpoint_address *address = &endpoints->addresses[i];
        dial(probe, address, endpoints->items[address->endpoint].host,
             &probe->groups[group_of[address->endpoint]]);
    }
}

/* Converts the result of SSL_read or SSL_write to the conventions of recv and send. */
static ssize_t as_socket(struct lq_admin_port_match_link *link, int result)
{
    int number = errno, error = SSL_get_error(link->ssl, result);
    bool waits = error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE;

    link->events = error == SSL_ERROR_WANT_WRITE ? POLLOUT : POLLIN;
    errno = waits ? EAGAIN : error == SSL_ERROR_SYSCALL && number != 0 ? number : EPROTO;
    return result > 0 ? result : -1;
}

/* Sends the ping, which always fits in the send buffer of a new connection. If connecting failed,
 * this send reports the error.
 *
 * A send error after a completed TLS handshake is ignored here. The server may have sent a reason
 * before it closed the connection, and the next read will fetch that reason. */
static void send_ping(struct lq_admin_port_match *probe, struct lq_admin_port_match_link *link)
{
    ssize_t len = link->ssl == NULL
                      ? send(link->fd, link->ping, sizeof link->ping, MSG_NOSIGNAL)
                      : as_socket(link, SSL_write(link->ssl, link->ping, sizeof link->ping));

    if (len >= 0 || (errno != EAGAIN && link->handshake.is_complete)) {
        link->is_sent = true;
        link->events = POLLIN;
    } else if (errno != EAGAIN) {
        fail(probe, link, lq_libc_error_text(errno));
    }
}

static void receive_pong(struct lq_admin_port_match *probe, struct lq_admin_port_match_link *link)
{
    uint8_t bytes[LQ_ADMIN_PORT_MATCH_BYTES] = {0};
    size_t cap = sizeof bytes - link->n_echoed;
    ssize_t len = link->ssl == NULL ? recv(link->fd, bytes, cap, 0)
                                    : as_socket(link, SSL_read(link->ssl, bytes, (int)cap));

    if (len < 0 && errno == EAGAIN) {
        return;
    }
    if (link->n_echoed == 0 && bytes[0] == LQ_OP_ERROR && bytes[1] == LQ_WIRE_NEEDS_TLS) {
        link->handshake.why = LQ_WHY_NEEDS_TLS;
    }
    if (len <= 0 || memcmp(bytes, link->ping + link->n_echoed, (size_t)len) != 0) {
        fail(probe, link,
             len <= 0 ? "closed the connection" : "sent an unexpected response to a ping");
        return;
    }
    link->n_echoed += (size_t)len;
    if (link->n_echoed == LQ_ADMIN_PORT_MATCH_BYTES) {
        probe->n_pending--;
        probe->n_confirmed++;
        link->group->is_confirmed = true;
    }
}

static void poll_once(struct lq_admin_port_match *probe, uint64_t wait_ms,
                      const struct lq_interrupt *interrupt)
{
    struct pollfd fds[LQ_ADDRESSES_MAX + LQ_INTERRUPT_FDS] = {0};
    size_t n = 0;

    for (; n < probe->n; n++) {
        const struct lq_admin_port_match_link *link = &probe->links[n];
        fds[n] = (struct pollfd){.fd = link->n_echoed < LQ_ADMIN_PORT_MATCH_BYTES ? link->fd : -1,
                                 .events = link->events};
    }
    for (size_t i = 0; interrupt != NULL && i < LQ_INTERRUPT_FDS; i++) {
        fds[n++] = (struct pollfd){.fd = interrupt->fds[i], .events = POLLIN};
    }
    (void)poll(fds, n, (int)wait_ms);
    for (size_t i = 0; i < probe->n; i++) {
        ERR_clear_error();
        errno = 0;
        if (fds[i].revents != 0 && probe->links[i].is_sent) {
            receive_pong(probe, &probe->links[i]);
        } else if (fds[i].revents != 0) {
            send_ping(probe, &probe->links[i]);
        }
    }
}

bool lq_admin_port_match_next(struct lq_admin_port_match *probe, uint64_t until_ms,
                              const struct lq_interrupt *interrupt)
{
    size_t n_confirmed = probe->n_confirmed;
    while (probe->n_confirmed == n_confirmed) {
        uint64_t now_ms = lq_time_now_ms();
        bool must_stop = probe->n_pending == 0 || now_ms >= until_ms ||
                         (interrupt != NULL && !interrupt->handle_events(interrupt->context));
        if (must_stop) {
            return false;
        }
        poll_once(probe, until_ms - now_ms, interrupt);
    }
    return true;
}

void lq_admin_port_match_done(struct lq_admin_port_match *probe)
{
    for (size_t i = 0; i < probe->n; i++) {
        SSL_free(probe->links[i].ssl);
        if (probe->links[i].fd >= 0) {
            (void)close(probe->links[i].fd);
        }
    }
}
