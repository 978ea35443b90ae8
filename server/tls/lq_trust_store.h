/* A trust store holds the contents of the cert, key, ca, peer_ca, revoked, rights and http_tokens files at one point in time, and verifies certificates against them. It is immutable, so threads can share it
 * and a reload only swaps a pointer. */
#ifndef LQ_TRUST_STORE_H
#define LQ_TRUST_STORE_H

#include "lq_acl.h"
#include "lq_bearer_tokens.h"
#include "lq_certificate.h"
#include "lq_config.h"
#include "lq_pem.h"
#include "lq_tls_files.h"

#include <stdatomic.h>

/* Maximum length of a peer's certificate chain. */
#define LQ_CHAIN_MAX 8

/* Buffer size for a refusal reason; equal to the size of lq_link_status.text. */
#define LQ_TLS_WHY_MAX 128

#define LQ_TLS_WHY_PLAIN_CN                                                                        \
    "its CA's name constraints forbid the certificate's plain CN: add a DNS name, or set "         \
    "--trust-plain-cn"

enum lq_port_kind {
    LQ_PORT_CLIENT,
    LQ_PORT_PEER,
    LQ_PORT_ADMIN,
    LQ_PORT_HTTP,
};

#define LQ_PORTS 4

/* A trusted CA. Each CA has its own trust list, so that verification shows which CA a connection
 * depends on. */
struct lq_anchor {
    gnutls_x509_trust_list_t list;
    gnutls_x509_crt_t cert;
    struct lq_cert_id ids[LQ_CERT_IDS];
    struct lq_expiry expiry;
    bool is_own; /* this server's certificate depends on the CA */
    /* A presented certificate is valid until the CA expires, or longer. This is the only field that
     * changes after loading, and only the event loop uses it. */
    bool is_limiting;
};

struct lq_anchors {
    struct lq_pem pem;
    struct lq_anchor *items; /* the CA that expires last comes first */
    size_t n; /* number of CAs; if 0, the other side is not asked for a certificate */
    bool trusts_plain_cn;
};

struct lq_trust_store {
    atomic_uint n_refs;
    gnutls_certificate_credentials_t credentials;
    gnutls_priority_t priority;
    /* CAs for clients and for peers; without peer_ca, `clients` serves both */
    struct lq_anchors clients, peers;
    struct lq_cert_id *revoked; /* sorted */
    size_t n_revoked;
    size_t n_revocations; /* revoked certificates; each has one or two ids in `revoked` */
    /* the --revoked file was empty, which can happen while it is being overwritten */
    bool is_revoked_empty;
    struct lq_acl *rights; /* the ACL; NULL allows everything */
    gnutls_datum_t rights_text;
    struct lq_bearer_tokens *http_tokens;    /* NULL without the file */
    struct lq_expiry expiry;                 /* of this server's certificate and its chain */
    char names[LQ_CERTIFICATE_NAMES_SIZE];   /* in this server's certificate */
    struct lq_identity *own;                 /* as peers see it; NULL on an in-memory server */
    struct lq_cert_id digests[LQ_TLS_FILES]; /* of the files' contents */
};

/* A peer's verified identity, with enough about its chain to recheck it without cryptography. It is
 * a single allocation. */
struct lq_identity {
    const char *names;       /* see lq_certificate_names; never empty */
    int64_t ends_s;          /* the first expiry in the path, including the CA */
    struct lq_expiry expiry; /* of the certificate itself */
    bool has_plain_cn;       /* it is accepted only with trust_plain_cn */
    size_t n_ids;
    /* LQ_CERT_IDS per certificate (see lq_certificate_ids): first for the CA, then for each
     * certificate in the path. */
    struct lq_cert_id ids[];
};

/* Why a TLS connection was refused. */
struct lq_tls_fault {
    gnutls_alert_description_t alert;
    char why[LQ_TLS_WHY_MAX];
    char names[LQ_TLS_WHY_MAX]; /* unverified names in the certificate, truncated; may be empty */
};

/* Loads the files, and checks that clients and peers would accept this server's certificate.
 * Returns a trust store with one reference. On failure, returns NULL and describes the faulty file
 * and the cause in `ret_error`. May be called from any thread. */
