#include "lq_identity_ranking.h"

#include <string.h>

void lq_ranking_init(struct lq_ranking *ranking)
{
    for (size_t i = 0; i < LQ_RANKING_CLASSES; i++) {
        lq_list_init(&ranking->classes[i]);
    }
    ranking->n_active = 0;
}

void lq_ranked_init(struct lq_ranked *ranked, const uint8_t *name, uint8_t name_len)
{
    *ranked = (struct lq_ranked){.name = name, .name_len = name_len};
    lq_list_init(&ranked->in_class);
}

void lq_ranking_reclassify(struct lq_ranking *ranking, struct lq_ranked *ranked)
{
    ranking->n_active -= !lq_list_is_empty(&ranked->in_class);
    lq_list_remove(&ranked->in_class);
    if (ranked->count > 0) {
        ranking->n_active++;
        lq_list_append(&ranking->classes[LQ_RANKING_CLASSES - 1 - __builtin_clzll(ranked->count)],
                       &ranked->in_class);
    }
}

static bool ranks_above(const struct lq_ranked *a, const struct lq_ranked *b)
{
    int order;
    if (a->count != b->count) {
        return a->count > b->count;
    }
    order = memcmp(a->name, b->name, a->name_len < b->name_len ? a->name_len : b->name_len);
    return order != 0 ? order < 0 : a->name_len < b->name_len;
}

/* Inserts `ranked` into the sorted array `top`, which has `n` of at most `max` items. Returns the
 * new number of items. */
static size_t insert(const struct lq_ranked **top, size_t n, size_t max,
                     const struct lq_ranked *ranked)
{
    size_t at = n;
    for (; at > 0 && ranks_above(ranked, top[at - 1]); at--) {
        if (at < max) {
            top[at] = top[at - 1];
        }
    }
    if (at < max) {
        top[at] = ranked;
    }
    return n < max ? n + 1 : n;
}

size_t lq_ranking_top(const struct lq_ranking *ranking,
                      const struct lq_ranked *ret_top[LQ_RANKING_TOP_MAX], size_t max)
{
    size_t n = 0, budget = LQ_RANKING_SCAN_MAX;
    max = max < LQ_RANKING_TOP_MAX ? max : LQ_RANKING_TOP_MAX;
    for (size_t i = LQ_RANKING_CLASSES; i > 0 && n < max; i--) {
        const struct lq_list *list = &ranking->classes[i - 1];
        for (const struct lq_list *at = list->next; at != list && budget > 0; at = at->next) {
            n = insert(ret_top, n, max, LQ_CONTAINER(at, const struct lq_ranked, in_class));
            budget--;
        }
    }
    return n;
}
