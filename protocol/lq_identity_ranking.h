/* Counts something per identity, such as locks or connections, and finds the identities with the
 * highest counts at a bounded cost. The records are intrusive. They are kept in one list per power
 * of two, so a record rarely has to move when its count changes. */
#ifndef LQ_IDENTITY_RANKING_H
#define LQ_IDENTITY_RANKING_H

#include "lq_list.h"

/* Maximum number of records that lq_ranking_top examines, and that it returns. */
#define LQ_RANKING_SCAN_MAX 4096
#define LQ_RANKING_TOP_MAX  100

#define LQ_RANKING_CLASSES 64

struct lq_ranked {
    struct lq_list in_class; /* in lq_ranking.classes, unless `count` is 0 */
    uint64_t count;
    const uint8_t *name; /* the identity; not owned */
    uint8_t name_len;
};

struct lq_ranking {
    struct lq_list classes[LQ_RANKING_CLASSES]; /* list i: counts from 2^i to 2^(i+1) - 1 */
    uint64_t n_active;                          /* records whose count is not 0 */
};

void lq_ranking_init(struct lq_ranking *ranking);

/* Initializes a record with a count of 0. A record may be freed whenever its count is 0. */
void lq_ranked_init(struct lq_ranked *ranked, const uint8_t *name, uint8_t name_len);

/* Moves a record to the list for its current count. */
void lq_ranking_reclassify(struct lq_ranking *ranking, struct lq_ranked *ranked);

static inline bool lq_ranking_starts_class(uint64_t count)
{
    return (count & (count - 1)) == 0;
}

static inline void lq_ranking_increment(struct lq_ranking *ranking, struct lq_ranked *ranked)
{
    if (lq_ranking_starts_class(++ranked->count)) {
        lq_ranking_reclassify(ranking, ranked);
    }
}

static inline void lq_ranking_decrement(struct lq_ranking *ranking, struct lq_ranked *ranked)
{
    if (lq_ranking_starts_class(ranked->count--)) {
        lq_ranking_reclassify(ranking, ranked);
    }
}

/* Stores the records with the highest counts in `ret_top`, by descending count and then by name.
 * Returns their number, which exceeds neither `max` nor LQ_RANKING_TOP_MAX. Omits counts of 0.
 *
 * The result is exact unless more than LQ_RANKING_SCAN_MAX records have over half the count of the
 * last one returned. Even then, no omitted record has twice the count of a returned one. */
size_t lq_ranking_top(const struct lq_ranking *ranking,
                      const struct lq_ranked *ret_top[LQ_RANKING_TOP_MAX], size_t max);

#endif
