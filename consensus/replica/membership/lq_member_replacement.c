/* Replaces a member through a series of ordinary membership changes. The replacement itself is not
 * in the log, so each step follows from the current members, and any leader can resume it.
 *
 * The old node is normally removed last, so that fault tolerance never drops. If both nodes have
 * the same address, it is removed first, because members cannot share an address. */
#include "lq_member_replacement.h"

#include "lq_replica_impl.h"

/* ---- The role of the old node. */

void lq_replacement_record_removals(struct lq_replica *replica, const uint8_t *bytes, size_t len)
{
    struct lq_replacement *replacement = &replica->replacement;
    const struct lq_members *before = &replica->replay.members;
    struct lq_members after;
    if (!lq_members_decode(&after, bytes, len)) {
        return; /* applying the entry stops this node */
    }
    for (size_t i = 0; i < before->n; i++) {
        const struct lq_member *member = &before->items[i];
        if (lq_members_find(&after, member->node) == NULL) {
            replacement->removed[replacement->n_removed++ % LQ_MEMBERS_MAX] =
                (struct lq_removed_member){.node = member->node,
                                           .was_voter = member->role == LQ_ROLE_VOTER};
        }
    }
}

static const struct lq_removed_member *find_removed(const struct lq_replica *replica, uint32_t node)
{
    const struct lq_replacement *replacement = &replica->replacement;
    for (size_t i = 0; i < LQ_MEMBERS_MAX && i < replacement->n_removed; i++) {
        if (replacement->removed[i].node == node) {
            return &replacement->removed[i];
        }
    }
    return NULL;
}

/* Returns whether this node has applied the removal of `node`. */
static bool is_gone(const struct lq_replica *replica, uint32_t node)
{
    return lq_members_find(&replica->replay.members, node) == NULL &&
           (find_removed(replica, node) != NULL || lq_replica_was_removed(replica, node));
}

/* Returns whether the replacement for `old_node` must become a voter. If a snapshot has hidden the
 * removal from this process, the old role is unknown. The new node then votes if that makes the
 * number of voters odd, which it normally was before. */
static bool needs_voter(const struct lq_replica *replica, uint32_t old_node)
{
    const struct lq_members *members = lq_engine_members(replica->engine);
    const struct lq_member *old = lq_members_find(members, old_node);
    const struct lq_removed_member *removed = find_removed(replica, old_node);
    old = old != NULL ? old : lq_members_find(&replica->replay.members, old_node);
    if (old != NULL) {
        return old->role == LQ_ROLE_VOTER;
    }
    return removed != NULL ? removed->was_voter : lq_members_n_voters(members) % 2 == 0;
}

/* ---- Requests. */

/* Returns whether this node has applied every step. A node that is not the leader never guesses the
 * old role, because it may lag behind. */
static bool is_applied(const struct lq_replica *replica, uint32_t old_node, uint32_t new_node,
                       const char *address)
{
    const struct lq_member *added = lq_members_find(&replica->replay.members, new_node);
    const struct lq_removed_member *removed = find_removed(replica, old_node);
    return added != NULL && address != NULL && strcmp(added->address, address) == 0 &&
           is_gone(replica, old_node) &&
           (added->role == LQ_ROLE_VOTER || (removed != NULL && !removed->was_voter));
}

/* Returns whether every step is in the leader's log. */
static bool is_logged(const struct lq_replica *replica, uint32_t old_node, uint32_t new_node)
{
    const struct lq_members *members = lq_engine_members(replica->engine);
    if (lq_members_find(members, old_node) != NULL || lq_members_find(members, new_node) == NULL) {
        return false;
    }
    return lq_members_is_voter(members, new_node) ||
           (replica->lead.is_ready && is_gone(replica, old_node) &&
            !needs_voter(replica, old_node));
}

static bool is_in_the_way(const struct lq_member *old, const char *address)
{
    return old != NULL && strcmp(old->address, address) == 0;
}

