/* Loads a trust store from files. If any file is invalid, the whole load fails. */
#include "lq_address.h"
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_option_parse.h"
#include "lq_trust_store.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_MAX (16 << 20)

/* Allows only ECDHE key exchange and AEAD ciphers, even in TLS 1.2. */
#define PRIORITY                                                                                   \
    "SECURE128:%SERVER_PRECEDENCE:-CIPHER-ALL:+AES-128-GCM:+AES-256-GCM:+CHACHA20-POLY1305:"       \
    "-KX-ALL:+ECDHE-ECDSA:+ECDHE-RSA:-GROUP-ALL:+GROUP-X25519:+GROUP-SECP256R1:+GROUP-SECP384R1:"  \
    "-VERS-ALL:+VERS-TLS1.3"

struct loading {
    const struct lq_config *config;
    struct lq_trust_store *trust;
    struct lq_pem own;
    char why[2 * LQ_TLS_WHY_MAX];
};

/* Parses the contents of one file. Returns NULL, or the reason why the file is invalid. */
typedef const char *parse_fn(struct loading *loading, const gnutls_datum_t *text);

/* ---- Parsing the files. */

static const char *read_certificates(struct lq_pem *pem, const gnutls_datum_t *text)
{
    const char *why = lq_pem_read(pem, text);
    if (why == NULL && pem->n_crls > 0) {
        return "the file contains a CRL, which belongs in the --revoked file";
    }
    return why == NULL && pem->n_certs == 0 ? "the file contains no certificate" : why;
}

static const char *parse_cert(struct loading *loading, const gnutls_datum_t *text)
{
    const char *why = read_certificates(&loading->own, text);
    return why == NULL && loading->own.n_certs > LQ_CHAIN_MAX
               ? "the chain is longer than 8 certificates"
               : why;
}

static const char *parse_key(struct loading *loading, const gnutls_datum_t *text)
{
    gnutls_x509_privkey_t key;
    const char *why = NULL;
    int code;
    if (memmem(text->data, text->size, "ENCRYPTED", 9) != NULL) {
        return "the key is protected by a password; remove it with: openssl pkey -in FILE";
    }
    LQ_CHECK(gnutls_x509_privkey_init(&key) == 0);
    if (gnutls_x509_privkey_import2(key, text, GNUTLS_X509_FMT_PEM, NULL, 0) < 0) {
        why = "the file contains no complete private key in PEM form";
    } else {
        code = gnutls_certificate_set_x509_key(loading->trust->credentials, loading->own.certs,
                                               (int)loading->own.n_certs, key);
        why = code == GNUTLS_E_CERTIFICATE_KEY_MISMATCH ? "the key does not match the certificate"
              : code < 0                                ? gnutls_strerror(code)
                                                        : NULL;
    }
    gnutls_x509_privkey_deinit(key);
    return why;
}

static const char *parse_anchors(struct lq_trust_store *trust, struct lq_anchors *anchors,
                                 const gnutls_datum_t *text)
{
    const char *why = read_certificates(&anchors->pem, text);
    if (why != NULL) {
        return why;
    }
    anchors->items = lq_calloc(anchors->pem.n_certs, sizeof *anchors->items);
    while (anchors->n < anchors->pem.n_certs) {
        gnutls_x509_crt_t cert = anchors->pem.certs[anchors->n];
        struct lq_anchor *anchor = &anchors->items[anchors->n++];
        LQ_CHECK(gnutls_x509_trust_list_init(&anchor->list, 1) == 0);
        if (gnutls_x509_crt_get_version(cert) > 1 &&
            gnutls_x509_crt_get_ca_status(cert, NULL) <= 0) {
            return "a certificate in the file is not a CA certificate";
        }
        if (gnutls_x509_trust_list_add_cas(anchor->list, &cert, 1, 0) != 1 ||
            !lq_certificate_ids(cert, anchor->ids)) {
            return "a certificate in the file is damaged";
        }
        anchor->ends_s = gnutls_x509_crt_get_expiration_time(cert);
        trust->ca_ends_s = anchor->ends_s < trust->ca_ends_s ? anchor->ends_s : trust->ca_ends_s;
    }
    return NULL;
}

static const char *parse_ca(struct loading *loading, const gnutls_datum_t *text)
{
    return parse_anchors(loading->trust, &loading->trust->clients, text);
}

static const char *parse_peer_ca(struct loading *loading, const gnutls_datum_t *text)
{
    return parse_anchors(loading->trust, &loading->trust->peers, text);
}

