/* The history consists of two ring buffers, one for lost locks and reservations, and one for all
 * other events. Adding a record only copies it into a buffer. Records are never removed, only
 * overwritten.
 *
 * A record's position is the total number of bytes written to the buffer before it. The position
 * alone therefore shows whether the record has been overwritten.
 *
 * Records are hashed by key, and the records of each hash bucket are chained, newest first. A
 * lookup therefore reads few records of other keys. */
#include "lq_event_history.h"

#include "lq_check.h"
#include "lq_limits.h"
#include "lq_mem.h"

#include <string.h>

/* Number of hash chains per ring: few enough that their heads stay in the CPU cache. */
#define CHAINS 512

/* Number of (position, time) checkpoints per ring buffer. They are used to report how far back in
 * time the buffer reaches. */
#define MARKS 64

/* How many bytes ahead of the write position the ring buffer is prefetched into the CPU cache. */
#define FETCH_BYTES 512

struct record {
    uint64_t before; /* position of the next older record in the same hash chain */
    uint64_t number; /* sequence number, which orders records across both rings */
    struct lq_event_fields facts;
    /* the strings of struct lq_event, concatenated: `key`, `name`, `by`, `reason` and `slots` */
    uint8_t texts[];
};

#define RECORD_MAX (sizeof(struct record) + LQ_KEY_MAX + 3 * UINT8_MAX + LQ_EVENT_SLOTS_BYTES + 8)

struct mark {
    uint64_t position, time_ms;
};

struct ring {
    /* a record is never split at the end of the ring, so it may extend past `size` */
    uint8_t *bytes;
    size_t size;
    size_t at; /* head % size */
    /* Position of the next record, counted in bytes without wrapping. It starts at 2 * size, so
     * position 0 always counts as overwritten. A link to position 0 therefore ends a hash chain. */
    uint64_t head;
    uint64_t next_mark, n_marks;
    uint64_t chains[CHAINS];
    struct mark marks[MARKS];
};

enum { REGULAR, LOSSES };

struct lq_history {
    uint64_t n_records;
    struct ring rings[2];
};

static void init_ring(struct ring *ring, size_t size)
{
    ring->size = size / 8 * 8;
    ring->bytes = lq_malloc(ring->size + RECORD_MAX);
    ring->head = 2 * (uint64_t)ring->size;
}

struct lq_history *lq_history_new(size_t bytes)
{
    struct lq_history *history = lq_calloc(1, sizeof *history);
    LQ_CHECK(bytes >= LQ_HISTORY_BYTES_MIN);
    init_ring(&history->rings[REGULAR], bytes - bytes / 4);
    init_ring(&history->rings[LOSSES], bytes / 4);
    return history;
}

void lq_history_free(struct lq_history *history)
{
    if (history != NULL) {
        lq_free(history->rings[REGULAR].bytes);
        lq_free(history->rings[LOSSES].bytes);
        lq_free(history);
    }
}

static size_t size_of(const struct lq_event_fields *facts)
{
    size_t texts = (size_t)facts->key_len + facts->name_len + facts->by_len + facts->reason_len +
                   facts->slots_len;
    return sizeof(struct record) + (texts + 7) / 8 * 8;
}

static bool is_kept(const struct ring *ring, uint64_t position)
{
    return ring->head - position <= ring->size;
}

/* ---- The slots of an event. Each is its number in two bytes, its item's length, and the item. */

void lq_event_add_slot(struct lq_event *event, uint8_t memory[LQ_EVENT_SLOTS_BYTES], uint16_t slot,
                       struct lq_pool_item item)
{
    uint8_t *to = memory + event->fields.slots_len;
    LQ_CHECK(event->fields.slots_len + 3 + item.len <= LQ_EVENT_SLOTS_BYTES);
    memcpy(to, &slot, 2);
    to[2] = (uint8_t)item.len;
    if (item.len > 0) {
        memcpy(to + 3, item.text, item.len);
    }
    event->slots = memory;
    event->fields.slots_len += (uint16_t)(3 + item.len);
}

