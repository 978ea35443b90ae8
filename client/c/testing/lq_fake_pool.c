#include "lq_fake_pool.h"

#include "lq_heap.h" /* for lq_later */
#include "lq_mem.h"

#include <string.h>

/* ---- Lists. */

struct list {
    const uint8_t *bytes; /* NULL if the list is unknown */
    size_t len;
};

struct stored_list {
    struct lq_list link;
    uint16_t size, len, key_len;
    uint8_t key[LQ_KEY_MAX];
    uint8_t bytes[];
};

static struct stored_list *find(const struct lq_fake_table *table, const struct lq_frame *request)
{
    for (struct lq_list *at = table->lists.next; at != &table->lists; at = at->next) {
        struct stored_list *stored = LQ_CONTAINER(at, struct stored_list, link);
        if (stored->key_len == request->key_len &&
            memcmp(stored->key, request->key, request->key_len) == 0) {
            return stored;
        }
    }
    return NULL;
}

/* Returns the list of the key of `request`, if its first `size` items have this digest. */
static struct list known(const struct lq_fake_table *table, const struct lq_frame *request,
                         uint16_t size, uint64_t digest)
{
    const struct stored_list *stored = find(table, request);

    if (stored == NULL || stored->size < size ||
        lq_pool_list_digest(stored->bytes, stored->len, size) != digest) {
        return (struct list){0};
    }
    return (struct list){stored->bytes, stored->len};
}

static struct list list_of(const struct lq_fake_table *table, const struct lq_frame *request)
{
    return request->list_len > 0 ? (struct list){request->list, request->list_len}
                                 : known(table, request, request->limit, request->pool);
}

static bool starts_with(struct list list, uint16_t size, uint64_t digest)
{
    return list.bytes != NULL && lq_pool_list_digest(list.bytes, list.len, size) == digest;
}

bool lq_fake_pool_needs_list(const struct lq_fake_table *table, const struct lq_frame *request)
{
    return request->has_list == 1 && list_of(table, request).bytes == NULL;
}

bool lq_fake_pool_agree(const struct lq_fake_table *table, const struct lq_frame *request)
{
    const struct lq_fake_entry *largest = NULL;

    for (struct lq_list *at = table->entries.next; at != &table->entries; at = at->next) {
        const struct lq_fake_entry *entry = LQ_CONTAINER(at, struct lq_fake_entry, link);
        if (request->pool == 0 || entry->pool == 0 || !lq_fake_entry_has_key(entry, request)) {
            continue;
        }
        if (entry->limit == request->limit) {
            return entry->pool == request->pool;
        }
        largest = largest == NULL || entry->limit > largest->limit ? entry : largest;
    }
    if (largest == NULL || (largest->pool == lq_pool_size_digest(largest->limit) &&
                            request->pool == lq_pool_size_digest(request->limit))) {
        return true;
    }
    if (request->limit > largest->limit) {
        return starts_with(list_of(table, request), largest->limit, largest->pool);
    }
    return starts_with(known(table, request, largest->limit, largest->pool), request->limit,
                       request->pool);
}

void lq_fake_pool_learn(struct lq_fake_table *table, const struct lq_frame *request)
{
    struct stored_list *stored;

    if (request->list_len == 0 ||
        known(table, request, request->limit, request->pool).bytes != NULL) {
        return;
    }
    stored = find(table, request);
    if (stored != NULL) {
        lq_list_remove(&stored->link);
        lq_free(stored);
    }
    stored = lq_malloc(sizeof *stored + request->list_len);
    stored->size = request->limit;
    stored->len = request->list_len;
    stored->key_len = request->key_len;
    memcpy(stored->key, request->key, request->key_len);
    memcpy(stored->bytes, request->list, request->list_len);
    lq_list_append(&table->lists, &stored->link);
}

struct lq_pool_item lq_fake_pool_item(const struct lq_fake_table *table,
                                      const struct lq_frame *request,
                                      const struct lq_fake_entry *holder, size_t index)
{
    const struct list list = known(table, request, holder->limit, holder->pool);

    return lq_pool_list_item(list.bytes, list.len, holder->slots[index]);
}

void lq_fake_pool_done(struct lq_fake_table *table)
{
    while (!lq_list_is_empty(&table->lists)) {
        lq_free(LQ_CONTAINER(lq_list_take(&table->lists), struct stored_list, link));
    }
}

/* ---- Granting. */

/* A sum over holders, or over waiters. */
struct load {
    size_t n;             /* their slots, plus one for each without a pool */
    uint16_t least_limit; /* the smallest limit of those without a pool, or 0 */
    uint16_t largest_pool;
};

static struct load add(struct load load, const struct lq_fake_entry *entry)
{
    if (entry->pool != 0) {
        load.largest_pool = (uint16_t)lq_later(load.largest_pool, entry->limit);
    } else if (load.least_limit == 0 || entry->limit < load.least_limit) {
        load.least_limit = entry->limit;
    }
    load.n += entry->pool != 0 ? entry->count : 1;
    return load;
}

static bool may_join(struct load held, struct load ahead, const struct lq_fake_entry *waiter)
{
    const struct load joined = add(held, waiter);

    if (joined.least_limit == 0) {
        return ahead.least_limit == 0;
    }
    return ahead.n == 0 && joined.n <= joined.least_limit &&
           (joined.largest_pool == 0 || joined.n <= joined.largest_pool);
}

/* Sets a waiter's slots to the lowest free ones from `first` on. Returns false if there are too few. */
static bool pick_slots(struct lq_fake_entry *waiter, const uint8_t *held_bits, uint16_t first)
{
    size_t n = 0;

    for (uint16_t slot = first; slot < waiter->limit && n < waiter->count; slot++) {
        if ((held_bits[slot / 8] >> slot % 8 & 1) == 0) {
            waiter->slots[n++] = slot;
        }
    }
    return n == waiter->count;
}

struct lq_fake_entry *lq_fake_pool_admit(const struct lq_fake_table *table,
                                         const struct lq_frame *request)
{
    uint8_t held_bits[LQ_POOL_SIZE_MAX / 8 + 1] = {0};
    struct load held = {0}, ahead = {0};

    for (struct lq_list *at = table->entries.next; at != &table->entries; at = at->next) {
        struct lq_fake_entry *entry = LQ_CONTAINER(at, struct lq_fake_entry, link);
        if (!lq_fake_entry_has_key(entry, request)) {
            continue;
        }
        if (entry->token != 0) {
            held = add(held, entry);
            for (size_t i = 0; i < entry->count; i++) {
                held_bits[entry->slots[i] / 8] |= (uint8_t)(1 << entry->slots[i] % 8);
            }
        } else if (may_join(held, ahead, entry) &&
                   pick_slots(entry, held_bits, ahead.largest_pool)) {
            return entry;
        } else {
            ahead = add(ahead, entry);
        }
    }
    return NULL;
}
