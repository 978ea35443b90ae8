/* Tests the driver against a fake TLS server that runs in the same thread. Run it through
 * with_tls.py. */
#include "lq_frame.h"
#include "lq_limits.h"
#include "lq_poll_driver.h"
#include "lq_test.h"
#include "lq_time.h"
#include "open_client.h"

#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#define MANY 300

static struct lq_driver driver;
static struct lq_operation_outcome outcome;
static struct loquet_why why;

/* The fake server. It accepts one connection, answers pings, and answers acquires with TIMEOUT. */
static struct {
    int listener, fd;
    SSL *ssl;
    uint8_t in[2 * LQ_FRAME_MAX];
    size_t in_len, n_frames, n_acquires;
    size_t n_sent, damage_at; /* bytes sent so far, and the offset of the byte to corrupt */
    int chunk;                /* bytes sent per write */
    bool is_alerted;
} peer;

static void answer_frames(void)
{
    uint8_t bytes[LQ_FRAME_MAX];
    struct lq_frame frame;
    size_t used;

    while (lq_request_decode(peer.in, peer.in_len, &frame, &used) == LQ_DECODED_FRAME) {
        peer.n_frames++;
        peer.n_acquires += frame.op == 'Q';
        if (frame.op == 'P' && frame.owner == LQ_PROBE_3_NONCE) {
            (void)SSL_write(peer.ssl, "I\6\1\n", 4); /* ready, at feature level 6 */
        }
        if (frame.op != 'I') { /* the client's name has no response */
            frame.op = frame.op == 'Q' ? 'T' : frame.op;
            (void)SSL_write(peer.ssl, bytes, (int)lq_response_encode(&frame, bytes, sizeof bytes));
        }
        peer.in_len -= used;
        memmove(peer.in, peer.in + used, peer.in_len);
    }
}

/* Reads and answers requests. Returns whether the connection is still open. */
static bool peer_read(void)
{
    int n;

    while ((n = SSL_read(peer.ssl, peer.in + peer.in_len, LQ_FRAME_MAX)) > 0) {
        peer.in_len += (size_t)n;
        answer_frames();
    }
    peer.is_alerted |= ERR_GET_REASON(ERR_peek_error()) > SSL_AD_REASON_OFFSET;
    return SSL_get_error(peer.ssl, n) == SSL_ERROR_WANT_READ;
}

static void peer_step(void)
{
    uint8_t bytes[4096];
    int n;

    if (peer.fd < 0) {
        peer.fd = accept4(peer.listener, NULL, NULL, SOCK_NONBLOCK);
        if (peer.fd < 0) {
            return;
        }
        (void)close(peer.listener);
        SSL_set_bio(peer.ssl, BIO_new_socket(peer.fd, BIO_CLOSE), BIO_new(BIO_s_mem()));
    }
    (void)peer_read();
    n = BIO_read(SSL_get_wbio(peer.ssl), bytes, peer.chunk);
    if (n > 0) {
        if (peer.damage_at - peer.n_sent < (size_t)n) {
            bytes[peer.damage_at - peer.n_sent] ^= 1;
        }
        peer.n_sent += (size_t)n;
        (void)send(peer.fd, bytes, (size_t)n, MSG_NOSIGNAL);
    }
}

/* Starts the fake server and returns its port. */
static int peer_start(const char *file)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof address;
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());

    memset(&peer, 0, sizeof peer);
    peer.fd = -1;
    peer.chunk = 4096;
    peer.damage_at = SIZE_MAX;
    ck_assert_int_eq(SSL_CTX_use_certificate_chain_file(context, file), 1);
    ck_assert_int_eq(SSL_CTX_use_PrivateKey_file(context, file, SSL_FILETYPE_PEM), 1);
    peer.ssl = SSL_new(context);
    SSL_CTX_free(context);
    SSL_set_accept_state(peer.ssl);
    peer.listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    (void)setsockopt(peer.listener, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    (void)setsockopt(peer.listener, IPPROTO_TCP, TCP_MAXSEG, &(int){1400}, sizeof(int));
    (void)setsockopt(peer.listener, SOL_SOCKET, SO_RCVBUF, &(int){32768}, sizeof(int));
    ck_assert_int_eq(bind(peer.listener, (struct sockaddr *)&address, len), 0);
    ck_assert_int_eq(listen(peer.listener, 1), 0);
    ck_assert_int_eq(getsockname(peer.listener, (struct sockaddr *)&address, &len), 0);
    return ntohs(address.sin_port);
}

/* ---- The client. */

static void start(const char *file, const char *server_name)
{
    struct loquet_options options = {.ca = "ca", .server_name = server_name};
    const char *folder = getenv("LQ_PKI");
    struct lq_client_tls *tls = NULL;
    char endpoint[32];

    ck_assert(folder != NULL && chdir(folder) == 0);
    (void)snprintf(endpoint, sizeof endpoint, "127.0.0.1:%d", peer_start(file));
    ck_assert_msg(lq_client_tls_open(&options, &tls, &why), "%s", why.text);
    lq_driver_init(&driver);
    lq_server_set_use_tls(&driver.cluster, tls);
    ck_assert_int_eq(lq_driver_set_endpoints(&driver, endpoint, &why), LOQUET_ALIVE);
}

static void teardown(void)
{
    lq_driver_done(&driver);
    SSL_free(peer.ssl);
}

LQ_FIXTURE(.teardown = teardown, .timeout_s = 60);

