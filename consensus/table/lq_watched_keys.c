#include "lq_watched_keys.h"

#include "lq_check.h"
#include "lq_mem.h"
#include "lq_table_impl.h"

#include <string.h>

static uint64_t hash_of(const struct lq_map_node *node, const void *context)
{
    (void)context;
    return LQ_CONTAINER(node, const struct lq_watched_key, by_key)->hash;
}

void lq_watched_keys_init(struct lq_watched_keys *set)
{
    *set = (struct lq_watched_keys){0};
    lq_map_init(&set->by_key, hash_of, NULL);
    lq_list_init(&set->quiet);
    lq_list_init(&set->changed);
    lq_heap_init(&set->expiries);
}

void lq_watched_keys_done(struct lq_watched_keys *set)
{
    LQ_CHECK(set->by_key.count == 0);
    lq_map_done(&set->by_key);
    lq_heap_done(&set->expiries);
}

void lq_watched_keys_attach(struct lq_watched_keys *set, struct lq_table *table)
{
    if (table->watched == set) {
        return;
    }
    table->watched = set;
    set->attached_at = ++set->clock;
    lq_list_splice(&set->changed, &set->quiet);
}

void lq_watched_keys_detach(struct lq_table *table)
{
    table->watched = NULL;
}

/* ---- The state of a key. */

static const struct lq_lock *lock_of(const struct lq_table *table, const struct lq_watched_key *key)
{
    return lq_lock_find(table, key->bytes, key->len, key->hash);
}

struct lq_holder lq_watched_key_state(const struct lq_table *table,
                                      const struct lq_watched_key *key)
{
    const struct lq_lock *lock = lock_of(table, key);
    uint64_t time_ms = table->time_ms;
    struct lq_tree_node *oldest;
    struct lq_holder holder = {0};
    if (lock == NULL) {
        return holder;
    }
    if (!lock->is_shared) {
        return lock->grant.lease.end_ms > time_ms ? lq_holder_of(table, &lock->grant) : holder;
    }
    if (lq_tree_select(&lock->shared->ages, time_ms, 0, &oldest, 1) == 1) {
        holder = lq_holder_of(table, &LQ_CONTAINER(oldest, struct lq_sharer, by_age)->grant);
        holder.n_holders = (uint16_t)lq_tree_after(&lock->shared->ends, time_ms).count;
    }
    return holder;
}

/* ---- Expiry in in-memory mode. A deadline only moves earlier until it is due, so a release or a
 * renewal that extends the lease costs nothing. */

static void expire_by(struct lq_watched_keys *set, struct lq_watched_key *key, uint64_t end_ms)
{
    if (end_ms >= key->expiry_ms) {
        return;
    }
    key->expiry_ms = end_ms;
    if (lq_heap_is_linked(&key->by_expiry)) {
        lq_heap_move(&set->expiries, &key->by_expiry, end_ms);
    } else {
        lq_heap_insert(&set->expiries, &key->by_expiry, end_ms);
    }
}

static void clear_expiry(struct lq_watched_keys *set, struct lq_watched_key *key)
{
    key->expiry_ms = LQ_NEVER;
    if (lq_heap_is_linked(&key->by_expiry)) {
        lq_heap_remove(&set->expiries, &key->by_expiry);
    }
}

/* Returns the first time after `time_ms` at which a lease of `key` ends, or LQ_NEVER. */
static uint64_t next_end_ms(const struct lq_table *table, const struct lq_watched_key *key,
                            uint64_t time_ms)
{
    const struct lq_lock *lock = lock_of(table, key);
    if (lock != NULL && lock->is_shared) {
        const struct lq_tree_node *first = lq_tree_after(&lock->shared->ends, time_ms).first;
        return first == NULL ? LQ_NEVER : first->key;
    }
    return lock != NULL && lock->grant.lease.end_ms > time_ms ? lock->grant.lease.end_ms : LQ_NEVER;
}

uint64_t lq_table_watched_deadline(const struct lq_table *table)
{
    return table->watched == NULL ? LQ_NEVER : lq_heap_first_ms(&table->watched->expiries);
}

bool lq_table_watched_due(struct lq_table *table, uint64_t time_ms, struct lq_command *ret_expire)
{
    struct lq_watched_keys *set = table->watched;
    struct lq_watched_key *key;
    LQ_CHECK(lq_table_watched_deadline(table) <= time_ms);
    key = LQ_CONTAINER(lq_heap_first(&set->expiries), struct lq_watched_key, by_expiry);
    clear_expiry(set, key);
    expire_by(set, key, next_end_ms(table, key, time_ms));
    return lq_table_key_due(table, key->bytes, key->len, time_ms, ret_expire);
}

/* ---- Adding and removing keys. */

static struct lq_watched_key *find(const struct lq_watched_keys *set, const uint8_t *bytes,
                                   size_t len, uint64_t hash)
{
    struct lq_map_node *node = lq_map_chain(&set->by_key, hash);
    for (; node != NULL; node = node->next) {
        struct lq_watched_key *key = LQ_CONTAINER(node, struct lq_watched_key, by_key);
        if (key->hash == hash && key->len == len && memcmp(key->bytes, bytes, len) == 0) {
            return key;
        }
    }
    return NULL;
}

