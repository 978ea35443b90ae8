/* Interning of client names: each name is stored once for all locks and waiters that refer to it.
 * Most commands come from a recently active client, so a small direct-mapped cache finds recent
 * names without a hash map lookup. The cache also keeps a name alive after its last lock is
 * released.
 *
 * The value of an acquire is interned together with its client's name, and so follows the name's id
 * from the waiter to the grant. */
#include "lq_check.h"
#include "lq_hash.h"
#include "lq_mem.h"
#include "lq_table_impl.h"

#include <string.h>

static uint64_t hash_parts(const struct lq_table *table, const struct lq_name_parts *parts)
{
    uint64_t of_text = parts->len == 0 ? 0 : lq_key_hash(table, parts->text, parts->len);
    uint64_t of_value =
        parts->value_len == 0 ? 0 : lq_key_hash(table, parts->value, parts->value_len);
    return of_text + 3 * of_value; /* not symmetric, because a client may choose both parts */
}

static uint64_t hash_name(const struct lq_map_node *node, const void *table)
{
    const struct lq_name *name = LQ_CONTAINER(node, const struct lq_name, by_text);
    struct lq_name_parts parts = lq_name_parts_of(table, name->number);
    return hash_parts(table, &parts);
}

void lq_names_init(struct lq_table *table)
{
    table->names = (struct lq_names){.n_items = 1}; /* id 0 is reserved for "no name" */
    lq_map_init(&table->names.by_text, hash_name, table);
    lq_usages_init(table);
}

uint64_t lq_names_free_part(struct lq_names *names, uint64_t budget)
{
    for (; budget > 0 && names->n_items > 1; budget--) {
        struct lq_name *name = names->items[--names->n_items].name;
        if (name != NULL && name->usage != NULL) {
            lq_usage_discard(name->usage);
        }
        lq_free(name);
    }
    return budget;
}

void lq_names_done(struct lq_names *names)
{
    (void)lq_names_free_part(names, UINT64_MAX);
    lq_map_done(&names->by_text);
    lq_map_done(&names->usages.by_text);
    lq_free(names->items);
}

/* Returns what one more reference to `name` counts toward the state's size. */
static uint64_t bytes_of_reference(const struct lq_name *name)
{
    return (name->count == 0 ? LQ_NAME_BYTES + (uint64_t)name->len : 0) + name->value_len;
}

static uint32_t new_number(struct lq_names *names)
{
    uint32_t number = names->first_free;
    if (number != 0) {
        names->first_free = names->items[number].next_free;
        return number;
    }
    if (names->n_items >= names->cap_items) {
        names->cap_items = names->cap_items == 0 ? 64 : 2 * names->cap_items;
        names->items = lq_realloc(names->items, names->cap_items, sizeof *names->items);
    }
    return names->n_items++;
}

static struct lq_name *add_name(struct lq_table *table, const struct lq_name_parts *parts,
                                uint16_t place, uint64_t hash)
{
    struct lq_name *name = lq_malloc(sizeof *name + parts->len + parts->value_len);
    *name = (struct lq_name){.digest = lq_hash(parts->text, parts->len, 0),
                             .number = new_number(&table->names),
                             .place = place,
                             .value_len = parts->value_len,
                             .len = parts->len};
    if (parts->len > 0) {
        name->usage = lq_usage_attach(table, parts->text, parts->len);
        memcpy(name->text, parts->text, parts->len);
    }
    if (parts->value_len > 0) {
        name->digest = lq_hash(parts->value, parts->value_len, name->digest);
        memcpy(name->text + parts->len, parts->value, parts->value_len);
    }
    table->names.items[name->number] = (struct lq_name_item){.name = name};
    lq_map_insert(&table->names.by_text, &name->by_text, hash);
    return name;
}

static void forget(struct lq_names *names, struct lq_name *name)
{
    lq_map_remove(&names->by_text, &name->by_text);
    names->items[name->number] = (struct lq_name_item){.next_free = names->first_free};
    names->first_free = name->number;
    if (name->usage != NULL) {
        lq_usage_detach(&names->usages, name->usage);
    }
    lq_free(name);
}

