#include "lq_client_expiry.h"

#include <stdio.h>
#include <string.h>

/* How soon a warning ends after the last connection has closed. */
#define RECHECK_S 5

/* How long a handshake counts. It spans the runs of a daily job, and ends the warning of a node that
 * the renewed client no longer uses. */
#define PRESENTED_S (INT64_C(25) * 3600)

/* A certificate with a shorter warning period is renewed by a program, and replaced many times a day. */
#define LONG_LIVED_WARNING_S (INT64_C(24) * 3600)

static struct lq_client_expiry record_of(enum lq_port_kind port, const struct lq_identity *identity)
{
    struct lq_client_expiry record = {.port = port, .expiry = identity->expiry};
    (void)snprintf(record.name, sizeof record.name, "%.*s", (int)strcspn(identity->names, " "),
                   identity->names);
    return record;
}

/* Returns the record of the certificate, or NULL if all others are more urgent. The first sighting
 * determines the warning period, which would otherwise shrink with each handshake. */
static struct lq_client_expiry *find_or_add(struct lq_client_expiries *expiries,
                                            const struct lq_client_expiry *seen, int64_t now_s)
{
    struct lq_client_expiry *unused = NULL, *furthest = expiries->items;
    for (size_t i = 0; i < LQ_CLIENT_EXPIRIES; i++) {
        struct lq_client_expiry *at = &expiries->items[i];
        if (at->expiry.ends_s == seen->expiry.ends_s && strcmp(at->name, seen->name) == 0) {
            return at;
        }
        unused = at->expiry.ends_s < now_s && lq_client_expiry_use(at, now_s) == LQ_CLIENT_USE_NONE
                     ? at
                     : unused;
        furthest = at->expiry.warn_s > furthest->expiry.warn_s ? at : furthest;
    }
    if (unused == NULL && furthest->expiry.warn_s > seen->expiry.warn_s) {
        unused = furthest;
    }
    if (unused != NULL) {
        *unused = *seen;
    }
    return unused;
}

static int64_t next_check_s(const struct lq_identity *identity, int64_t now_s)
{
    return now_s < identity->expiry.warn_s ? identity->expiry.warn_s - 1 : now_s + RECHECK_S;
}

int64_t lq_client_expiry_on_handshake(struct lq_client_expiries *expiries, enum lq_port_kind port,
                                      const struct lq_identity *identity, int64_t now_s)
{
    struct lq_client_expiry seen = record_of(port, identity), *record;
    for (size_t i = 0; i < LQ_CLIENT_EXPIRIES; i++) {
        record = &expiries->items[i];
        if (record->expiry.ends_s < seen.expiry.ends_s && strcmp(record->name, seen.name) == 0) {
            record->presented_s = 0;
        }
    }
    record = find_or_add(expiries, &seen, now_s);
    if (record != NULL) {
        record->presented_s = now_s;
    }
    return next_check_s(identity, now_s);
}

int64_t lq_client_expiry_on_open(struct lq_client_expiries *expiries, enum lq_port_kind port,
                                 const struct lq_identity *identity, int64_t now_s)
{
    if (now_s >= identity->expiry.warn_s) {
        struct lq_client_expiry seen = record_of(port, identity);
        struct lq_client_expiry *record = find_or_add(expiries, &seen, now_s);
        if (record != NULL) {
            record->is_open = true;
        }
    }
    return next_check_s(identity, now_s);
}

void lq_client_expiry_forget_open(struct lq_client_expiries *expiries)
{
    for (size_t i = 0; i < LQ_CLIENT_EXPIRIES; i++) {
        expiries->items[i].is_open = false;
    }
}

/* Returns whether a client has connected with a long-lived certificate up to its recent end, and never
 * with a successor. That client now fails, perhaps too rarely to show as refused connections. */
static bool has_lapsed(const struct lq_client_expiry *record, int64_t now_s)
{
    struct lq_expiry expiry = record->expiry;
    return now_s - expiry.ends_s <= PRESENTED_S &&
           expiry.ends_s - expiry.warn_s >= LONG_LIVED_WARNING_S &&
           record->presented_s >= expiry.warn_s &&
           expiry.ends_s - record->presented_s <= PRESENTED_S;
}

enum lq_client_use lq_client_expiry_use(const struct lq_client_expiry *record, int64_t now_s)
{
    if (now_s > record->expiry.ends_s) {
        return has_lapsed(record, now_s) ? LQ_CLIENT_USE_PRESENTED : LQ_CLIENT_USE_NONE;
    }
    bool is_recent = record->is_open || now_s - record->presented_s <= PRESENTED_S;
    if (record->presented_s >= record->expiry.warn_s && is_recent) {
        return LQ_CLIENT_USE_PRESENTED;
    }
    return record->is_open ? LQ_CLIENT_USE_OPEN : LQ_CLIENT_USE_NONE;
}

size_t lq_client_expiry_list(const struct lq_client_expiries *expiries, int64_t now_s,
                             const struct lq_client_expiry *ret_records[LQ_CLIENT_EXPIRIES])
{
    size_t n = 0;
    for (size_t i = 0; i < LQ_CLIENT_EXPIRIES; i++) {
        const struct lq_client_expiry *record = &expiries->items[i];
        size_t at = n;
        if (lq_client_expiry_use(record, now_s) == LQ_CLIENT_USE_NONE) {
            continue;
        }
        for (; at > 0 && ret_records[at - 1]->expiry.ends_s > record->expiry.ends_s; at--) {
            ret_records[at] = ret_records[at - 1];
        }
        ret_records[at] = record;
        n++;
    }
    return n;
}
