/* The event queue: a heap ordered by time and then by scheduling order, which keeps runs
 * deterministic. It is safe to use an event's id after the event has run. */
#ifndef SIM_EVENT_QUEUE_H
#define SIM_EVENT_QUEUE_H

#include "sim.h"

struct sim_event {
    uint64_t us, order;
    sim_fn *fn;
    void *argument;
    uint32_t place;      /* 1-based position in the heap; 0 if the slot is free */
    uint32_t generation; /* incremented each time the slot is reused */
    uint32_t next_free;
};

struct sim_queue {
    struct sim_event *slots; /* slot 0 is unused */
    uint32_t *heap;          /* slot numbers; position 0 is unused */
    uint32_t n_slots, cap, count, first_free;
    uint64_t n_scheduled;
};

void sim_queue_init(struct sim_queue *queue);
void sim_queue_done(struct sim_queue *queue);

/* Adds an event and returns its id, which is never 0. */
uint64_t sim_queue_add(struct sim_queue *queue, uint64_t us, sim_fn *fn, void *argument);

/* Removes an event. Does nothing if it was already taken or removed, or if `id` is 0. */
void sim_queue_remove(struct sim_queue *queue, uint64_t id);

/* Pops the earliest event if it is due by `until_us`. Otherwise returns false. */
bool sim_queue_take(struct sim_queue *queue, uint64_t until_us, struct sim_event *ret_event);

#endif