/* A cheap hash of at least one byte. */
static uint64_t mix(const uint8_t *text, uint8_t len)
{
    const uint64_t factor = UINT64_C(0x9E3779B97F4A7C15);
    uint64_t mixed = len, word = 0;
    for (size_t at = 0; at + sizeof word < len; at += sizeof word) {
        memcpy(&word, text + at, sizeof word);
        mixed = (mixed ^ word) * factor;
    }
    if (len >= sizeof word) { /* the last machine word, which may overlap the previous one */
        memcpy(&word, text + len - sizeof word, sizeof word);
    } else {
        memcpy(&word, text, len);
    }
    return (mixed ^ mixed >> 32 ^ word) * factor;
}

/* Returns the cache slot of a name. Names that share a slot evict each other, and then need a hash
 * map lookup. */
static uint16_t slot_of(const struct lq_name_parts *parts)
{
    uint64_t mixed = parts->len == 0 ? 0 : mix(parts->text, parts->len);
    if (parts->value_len > 0) {
        mixed ^= lq_hash(parts->value, parts->value_len, 0);
    }
    return (uint16_t)(mixed / (UINT64_MAX / LQ_NAMES_RECENT + 1));
}

static inline bool is_name(const struct lq_name *name, const struct lq_name_parts *parts)
{
    return name->len == parts->len && name->value_len == parts->value_len &&
           (parts->len == 0 || memcmp(name->text, parts->text, parts->len) == 0) &&
           (parts->value_len == 0 ||
            memcmp(name->text + name->len, parts->value, parts->value_len) == 0);
}

/* Looks a name up in the hash map, interns it if it is new, and stores it in the cache slot
 * `place`. */
static struct lq_name *find_or_add(struct lq_table *table, const struct lq_name_parts *parts,
                                   uint16_t place)
{
    struct lq_names *names = &table->names;
    uint64_t hash = hash_parts(table, parts);
    struct lq_map_node *node = lq_map_chain(&names->by_text, hash);
    while (node != NULL && !is_name(LQ_CONTAINER(node, struct lq_name, by_text), parts)) {
        node = node->next;
    }
    if (names->recent[place] != NULL && names->recent[place]->count == 0) {
        forget(names, names->recent[place]);
    }
    names->recent[place] = node == NULL ? add_name(table, parts, place, hash)
                                        : LQ_CONTAINER(node, struct lq_name, by_text);
    return names->recent[place];
}

uint32_t lq_name_intern(struct lq_table *table, const struct lq_name_parts *parts)
{
    uint16_t place = slot_of(parts);
    const struct lq_name *name = table->names.recent[place];
    if (name == NULL || !is_name(name, parts)) {
        name = find_or_add(table, parts, place);
    }
    return name->number;
}

uint64_t lq_name_added_bytes(const struct lq_table *table, uint32_t number)
{
    const struct lq_name *name = lq_name_of(table, number);
    return name == NULL ? 0 : bytes_of_reference(name);
}

void lq_name_ref(struct lq_table *table, uint32_t number)
{
    struct lq_name *name = table->names.items[number].name;
    table->state_bytes += bytes_of_reference(name);
    name->count++;
    if (name->usage != NULL) {
        lq_ranking_increment(&table->names.usages.ranking, &name->usage->locks);
    }
}

void lq_name_unref(struct lq_table *table, uint32_t number)
{
    struct lq_name *name = table->names.items[number].name;
    LQ_CHECK(name->count > 0);
    name->count--;
    table->state_bytes -= bytes_of_reference(name);
    if (name->usage != NULL) {
        lq_ranking_decrement(&table->names.usages.ranking, &name->usage->locks);
    }
    if (name->count == 0 && table->names.recent[name->place] != name) {
        forget(&table->names, name);
    }
}

void lq_name_count_slots(struct lq_table *table, uint32_t number, uint8_t count)
{
    for (; count > 1 && lq_name_parts_of(table, number).len > 0; count--) {
        lq_ranking_increment(&table->names.usages.ranking,
                             &lq_name_of(table, number)->usage->locks);
    }
}

void lq_name_uncount_slots(struct lq_table *table, uint32_t number, uint8_t count)
{
    for (; count > 1 && lq_name_parts_of(table, number).len > 0; count--) {
        lq_ranking_decrement(&table->names.usages.ranking,
                             &lq_name_of(table, number)->usage->locks);
    }
}
