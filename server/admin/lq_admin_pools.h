/* Pools and reservations in the admin API. Private to server/admin. */
#ifndef LQ_ADMIN_POOLS_H
#define LQ_ADMIN_POOLS_H

#include "lq_admin_impl.h"
#include "lq_pool_digest.h"
#include "lq_table_pools.h"

/* ---- lq_admin_pools.c */

/* The slots of a holder or an event. An item is empty if its name is unknown. */
struct lq_admin_slots {
    size_t n;
    uint16_t numbers[LQ_POOL_COUNT_MAX];
    struct lq_pool_item items[LQ_POOL_COUNT_MAX];
};

/* Sets "slots" and "items". Both are null without slots, and "items" unless all have a name. */
void lq_admin_set_slots(json_t *object, const struct lq_admin_slots *slots);

/* Sets "pool" for the job's key. */
void lq_admin_set_pool(json_t *object, const struct lq_admin_job *job,
                       const struct lq_node_view *view);

/* Sets "idle_pools" for the keys that start with `prefix`. */
void lq_admin_set_idle_pools(json_t *object, const struct lq_table *table, const uint8_t *prefix,
                             size_t prefix_len);

/* Describes a reservation. `now_ms` is cluster time. */
json_t *lq_admin_reservation(const struct lq_reservation *reservation,
                             const struct lq_node_view *view);

/* Sets "reserved" and "reservations" for the job's key. */
void lq_admin_set_reservations(json_t *object, const struct lq_admin_job *job,
                               const struct lq_node_view *view);

/* Returns the number of reservations whose key starts with `prefix`. */
size_t lq_admin_count_reservations(const struct lq_table *table, const uint8_t *prefix,
                                   size_t prefix_len);

struct lq_admin_response lq_admin_pool(const struct lq_admin_request *request);
struct lq_admin_response lq_admin_reservations(const struct lq_admin_request *request);

/* ---- lq_admin_reserve.c */

struct lq_admin_response lq_admin_reserve(const struct lq_admin_request *request);
struct lq_admin_response lq_admin_unreserve(const struct lq_admin_request *request);

/* ---- lq_admin_locks.c */

/* Sets "key", and "holders", "limit" and "waiters" from the counts in `any`. */
void lq_admin_set_lock(json_t *object, const uint8_t *key, size_t key_len,
                       const struct lq_holder *any);

/* Returns the holders of the job's key: the one with its `token`, or if that is 0, its `range`. */
json_t *lq_admin_holding(const struct lq_admin_job *job, const struct lq_node_view *view);

#endif
