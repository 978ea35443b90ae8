#include "lq_deadlines.h"

#include "lq_check.h"

/* An iterator over the deadlines that have the same duration (length class). */
struct cursor {
    const struct lq_deadline_list *length;
    const struct lq_deadline *next;
};

static struct lq_deadline *first_of(const struct lq_deadline_list *length)
{
    return LQ_CONTAINER(length->deadlines.next, struct lq_deadline, in_length);
}

/* Returns true if `ms` is a whole number of seconds up to 255. Such a duration is never rounded. */
static bool is_whole(uint32_t ms)
{
    return ms % 1000 == 0 && ms <= 1000 * LQ_SECONDS_MAX;
}

uint16_t lq_deadline_length_class(uint32_t ms)
{
    uint32_t shift, number;
    LQ_CHECK(ms >= LQ_LEASE_MIN_MS && ms <= LQ_DEADLINE_MAX_MS);
    if (is_whole(ms)) {
        return (uint16_t)(ms / 1000); /* common case */
    }
    shift = 25 - (uint32_t)__builtin_clz(ms); /* keep the 7 most significant bits */
    number = (ms + (1U << shift) - 1) >> shift;
    if (is_whole(number << shift)) {
        /* Rounding up gave a whole number of seconds, which has its own length class. */
        return (uint16_t)((number << shift) / 1000);
    }
    return (uint16_t)(256 + 64 * (shift - 3) + number - 64);
}

void lq_deadlines_init(struct lq_deadlines *deadlines)
{
    *deadlines = (struct lq_deadlines){0};
    lq_heap_init(&deadlines->heap);
    for (size_t i = 0; i < LQ_DEADLINE_CLASSES; i++) {
        lq_list_init(&deadlines->lengths[i].deadlines);
        deadlines->lengths[i].by_first.place = LQ_HEAP_OUT;
    }
}

void lq_deadlines_done(struct lq_deadlines *deadlines)
{
    lq_heap_done(&deadlines->heap);
}

void lq_deadline_init(struct lq_deadline *deadline)
{
    lq_list_init(&deadline->in_length);
    deadline->end_ms = LQ_NEVER;
}

void lq_deadlines_begin(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                        uint64_t now_ms, uint16_t length)
{
    LQ_CHECK(now_ms >= deadlines->now_ms);
    deadlines->now_ms = now_ms;
    deadline->end_ms = lq_deadline_end(now_ms, length);
    lq_deadlines_resume(deadlines, deadline, length);
}

void lq_deadlines_resume(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                         uint16_t length)
{
    struct lq_deadline_list *list = &deadlines->lengths[length];
    const struct lq_list *last = list->deadlines.prev;
    LQ_CHECK(length >= 1 && length < LQ_DEADLINE_CLASSES && !lq_deadline_is_running(deadline));
    LQ_CHECK(last == &list->deadlines ||
             LQ_CONTAINER(last, struct lq_deadline, in_length)->end_ms <= deadline->end_ms);
    if (lq_list_is_empty(&list->deadlines)) {
        lq_heap_insert(&deadlines->heap, &list->by_first, deadline->end_ms);
        deadlines->used[length / 64] |= UINT64_C(1) << length % 64;
    }
    lq_list_append(&list->deadlines, &deadline->in_length);
}

void lq_deadlines_remove(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                         uint16_t length)
{
    struct lq_deadline_list *list = &deadlines->lengths[length];
    bool is_first = list->deadlines.next == &deadline->in_length;
    LQ_CHECK(lq_deadline_is_running(deadline) && deadline->exact.no_list != NULL);
    lq_list_remove(&deadline->in_length);
    if (lq_list_is_empty(&list->deadlines)) {
        lq_heap_remove(&deadlines->heap, &list->by_first);
        deadlines->used[length / 64] &= ~(UINT64_C(1) << length % 64);
    } else if (is_first) {
        lq_heap_move(&deadlines->heap, &list->by_first, first_of(list)->end_ms);
    }
}

void lq_deadlines_begin_at(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                           uint64_t end_ms)
{
    LQ_CHECK(!lq_deadline_is_running(deadline));
    deadline->end_ms = end_ms;
    deadline->exact.no_list = NULL;
    deadline->exact.by_end.place = LQ_HEAP_OUT;
    lq_heap_insert(&deadlines->heap, &deadline->exact.by_end, end_ms);
}

