/* Internal interface for membership changes and leadership transfers. */
#ifndef LQ_MEMBERSHIP_CHANGE_H
#define LQ_MEMBERSHIP_CHANGE_H

#include "lq_replica.h"

/* Advances the membership change or leadership transfer in progress. */
void lq_change_iterate(struct lq_replica *replica);
uint64_t lq_change_deadline(const struct lq_replica *replica);

/* Returns whether the leader must not propose now, because it is transferring leadership or its
 * disk is full, stalled or backlogged. */
bool lq_change_stops_proposals(const struct lq_replica *replica);

/* Adds `node` to `members` as a standby. Returns false if that is not allowed, for example because
 * an earlier node used this id. */
bool lq_change_add_standby(const struct lq_replica *replica, struct lq_members *members,
                           uint32_t node, const char *address);

#endif
