/* Verifies a snapshot file and builds a lock table from it. */
#include "lq_snapshot_load.h"

#include "lq_mem.h"
#include "lq_snapshot.h"
#include "lq_snapshot_format.h"

#include <string.h>

struct loading {
    struct lq_snapfile_reader file;
    struct lq_buffer state; /* the part of the state that is being read */
};

static void refill(void *context, struct lq_reader *reader, size_t wanted)
{
    struct loading *loading = context;
    struct lq_buffer *state = &loading->state;
    if (loading->file.has_ended || loading->file.fault != LQ_SNAPFILE_OK) {
        return;
    }
    if (reader->left > 0) {
        memmove(state->bytes, reader->at, reader->left);
    }
    state->len = reader->left;
    while (state->len < wanted && lq_snapfile_next(&loading->file, state)) {
    }
    *reader = lq_reader_of(state->bytes, state->len);
}

struct lq_snapshot_load *lq_snapshot_load_new(struct lq_snapfile_input input, uint64_t state_max,
                                              const uint8_t secret[16])
{
    struct lq_snapshot_load *restored = lq_calloc(1, sizeof *restored);
    struct loading loading = {0};
    struct lq_reader start = {0};
    lq_snapfile_open(&loading.file, input, state_max);
    refill(&loading, &start, LQ_SNAPSHOT_HEADER_LEN);
    restored->level = lq_snapshot_level(start.at, start.left);
    if (loading.file.fault == LQ_SNAPFILE_OK) {
        struct lq_snapshot_stream stream = {loading.file.state_len, refill, &loading};
        restored->table = lq_snapshot_restore_stream(stream, start, secret);
    }
    restored->fault = lq_snapfile_close(&loading.file);
    if (restored->fault != LQ_SNAPFILE_OK) {
        lq_table_free(restored->table);
        restored->table = NULL;
    }
    restored->head = loading.file.head;
    restored->total = input.len;
    restored->check = loading.file.check;
    lq_buffer_done(&loading.state);
    return restored;
}

void lq_snapshot_load_free(struct lq_snapshot_load *restored)
{
    if (restored != NULL) {
        lq_table_free(restored->table);
        lq_free(restored);
    }
}
