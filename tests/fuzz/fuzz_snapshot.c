/* Fuzzes restoring the lock table from a snapshot. The decoder must not read out of bounds or trust
 * unchecked values, and an accepted snapshot must serialize to the same bytes. Nearly all inputs
 * fail the digest check at the end, but the parser has been exercised by then. */
#include "lq_check.h"
#include "lq_key.h"
#include "lq_snapshot.h"
#include "lq_table_runs.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

/* The table keeps rows as the snapshot has them, and the admin API shows them unchecked. */
static void check_rows(const struct lq_run_record *record)
{
    struct lq_past_run rows[LQ_PAST_RUNS_MAX];
    size_t n = lq_run_record_past(record, rows);
    for (size_t i = 0; i < n; i++) {
        LQ_CHECK(rows[i].count > 0 && rows[i].status <= LQ_RUN_MISSED);
        LQ_CHECK(lq_key_is_utf8(rows[i].name, rows[i].name_len));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    static const uint8_t secret[16] = {3};
    struct lq_table *table = lq_snapshot_restore(bytes, len, secret);
    struct lq_buffer out = {0};
    struct lq_snapshot *snapshot;
    if (table == NULL) {
        return 0;
    }
    LQ_CHECK(lq_table_digest(table) == lq_table_digest_recomputed(table));
    for (size_t i = 0; i < lq_table_count_runs(table); i++) {
        check_rows(lq_table_run_at(table, i));
    }
    snapshot = lq_snapshot_begin(table, &out);
    LQ_CHECK(lq_snapshot_step(snapshot, UINT64_MAX, &out));
    lq_snapshot_end(snapshot);
    LQ_CHECK(out.len == len && memcmp(out.bytes, bytes, len) == 0);
    lq_buffer_done(&out);
    lq_table_free(table);
    return 0;
}
