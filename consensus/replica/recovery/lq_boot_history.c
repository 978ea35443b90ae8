/* Rebuilds and maintains the history of this node's boots (process runs) from its journal. */
#include "lq_boot_history.h"

#include <string.h>

static void remember(struct lq_boot_history *boots, uint64_t boot)
{
    if (boots->n_active == LQ_BOOT_HISTORY_KEPT) {
        boots->unknown_to = boots->active[0];
        boots->n_active--;
        memmove(boots->active, boots->active + 1, boots->n_active * sizeof *boots->active);
    }
    boots->active[boots->n_active++] = boot;
}

void lq_boot_history_begin(struct lq_boot_history *boots, uint64_t boot)
{
    if (boots->latest.is_active && boots->latest.boot == 0) {
        boots->unknown_to = boot - 1;
    } else if (boots->latest.is_active) {
        remember(boots, boots->latest.boot);
    }
    lq_boot_begin(&boots->latest, boot);
}

/* Starts the history from `tail`, the state stored in a journal segment's header. The earlier
 * segments were deleted, so the boots (process runs) that they recorded are unknown. The history
 * therefore assumes that any of those boots may appear in a Raft log. */
static void begin_at_header(struct lq_boot_history *boots, const struct lq_journal_tail *tail)
{
    lq_boot_begin(&boots->latest, tail->boot);
    boots->latest.is_active = true;
    boots->unknown_to = tail->boot;
    boots->term = tail->term;
    boots->vote = tail->vote;
}

static void read_boot(struct lq_boot_history *boots, uint64_t boot, uint64_t batch)
{
    if (batch == boots->boot_batch) { /* a second BOOT record in one batch replaces the first */
        boots->latest = boots->previous;
        lq_boot_begin(&boots->latest, boot);
        return;
    }
    boots->previous = boots->latest;
    boots->boot_batch = batch;
    lq_boot_history_begin(boots, boot);
    boots->latest.is_active = true;
}

void lq_boot_history_read(struct lq_boot_history *boots, const struct lq_journal_scan *scan,
                          const struct lq_journal_record *record)
{
    if (boots->latest.boot == 0 && scan->header.tail.boot != 0) {
        begin_at_header(boots, &scan->header.tail);
    }
    if (record->kind == LQ_JOURNAL_BOOT) {
        read_boot(boots, record->boot, scan->seq + 1);
    } else if (boots->latest.boot == 0) {
        /* Only disaster recovery writes a journal that does not start with a BOOT record. */
        boots->latest.is_active = true;
    }
    if (record->kind == LQ_JOURNAL_TERM) {
        boots->latest.is_active |= record->term == boots->term && record->vote == boots->vote;
        boots->term = record->term;
        boots->vote = record->vote;
    }
}

void lq_boot_history_end(struct lq_boot_history *boots, const struct lq_journal_scan *scan)
{
    if (boots->latest.boot != scan->state.tail.boot) { /* the only segment has no records */
        begin_at_header(boots, &scan->state.tail);
    }
}

bool lq_boot_history_has_active(const struct lq_boot_history *boots, uint64_t boot)
{
    for (size_t i = 0; i < boots->n_active; i++) {
        if (boots->active[i] == boot) {
            return true;
        }
    }
    return boot <= boots->unknown_to || (boot == boots->latest.boot && boots->latest.is_active);
}
