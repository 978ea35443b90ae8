/* Loads a trust store from files. */
#include "lq_address.h"
#include "lq_check.h"
#include "lq_crl.h"
#include "lq_mem.h"
#include "lq_option_parse.h"
#include "lq_revocation_record.h"
#include "lq_trust_store.h"

#include <gnutls/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Allows only ECDHE key exchange and AEAD ciphers, even in TLS 1.2. */
#define PRIORITY                                                                                   \
    "SECURE128:%SERVER_PRECEDENCE:-CIPHER-ALL:+AES-128-GCM:+AES-256-GCM:+CHACHA20-POLY1305:"       \
    "-KX-ALL:+ECDHE-ECDSA:+ECDHE-RSA:-GROUP-ALL:+GROUP-X25519:+GROUP-SECP256R1:+GROUP-SECP384R1:"  \
    "-VERS-ALL:+VERS-TLS1.3"

struct loading {
    const struct lq_config *config;
    struct lq_trust_store *trust;
    /* In an automatic reload: the trust store in use, and what is kept from it. Otherwise NULL. */
    const struct lq_trust_store *current;
    struct lq_trust_update *update;
    bool keeps_cas;
    struct lq_pem own;
    int64_t modified_s[LQ_TLS_FILES];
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

/* Adds copies of the CAs of `current` whose keys are not in `pem`. Returns whether there were any. */
static bool keep_cas(struct lq_pem *pem, const struct lq_anchors *current)
{
    unsigned n_read = pem->n_certs;
    struct lq_cert_id(*ids)[LQ_CERT_IDS] = lq_calloc(n_read, sizeof *ids);
    for (unsigned i = 0; i < n_read; i++) {
        (void)lq_certificate_ids(pem->certs[i], NULL, ids[i]); /* the caller reports a failure */
    }
    for (size_t old = 0; old < current->n; old++) {
        bool is_present = false;
        for (unsigned i = 0; i < n_read; i++) {
            is_present |= lq_cert_id_compare(&ids[i][0], &current->items[old].ids[0]) == 0;
        }
        if (!is_present) {
            gnutls_datum_t text;
            LQ_CHECK(
                gnutls_x509_crt_export2(current->items[old].cert, GNUTLS_X509_FMT_PEM, &text) == 0);
            (void)lq_pem_read(pem, &text);
            gnutls_free(text.data);
        }
    }
    lq_free(ids);
    return pem->n_certs > n_read;
}

static int compare_latest_first(const void *one, const void *other)
{
    int64_t one_s = ((const struct lq_anchor *)one)->expiry.ends_s;
    int64_t other_s = ((const struct lq_anchor *)other)->expiry.ends_s;
    return (one_s < other_s) - (one_s > other_s);
}

static const char *parse_anchors(struct loading *loading, bool is_for_peers,
                                 const gnutls_datum_t *text)
{
    struct lq_anchors *anchors = is_for_peers ? &loading->trust->peers : &loading->trust->clients;
    const char *why = read_certificates(&anchors->pem, text);
    if (why != NULL) {
        return why;
    }
    if (loading->keeps_cas) {
        loading->update->has_kept_cas |= keep_cas(
            &anchors->pem, is_for_peers ? &loading->current->peers : &loading->current->clients);
    }
    anchors->trusts_plain_cn = loading->config->trust_plain_cn;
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
            !lq_certificate_ids(cert, NULL, anchor->ids)) {
            return "a certificate in the file is damaged";
        }
        anchor->cert = cert;
        anchor->expiry = lq_certificate_expiry(
            cert, loading->modified_s[is_for_peers ? LQ_FILE_PEER_CA : LQ_FILE_CA]);
    }
    qsort(anchors->items, anchors->n, sizeof *anchors->items, compare_latest_first);
    return NULL;
}

static const char *parse_ca(struct loading *loading, const gnutls_datum_t *text)
{
    return parse_anchors(loading, false, text);
}

static const char *parse_peer_ca(struct loading *loading, const gnutls_datum_t *text)
{
    return parse_anchors(loading, true, text);
}

/* Takes ownership of `ids`, and stores them sorted and without duplicates. */
static void set_revoked(struct lq_trust_store *trust, const struct lq_buffer *ids)
{
    struct lq_cert_id *all = (struct lq_cert_id *)ids->bytes;
    size_t n = ids->len / sizeof *all;
    lq_free(trust->revoked);
    trust->revoked = all;
    trust->n_revoked = 0;
    if (all == NULL) {
        return;
    }
    qsort(all, n, sizeof *all, lq_cert_id_compare);
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || lq_cert_id_compare(&all[i], &all[trust->n_revoked - 1]) != 0) {
            all[trust->n_revoked++] = all[i];
        }
    }
}

