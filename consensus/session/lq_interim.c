#include "lq_table_pools.h"
struct lq_pool_view lq_table_pool(const struct lq_table *t, const uint8_t *k, size_t n) { return (struct lq_pool_view){0}; }
const struct lq_reservation *lq_table_reservation(const struct lq_table *t, const uint8_t *k, size_t n, size_t i) { return NULL; }
size_t lq_table_explain_mismatch(const struct lq_table *t, const struct lq_command *c, char r[LQ_MISMATCH_TEXT_MAX]) { return 0; }
