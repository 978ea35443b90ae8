#include "lq_expiry.h"

#include <stdio.h>
#include <string.h>

int64_t lq_expiry_record(struct lq_expiry_holders *holders, enum lq_port_kind port,
                         const struct lq_identity *identity)
{
    struct lq_expiry_holder seen = {
        .port = port, .expiry = identity->expiry, .used_s = lq_trust_store_now_s()};
    struct lq_expiry_holder *unused = NULL, *furthest = holders->items;
    (void)snprintf(seen.name, sizeof seen.name, "%.*s", (int)strcspn(identity->names, " "),
                   identity->names);
    for (struct lq_expiry_holder *at = holders->items; at < holders->items + LQ_EXPIRY_HOLDERS;
         at++) {
        if (at->port == port && strcmp(at->name, seen.name) == 0) {
            if (seen.expiry.ends_s > at->expiry.ends_s) {
                *at = seen;
            } else if (seen.expiry.ends_s == at->expiry.ends_s) {
                at->used_s = seen.used_s;
            }
            return at->expiry.warn_s;
        }
        unused = at->expiry.ends_s < seen.used_s ? at : unused;
        furthest = at->expiry.warn_s > furthest->expiry.warn_s ? at : furthest;
    }
    if (unused != NULL || furthest->expiry.warn_s > seen.expiry.warn_s) {
        *(unused != NULL ? unused : furthest) = seen;
    }
    return seen.expiry.warn_s;
}

bool lq_expiry_is_lapsing(const struct lq_expiry_holder *holder)
{
    return holder->used_s >= holder->expiry.warn_s &&
           lq_trust_store_now_s() <= holder->expiry.ends_s;
}

const struct lq_expiry_holder *lq_expiry_first(const struct lq_expiry_holders *holders,
                                               enum lq_port_kind port)
{
    const struct lq_expiry_holder *first = NULL;
    for (size_t i = 0; i < LQ_EXPIRY_HOLDERS; i++) {
        const struct lq_expiry_holder *holder = &holders->items[i];
        if (holder->port == port && lq_expiry_is_lapsing(holder) &&
            (first == NULL || holder->expiry.ends_s < first->expiry.ends_s)) {
            first = holder;
        }
    }
    return first;
}

static struct lq_expiry expiry_of_list(const struct lq_anchors *anchors)
{
    struct lq_expiry first = LQ_NO_EXPIRY;
    int64_t now_s = lq_trust_store_now_s();
    for (size_t i = 0; i < anchors->n; i++) {
        const struct lq_anchor *anchor = &anchors->items[i];
        bool limits_validity =
            i == 0 || anchor->is_own || (anchor->is_limiting && now_s <= anchor->expiry.ends_s);
        if (limits_validity) {
            first = lq_expiry_earlier(first, anchor->expiry);
        }
    }
    return first;
}

struct lq_expiry lq_expiry_of_cas(const struct lq_trust_store *trust)
{
    return lq_expiry_earlier(expiry_of_list(&trust->clients), expiry_of_list(&trust->peers));
}
