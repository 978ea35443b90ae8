/* The log is a ring buffer that doubles when full, so removing entries at either end moves nothing.
 */
#include "lq_raftlog.h"

#include "lq_check.h"
#include "lq_mem.h"

#include <stdbool.h>
#include <string.h>

#define CAP_MIN ((size_t)64)

static struct lq_raftlog_entry *slot(const struct lq_raftlog *log, size_t at)
{
    return &log->entries[(log->first + at) & (log->cap - 1)];
}

/* Returns whether the log has an entry at `index`. Cannot overflow for any index. */
static bool has(const struct lq_raftlog *log, uint64_t index)
{
    return index > log->base.index && index - log->base.index <= log->count;
}

static void drop(struct lq_raftlog *log, struct lq_raftlog_entry *entry)
{
    log->bytes -= entry->len;
    lq_free(entry->bytes);
    log->count--;
}

void lq_raftlog_init(struct lq_raftlog *log, struct lq_raftlog_point base)
{
    *log = (struct lq_raftlog){.base = base};
}

void lq_raftlog_done(struct lq_raftlog *log)
{
    lq_raftlog_restart(log, log->base);
    lq_free(log->entries);
    lq_raftlog_init(log, log->base);
}

struct lq_raftlog_point lq_raftlog_last(const struct lq_raftlog *log)
{
    if (log->count == 0) {
        return log->base;
    }
    return (struct lq_raftlog_point){log->base.index + log->count, slot(log, log->count - 1)->term};
}

uint64_t lq_raftlog_term_of(const struct lq_raftlog *log, uint64_t index)
{
    const struct lq_raftlog_entry *entry = lq_raftlog_at(log, index);
    if (entry == NULL) {
        return index == log->base.index ? log->base.term : 0;
    }
    return entry->term;
}

const struct lq_raftlog_entry *lq_raftlog_at(const struct lq_raftlog *log, uint64_t index)
{
    return has(log, index) ? slot(log, (size_t)(index - log->base.index - 1)) : NULL;
}

uint64_t lq_raftlog_end(const struct lq_raftlog *log, uint64_t index)
{
    const struct lq_raftlog_entry *entry = lq_raftlog_at(log, index);
    return entry == NULL ? log->base_end : entry->end;
}

static void grow(struct lq_raftlog *log)
{
    size_t cap = log->cap == 0 ? CAP_MIN : 2 * log->cap;
    size_t to_end = log->cap - log->first; /* entries before the ring wraps around */
    log->entries = lq_realloc(log->entries, cap, sizeof *log->entries);
    if (log->count > to_end) {
        memcpy(log->entries + log->cap, log->entries, (log->count - to_end) * sizeof *log->entries);
    }
    log->cap = cap;
}

void lq_raftlog_append(struct lq_raftlog *log, uint64_t term, uint8_t type, uint64_t check,
                       const uint8_t *bytes, size_t len)
{
    struct lq_raftlog_entry entry = {.term = term, .check = check, .type = type};
    LQ_CHECK(len <= UINT32_MAX && term >= lq_raftlog_last(log).term);
    entry.len = (uint32_t)len;
    entry.end = lq_raftlog_end(log, lq_raftlog_last(log).index) + len;
    entry.bytes = lq_malloc(len);
    if (len > 0) {
        memcpy(entry.bytes, bytes, len);
    }
    if (log->count == log->cap) {
        grow(log);
    }
    *slot(log, log->count) = entry;
    log->count++;
    log->bytes += len;
}

void lq_raftlog_truncate(struct lq_raftlog *log, uint64_t index)
{
    LQ_CHECK(index > log->base.index);
    while (has(log, index)) {
        drop(log, slot(log, log->count - 1));
    }
}

void lq_raftlog_compact(struct lq_raftlog *log, uint64_t index)
{
    LQ_CHECK(index <= log->base.index || has(log, index));
    while (index > log->base.index) {
        struct lq_raftlog_entry *first = slot(log, 0);
        log->base = (struct lq_raftlog_point){log->base.index + 1, first->term};
        log->base_end = first->end;
        drop(log, first);
        log->first = (log->first + 1) & (log->cap - 1);
    }
}

void lq_raftlog_restart(struct lq_raftlog *log, struct lq_raftlog_point base)
{
    while (log->count > 0) {
        drop(log, slot(log, log->count - 1));
    }
    log->first = 0;
    log->base = base;
}