/* Returns false if a step would be refused, so that the replacement could never finish. */
static bool is_possible(const struct lq_replica *replica, uint32_t old_node, uint32_t new_node,
                        const char *address)
{
    struct lq_members members = *lq_engine_members(replica->engine);
    const struct lq_member *old = lq_members_find(&members, old_node);
    bool was_never_member = old == NULL && replica->lead.is_ready && !is_gone(replica, old_node) &&
                            lq_members_find(&replica->replay.members, old_node) == NULL;
    if (was_never_member) {
        return false;
    }
    if (lq_members_find(&members, new_node) != NULL) {
        return true;
    }
    if (is_in_the_way(old, address)) {
        (void)lq_members_remove(&members, old_node);
    }
    return lq_members_n_voters(&members) > 0 &&
           lq_change_add_standby(replica, &members, new_node, address);
}

enum lq_change_result lq_replica_replace(struct lq_replica *replica, uint32_t old_node,
                                         uint32_t new_node, const char *address)
{
    struct lq_replacement *replacement = &replica->replacement;
    const struct lq_member *present = lq_members_find(lq_engine_members(replica->engine), new_node);
    if (!replica->lead.is_leading || replica->stop != NULL) {
        return is_applied(replica, old_node, new_node, address) ? LQ_CHANGE_DONE_ELSEWHERE
                                                                : LQ_CHANGE_NOT_LEADER;
    }
    if (old_node == new_node || address == NULL || strlen(address) > LQ_ADDRESS_MAX ||
        (present != NULL && strcmp(present->address, address) != 0)) {
        return LQ_CHANGE_INVALID;
    }
    if (is_logged(replica, old_node, new_node)) {
        return lq_engine_are_members_committed(replica->engine) ? LQ_CHANGE_DONE
                                                                : LQ_CHANGE_STARTED;
    }
    if (!is_possible(replica, old_node, new_node, address)) {
        return LQ_CHANGE_INVALID;
    }
    if (replacement->new_node != 0) {
        bool is_same = replacement->old_node == old_node && replacement->new_node == new_node;
        return is_same ? LQ_CHANGE_STARTED : LQ_CHANGE_BUSY;
    }
    replacement->old_node = old_node;
    replacement->new_node = new_node;
    memcpy(replacement->address, address, strlen(address) + 1);
    return LQ_CHANGE_STARTED;
}

/* ---- Steps. */

/* One of two voters cannot remove itself, so it lets the other one lead. That node finishes the
 * replacement when the request is repeated. */
static enum lq_change_result remove_old(struct lq_replica *replica)
{
    uint32_t node = replica->replacement.old_node;
    if (node == replica->options.node &&
        lq_members_n_voters(lq_engine_members(replica->engine)) == 2) {
        if (replica->transfer_to == 0 && lq_engine_can_change(replica->engine)) {
            (void)lq_replica_change(replica, LQ_CHANGE_TRANSFER, 0, NULL);
        }
        return LQ_CHANGE_BUSY;
    }
    return lq_replica_change(replica, LQ_CHANGE_REMOVE, node, NULL);
}

static enum lq_change_result step(struct lq_replica *replica)
{
    struct lq_replacement *replacement = &replica->replacement;
    const struct lq_members *members = lq_engine_members(replica->engine);
    uint32_t old_node = replacement->old_node, new_node = replacement->new_node;
    enum lq_change_result result;
    if (!is_possible(replica, old_node, new_node, replacement->address)) {
        return LQ_CHANGE_INVALID;
    }
    if (lq_members_find(members, new_node) == NULL) {
        return is_in_the_way(lq_members_find(members, old_node), replacement->address)
                   ? remove_old(replica)
                   : lq_replica_change(replica, LQ_CHANGE_ADD, new_node, replacement->address);
    }
    if (!lq_members_is_voter(members, new_node) && needs_voter(replica, old_node)) {
        return lq_replica_change(replica, LQ_CHANGE_PROMOTE, new_node, NULL);
    }
    result = remove_old(replica);
    if (is_logged(replica, old_node, new_node)) {
        replacement->new_node = 0;
    }
    return result;
}

void lq_replacement_iterate(struct lq_replica *replica)
{
    uint32_t new_node = replica->replacement.new_node;
    if (new_node != 0 && step(replica) == LQ_CHANGE_INVALID) {
        replica->replacement.new_node = 0;
        lq_effects_log_event(&replica->effects, LQ_NOTE_CHANGE_FAILED, new_node, LQ_CHANGE_ADD);
    }
}