bool lq_event_next_slot(const struct lq_event *event, size_t *at, uint16_t *ret_slot,
                        struct lq_pool_item *ret_item)
{
    if (*at == event->fields.slots_len) {
        return false;
    }
    memcpy(ret_slot, event->slots + *at, 2);
    *ret_item = (struct lq_pool_item){(const char *)event->slots + *at + 3, event->slots[*at + 2]};
    *at += 3 + ret_item->len;
    return true;
}

/* ---- Adding events. */

/* Copies a string and returns the end of the copy. The strings are short, so a few fixed-size
 * copies, the last of which overlaps, are cheaper than a call to memcpy. */
static inline uint8_t *put(uint8_t *to, const uint8_t *text, size_t len)
{
    if (len >= 16) {
        for (size_t i = 0; i + 16 < len; i += 16) {
            memcpy(to + i, text + i, 16);
        }
        memcpy(to + len - 16, text + len - 16, 16);
    } else if (len >= 8) {
        memcpy(to, text, 8);
        memcpy(to + len - 8, text + len - 8, 8);
    } else if (len > 0) {
        memcpy(to, text, len);
    }
    return to + len;
}

void lq_history_add(struct lq_history *history, const struct lq_event *event, uint64_t key_hash)
{
    const struct lq_event_fields *facts = &event->fields;
    struct ring *ring = &history->rings[facts->kind >= LQ_EVENT_EXPIRED ? LOSSES : REGULAR];
    struct record *record = (struct record *)(void *)(ring->bytes + ring->at);
    size_t size = size_of(facts);
    uint8_t *to;
    __builtin_prefetch(ring->bytes + ring->at + FETCH_BYTES, 1);
    __builtin_prefetch(ring->bytes + ring->at + FETCH_BYTES + 64, 1);
    to = put(record->texts, event->key, facts->key_len);
    to = put(to, event->name, facts->name_len);
    to = put(to, event->by, facts->by_len);
    to = put(to, event->reason, facts->reason_len);
    if (facts->slots_len > 0) {
        memcpy(to, event->slots, facts->slots_len);
    }
    record->before = ring->chains[key_hash % CHAINS];
    record->number = ++history->n_records;
    record->facts = *facts;
    if (ring->head >= ring->next_mark) {
        ring->marks[ring->n_marks++ % MARKS] = (struct mark){ring->head, facts->time_ms};
        ring->next_mark = ring->head + ring->size / MARKS;
    }
    ring->chains[key_hash % CHAINS] = ring->head;
    ring->head += size;
    ring->at += size;
    while (ring->at >= ring->size) { /* a record can be larger than the smallest ring */
        ring->at -= ring->size;
    }
}

/* ---- Queries. */

static uint64_t reach_of(const struct ring *ring)
{
    uint64_t time_ms = UINT64_MAX;
    if (is_kept(ring, 2 * (uint64_t)ring->size)) {
        return 0;
    }
    for (size_t i = 0; i < MARKS; i++) {
        if (is_kept(ring, ring->marks[i].position) && ring->marks[i].time_ms < time_ms) {
            time_ms = ring->marks[i].time_ms;
        }
    }
    return time_ms;
}

struct lq_history_reach lq_history_reach(const struct lq_history *history)
{
    uint64_t regular_ms = reach_of(&history->rings[REGULAR]);
    uint64_t losses_ms = reach_of(&history->rings[LOSSES]);
    return (struct lq_history_reach){.all_ms = regular_ms > losses_ms ? regular_ms : losses_ms,
                                     .losses_ms = losses_ms};
}

void lq_history_search_begin(struct lq_history_search *search, const struct lq_history *history,
                             uint64_t key_hash)
{
    search->n = search->slots_bytes = 0;
    search->has_more = false;
    lq_buffer_init(&search->found);
    search->next[REGULAR] =
        search->only_losses ? 0 : history->rings[REGULAR].chains[key_hash % CHAINS];
    search->next[LOSSES] = history->rings[LOSSES].chains[key_hash % CHAINS];
}

