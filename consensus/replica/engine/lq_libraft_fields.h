/* Every access to the private fields of `struct raft`, for which libraft has no function.
 * tests/static/check_layers.py forbids such accesses elsewhere. */
#ifndef LQ_LIBRAFT_FIELDS_H
#define LQ_LIBRAFT_FIELDS_H

#include "lq_raftlog.h"

#include <raft.h>
#include <stdbool.h>
#include <stdint.h>

void lq_libraft_disable_tracing(struct raft *raft);

/* ---- Roles and elections. */

bool lq_libraft_is_follower(const struct raft *raft);
bool lq_libraft_is_candidate(const struct raft *raft);
bool lq_libraft_is_leader(const struct raft *raft);

/* Returns whether this node is a candidate in the pre-vote phase. */
bool lq_libraft_is_pre_voting(const struct raft *raft);

/* Returns the leader that this node follows, or 0 if it knows none or is not a follower. */
uint32_t lq_libraft_followed(const struct raft *raft);

/* Returns when the election timer was last reset. */
uint64_t lq_libraft_election_timer_start_ms(const struct raft *raft);
void lq_libraft_reset_election_timer(struct raft *raft, uint64_t now_ms);

/* Makes the timer of a follower or candidate end at `now_ms`. */
void lq_libraft_expire_election_timer(struct raft *raft, uint64_t now_ms);

/* Makes a follower forget its leader, so that it grants pre-votes. */
void lq_libraft_forget_leader(struct raft *raft);

/* Moves a candidate to the pre-vote phase, without permission to disrupt a leader. */
void lq_libraft_return_to_pre_vote(struct raft *raft);

/* Increments the term, with a vote for this node. The caller persists both. */
void lq_libraft_raise_term(struct raft *raft);

/* Ends a leader's transfer, as libraft does when it times out. */
void lq_libraft_end_transfer(struct raft *raft);

/* ---- The log. */

uint64_t lq_libraft_last_stored(const struct raft *raft);

/* Returns the highest index at which a follower's log is known to match its leader's. */
uint64_t lq_libraft_follower_match(const struct raft *raft);

/* Returns the last entry of the latest snapshot; all zero if there is none. */
struct lq_raftlog_point lq_libraft_snapshot(const struct raft *raft);
bool lq_libraft_is_installing(const struct raft *raft);

/* ---- The configuration. */

/* Returns the latest configuration. It is valid until the next call to raft_step. */
const struct raft_configuration *lq_libraft_configuration(const struct raft *raft);
uint64_t lq_libraft_committed_configuration_index(const struct raft *raft);

/* Returns 0 if the latest configuration is committed. */
uint64_t lq_libraft_uncommitted_configuration_index(const struct raft *raft);

/* Returns whether this node is a leader that is bringing a future voter up to date. */
bool lq_libraft_is_promoting(const struct raft *raft);

/* Sets this node's role in the latest configuration, and returns the previous role. Returns `role`
 * if this node is not a member. */
int lq_libraft_swap_own_role(struct raft *raft, int role);

#endif