static const char *parse_revoked(struct loading *loading, const gnutls_datum_t *text)
{
    struct lq_trust_store *trust = loading->trust;
    const struct lq_pem cas[] = {trust->clients.pem, trust->peers.pem, loading->own};
    struct lq_pem pem = {0};
    struct lq_buffer ids = {0};
    const char *why = lq_pem_read(&pem, text);
    size_t n = pem.n_certs;
    for (unsigned i = 0; i < pem.n_certs && why == NULL; i++) {
        struct lq_cert_id cert_ids[LQ_CERT_IDS] = {0};
        why = lq_certificate_ids(pem.certs[i], NULL, cert_ids)
                  ? NULL
                  : "a certificate in the file is damaged";
        lq_buffer_add(&ids, &cert_ids[0], sizeof cert_ids[0]);
    }
    if (why == NULL && !lq_crl_add_ids(&pem, cas, sizeof cas / sizeof *cas, &ids, &n)) {
        why = "a CRL in the file is damaged";
    }
    lq_pem_done(&pem);
    if (why != NULL) {
        lq_buffer_done(&ids);
        return why;
    }
    trust->is_revoked_empty = strspn((const char *)text->data, " \t\r\n") == text->size;
    trust->n_revocations = n;
    set_revoked(trust, &ids);
    return NULL;
}

static const char *parse_acl(struct loading *loading, const gnutls_datum_t *text)
{
    struct lq_acl_fault fault;
    if (text->size == 0) { /* reject an empty file, which is probably being overwritten */
        return "the file is empty; to allow nothing, write a line that begins with #";
    }
    loading->trust->rights = lq_acl_new(text->data, text->size, &fault);
    if (loading->trust->rights != NULL) {
        loading->trust->rights_text =
            (gnutls_datum_t){memcpy(lq_malloc(text->size), text->data, text->size), text->size};
        return NULL;
    }
    (void)snprintf(loading->why, sizeof loading->why, "line %zu: %s", fault.line, fault.why);
    return loading->why;
}

static const char *parse_http_tokens(struct loading *loading, const gnutls_datum_t *text)
{
    struct lq_bearer_digest salt;
    struct lq_acl_fault fault;
    if (text->size == 0) {
        return "the file is empty; to accept no token, write a line that begins with #";
    }
    LQ_CHECK(gnutls_rnd(GNUTLS_RND_KEY, &salt, sizeof salt) == 0);
    loading->trust->http_tokens =
        lq_bearer_tokens_new((const char *)text->data, text->size, &salt, &fault);
    if (loading->trust->http_tokens != NULL) {
        return NULL;
    }
    (void)snprintf(loading->why, sizeof loading->why, "line %zu: %s", fault.line, fault.why);
    return loading->why;
}

static bool load_file(struct loading *loading, enum lq_tls_file_kind kind, parse_fn *parse,
                      struct lq_config_error *ret_error)
{
    const char *path = lq_tls_file_path(loading->config, kind), *why;
    struct lq_tls_file file;
    if (path[0] == '\0') {
        return true;
    }
    if (!lq_tls_file_read(loading->config, kind, &file, ret_error)) {
        return false;
    }
    loading->modified_s[kind] = file.modified_s;
    loading->trust->digests[kind] = lq_cert_id_of(file.text.data, file.text.size);
    why = parse(loading, &file.text);
    lq_tls_file_done(&file);
    return why == NULL ||
           lq_config_fail(ret_error, "--%s %s: %s", lq_tls_file_option(kind), path, why);
}

/* ---- What an automatic reload keeps. */

bool lq_trust_store_revokes_all(const struct lq_trust_store *trust, const struct lq_cert_id *ids,
                                size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (!lq_trust_store_is_revoked(trust, &ids[i])) {
            return false;
        }
    }
    return true;
}

