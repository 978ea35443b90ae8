#include "lq_signal_queue.h"

#include "lq_check.h"
#include "lq_heap.h"

#include <string.h>

/* Returns the queued copy of a signal that may be a broadcast, or NULL. */
static struct lq_queued_signal *find(struct lq_signal_queue *queue, struct lq_signal signal)
{
    for (size_t i = 0; i < queue->n; i++) {
        struct lq_queued_signal *item = &queue->items[i];
        if (item->signal.origin == LQ_SIGNAL_FROM_ANCESTOR && !item->is_broadcast &&
            item->signal.number == signal.number && item->signal.sender == signal.sender) {
            return item;
        }
    }
    return NULL;
}

void lq_signal_queue_add(struct lq_signal_queue *queue, struct lq_signal signal, uint64_t now_ms)
{
    struct lq_queued_signal item = {.signal = signal, .due_ms = now_ms};

    LQ_CHECK(queue->n < LQ_SIGNAL_QUEUE_MAX && signal.number > 0 && signal.number < NSIG);
    if (signal.origin == LQ_SIGNAL_FROM_ANCESTOR) {
        /* timeout(1) signals its child and then its group. The kernel would usually merge the two. */
        if (signal.number < SIGRTMIN && find(queue, signal) != NULL) {
            return;
        }
        item.is_broadcast = queue->witnessed[signal.number].sender == signal.sender &&
                            now_ms < queue->witnessed[signal.number].until_ms;
        item.due_ms += item.is_broadcast ? 0 : LQ_SIGNAL_QUEUE_HOLD_MS;
        queue->witnessed[signal.number].until_ms = 0;
    }
    queue->items[queue->n++] = item;
}

void lq_signal_queue_witness(struct lq_signal_queue *queue, struct lq_signal signal,
                             uint64_t now_ms)
{
    struct lq_queued_signal *item = find(queue, signal);

    LQ_CHECK(signal.number > 0 && signal.number < NSIG);
    if (item != NULL) {
        item->is_broadcast = true;
        item->due_ms = now_ms;
    } else {
        queue->witnessed[signal.number].sender = signal.sender;
        queue->witnessed[signal.number].until_ms = now_ms + LQ_SIGNAL_QUEUE_HOLD_MS;
    }
}

bool lq_signal_queue_take(struct lq_signal_queue *queue, uint64_t now_ms,
                          struct lq_queued_signal *ret_item)
{
    if (now_ms < lq_signal_queue_due_ms(queue) && queue->n < LQ_SIGNAL_QUEUE_MAX) {
        return false;
    }
    *ret_item = queue->items[0];
    queue->n--;
    memmove(queue->items, queue->items + 1, queue->n * sizeof *queue->items);
    return true;
}

uint64_t lq_signal_queue_due_ms(const struct lq_signal_queue *queue)
{
    return queue->n == 0 ? LQ_NEVER : queue->items[0].due_ms;
}
