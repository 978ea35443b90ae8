/* A lock table fixture that is driven by a small script language:
 *
 *     ck_assert_str_eq(lq_table_rig_do(rig, "A 1 10 5 7 key; R 2 1 key"),
 *                      "1/1 granted 1; 2/1 released");
 *
 * Commands are separated by semicolons. `wait` and `lease` are in seconds.
 *
 *     A origin wait lease owner key               acquire
 *     R origin token key                          release
 *     K origin lease token key                    renew
 *     C origin target                             cancel the acquire with the seq `target`
 *     F origin key                                force-release the oldest holder
 *     X token key                                 expire
 *     O origin                                    open an origin
 *     Q origin                                    close an origin
 *     S origin wait_ms lease_ms limit owner key   acquire with a holder limit
 *     L origin lease_ms token key                 renew
 *     G origin token key                          force-release one grant
 *     W origin index key                          query a holder
 *     D key                                       admit waiters
 *     I name                                      name the client of later commands ("-": none)
 *
 * Acquires carry the value in `rig->value`.
 *
 * A claim is written as a letter and the attempt, such as "c2".
 *
 *     T origin claim wait limit key               acquire for 30 s, as an attempt of a claim
 *     T origin claim wait limit #digest key       the same in a pool
 *     P origin claim limit previous key           link for 30 s
 *     Z origin claim key                          abandon
 *     U origin target                             suspend the acquire with the seq `target`
 *     M origin lease_ms token key                 confirm
 *
 * A pool is a size, or items such as "a,b,c". The items are sent, unless "?" (they would be sent if
 * asked) or "#" (they would not) precedes them. An item is "-" for the whole key, and a pool "-" for
 * none. The reason is `rig->reason`.
 *
 *     J origin claim wait count pool key          acquire slots for 30 s
 *     V origin item pool key                      reserve
 *     Y origin item key                           unreserve
 *
 * A run has `rig->wall_ms` and `rig->runs_max`, and its outcome is the verdict. See lq_words_step.
 *
 *     N origin token step key                     run
 *
 * An origin is the node incarnation that submits a command. It can submit only while it is open. It
 * is written NODE[.INCARNATION][/SEQ]. The incarnation defaults to 1, and the sequence number to
 * the next unused one of that node. Each outcome is printed after the origin/seq of the command
 * that it responds to, and "granted" is followed by the token, and by "slot N" unless the slot is 0.
 * The further slots of a grant precede it, as "also slot N". */
#ifndef LQ_TABLE_RIG_H
#define LQ_TABLE_RIG_H

#include "lq_run_step.h"
#include "lq_table.h"

#define LQ_TABLE_RIG_NODES 8

struct lq_table_rig {
    struct lq_table *table;
    struct lq_stamp stamp;       /* time and limits of all later commands; a test may change them */
    struct lq_outcomes outcomes; /* outcomes of the last command */
    uint64_t seqs[LQ_TABLE_RIG_NODES];
    char name[LQ_NAME_MAX + 1];
    const uint8_t *value;
    uint16_t value_len;
    const char *reason;
    uint8_t list[256], step[LQ_RUN_LONG_STEP_BYTES];
    uint64_t wall_ms;
    uint16_t runs_max;
    struct lq_command command; /* the last one */
    char text[4096];
};

/* Returns table limits that can never be reached. */
struct lq_table_limits lq_table_rig_no_limits(void);

/* Raises the feature level of any table, without a change of its tokens and without a quarantine. */
void lq_table_rig_raise(struct lq_table *table, uint8_t level);

/* Creates a table at that feature level and time 1000, whose first token is 1. Nodes 1 and 2 may
 * already submit commands. */
void lq_table_rig_init(struct lq_table_rig *rig, uint8_t level);
void lq_table_rig_done(struct lq_table_rig *rig);

/* Runs a script and returns all outcomes as text, which is valid until the next call. After each
 * command, checks that the incremental digest equals the recomputed digest. */
const char *lq_table_rig_do(struct lq_table_rig *rig, const char *script);

/* Advances the time by `ms`, then behaves like lq_table_rig_do. */
const char *lq_table_rig_after(struct lq_table_rig *rig, uint64_t ms, const char *script);

/* Replaces the table with one that is restored from its snapshot, unless that is rejected. */
bool lq_table_rig_restore(struct lq_table_rig *rig);

/* Returns "token key" for the earliest expired lease among those selected, or "" if none has
 * expired. */
const char *lq_table_rig_due(struct lq_table_rig *rig, enum lq_lease_filter which);

#endif