bool lq_trust_store_keep_revocations(struct lq_trust_store *trust, const struct lq_cert_id *kept,
                                     size_t n_kept, size_t n_revocations)
{
    struct lq_buffer ids = {0};
    for (size_t i = 0; i < n_kept; i++) {
        if (!lq_trust_store_is_revoked(trust, &kept[i])) {
            lq_buffer_add(&ids, &kept[i], sizeof *kept);
        }
    }
    if (ids.len == 0) {
        return false;
    }
    if (trust->n_revoked > 0) {
        lq_buffer_add(&ids, trust->revoked, trust->n_revoked * sizeof *trust->revoked);
    }
    set_revoked(trust, &ids);
    if (trust->n_revocations < n_revocations) {
        trust->n_revocations = n_revocations;
    }
    return true;
}

/* Replaces the ACL with that of `current`. Returns whether they differ. */
static bool keep_acl(struct loading *loading)
{
    struct lq_trust_store *trust = loading->trust;
    const struct lq_trust_store *current = loading->current;
    if (lq_cert_id_compare(&trust->digests[LQ_FILE_RIGHTS], &current->digests[LQ_FILE_RIGHTS]) ==
        0) {
        return false;
    }
    lq_acl_free(trust->rights);
    lq_free(trust->rights_text.data);
    LQ_CHECK(parse_acl(loading, &current->rights_text) == NULL);
    trust->digests[LQ_FILE_RIGHTS] = current->digests[LQ_FILE_RIGHTS];
    return true;
}

/* Like keep_acl, for the bearer tokens. */
static bool keep_http_tokens(struct loading *loading)
{
    struct lq_trust_store *trust = loading->trust;
    const struct lq_trust_store *current = loading->current;
    struct lq_cert_id *digest = &trust->digests[LQ_FILE_HTTP_TOKENS];
    if (lq_cert_id_compare(digest, &current->digests[LQ_FILE_HTTP_TOKENS]) == 0) {
        return false;
    }
    lq_bearer_tokens_free(trust->http_tokens);
    trust->http_tokens = lq_bearer_tokens_copy(current->http_tokens);
    *digest = current->digests[LQ_FILE_HTTP_TOKENS];
    return true;
}

static bool load_access_rules(struct loading *loading, struct lq_config_error *ret_error)
{
    const struct lq_config *config = loading->config;
    const struct lq_trust_store *current = loading->current;
    struct lq_trust_update *update = loading->update;
    bool is_revoked_valid = load_file(loading, LQ_FILE_REVOKED, parse_revoked, ret_error);
    if (update == NULL) {
        return is_revoked_valid && load_file(loading, LQ_FILE_RIGHTS, parse_acl, ret_error) &&
               load_file(loading, LQ_FILE_HTTP_TOKENS, parse_http_tokens, ret_error);
    }
    if (!is_revoked_valid ||
        !lq_revocation_record_check(config, loading->trust, current->n_revocations, ret_error) ||
        !lq_tls_file_is_complete(config, LQ_FILE_REVOKED)) {
        update->is_pending[LQ_FILE_REVOKED] = lq_trust_store_keep_revocations(
            loading->trust, current->revoked, current->n_revoked, current->n_revocations);
    }
    if (!load_file(loading, LQ_FILE_RIGHTS, parse_acl, ret_error) ||
        !lq_tls_file_is_complete(config, LQ_FILE_RIGHTS)) {
        update->is_pending[LQ_FILE_RIGHTS] = keep_acl(loading);
    }
    if (!load_file(loading, LQ_FILE_HTTP_TOKENS, parse_http_tokens, ret_error) ||
        !lq_tls_file_is_complete(config, LQ_FILE_HTTP_TOKENS)) {
        update->is_pending[LQ_FILE_HTTP_TOKENS] = keep_http_tokens(loading);
    }
    return true;
}

/* ---- Building the trust store. */

static bool has_unsupported_key(gnutls_x509_crt_t cert)
{
    unsigned bits = 0;
    int kind = gnutls_x509_crt_get_pk_algorithm(cert, &bits);
    return kind == GNUTLS_PK_DSA || kind == GNUTLS_PK_EDDSA_ED448 ||
           bits < (kind == GNUTLS_PK_RSA || kind == GNUTLS_PK_RSA_PSS ? 2048 : 256);
}

/* Checks the validity periods of this server's chain, and records its expiry. If a path leads to a
 * trusted CA, the certificates outside that path do not count. */
