/* Internal interface for replacing a member (lq_replica_replace). */
#ifndef LQ_MEMBER_REPLACEMENT_H
#define LQ_MEMBER_REPLACEMENT_H

#include "lq_replica.h"

struct lq_removed_member {
    uint32_t node;
    bool was_voter;
};

/* Each step is an ordinary membership change, and obeys the invariants of lq_engine.members. */
struct lq_replacement {
    uint32_t old_node, new_node; /* `new_node` is 0 if this node is not replacing a member */
    char address[LQ_ADDRESS_MAX + 1];
    /* The latest removals that this process has applied, as a ring. Every node keeps them, because
     * it may become the leader that resumes a replacement. */
    struct lq_removed_member removed[LQ_MEMBERS_MAX];
    size_t n_removed;
};

/* Called with the payload of a configuration entry, before that entry is applied. */
void lq_replacement_record_removals(struct lq_replica *replica, const uint8_t *bytes, size_t len);

/* Performs the next step of the replacement in progress, if any. The leader must be ready. */
void lq_replacement_iterate(struct lq_replica *replica);

#endif