static struct lq_watched_key *add(struct lq_table *table, const uint8_t *bytes, uint16_t len,
                                  uint64_t hash)
{
    struct lq_watched_keys *set = table->watched;
    struct lq_watched_key *key = lq_malloc(sizeof *key + len);
    *key = (struct lq_watched_key){.hash = hash,
                                   .settled_at = set->clock,
                                   .by_expiry.place = LQ_HEAP_OUT,
                                   .expiry_ms = LQ_NEVER,
                                   .len = len};
    memcpy(key->bytes, bytes, len);
    for (int kind = 0; kind < LQ_KEY_CHANGE_KINDS; kind++) {
        lq_list_init(&key->watches[kind]);
    }
    lq_map_insert(&set->by_key, &key->by_key, hash);
    lq_list_append(&set->quiet, &key->in_set);
    if (table->is_in_memory) {
        expire_by(set, key, next_end_ms(table, key, table->time_ms));
    }
    return key;
}

struct lq_watched_key *lq_watched_key_hold(struct lq_table *table, const uint8_t *key,
                                           uint16_t key_len)
{
    uint64_t hash = lq_key_hash(table, key, key_len);
    struct lq_watched_key *found = find(table->watched, key, key_len, hash);
    if (found == NULL) {
        found = add(table, key, key_len, hash);
    }
    found->n_references++;
    return found;
}

void lq_watched_key_drop(struct lq_watched_keys *set, struct lq_watched_key *key)
{
    LQ_CHECK(key->n_references > 0);
    if (--key->n_references == 0) {
        clear_expiry(set, key);
        lq_list_remove(&key->in_set);
        lq_map_remove(&set->by_key, &key->by_key);
        lq_free(key);
    }
}

/* ---- The list of changed keys. */

static void move_to(struct lq_list *list, struct lq_watched_key *key)
{
    lq_list_remove(&key->in_set);
    lq_list_append(list, &key->in_set);
}

struct lq_watched_key *lq_watched_keys_next(struct lq_watched_keys *set)
{
    struct lq_watched_key *key;
    if (lq_list_is_empty(&set->changed)) {
        return NULL;
    }
    key = LQ_CONTAINER(set->changed.next, struct lq_watched_key, in_set);
    move_to(&set->changed, key);
    return key;
}

void lq_watched_keys_settle(struct lq_watched_keys *set, struct lq_watched_key *key)
{
    key->settled_at = set->clock;
    move_to(&set->quiet, key);
}

/* ---- Hooks of the table. */

static struct lq_watched_key *key_of(const struct lq_apply *apply, const struct lq_lock *lock)
{
    const struct lq_table *table = apply->table;
    /* A command without a key, such as CANCEL, can grant a lock too. */
    return find(table->watched, lock->key, lock->key_len,
                apply->command->key_len > 0 ? apply->key_hash
                                            : lq_key_hash(table, lock->key, lock->key_len));
}

/* Returns true if the holder of `grant` is losing time that it counts on, and cannot know that. */
static bool is_imposed(const struct lq_apply *apply, const struct lq_grant *grant,
                       enum lq_grant_step step)
{
    uint8_t type = apply->command->type;
    return step == LQ_GRANT_SHORTENED || type == LQ_COMMAND_FORCE_RELEASE ||
           (step == LQ_GRANT_ENDS && type == LQ_COMMAND_RELEASE &&
            lq_grant_is_foreign(apply, grant));
}

static void record_change(const struct lq_apply *apply, struct lq_watched_key *key,
                          enum lq_key_change_kind kind)
{
    struct lq_watched_keys *set = apply->table->watched;
    /* A key that is already in `changed` keeps its place, or a hot key would never get its turn. */
    if (lq_watched_key_changed_at(set, key, LQ_KEY_CHANGE_ANY) <= key->settled_at) {
        move_to(&set->changed, key);
    }
    key->changed_at[LQ_KEY_CHANGE_ANY] = ++set->clock;
    key->changed_at[kind] = set->clock;
}

void lq_watched_keys_on_grant(const struct lq_apply *apply, const struct lq_grant *grant,
                              enum lq_grant_step step)
{
    struct lq_watched_key *key;
    bool needs_expiry = apply->table->is_in_memory && step != LQ_GRANT_ENDS;
    if (step == LQ_GRANT_RENEWED && !needs_expiry) {
        return;
    }
    key = key_of(apply, lq_grant_lock(grant));
    if (key == NULL) {
        return;
    }
    if (needs_expiry) {
        expire_by(apply->table->watched, key, grant->lease.end_ms);
    }
    if (step != LQ_GRANT_RENEWED) {
        record_change(apply, key,
                      is_imposed(apply, grant, step) ? LQ_KEY_CHANGE_FORCED : LQ_KEY_CHANGE_ANY);
    }
}
