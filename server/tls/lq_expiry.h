/* Decides which certificates deserve a warning because they are about to expire. */
#ifndef LQ_EXPIRY_H
#define LQ_EXPIRY_H

#include "lq_trust_store.h"

/* Maximum number of admin and peer identities whose expiry is tracked. */
#define LQ_EXPIRY_HOLDERS 64

/* The latest certificate that one identity has presented on the admin or peer port. */
struct lq_expiry_holder {
    char name[LQ_TLS_WHY_MAX];
    enum lq_port_kind port;
    struct lq_expiry expiry;
    int64_t used_s;
    bool is_logged;
};

struct lq_expiry_holders {
    struct lq_expiry_holder items[LQ_EXPIRY_HOLDERS];
};

/* Records that `identity` is in use. A later certificate with the same name replaces the record. If
 * the table is full, the record whose warning is furthest away is dropped. Returns the time at which
 * the warning for this name is due. */
int64_t lq_expiry_record(struct lq_expiry_holders *holders, enum lq_port_kind port,
                         const struct lq_identity *identity);

/* Returns whether the certificate is about to expire, is still in use, and has no successor. */
bool lq_expiry_is_lapsing(const struct lq_expiry_holder *holder);

/* Returns the lapsing certificate of `port` that expires first, or NULL. */
const struct lq_expiry_holder *lq_expiry_first(const struct lq_expiry_holders *holders,
                                               enum lq_port_kind port);

/* Returns the earliest expiry of the CAs that matter, or LQ_NO_EXPIRY. A CA matters if this server's
 * certificate depends on it, if its expiry will cut short a certificate that has been presented, or
 * if it is the last one in its file to expire. */
struct lq_expiry lq_expiry_of_cas(const struct lq_trust_store *trust);

#endif
