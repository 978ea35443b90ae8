/* The scheduler decides in which order queued requests go to the backend.
 *
 * As long as the backend has room for all of them, the order is that of arrival. Under overload,
 * each connection's queue is placed in one of three lanes:
 * - urgent: a renewal or cancel is queued, or a short queue starts with a release;
 * - light: the queue is short, as it is for a client that awaits each response;
 * - bulk: the client pipelines.
 * An earlier lane goes first, but a later one gets a turn after each turn of the earlier ones, so
 * nothing starves. Within a lane, turns rotate among identities (groups), and within a group among
 * its queues. The first two lanes may exceed the backend's room by LQ_SCHEDULER_HEADROOM.
 *
 * A queue is FIFO with one exception. An urgent request passes the acquires and queries of its own
 * connection, together with the releases before it, because the protocol promises that the requests
 * for one token stay in order. Decision 0032 gives the reasons. */
#ifndef LQ_SCHEDULER_H
#define LQ_SCHEDULER_H

#include "lq_list.h"

#include <stdbool.h>
#include <stdint.h>

enum lq_lane { LQ_LANE_URGENT, LQ_LANE_LIGHT, LQ_LANE_BULK, LQ_LANES };

enum lq_scheduler_kind {
    LQ_SCHEDULE_NORMAL,  /* an acquire, a query, or a cancel whose acquire is still queued */
    LQ_SCHEDULE_RELEASE, /* stays in order with the urgent requests of its queue */
    LQ_SCHEDULE_URGENT,  /* a renewal, or a cancel of an acquire that is waiting for its lock */
};

/* A queued request. */
struct lq_scheduler_item {
    struct lq_list in_arrived, in_queue;
    uint32_t number; /* position in its queue's order of arrival; may wrap around */
    uint16_t len;    /* of the key and the value; the caller sets it before adding the item */
    uint8_t kind;    /* an enum lq_scheduler_kind */
};

/* The queues of one identity. */
struct lq_scheduler_group {
    struct lq_group_lane {
        struct lq_list in_lane; /* linked while `queues` is not empty */
        struct lq_list queues;
        uint32_t n_served; /* requests taken in the current turn */
    } lanes[LQ_LANES];
    uint32_t n_active; /* queues that are not empty */
};

/* The queued requests of one connection. */
struct lq_scheduler_queue {
    struct lq_scheduler_group *group;
    struct lq_list in_group;        /* linked while the queue is not empty */
    struct lq_list normal, ordered; /* `ordered` has the releases and the urgent requests */
    uint32_t n, n_urgent;
    uint32_t len; /* the sum over its items */
    uint32_t next_number;
    uint32_t n_served; /* requests taken in the current turn */
    uint8_t lane;      /* an enum lq_lane, or LQ_LANES if the queue is empty */
};

struct lq_scheduler {
    struct lq_list arrived; /* all items, in order of arrival */
    uint64_t n;
    uint32_t n_active; /* groups with queued requests */
    struct lq_list lanes[LQ_LANES];
    uint32_t credit[LQ_LANES]; /* requests that each lane may still pass in this round */
};

void lq_scheduler_init(struct lq_scheduler *scheduler);
void lq_scheduler_group_init(struct lq_scheduler_group *group);
void lq_scheduler_queue_init(struct lq_scheduler_queue *queue, struct lq_scheduler_group *group);

void lq_scheduler_add(struct lq_scheduler *scheduler, struct lq_scheduler_queue *queue,
                      struct lq_scheduler_item *item, enum lq_scheduler_kind kind);

/* Removes `item` from `queue` without charging anyone for it. */
void lq_scheduler_remove(struct lq_scheduler *scheduler, struct lq_scheduler_queue *queue,
                         struct lq_scheduler_item *item);

/* Removes and returns the item whose turn it is under overload, or returns NULL if none may be
 * submitted. `room` is what the backend has left (lq_backend_ops). */
struct lq_scheduler_item *lq_scheduler_take(struct lq_scheduler *scheduler, int64_t room);

/* Returns true if lq_scheduler_take would certainly return an item. */
bool lq_scheduler_is_ready(const struct lq_scheduler *scheduler, int64_t room);

/* Returns how many requests `queue` may hold before the server stops reading from its connection.
 * This is the queue's share of LQ_READ_AHEAD_TOTAL. */
uint32_t lq_scheduler_read_ahead(const struct lq_scheduler *scheduler,
                                 const struct lq_scheduler_queue *queue);

#endif
