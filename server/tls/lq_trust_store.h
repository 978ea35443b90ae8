/* A trust store holds the contents of the cert, key, ca, peer_ca, revoked and rights files at one
 * point in time, and verifies certificates against them. It is immutable, so threads can share it
 * and a reload only swaps a pointer. */
#ifndef LQ_TRUST_STORE_H
#define LQ_TRUST_STORE_H

#include "lq_acl.h"
#include "lq_certificate.h"
#include "lq_config.h"
#include "lq_pem.h"

#include <stdatomic.h>

/* Maximum length of a peer's certificate chain. */
#define LQ_CHAIN_MAX 8

/* Buffer size for a refusal reason; equal to the size of lq_link_status.text. */
#define LQ_TLS_WHY_MAX 128

enum lq_port_kind {
    LQ_PORT_CLIENT,
    LQ_PORT_PEER,
    LQ_PORT_ADMIN,
};

#define LQ_PORTS 3

/* A trusted CA. Each CA has its own trust list, so that verification shows which CA a connection
 * depends on. */
struct lq_anchor {
    gnutls_x509_trust_list_t list;
    struct lq_cert_id ids[2];
    int64_t ends_s;
};

struct lq_anchors {
    struct lq_pem pem;
    struct lq_anchor *items;
    size_t n; /* number of CAs; if 0, the other side is not asked for a certificate */
};

struct lq_trust_store {
    atomic_uint n_refs;
    gnutls_certificate_credentials_t credentials;
    gnutls_priority_t priority;
    /* CAs for clients and for peers; without peer_ca, `clients` serves both */
    struct lq_anchors clients, peers;
    struct lq_cert_id *revoked; /* sorted */
    size_t n_revoked;
    /* the --revoked file was empty, which can happen while it is being overwritten */
    bool is_revoked_empty;
    struct lq_acl *rights; /* the ACL; NULL allows everything */
    int64_t ends_s;        /* expiry of this server's certificate */
    int64_t ca_ends_s;     /* earliest expiry of any CA; INT64_MAX if there are none */
};

/* A peer's verified identity, with enough about its chain to recheck it without cryptography. It is
 * a single allocation. */
struct lq_identity {
    const char *names; /* see lq_certificate_names; never empty */
    int64_t ends_s;
    size_t n_ids;
    /* Two IDs per certificate (see lq_certificate_ids): first for the CA, then for each certificate
     * in the chain. */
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

/* Checks only the validity periods of a chain. Sets `ret_ends_s` to the earliest expiry. */
bool lq_trust_store_check_validity(const struct lq_pem *chain, int64_t *ret_ends_s,
                                   struct lq_tls_fault *ret_fault);

/* Rechecks an identity that was accepted earlier, possibly by another trust store. Returns NULL if
 * it is still accepted, or else the reason. */
const char *lq_trust_store_recheck(const struct lq_trust_store *trust, enum lq_port_kind port,
                                   const struct lq_identity *identity);

/* Returns the wall clock time used for certificate validity. */
int64_t lq_trust_store_now_s(void);

int lq_cert_id_compare(const void *one, const void *other);

/* Sets the TLS alert and the formatted reason in `ret_fault`, and leaves `ret_fault->names`
 * unchanged. Always returns false. */
__attribute__((format(printf, 3, 4))) bool lq_tls_fail(struct lq_tls_fault *ret_fault,
                                                       gnutls_alert_description_t alert,
                                                       const char *format, ...);

#endif
