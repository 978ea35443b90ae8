/* Holds back the signals that `loquet run` forwards, until it is clear whether the command has
 * received them directly. No I/O.
 *
 * A service manager signals each process of a service in turn. If one sender signals both the
 * frontend and the witness (lq_witness.h) within LQ_SIGNAL_QUEUE_HOLD_MS, in either order, the signal
 * is such a broadcast, and forwarding it would deliver it twice.
 *
 * Signals leave in the order of their arrival, because a CONT must not overtake the TERM before it. */
#ifndef LQ_SIGNAL_QUEUE_H
#define LQ_SIGNAL_QUEUE_H

#include "lq_signals.h"

#include <stddef.h>
#include <stdint.h>

/* Far longer than a service manager takes for one service, and too short to slow down a stop. */
#define LQ_SIGNAL_QUEUE_HOLD_MS 100

/* One for each signal number. In a longer burst, the oldest signal is not held back. */
#define LQ_SIGNAL_QUEUE_MAX 64

struct lq_queued_signal {
    struct lq_signal signal;
    uint64_t due_ms;
    bool is_broadcast; /* the command already has it */
};

struct lq_signal_queue {
    struct lq_queued_signal items[LQ_SIGNAL_QUEUE_MAX];
    size_t n;
    struct {
        pid_t sender;
        uint64_t until_ms;
    } witnessed[NSIG]; /* signals that reached the witness before the frontend */
};

/* Adds a signal of the frontend. Call lq_signal_queue_take after each call. */
void lq_signal_queue_add(struct lq_signal_queue *queue, struct lq_signal signal, uint64_t now_ms);

/* Records a signal that the witness has received. */
void lq_signal_queue_witness(struct lq_signal_queue *queue, struct lq_signal signal,
                             uint64_t now_ms);

/* Removes the oldest signal and returns true, if it is due. */
bool lq_signal_queue_take(struct lq_signal_queue *queue, uint64_t now_ms,
                          struct lq_queued_signal *ret_item);

/* Returns when the oldest signal is due, or LQ_NEVER. */
uint64_t lq_signal_queue_due_ms(const struct lq_signal_queue *queue);

#endif
