/* Verifies a snapshot file and builds a lock table from it. */
#include "lq_snapshot_load.h"

#include "lq_mem.h"
#include "lq_snapshot.h"

struct lq_snapshot_load *lq_snapshot_load_new(const uint8_t *bytes, size_t len, uint64_t state_max,
                                              const uint8_t secret[16])
{
    struct lq_snapshot_load *restored = lq_calloc(1, sizeof *restored);
    struct lq_buffer state;
    lq_buffer_init(&state);
    restored->total = len;
    if (lq_snapfile_read(bytes, len, state_max, &restored->head, &state, &restored->check) ==
        LQ_SNAPFILE_OK) {
        restored->table = lq_snapshot_restore(state.bytes, state.len, secret);
    }
    lq_buffer_done(&state);
    return restored;
}

void lq_snapshot_load_free(struct lq_snapshot_load *restored)
{
    if (restored != NULL) {
        lq_table_free(restored->table);
        lq_free(restored);
    }
}
