/* Queries about the records of runs in a lock table (docs/internals/protocol.md, "Runs"). A record is owned by the
 * table, and valid until the next command. */
#ifndef LQ_TABLE_RUNS_H
#define LQ_TABLE_RUNS_H

#include "lq_limits.h"
#include "lq_run_step.h"
#include "lq_table.h"

/* The record of a key's latest run. */
struct lq_run_record {
    struct lq_run_summary run;
    /* The latest attempt: its grant, the cluster time of its start, and its holder. */
    uint64_t token;
    uint64_t began_ms;
    uint8_t name[LQ_NAME_MAX]; /* lq_holder_name.h */
    uint8_t name_len;
    uint16_t key_len;
    uint8_t key[]; /* contains no NUL */
};

/* Returns the key's record, or NULL. */
const struct lq_run_record *lq_table_run(const struct lq_table *table, const uint8_t *key,
                                         size_t key_len);

size_t lq_table_count_runs(const struct lq_table *table);

/* Returns the record at `index` in the bytewise order of the keys, or NULL after the last. */
const struct lq_run_record *lq_table_run_at(const struct lq_table *table, size_t index);

/* Returns the index of the first record whose key is not less than `key`, which may be empty. */
size_t lq_table_run_index(const struct lq_table *table, const uint8_t *key, size_t key_len);

/* The ShedLock adapter cannot see how a job ends, so it sends no finish, and marks its name instead. The
 * mark is for reports, and must not affect a verdict. */
bool lq_run_record_is_from_shedlock(const struct lq_run_record *record);

#endif