/* Adds a CRL's entries. Its signature and age are not checked, because a CRL can only deny access
 * and the operator installed it. */
static bool add_crl(struct lq_buffer *ids, gnutls_x509_crl_t crl)
{
    gnutls_x509_crl_iter_t at = NULL;
    gnutls_datum_t issuer = {0};
    int code = gnutls_x509_crl_get_raw_issuer_dn(crl, &issuer);
    while (code >= 0) {
        uint8_t serial[64];
        size_t len = sizeof serial;
        code = gnutls_x509_crl_iter_crt_serial(crl, &at, serial, &len, NULL);
        if (code >= 0) {
            struct lq_cert_id id = lq_certificate_serial_id(&issuer, serial, len);
            lq_buffer_add(ids, &id, sizeof id);
        }
    }
    gnutls_x509_crl_iter_deinit(at);
    gnutls_free(issuer.data);
    return code == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE;
}

static const char *parse_revoked(struct loading *loading, const gnutls_datum_t *text)
{
    struct lq_trust_store *trust = loading->trust;
    struct lq_pem pem = {0};
    struct lq_buffer ids = {0};
    const char *why = lq_pem_read(&pem, text);
    for (unsigned i = 0; i < pem.n_certs && why == NULL; i++) {
        struct lq_cert_id cert_ids[2] = {0};
        why = lq_certificate_ids(pem.certs[i], cert_ids) ? NULL
                                                         : "a certificate in the file is damaged";
        lq_buffer_add(&ids, &cert_ids[0], sizeof cert_ids[0]);
    }
    for (unsigned i = 0; i < pem.n_crls && why == NULL; i++) {
        why = add_crl(&ids, pem.crls[i]) ? NULL : "a CRL in the file is damaged";
    }
    lq_pem_done(&pem);
    trust->revoked = (struct lq_cert_id *)ids.bytes;
    trust->is_revoked_empty = text->size == 0;
    trust->n_revoked = ids.len / sizeof(struct lq_cert_id);
    if (trust->revoked != NULL) {
        qsort(trust->revoked, trust->n_revoked, sizeof(struct lq_cert_id), lq_cert_id_compare);
    }
    return why;
}

static const char *parse_acl(struct loading *loading, const gnutls_datum_t *text)
{
    struct lq_acl_fault fault;
    if (text->size == 0) { /* reject an empty file, which is probably being overwritten */
        return "the file is empty; to allow nothing, write a line that begins with #";
    }
    loading->trust->rights = lq_acl_new(text->data, text->size, &fault);
    if (loading->trust->rights != NULL) {
        return NULL;
    }
    (void)snprintf(loading->why, sizeof loading->why, "line %zu: %s", fault.line, fault.why);
    return loading->why;
}

static const char *load_fd(struct loading *loading, int fd, parse_fn *parse)
{
    struct stat status;
    gnutls_datum_t text;
    const char *why;
    ssize_t len;
    if (fstat(fd, &status) != 0 || !S_ISREG(status.st_mode)) {
        return "not a regular file";
    }
    if (status.st_size > FILE_MAX) {
        return "the file is larger than 16 MiB";
    }
    text = (gnutls_datum_t){lq_calloc(1, (size_t)status.st_size + 1), (unsigned)status.st_size};
    len = read(fd, text.data, (size_t)text.size + 1);
    why = len < 0                 ? strerrordesc_np(errno)
          : len != status.st_size ? "the file changed while it was being read"
                                  : parse(loading, &text);
    explicit_bzero(text.data, text.size);
    lq_free(text.data);
    return why;
}

static bool load_file(struct loading *loading, const char *option, const char *path,
                      parse_fn *parse, struct lq_config_error *ret_error)
{
    const char *why;
    int fd;
    if (path[0] == '\0') {
        return true;
    }
    fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        return lq_config_fail(ret_error, "--%s %s: %s (as user %u)", option, path,
                              strerrordesc_np(errno), (unsigned)geteuid());
    }
    why = load_fd(loading, fd, parse);
    (void)close(fd);
    return why == NULL || lq_config_fail(ret_error, "--%s %s: %s", option, path, why);
}

/* ---- Building the trust store. */

