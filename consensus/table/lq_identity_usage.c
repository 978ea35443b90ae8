/* Counts the holders and waiters of each identity, and finds the largest users. */
#include "lq_identity_usage.h"

#include "lq_check.h"
#include "lq_holder_name.h"
#include "lq_mem.h"
#include "lq_table_impl.h"

#include <string.h>

static uint64_t hash_usage(const struct lq_map_node *node, const void *table)
{
    const struct lq_usage *usage = LQ_CONTAINER(node, const struct lq_usage, by_text);
    return lq_key_hash(table, usage->text, usage->len);
}

void lq_usages_init(struct lq_table *table)
{
    struct lq_usages *usages = &table->names.usages;
    lq_map_init(&usages->by_text, hash_usage, table);
    for (size_t i = 0; i < LQ_USAGE_CLASSES; i++) {
        lq_list_init(&usages->classes[i]);
    }
}

static struct lq_usage *find(const struct lq_usages *usages, const uint8_t *identity, size_t len,
                             uint64_t hash)
{
    struct lq_map_node *node = lq_map_chain(&usages->by_text, hash);
    for (; node != NULL; node = node->next) {
        struct lq_usage *usage = LQ_CONTAINER(node, struct lq_usage, by_text);
        if (usage->len == len && memcmp(usage->text, identity, len) == 0) {
            return usage;
        }
    }
    return NULL;
}

struct lq_usage *lq_usage_attach(struct lq_table *table, const uint8_t *name, uint8_t name_len)
{
    struct lq_usages *usages = &table->names.usages;
    size_t len = lq_name_known_len(name, name_len);
    uint64_t hash = lq_key_hash(table, name, len);
    struct lq_usage *usage = find(usages, name, len, hash);
    if (usage == NULL) {
        usage = lq_malloc(sizeof *usage + len);
        *usage = (struct lq_usage){.len = (uint8_t)len};
        memcpy(usage->text, name, len);
        lq_list_init(&usage->in_class);
        lq_map_insert(&usages->by_text, &usage->by_text, hash);
    }
    usage->n_names++;
    return usage;
}

void lq_usage_detach(struct lq_usages *usages, struct lq_usage *usage)
{
    if (usage->n_names == 1) {
        LQ_CHECK(usage->locks == 0);
        lq_map_remove(&usages->by_text, &usage->by_text);
    }
    lq_usage_discard(usage);
}

void lq_usage_discard(struct lq_usage *usage)
{
    if (--usage->n_names == 0) {
        lq_free(usage);
    }
}

void lq_usage_reclassify(struct lq_usages *usages, struct lq_usage *usage)
{
    usages->n_active -= !lq_list_is_empty(&usage->in_class);
    lq_list_remove(&usage->in_class);
    if (usage->locks > 0) {
        usages->n_active++;
        lq_list_append(&usages->classes[LQ_USAGE_CLASSES - 1 - __builtin_clzll(usage->locks)],
                       &usage->in_class);
    }
}

/* ---- Queries. */

uint64_t lq_table_identity_locks(const struct lq_table *table, const uint8_t *identity, size_t len)
{
    const struct lq_usage *usage =
        find(&table->names.usages, identity, len, lq_key_hash(table, identity, len));
    return usage == NULL ? 0 : usage->locks;
}

uint64_t lq_table_identity_count(const struct lq_table *table)
{
    return table->names.usages.n_active;
}

static bool ranks_above(const struct lq_usage *usage, const struct lq_identity_usage *other)
{
    int order;
    if (usage->locks != other->locks) {
        return usage->locks > other->locks;
    }
    order = memcmp(usage->text, other->name,
                   usage->len < other->name_len ? usage->len : other->name_len);
    return order != 0 ? order < 0 : usage->len < other->name_len;
}

/* Inserts `usage` into the sorted array `top`, which has `n` of at most `max` items. Returns the
 * new number of items. */
static size_t insert_ranked(struct lq_identity_usage *top, size_t n, size_t max,
                            const struct lq_usage *usage)
{
    size_t at = n;
    for (; at > 0 && ranks_above(usage, &top[at - 1]); at--) {
        if (at < max) {
            top[at] = top[at - 1];
        }
    }
    if (at < max) {
        top[at] = (struct lq_identity_usage){
            .name = usage->text, .name_len = usage->len, .locks = usage->locks};
    }
    return n < max ? n + 1 : n;
}

size_t lq_table_top_identities(const struct lq_table *table, struct lq_identity_usage *ret_top,
                               size_t max)
{
    size_t n = 0, budget = LQ_USAGE_SCAN_MAX;
    for (size_t i = LQ_USAGE_CLASSES; i > 0 && n < max; i--) {
        const struct lq_list *list = &table->names.usages.classes[i - 1];
        for (const struct lq_list *at = list->next; at != list && budget > 0; at = at->next) {
            n = insert_ranked(ret_top, n, max, LQ_CONTAINER(at, const struct lq_usage, in_class));
            budget--;
        }
    }
    return n;
}
