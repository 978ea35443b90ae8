/* Fuzzes the data that is parsed before a peer is authenticated. The first byte selects how the
 * rest is used: sent to a listening port, sent to a dialing node, parsed as a certificate, a CRL, a
 * name or a PEM file, or injected into an encrypted stream. No input may authenticate, and every rejection must
 * have a reason. make_tls_seeds.py creates the server's files in LQ_FUZZ_FILES. */
#include "lq_check.h"
#include "lq_crl.h"
#include "lq_distinguished_name.h"
#include "lq_mem.h"
#include "lq_name_constraints.h"
#include "lq_tls.h"

#include <string.h>
#include <sys/socket.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static struct lq_trust_store *get_trust_store(void)
{
    static const struct lq_config config = {.cert = LQ_FUZZ_FILES "/cert",
                                            .key = LQ_FUZZ_FILES "/key",
                                            .ca = LQ_FUZZ_FILES "/ca",
                                            .tls_min = "1.2"};
    static struct lq_trust_store *trust;
    struct lq_config_error error;
    if (trust == NULL) {
        trust = lq_trust_store_load(&config, &error);
        LQ_CHECK(trust != NULL);
    }
    return trust;
}

static void send_and_shutdown(const struct lq_stream *from, const gnutls_datum_t *input)
{
    LQ_CHECK(send(from->fd, input->data, input->size, 0) == (ssize_t)input->size);
    LQ_CHECK(shutdown(from->fd, SHUT_WR) == 0);
}

static void try_handshake(struct lq_stream *own, const struct lq_stream *other,
                          const gnutls_datum_t *input)
{
    enum lq_handshake_result result;
    send_and_shutdown(other, input);
    do {
        result = lq_tls_handshake_step(own);
    } while (result == LQ_HANDSHAKE_WANT_READ);
    LQ_CHECK(result != LQ_HANDSHAKE_DONE && lq_tls_identity(own) == NULL);
    if (result == LQ_HANDSHAKE_FAILED) {
        LQ_CHECK(lq_tls_fault(own)->why[0] != '\0');
        lq_tls_refuse(own);
    }
}

/* Sends the input through TLS and then again as raw bytes on the socket. Only the first copy may be
 * delivered. */
static void inject(struct lq_stream *own, struct lq_stream *other, const gnutls_datum_t *input)
{
    enum lq_stream_result result;
    size_t len, at = 0;
    for (int i = 0; i < 3; i++) {
        (void)lq_tls_handshake_step(other);
        (void)lq_tls_handshake_step(own);
    }
    (void)other->ops->write(other, &(struct lq_view){input->data, input->size}, 1, &len);
    send_and_shutdown(other, input);
    do {
        uint8_t piece[100];
        result = own->ops->read(own, piece, sizeof piece, &len);
        LQ_CHECK(len <= input->size - at && memcmp(piece, input->data + at, len) == 0);
        at += len;
    } while (result == LQ_STREAM_OK || result == LQ_STREAM_BLOCKED);
    LQ_CHECK(at == input->size);
}

static void connect_with(uint8_t kind, const gnutls_datum_t *input)
{
    struct lq_stream port, dialer;
    int pair[2];
    LQ_CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair) == 0);
    port = lq_stream_of(pair[0]);
    dialer = lq_stream_of(pair[1]);
    lq_tls_accept(&port, get_trust_store(),
                  kind < '3' ? (enum lq_port_kind)(kind % LQ_PORTS) : LQ_PORT_PEER);
    lq_tls_dial(&dialer, get_trust_store(), "localhost");
    if (kind == 'i') {
        inject(&port, &dialer, input);
    } else if (kind == 'd') {
        try_handshake(&dialer, &port, input);
    } else {
        try_handshake(&port, &dialer, input);
    }
    port.ops->close(&port);
    dialer.ops->close(&dialer);
}

/* Verifies the input as a certificate. The only valid certificate that the CA has issued is for
 * "localhost". */
static void verify_certificate(const gnutls_datum_t *input)
{
    gnutls_x509_crt_t cert;
    struct lq_tls_fault fault = {0};
    LQ_CHECK(gnutls_x509_crt_init(&cert) == 0);
    if (gnutls_x509_crt_import(cert, input, GNUTLS_X509_FMT_DER) == 0) {
        struct lq_identity *identity =
            lq_trust_store_verify(get_trust_store(), LQ_PORT_CLIENT,
                                  &(struct lq_pem){.certs = &cert, .n_certs = 1}, &fault);
        LQ_CHECK(identity == NULL ? fault.why[0] != '\0'
                                  : strcmp(identity->names, "localhost") == 0);
        LQ_CHECK(strpbrk(fault.names, "\n\r\t\x1b") == NULL);
        lq_free(identity);
        (void)lq_name_constraints_check(cert, cert, true);
    }
    gnutls_x509_crt_deinit(cert);
}

static void read_crl(const gnutls_datum_t *input)
{
    gnutls_x509_crl_t crl;
    struct lq_buffer ids = {0};
    size_t n = 0;
    LQ_CHECK(gnutls_x509_crl_init(&crl) == 0);
    if (gnutls_x509_crl_import(crl, input, GNUTLS_X509_FMT_DER) == 0 &&
        lq_crl_add_ids(&(struct lq_pem){.crls = &crl, .n_crls = 1}, &get_trust_store()->clients.pem,
                       1, &ids, &n)) {
        LQ_CHECK(ids.len >= n * sizeof(struct lq_cert_id));
    }
    lq_buffer_done(&ids);
    gnutls_x509_crl_deinit(crl);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    gnutls_datum_t input;
    struct lq_pem pem = {0};
    if (len < 2) {
        return 0;
    }
    input = (gnutls_datum_t){memcpy(lq_malloc(len - 1), bytes + 1, len - 1), (unsigned)len - 1};
    if (bytes[0] == 'c') {
        verify_certificate(&input);
    } else if (bytes[0] == 'r') {
        read_crl(&input);
    } else if (bytes[0] == 'n') {
        (void)lq_distinguished_name_id((struct lq_der){input.data, input.size});
    } else if (bytes[0] == 'p') {
        (void)lq_pem_read(&pem, &input);
        lq_pem_done(&pem);
    } else {
        connect_with(bytes[0], &input);
    }
    lq_free(input.data);
    return 0;
}
