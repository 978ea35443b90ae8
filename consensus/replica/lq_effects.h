/* A FIFO queue of effects: the actions, such as disk writes, messages and log lines, that the
 * replica asks the I/O layer to perform. */
#ifndef LQ_EFFECTS_H
#define LQ_EFFECTS_H

#include "lq_buffer.h"
#include "lq_list.h"
#include "lq_replica.h"

struct lq_effects {
    struct lq_list queue; /* list of struct lq_queued_effect */
    uint64_t bytes;       /* total payload size of the queued effects */
    void *taken;          /* the effect dequeued last, whose bytes are still in use */
};

void lq_effects_init(struct lq_effects *effects);
void lq_effects_done(struct lq_effects *effects);

/* Queues an effect. Copies its `bytes`, but not its `text`. */
void lq_effects_put(struct lq_effects *effects, const struct lq_effect *effect);

/* Queues an effect and moves the contents of `bytes` into it, leaving `bytes` empty. */
void lq_effects_move(struct lq_effects *effects, const struct lq_effect *effect,
                     struct lq_buffer *bytes);

bool lq_effects_take(struct lq_effects *effects, struct lq_effect *ret_effect);

/* Queues an event for the I/O layer to log. */
void lq_effects_log_event(struct lq_effects *effects, enum lq_note note, uint64_t a, uint64_t b);

#endif
