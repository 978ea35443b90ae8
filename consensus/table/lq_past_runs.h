/* The rows of a run record: its past attempts and missed runs, the oldest first (docs/internals/protocol.md, "Past
 * runs"). A record keeps them encoded, so that a snapshot copies them and the digest hashes them as they are:
 *
 *   row   first_ms u64 | launched_ms u64 | started_ms u64 | duration_ms u64 | count u32 | status u16
 *         | name: len u8, bytes */
#ifndef LQ_PAST_RUNS_H
#define LQ_PAST_RUNS_H

#include "lq_cursor.h"
#include "lq_limits.h"

#include <stddef.h>
#include <stdint.h>

#define LQ_PAST_RUNS_BYTES_MAX (LQ_PAST_RUNS_MAX * (39 + LQ_PAST_RUN_NAME_MAX))

/* The `status` of a row that stands for due times at which no run began. */
#define LQ_RUN_MISSED 257

/* An attempt, a gap, or several neighbors that ended alike. All fields but `first_ms` and `count` describe the
 * last of those. Times are Unix times. After a wrong clock, they need not ascend. */
struct lq_past_run {
    uint64_t first_ms, launched_ms; /* when the first and the last were due */
    uint64_t started_ms;            /* or 0 if that is not known */
    uint64_t duration_ms;
    uint32_t count;
    uint16_t status; /* an exit code, LQ_RUN_NO_STATUS for a lost attempt, or LQ_RUN_MISSED */
    uint8_t name_len;
    const uint8_t *name; /* not owned */
};

/* Appends `row` to the `n` rows, and returns their new number. If they are full, it first merges two or drops one. */
size_t lq_past_runs_add(struct lq_past_run rows[LQ_PAST_RUNS_MAX], size_t n,
                        const struct lq_past_run *row);

/* Returns the length of the encoding. */
uint16_t lq_past_runs_encode(const struct lq_past_run *rows, size_t n,
                             uint8_t ret_bytes[LQ_PAST_RUNS_BYTES_MAX]);

/* Decodes all that is left in `reader`, and returns the number of rows. Their names point into its bytes. Fails the
 * reader if a row is cut short, or if there are too many. */
size_t lq_past_runs_decode(struct lq_reader *reader, struct lq_past_run ret_rows[LQ_PAST_RUNS_MAX]);

/* Returns true if commands could have made each of the encoded rows. */
bool lq_past_runs_are_valid(const uint8_t *bytes, size_t len);

#endif