static bool has_unsupported_key(gnutls_x509_crt_t cert)
{
    unsigned bits = 0;
    int kind = gnutls_x509_crt_get_pk_algorithm(cert, &bits);
    return kind == GNUTLS_PK_DSA || kind == GNUTLS_PK_EDDSA_ED448 ||
           bits < (kind == GNUTLS_PK_RSA || kind == GNUTLS_PK_RSA_PSS ? 2048 : 256);
}

/* Verifies this server's own certificate as clients and peers will, so that a bad file is rejected
 * at load time instead of breaking every connection. */
static bool is_acceptable(const struct loading *loading, struct lq_tls_fault *ret_fault)
{
    gnutls_x509_crt_t cert;
    struct lq_identity *identity;
    struct lq_address peer;
    LQ_CHECK(loading->own.certs != NULL);
    cert = loading->own.certs[0];
    if (!lq_trust_store_check_validity(&loading->own, &loading->trust->ends_s, ret_fault)) {
        return false;
    }
    if (has_unsupported_key(cert)) {
        return lq_tls_fail(ret_fault, 0,
                           "the certificate's key is too weak, or not RSA, ECDSA or Ed25519");
    }
    if (loading->config->node_id == 0) {
        return lq_certificate_has_purpose(cert, GNUTLS_KP_TLS_WWW_SERVER) ||
               lq_tls_fail(ret_fault, 0,
                           "the certificate lacks the key usage serverAuth, or digitalSignature");
    }
    identity = lq_trust_store_verify(loading->trust, LQ_PORT_PEER, &loading->own, ret_fault);
    if (identity == NULL) {
        return false;
    }
    lq_free(identity);
    return !lq_address_parse(loading->config->peer, &peer) ||
           lq_certificate_matches_host(cert, peer.host) ||
           lq_tls_fail(ret_fault, 0, "the certificate does not name the host of --peer, %s",
                       peer.host);
}

struct lq_trust_store *lq_trust_store_load(const struct lq_config *config,
                                           struct lq_config_error *ret_error)
{
    struct lq_trust_store *trust = lq_calloc(1, sizeof *trust);
    struct loading loading = {.config = config, .trust = trust};
    const char *priority =
        strcmp(config->tls_min, "1.2") == 0 ? PRIORITY ":+VERS-TLS1.2" : PRIORITY;
    struct lq_tls_fault fault = {0};
    bool is_valid;
    LQ_CHECK(config->cert[0] != '\0' && config->key[0] != '\0');
    atomic_init(&trust->n_refs, 1);
    trust->ca_ends_s = INT64_MAX;
    LQ_CHECK(gnutls_certificate_allocate_credentials(&trust->credentials) == 0);
    is_valid =
        (gnutls_priority_init(&trust->priority, priority, NULL) == 0 ||
         lq_config_fail(ret_error, "the system's GnuTLS does not allow %s", priority)) &&
        load_file(&loading, "cert", config->cert, parse_cert, ret_error) &&
        load_file(&loading, "key", config->key, parse_key, ret_error) &&
        load_file(&loading, "ca", config->ca, parse_ca, ret_error) &&
        load_file(&loading, "peer-ca", config->peer_ca, parse_peer_ca, ret_error) &&
        load_file(&loading, "revoked", config->revoked, parse_revoked, ret_error) &&
        load_file(&loading, "rights", config->rights, parse_acl, ret_error) &&
        (is_acceptable(&loading, &fault) ||
         lq_config_fail(ret_error, "--cert %s: clients or peers would reject this certificate: %s",
                        config->cert, fault.why));
    lq_pem_done(&loading.own);
    if (!is_valid) {
        lq_trust_store_drop(trust);
        return NULL;
    }
    return trust;
}

struct lq_trust_store *lq_trust_store_hold(struct lq_trust_store *trust)
{
    atomic_fetch_add(&trust->n_refs, 1);
    return trust;
}

static void free_anchors(struct lq_anchors *anchors)
{
    for (size_t i = 0; i < anchors->n; i++) {
        gnutls_x509_trust_list_deinit(anchors->items[i].list, 0);
    }
    lq_free(anchors->items);
    lq_pem_done(&anchors->pem);
}

void lq_trust_store_drop(struct lq_trust_store *trust)
{
    if (trust == NULL || atomic_fetch_sub(&trust->n_refs, 1) > 1) {
        return;
    }
    gnutls_certificate_free_credentials(trust->credentials);
    gnutls_priority_deinit(trust->priority);
    free_anchors(&trust->clients);
    free_anchors(&trust->peers);
    lq_free(trust->revoked);
    lq_acl_free(trust->rights);
    lq_free(trust);
}