static bool check_own_validity(const struct loading *loading, struct lq_tls_fault *ret_fault)
{
    struct lq_trust_store *trust = loading->trust;
    gnutls_x509_crt_t *certs = loading->own.certs;
    unsigned n = loading->own.n_certs;
    struct lq_trust_path path;
    if (lq_trust_path_find(lq_trust_store_anchors(trust, LQ_PORT_PEER), LQ_PORT_PEER, &loading->own,
                           &path, ret_fault)) {
        path.anchor->is_own = true;
        certs = path.certs;
        n = path.n_certs;
    }
    trust->expiry = LQ_NO_EXPIRY;
    for (unsigned i = 0; i < n; i++) {
        trust->expiry = lq_expiry_earlier(
            trust->expiry, lq_certificate_expiry(certs[i], loading->modified_s[LQ_FILE_CERT]));
    }
    return lq_trust_path_check_validity(certs, n, ret_fault);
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
    lq_certificate_names(cert, loading->trust->names);
    if (!check_own_validity(loading, ret_fault)) {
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
    loading->trust->own = identity;
    return !lq_address_parse(loading->config->peer, &peer) ||
           lq_certificate_matches_host(cert, peer.host) ||
           lq_tls_fail(ret_fault, 0, "the certificate does not name the host of --peer, %s",
                       peer.host);
}

static struct lq_trust_store *load(struct loading *loading, struct lq_config_error *ret_error)
{
    const struct lq_config *config = loading->config;
    struct lq_trust_store *trust = loading->trust = lq_calloc(1, sizeof *trust);
    const char *priority =
        strcmp(config->tls_min, "1.2") == 0 ? PRIORITY ":+VERS-TLS1.2" : PRIORITY;
    struct lq_tls_fault fault = {0};
    bool is_valid;
    LQ_CHECK(config->cert[0] != '\0' && config->key[0] != '\0');
    atomic_init(&trust->n_refs, 1);
    LQ_CHECK(gnutls_certificate_allocate_credentials(&trust->credentials) == 0);
    is_valid =
        (gnutls_priority_init(&trust->priority, priority, NULL) == 0 ||
         lq_config_fail(ret_error, "the system's GnuTLS does not allow %s", priority)) &&
        load_file(loading, LQ_FILE_CERT, parse_cert, ret_error) &&
        load_file(loading, LQ_FILE_KEY, parse_key, ret_error) &&
        load_file(loading, LQ_FILE_CA, parse_ca, ret_error) &&
        load_file(loading, LQ_FILE_PEER_CA, parse_peer_ca, ret_error) &&
        load_access_rules(loading, ret_error) &&
        (is_acceptable(loading, &fault) ||
         lq_config_fail(ret_error, "--cert %s: clients or peers would reject this certificate: %s",
                        config->cert, fault.why));
    lq_pem_done(&loading->own);
    if (!is_valid) {
        lq_trust_store_drop(trust);
        return NULL;
    }
    return trust;
}

struct lq_trust_store *lq_trust_store_load(const struct lq_config *config,
                                           struct lq_config_error *ret_error)
{
    return load(&(struct loading){.config = config}, ret_error);
}

struct lq_trust_store *lq_trust_store_update(const struct lq_config *config,
                                             const struct lq_trust_store *current, bool keeps_cas,
                                             struct lq_trust_update *ret_update)
{
    struct loading loading = {
        .config = config, .current = current, .update = ret_update, .keeps_cas = keeps_cas};
    struct lq_config without_revoked = *config;
    struct lq_config_error later_error;
    struct lq_trust_store *trust;
    *ret_update = (struct lq_trust_update){0};
    trust = load(&loading, &ret_update->error);
    if (trust != NULL || !lq_tls_file_is_complete(config, LQ_FILE_REVOKED)) {
        return trust;
    }
    /* The file may revoke this server's own certificate or CA. */
    without_revoked.revoked[0] = '\0';
    loading.config = &without_revoked;
    return load(&loading, &later_error);
}

bool lq_trust_store_equals(const struct lq_trust_store *updated,
                           const struct lq_trust_store *current)
{
    for (enum lq_tls_file_kind kind = LQ_FILE_CERT; kind < LQ_TLS_FILES; kind++) {
        if (kind != LQ_FILE_REVOKED &&
            lq_cert_id_compare(&updated->digests[kind], &current->digests[kind]) != 0) {
            return false;
        }
    }
    /* An update can keep CAs and revocations that the files lack. */
    return updated->clients.n == current->clients.n && updated->peers.n == current->peers.n &&
           updated->n_revoked == current->n_revoked &&
           (current->n_revoked == 0 || memcmp(updated->revoked, current->revoked,
                                              current->n_revoked * sizeof *current->revoked) == 0);
}
