/* Applies log entries to a lock table. A running node and the offline tools share this code, so an
 * entry has the same effect in both. */
#ifndef LQ_APPLY_ENTRY_H
#define LQ_APPLY_ENTRY_H

#include "lq_members.h"
#include "lq_raftlog.h"
#include "lq_table.h"

#include <stdint.h>

/* Called after each command is applied. `outcomes` is valid only during the call. */
typedef void lq_replay_on_command(void *context, const struct lq_stamp *stamp,
                                  const struct lq_command *command,
                                  const struct lq_outcomes *outcomes);

/* Invariant (Raft 2.1): the table's replicated state and the outcomes depend only on the entries,
 * and not on the node's role, clock or options. Check: compare_digest, compare_model. */
struct lq_replay {
    struct lq_table *table;    /* not owned */
    struct lq_members members; /* the configuration as of the last applied entry */
    uint64_t members_index;
    lq_replay_on_command *on_command; /* may be NULL */
    void *context;
    struct lq_outcomes outcomes; /* outcomes of the current command */
};

/* Prepares to apply entries to `table`, whose current configuration is `members`. Free `replay`
 * with lq_replay_done. */
void lq_replay_init(struct lq_replay *replay, struct lq_table *table,
                    const struct lq_members *members, uint64_t members_index);
void lq_replay_done(struct lq_replay *replay);

enum lq_replay_fault {
    LQ_REPLAY_OK = 0,
    LQ_REPLAY_CHECKSUM = 1, /* the entry differs from what its leader created */
    LQ_REPLAY_TYPE = 2,
    LQ_REPLAY_COMMANDS = 3, /* malformed commands, or a timestamp that goes backward */
    LQ_REPLAY_MEMBERS = 4,  /* a malformed or empty configuration */
    LQ_REPLAY_LEVEL = 5,    /* the entry needs an inactive or unknown feature level */
};

/* Returns an error message for the operator, worded to follow "log entry N ". */
const char *lq_replay_fault_text(enum lq_replay_fault fault);

/* Applies the entry at `index`. On failure, some of its commands may have been applied, and the
 * table must be discarded. */
enum lq_replay_fault lq_replay_entry(struct lq_replay *replay, uint64_t index,
                                     const struct lq_raftlog_entry *entry);

#endif
