#include "lq_past_runs.h"

#include "lq_check.h"
#include "lq_key.h"
#include "lq_run_step.h"
#include "lq_table_impl.h"

#include <string.h>

/* Returns the index of the row that a full list gives up. If that row ended like the next one, it is first merged
 * into it. */
static size_t merge_or_drop(struct lq_past_run rows[LQ_PAST_RUNS_MAX])
{
    for (size_t i = 0; i + 1 < LQ_PAST_RUNS_MERGEABLE; i++) {
        struct lq_past_run *later = &rows[i + 1];
        if (rows[i].status == later->status) {
            later->first_ms = rows[i].first_ms;
            later->count = (uint32_t)lq_earlier((uint64_t)rows[i].count + later->count, UINT32_MAX);
            return i;
        }
    }
    return 0;
}

size_t lq_past_runs_add(struct lq_past_run rows[LQ_PAST_RUNS_MAX], size_t n,
                        const struct lq_past_run *row)
{
    LQ_CHECK(n <= LQ_PAST_RUNS_MAX && row->name_len <= LQ_PAST_RUN_NAME_MAX);
    if (n == LQ_PAST_RUNS_MAX) {
        size_t gone = merge_or_drop(rows);
        n--;
        memmove(rows + gone, rows + gone + 1, (n - gone) * sizeof *rows);
    }
    rows[n] = *row;
    return n + 1;
}

uint16_t lq_past_runs_encode(const struct lq_past_run *rows, size_t n,
                             uint8_t ret_bytes[LQ_PAST_RUNS_BYTES_MAX])
{
    struct lq_writer writer = lq_writer_of(ret_bytes, LQ_PAST_RUNS_BYTES_MAX);
    for (const struct lq_past_run *row = rows; row < rows + n; row++) {
        lq_write_u64(&writer, row->first_ms);
        lq_write_u64(&writer, row->launched_ms);
        lq_write_u64(&writer, row->started_ms);
        lq_write_u64(&writer, row->duration_ms);
        lq_write_u32(&writer, row->count);
        lq_write_u16(&writer, row->status);
        lq_write_u8(&writer, row->name_len);
        lq_write_bytes(&writer, row->name, row->name_len);
    }
    LQ_CHECK(!writer.failed);
    return (uint16_t)(LQ_PAST_RUNS_BYTES_MAX - writer.left);
}

size_t lq_past_runs_decode(struct lq_reader *reader, struct lq_past_run ret_rows[LQ_PAST_RUNS_MAX])
{
    size_t n = 0;
    while (n < LQ_PAST_RUNS_MAX && !reader->failed && reader->left > 0) {
        struct lq_past_run *row = &ret_rows[n++];
        row->first_ms = lq_read_u64(reader);
        row->launched_ms = lq_read_u64(reader);
        row->started_ms = lq_read_u64(reader);
        row->duration_ms = lq_read_u64(reader);
        row->count = lq_read_u32(reader);
        row->status = lq_read_u16(reader);
        row->name_len = lq_read_u8(reader);
        row->name = lq_read_bytes(reader, row->name_len);
    }
    reader->failed = reader->failed || reader->left > 0;
    return n;
}

static bool is_due_time(uint64_t time_ms)
{
    return time_ms > 0 && time_ms < LQ_RUN_TIME_MAX_MS;
}

static bool is_valid(const struct lq_past_run *row)
{
    return is_due_time(row->first_ms) && is_due_time(row->launched_ms) &&
           row->started_ms <= LQ_RUN_TIME_MAX_MS && row->count > 0 &&
           row->duration_ms <= (row->status < LQ_RUN_NO_STATUS ? INT64_MAX : 0) &&
           row->status <= LQ_RUN_MISSED && row->name_len <= LQ_PAST_RUN_NAME_MAX &&
           lq_key_is_utf8(row->name, row->name_len);
}

bool lq_past_runs_are_valid(const uint8_t *bytes, size_t len)
{
    struct lq_reader reader = lq_reader_of(bytes, len);
    struct lq_past_run rows[LQ_PAST_RUNS_MAX];
    size_t n = lq_past_runs_decode(&reader, rows), i = 0;
    while (!reader.failed && i < n && is_valid(&rows[i])) {
        i++;
    }
    return !reader.failed && i == n;
}