struct lq_trust_store *lq_trust_store_load(const struct lq_config *config,
                                           struct lq_config_error *ret_error);

/* What lq_trust_store_update did not apply. */
struct lq_trust_update {
    bool is_pending[LQ_TLS_FILES]; /* the file has a change that needs an explicit reload */
    bool has_kept_cas;
    struct lq_config_error error; /* empty if all files are valid */
};

/* Like lq_trust_store_load, but the result keeps the ACL, bearer tokens and revocations of `current`,
 * unless their file is known to be complete, and its CAs too if `keeps_cas` is set. An invalid ACL or
 * revocation file is reported in `ret_update`, but does not fail the load, so that it cannot block
 * the renewal of the certificate. */
struct lq_trust_store *lq_trust_store_update(const struct lq_config *config,
                                             const struct lq_trust_store *current, bool keeps_cas,
                                             struct lq_trust_update *ret_update);

/* Adds the `n_kept` ids of `n_revocations` earlier revocations to a trust store that is not shared
 * yet. Returns whether any of them was missing. */
bool lq_trust_store_keep_revocations(struct lq_trust_store *trust, const struct lq_cert_id *kept,
                                     size_t n_kept, size_t n_revocations);

/* Returns whether a result of lq_trust_store_update is equivalent to `current`. */
bool lq_trust_store_equals(const struct lq_trust_store *updated,
                           const struct lq_trust_store *current);

/* These functions add and drop a reference. lq_trust_store_drop accepts NULL. */
struct lq_trust_store *lq_trust_store_hold(struct lq_trust_store *trust);
void lq_trust_store_drop(struct lq_trust_store *trust);

const struct lq_anchors *lq_trust_store_anchors(const struct lq_trust_store *trust,
                                                enum lq_port_kind port);

/* Verifies a chain that starts with the leaf certificate. Returns the identity, which the caller
 * frees, or NULL with the reason in `ret_fault`. */
struct lq_identity *lq_trust_store_verify(const struct lq_trust_store *trust,
                                          enum lq_port_kind port, const struct lq_pem *chain,
                                          struct lq_tls_fault *ret_fault);

/* A path from a certificate to a trusted CA. The certificates belong to the presented chain. */
struct lq_trust_path {
    gnutls_x509_crt_t certs[LQ_CHAIN_MAX];
    unsigned n_certs;
    struct lq_anchor *anchor;
    bool has_plain_cn;
};

/* Finds a valid path from the first certificate of `chain` to one of `anchors`, for the extended key
 * usage of `port`. The other certificates may be in any order, and some may be useless. */
bool lq_trust_path_find(const struct lq_anchors *anchors, enum lq_port_kind port,
                        const struct lq_pem *chain, struct lq_trust_path *ret_path,
                        struct lq_tls_fault *ret_fault);

/* Checks only the validity periods of the first `n` certificates of a chain. */
bool lq_trust_path_check_validity(gnutls_x509_crt_t *certs, unsigned n,
                                  struct lq_tls_fault *ret_fault);

/* Rechecks an identity that was accepted earlier, possibly by another trust store, but ignores its
 * expiry. Returns NULL if it is still accepted, or else the reason. Call it from the event loop. */
const char *lq_trust_store_recheck(struct lq_trust_store *trust, enum lq_port_kind port,
                                   const struct lq_identity *identity);

bool lq_trust_store_is_revoked(const struct lq_trust_store *trust, const struct lq_cert_id *id);

/* Returns whether each of the `n` ids is revoked. */
bool lq_trust_store_revokes_all(const struct lq_trust_store *trust, const struct lq_cert_id *ids,
                                size_t n);

/* Returns the wall clock time used for certificate validity. */
int64_t lq_trust_store_now_s(void);

/* Sets the TLS alert and the formatted reason in `ret_fault`, and leaves `ret_fault->names`
 * unchanged. Always returns false. */
__attribute__((format(printf, 3, 4))) bool lq_tls_fail(struct lq_tls_fault *ret_fault,
                                                       gnutls_alert_description_t alert,
                                                       const char *format, ...);

#endif
