/* All that the files cert, key, ca, peer_ca, revoked and rights said at one moment, and the judgement
 * of certificates by it. It never changes, so threads share it, and a reload is the exchange of one
 * pointer. */
#ifndef LQ_TRUST_STORE_H
#define LQ_TRUST_STORE_H

#include "lq_acl.h"
#include "lq_certificate.h"
#include "lq_config.h"
#include "lq_pem.h"

#include <stdatomic.h>

/* Certificates that the other side may show. */
#define LQ_CHAIN_MAX 8

/* Room for why a connection is refused; the status of a link has as much. */
#define LQ_TLS_WHY 128

enum lq_port_kind {
    LQ_PORT_CLIENT,
    LQ_PORT_PEER,
    LQ_PORT_ADMIN,
};

#define LQ_PORTS 3

/* Each CA has a list of its own, so that it is known which of them a connection depends on. */
struct lq_anchor {
    gnutls_x509_trust_list_t list;
    struct lq_cert_id ids[2];
    int64_t ends_s;
};

struct lq_anchors {
    struct lq_pem pem;
    struct lq_anchor *items;
    size_t n; /* 0: no certificate is asked for */
};

struct lq_trust_store {
    atomic_uint n_refs;
    gnutls_certificate_credentials_t credentials;
    gnutls_priority_t priority;
    struct lq_anchors clients, peers; /* without peer_ca, the first are for both */
    struct lq_cert_id *revoked;       /* sorted */
    size_t n_revoked;
    bool is_revoked_empty; /* that file has no byte, as while it is overwritten */
    struct lq_acl *rights; /* NULL: all may do all */
    int64_t ends_s;        /* of the own certificate */
    int64_t ca_ends_s;     /* of the CA that ends first; INT64_MAX without any */
};

/* Who the other side proved to be, and what that rests on: enough to judge it again without any
 * cryptography. One allocation. */
struct lq_identity {
    const char *names; /* see lq_certificate_names; not empty */
    int64_t ends_s;
    size_t n_ids;
    struct lq_cert_id ids[]; /* those of its CA first */
};

/* Why a connection is refused. */
struct lq_tls_fault {
    gnutls_alert_description_t alert;
    char why[LQ_TLS_WHY];
    char names[LQ_TLS_WHY]; /* what its certificate claims, cut; may be empty */
};

/* Reads the files, and checks that others could accept this server. One user. NULL: `ret_error` names
 * the file and the cause. For any thread. */
struct lq_trust_store *lq_trust_store_load(const struct lq_config *config,
                                           struct lq_config_error *ret_error);

/* One more user, or one less; NULL may be dropped. */
struct lq_trust_store *lq_trust_store_hold(struct lq_trust_store *trust);
void lq_trust_store_drop(struct lq_trust_store *trust);

const struct lq_anchors *lq_trust_store_anchors(const struct lq_trust_store *trust,
                                                enum lq_port_kind port);

/* Judges a chain, the owner's certificate first. The caller frees the result. NULL: see `ret_fault`. */
struct lq_identity *lq_trust_store_judge(const struct lq_trust_store *trust, enum lq_port_kind port,
                                         const struct lq_pem *chain,
                                         struct lq_tls_fault *ret_fault);

/* The part of that which is about time; `ret_ends_s` is when the first of the chain ends. */
bool lq_trust_store_check_validity(const struct lq_pem *chain, int64_t *ret_ends_s,
                                   struct lq_tls_fault *ret_fault);

/* Why one who was accepted, perhaps by an earlier trust, is so no longer; NULL: it is. */
const char *lq_trust_store_recheck(const struct lq_trust_store *trust, enum lq_port_kind port,
                                   const struct lq_identity *identity);

/* The wall clock, by which certificates count. */
int64_t lq_trust_store_now_s(void);

int lq_cert_id_compare(const void *one, const void *other);

/* Fills a fault but for its names; returns false. */
__attribute__((format(printf, 3, 4))) bool lq_tls_fail(struct lq_tls_fault *ret_fault,
                                                       gnutls_alert_description_t alert,
                                                       const char *format, ...);

#endif
