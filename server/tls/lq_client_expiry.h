/* Finds the certificates on the client and HTTP ports that are about to expire and still in use,
 * or have recently expired while they were.
 *
 * A client that connects with such a certificate has no newer one. An older connection proves less,
 * because clients load their renewed files only when they reconnect. Processes that share a name may
 * get their files at different times, so each certificate has its own record. */
#ifndef LQ_CLIENT_EXPIRY_H
#define LQ_CLIENT_EXPIRY_H

#include "lq_trust_store.h"

/* If more certificates are in use, those whose warnings are furthest away are forgotten. */
#define LQ_CLIENT_EXPIRIES 256

struct lq_client_expiry {
    char name[LQ_TLS_WHY_MAX];
    enum lq_port_kind port;
    struct lq_expiry expiry;
    int64_t presented_s; /* the latest handshake, or 0 if a successor has connected since */
    bool is_open;        /* the latest check of the connections found it in its warning period */
    bool is_logged;
};

struct lq_client_expiries {
    struct lq_client_expiry items[LQ_CLIENT_EXPIRIES];
};

enum lq_client_use {
    LQ_CLIENT_USE_NONE,      /* no reason to warn */
    LQ_CLIENT_USE_OPEN,      /* by a connection from before the warning period */
    LQ_CLIENT_USE_PRESENTED, /* in a recent handshake during the warning period */
};

/* These functions record a handshake, and a connection that is still open. They return the time
 * after which the connections must be checked again. */
int64_t lq_client_expiry_on_handshake(struct lq_client_expiries *expiries, enum lq_port_kind port,
                                      const struct lq_identity *identity, int64_t now_s);
int64_t lq_client_expiry_on_open(struct lq_client_expiries *expiries, enum lq_port_kind port,
                                 const struct lq_identity *identity, int64_t now_s);

/* Call this before checking all connections. */
void lq_client_expiry_forget_open(struct lq_client_expiries *expiries);

enum lq_client_use lq_client_expiry_use(const struct lq_client_expiry *record, int64_t now_s);

/* Lists the records that deserve a warning, the first to expire first. Returns their number. */
size_t lq_client_expiry_list(const struct lq_client_expiries *expiries, int64_t now_s,
                             const struct lq_client_expiry *ret_records[LQ_CLIENT_EXPIRIES]);

#endif