void lq_deadlines_begin_exact(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                              uint64_t now_ms, uint32_t ms)
{
    LQ_CHECK(ms >= 1 && !lq_deadline_is_running(deadline));
    if (is_whole(ms)) {
        lq_deadlines_begin(deadlines, deadline, now_ms, (uint16_t)(ms / 1000));
    } else {
        lq_deadlines_begin_at(deadlines, deadline, now_ms + ms + 1);
    }
}

void lq_deadlines_remove_exact(struct lq_deadlines *deadlines, struct lq_deadline *deadline,
                               uint32_t ms)
{
    if (deadline->exact.no_list != NULL) {
        LQ_CHECK(is_whole(ms));
        lq_deadlines_remove(deadlines, deadline, (uint16_t)(ms / 1000));
        return;
    }
    lq_heap_remove(&deadlines->heap, &deadline->exact.by_end);
    lq_list_init(&deadline->in_length);
}

/* Returns true if a heap node belongs to a list, and false if it belongs to an unrounded deadline.
 */
static bool is_list(const struct lq_deadlines *deadlines, const struct lq_heap_node *node)
{
    uintptr_t at = (uintptr_t)node, begin = (uintptr_t)deadlines->lengths;
    return at >= begin && at < begin + sizeof deadlines->lengths;
}

struct lq_deadline *lq_deadlines_first(const struct lq_deadlines *deadlines)
{
    const struct lq_heap_node *node = lq_heap_first(&deadlines->heap);
    if (node == NULL) {
        return NULL;
    }
    return is_list(deadlines, node)
               ? first_of(LQ_CONTAINER(node, struct lq_deadline_list, by_first))
               : LQ_CONTAINER(node, struct lq_deadline, exact.by_end);
}

uint64_t lq_deadlines_first_ms(const struct lq_deadlines *deadlines)
{
    return lq_heap_first_ms(&deadlines->heap);
}

/* Returns the deadline at `at` if it has expired, or NULL if it has not or `at` is the end of the
 * list. */
static const struct lq_deadline *expired_at(const struct lq_deadline_list *length,
                                            const struct lq_list *at, uint64_t time_ms)
{
    const struct lq_deadline *deadline = LQ_CONTAINER(at, const struct lq_deadline, in_length);
    return at == &length->deadlines || deadline->end_ms > time_ms ? NULL : deadline;
}

/* Stores a cursor for each duration (length class) that has an expired deadline. Returns the number
 * of cursors. */
static size_t find_expired(const struct lq_deadlines *deadlines, uint64_t time_ms,
                           struct cursor *ret_cursors)
{
    size_t n = 0;
    if (lq_deadlines_first_ms(deadlines) > time_ms) {
        return 0; /* common case */
    }
    for (size_t i = 0; i < LQ_DEADLINE_CLASSES / 64; i++) {
        for (uint64_t left = deadlines->used[i]; left != 0; left &= left - 1) {
            const struct lq_deadline_list *length =
                &deadlines->lengths[64 * i + (size_t)__builtin_ctzll(left)];
            const struct lq_deadline *next = expired_at(length, length->deadlines.next, time_ms);
            if (next != NULL) {
                ret_cursors[n++] = (struct cursor){.length = length, .next = next};
            }
        }
    }
    return n;
}

size_t lq_deadlines_each_expired(const struct lq_deadlines *deadlines, uint64_t time_ms, size_t max,
                                 void (*visit)(const struct lq_deadline *deadline, void *argument),
                                 void *argument)
{
    struct cursor cursors[LQ_DEADLINE_CLASSES];
    size_t n = find_expired(deadlines, time_ms, cursors), visited = 0;
    while (n > 0) { /* each pass visits one deadline of each duration */
        size_t n_left = 0;
        for (size_t i = 0; i < n; i++) {
            struct cursor cursor = cursors[i];
            if (visited == max) {
                return visited;
            }
            visit(cursor.next, argument);
            visited++;
            cursor.next = expired_at(cursor.length, cursor.next->in_length.next, time_ms);
            if (cursor.next != NULL) {
                cursors[n_left++] = cursor;
            }
        }
        n = n_left;
    }
    return visited;
}