static void submit(size_t key_len)
{
    char key[LOQUET_KEY_MAX];
    struct lq_request_params params = {
        .goal = LQ_GOAL_ACQUIRE, .key = key, .key_len = key_len, .lease_ms = 1000};

    memset(key, 'k', sizeof key);
    ck_assert_ptr_nonnull(lq_driver_submit(&driver, &params, &why));
}

/* Runs the driver until a request finishes. The driver reads only the sockets that poll reports. */
static enum loquet_result next_result(void)
{
    while (lq_driver_iterate(&driver), !lq_driver_take(&driver, &outcome)) {
        nfds_t n;
        struct pollfd *pollfds = lq_driver_pollfds(&driver, NULL, 0, &n);
        peer_step();
        (void)poll(pollfds, n, 1);
        lq_driver_polled(&driver, 0, n);
    }
    lq_server_set_explain(&driver.cluster, &outcome, &why);
    return outcome.result;
}

static enum loquet_result try_once(void)
{
    submit(1);
    return next_result();
}

/* Starts the server and connects to it. Returns the client's socket. */
static int start_connected(void)
{
    nfds_t n;

    start("node", NULL);
    ck_assert_int_eq(try_once(), LOQUET_TIMEOUT);
    peer.n_acquires = 0;
    return lq_driver_pollfds(&driver, NULL, 0, &n)->fd;
}

/* Submits more requests than the socket buffer holds, in TLS records of `batch` frames. */
static void flood(int batch)
{
    int fd = start_connected();

    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &(int){4096}, sizeof(int)), 0);
    for (int i = 1; i <= MANY; i++) {
        submit(LOQUET_KEY_MAX);
        if (i % batch == 0) {
            lq_driver_step(&driver);
        }
    }
}

/* ---- Tests. */

static const struct {
    const char *file, *server_name, *fragment;
} wrong[] = {
    {"node expired", NULL, "it has expired"},
    {"node not yet valid", NULL, "it is not valid yet"},
    {"node other CA", NULL, "from a CA that this client does not trust"},
    {"node self-signed", NULL, "it is self-signed"},
    {"node no key usage", NULL, "lacks the key usage serverAuth"},
    {"node client's", NULL, "lacks the key usage serverAuth"},
    {"node other host", NULL, "it does not match the host"},
    {"node only CN", "named.test", "does not match server_name"},
    {"node", "other.test", "does not match server_name"},
};

LQ_TABLE_TEST(wrong_server_gets_only_an_alert, wrong)
{
    start(wrong[_i].file, wrong[_i].server_name);
    ck_assert_int_eq(try_once(), LOQUET_CLOSED);
    ck_assert_msg(strstr(why.text, wrong[_i].fragment) != NULL, "%s", why.text);
    ck_assert_uint_eq(ERR_peek_error(), 0);
    while (peer_read()) {
    }
    ck_assert(peer.is_alerted && peer.n_frames == 0);
}

LQ_LOOP_TEST(server_name_overrides_the_host, 0, 2)
{
    start("node other host", _i == 0 ? "other.test" : "OTHER.test.");
    ck_assert_int_eq(try_once(), LOQUET_TIMEOUT);
}

LQ_TEST(server_may_send_one_byte_at_a_time)
{
    start("node", NULL);
    peer.chunk = 1;
    ck_assert_int_eq(try_once(), LOQUET_TIMEOUT);
}

LQ_LOOP_TEST(damaged_handshake, 0, 6)
{
    static const size_t places[] = {0, 5, 20, 50, 100, 300};

    start("node", NULL);
    peer.damage_at = places[_i];
    ck_assert_int_eq(try_once(), LOQUET_CLOSED);
    ck_assert_uint_eq(peer.n_frames, 0);
}

LQ_TEST(corrupted_response_is_rejected)
{
    (void)start_connected();
    peer.damage_at = peer.n_sent + 8;
    ck_assert_int_eq(try_once(), LOQUET_INDETERMINATE);
    ck_assert_int_eq(outcome.why, LQ_WHY_BROKEN);
}

LQ_TEST(broken_pipe_fails_request_without_sigpipe)
{
    (void)signal(SIGPIPE, SIG_DFL);
    ck_assert_int_eq(shutdown(start_connected(), SHUT_WR), 0);
    ck_assert_int_eq(try_once(), LOQUET_CLOSED);
}

LQ_LOOP_TEST(full_socket_loses_nothing, 0, 2)
{
    flood(_i == 0 ? 1 : MANY);
    for (int i = 0; i < MANY; i++) {
        ck_assert_int_eq(next_result(), LOQUET_TIMEOUT);
    }
    ck_assert_uint_eq(peer.n_acquires, MANY);
}

/* When the connection is dropped, the outcome is unknown only for requests that reached the server
 * or are in a partially written TLS record. All other requests definitely were not executed. */
LQ_LOOP_TEST(unsent_requests_have_a_definite_outcome, 0, 2)
{
    size_t n_unknown = 0, batch = _i == 0 ? 1 : 15;

    flood((int)batch);
    lq_driver_drop(&driver);
    for (int i = 0; i < MANY; i++) {
        lq_core_shutdown(driver.cluster.core, lq_time_now_ms());
        ck_assert(lq_driver_take(&driver, &outcome));
        n_unknown += outcome.result == LOQUET_INDETERMINATE;
    }
    while (peer_read()) {
    }
    ck_assert(n_unknown > 0 && n_unknown < MANY);
    ck_assert_uint_ge(n_unknown, peer.n_acquires);
    ck_assert_uint_le(n_unknown, peer.n_acquires + batch);
}