bool lq_history_search_next(const struct lq_history_search *search, size_t *at,
                            struct lq_event *ret_event)
{
    const struct record *record;
    if (*at == search->found.len) {
        return false;
    }
    record = (const struct record *)(const void *)(search->found.bytes + *at);
    *at += size_of(&record->facts);
    ret_event->fields = record->facts;
    ret_event->key = record->texts;
    ret_event->name = ret_event->key + record->facts.key_len;
    ret_event->by = ret_event->name + record->facts.name_len;
    ret_event->reason = ret_event->by + record->facts.by_len;
    ret_event->slots = ret_event->reason + record->facts.reason_len;
    return true;
}

/* Returns the record at `position`, or NULL if it has been overwritten. */
static const struct record *record_at(const struct ring *ring, uint64_t position)
{
    return is_kept(ring, position)
               ? (const struct record *)(const void *)(ring->bytes + position % ring->size)
               : NULL;
}

/* Consumes and returns the newest record that the search has not examined, from either ring buffer.
 * Returns NULL if none is left. */
static const struct record *take_next(struct lq_history_search *search,
                                      const struct lq_history *history)
{
    const struct record *regular = record_at(&history->rings[REGULAR], search->next[REGULAR]);
    const struct record *loss = record_at(&history->rings[LOSSES], search->next[LOSSES]);
    bool is_loss_newer = loss != NULL && (regular == NULL || loss->number > regular->number);
    if (is_loss_newer) {
        search->next[LOSSES] = loss->before;
        return loss;
    }
    if (regular != NULL) {
        search->next[REGULAR] = regular->before;
    }
    return regular;
}

/* Returns true if the event is a renewal and the results already hold a later renewal of its token.
 */
static bool is_outdated(const struct lq_history_search *search, const struct lq_event_fields *facts)
{
    struct lq_event later;
    size_t at = 0;
    if (facts->kind != LQ_EVENT_RENEWED) {
        return false;
    }
    while (lq_history_search_next(search, &at, &later)) {
        if (later.fields.kind == facts->kind && later.fields.token == facts->token) {
            return true;
        }
    }
    return false;
}

static bool is_wanted(const struct lq_history_search *search, const struct record *record)
{
    return (search->token == 0 || record->facts.token == search->token) &&
           !(search->only_losses && lq_event_is_reservation(record->facts.kind)) &&
           record->facts.key_len == search->key_len &&
           memcmp(record->texts, search->key, search->key_len) == 0 &&
           !is_outdated(search, &record->facts);
}

/* Drops one late renewal of `token` from the results, to make room for an older one. A late renewal
 * is a renewal that was refused because the lock was lost.
 *
 * The results hold at most two late renewals per token: the newest and the oldest. The oldest shows
 * by how much the client missed its deadline. The search runs from newest to oldest, so this
 * function drops the second of the two that the results hold so far. */
static void drop_late_between(struct lq_history_search *search, uint64_t token)
{
    struct lq_buffer *found = &search->found;
    struct lq_event later;
    size_t n = 0;
    for (size_t at = 0, end = 0; lq_history_search_next(search, &end, &later); at = end) {
        n += later.fields.kind == LQ_EVENT_LATE_RENEWAL && later.fields.token == token;
        if (n == 2) {
            memmove(found->bytes + at, found->bytes + end, found->len - end);
            found->len -= end - at;
            search->n--;
            return;
        }
    }
}

bool lq_history_search_step(struct lq_history_search *search, const struct lq_history *history,
                            uint64_t budget)
{
    for (; budget > 0; budget--) {
        const struct record *record = take_next(search, history);
        if (record == NULL) {
            return true;
        }
        if (!is_wanted(search, record)) {
            continue;
        }
        if (record->facts.kind == LQ_EVENT_LATE_RENEWAL) {
            drop_late_between(search, record->facts.token);
        }
        if (search->n == search->limit || search->slots_bytes >= LQ_HISTORY_PAGE_BYTES) {
            search->has_more = true;
            return true;
        }
        lq_buffer_add(&search->found, record, size_of(&record->facts));
        search->n++;
        search->slots_bytes += record->facts.slots_len;
    }
    return false;
}
