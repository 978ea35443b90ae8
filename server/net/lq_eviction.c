#include "lq_eviction.h"

#include "lq_check.h"
#include "lq_mem.h"

#include <string.h>
#include <xxhash.h>

/* A source's heap key has the inverted member count in its high bits, and the sequence number of its
 * oldest member in this many low bits. */
#define SEQUENCE_BITS 40
#define COUNT_MAX     ((UINT64_C(1) << (64 - SEQUENCE_BITS)) - 1)

/* The grace period reaches its minimum after the whole set was evicted about this many times. */
#define ROUNDS 4

/* Limits a source's credit, so that past authentications do not shelter a long flood. */
#define CREDIT_MAX 4096

/* The members from one address. A source exists only while it has members. */
struct lq_eviction_source {
    struct lq_map_node in_sources;
    struct lq_heap_node by_size;
    struct lq_list in_round_robin;
    struct lq_list members; /* oldest first */
    uint64_t count;
    uint64_t hash;
    uint64_t credit;  /* the number of evictions for which the full grace period still applies */
    bool took_newest; /* in the latest lq_eviction_take_next */
    char address[];
};

static uint64_t hash_of(const struct lq_map_node *node, const void *context)
{
    (void)context;
    return LQ_CONTAINER(node, struct lq_eviction_source, in_sources)->hash;
}

static struct lq_evictable *member_of(const struct lq_list *link)
{
    return LQ_CONTAINER(link, struct lq_evictable, in_source);
}

void lq_eviction_init(struct lq_eviction_set *set, uint64_t grace_max_ms, uint64_t seed)
{
    LQ_CHECK(grace_max_ms >= LQ_EVICTION_GRACE_MIN_MS);
    *set = (struct lq_eviction_set){.seed = seed, .grace_max_ms = grace_max_ms};
    lq_map_init(&set->sources, hash_of, NULL);
    lq_heap_init(&set->by_size);
    lq_list_init(&set->round_robin);
}

void lq_eviction_done(struct lq_eviction_set *set)
{
    struct lq_list *link;
    while ((link = lq_list_take(&set->round_robin)) != NULL) {
        lq_free(LQ_CONTAINER(link, struct lq_eviction_source, in_round_robin));
    }
    lq_map_done(&set->sources);
    lq_heap_done(&set->by_size);
}

/* ---- Adding and removing members. */

static struct lq_eviction_source *find_source(const struct lq_eviction_set *set,
                                              const char *address)
{
    uint64_t hash = XXH3_64bits_withSeed(address, strlen(address), set->seed);
    for (struct lq_map_node *at = lq_map_chain(&set->sources, hash); at != NULL; at = at->next) {
        struct lq_eviction_source *source = LQ_CONTAINER(at, struct lq_eviction_source, in_sources);
        if (strcmp(source->address, address) == 0) {
            return source;
        }
    }
    return NULL;
}

/* Returns the source for `address`, and creates it if necessary. */
static struct lq_eviction_source *get_source(struct lq_eviction_set *set, const char *address)
{
    size_t len = strlen(address);
    struct lq_eviction_source *source = find_source(set, address);
    if (source != NULL) {
        return source;
    }
    source = lq_calloc(1, sizeof *source + len + 1);
    memcpy(source->address, address, len + 1);
    source->hash = XXH3_64bits_withSeed(address, len, set->seed);
    source->by_size.place = LQ_HEAP_OUT;
    lq_list_init(&source->members);
    lq_list_append(&set->round_robin, &source->in_round_robin);
    lq_map_insert(&set->sources, &source->in_sources, source->hash);
    lq_heap_insert(&set->by_size, &source->by_size, LQ_NEVER - 1);
    return source;
}

static void reorder(struct lq_eviction_set *set, struct lq_eviction_source *source)
{
    uint64_t rank = COUNT_MAX - lq_earlier(source->count, COUNT_MAX);
    uint64_t oldest = member_of(source->members.next)->sequence % (UINT64_C(1) << SEQUENCE_BITS);
    lq_heap_move(&set->by_size, &source->by_size, rank << SEQUENCE_BITS | oldest);
}

void lq_eviction_add(struct lq_eviction_set *set, struct lq_evictable *member, const char *address,
                     uint64_t since_ms)
{
    LQ_CHECK(!lq_eviction_is_member(member));
    member->source = get_source(set, address);
    member->source->count++;
    set->count++;
    lq_list_init(&member->in_source);
    lq_eviction_restart(set, member, since_ms);
}

void lq_eviction_restart(struct lq_eviction_set *set, struct lq_evictable *member,
                         uint64_t since_ms)
{
    member->since_ms = since_ms;
    member->sequence = ++set->last_sequence;
    lq_list_remove(&member->in_source);
    lq_list_append(&member->source->members, &member->in_source);
    reorder(set, member->source);
}

void lq_eviction_remove(struct lq_eviction_set *set, struct lq_evictable *member)
{
    struct lq_eviction_source *source = member->source;
    if (source == NULL) {
        return;
    }
    member->source = NULL;
    lq_list_remove(&member->in_source);
    set->count--;
    if (--source->count > 0) {
        reorder(set, source);
        return;
    }
    lq_heap_remove(&set->by_size, &source->by_size);
    lq_map_remove(&set->sources, &source->in_sources);
    lq_list_remove(&source->in_round_robin);
    lq_free(source);
}

void lq_eviction_authenticated(struct lq_eviction_set *set, struct lq_evictable *member)
{
    if (lq_eviction_is_member(member)) {
        member->source->credit =
            lq_earlier(member->source->credit + LQ_EVICTION_CREDIT, CREDIT_MAX);
        lq_eviction_remove(set, member);
    }
}

/* ---- Choosing members. */

struct lq_evictable *lq_eviction_victim(const struct lq_eviction_set *set)
{
    const struct lq_heap_node *first = lq_heap_first(&set->by_size);
    return first == NULL
               ? NULL
               : member_of(LQ_CONTAINER(first, struct lq_eviction_source, by_size)->members.next);
}

static uint64_t grace_ms(const struct lq_eviction_set *set, uint64_t now_ms)
{
    return lq_eviction_is_flooded(set, now_ms) ? set->grace_ms : set->grace_max_ms;
}

uint64_t lq_eviction_grace_end_ms(const struct lq_eviction_set *set,
                                  const struct lq_evictable *member, uint64_t now_ms)
{
    return member->since_ms +
           (member->source->credit > 0 ? set->grace_max_ms : grace_ms(set, now_ms));
}

uint64_t lq_eviction_due_ms(const struct lq_eviction_set *set, uint64_t now_ms)
{
    const struct lq_evictable *victim = lq_eviction_victim(set);
    return victim == NULL ? LQ_NEVER : lq_eviction_grace_end_ms(set, victim, now_ms);
}

void lq_eviction_evict(struct lq_eviction_set *set, struct lq_evictable *member, uint64_t now_ms)
{
    uint64_t step_ms;
    LQ_CHECK(lq_eviction_is_member(member));
    step_ms = 1 + set->grace_max_ms / (ROUNDS * set->count);
    set->grace_ms = lq_later(grace_ms(set, now_ms), LQ_EVICTION_GRACE_MIN_MS + step_ms) - step_ms;
    member->source->credit -= member->source->credit > 0;
    set->flood_until_ms = now_ms + LQ_EVICTION_MEMORY_MS;
    lq_eviction_remove(set, member);
}

const char *lq_eviction_address(const struct lq_evictable *member)
{
    return member->source->address;
}

uint64_t lq_eviction_hash(const struct lq_evictable *member)
{
    return member->source->hash;
}

struct lq_evictable *lq_eviction_nth(const struct lq_eviction_set *set, const char *address,
                                     size_t n)
{
    const struct lq_eviction_source *source = find_source(set, address);
    const struct lq_list *link;
    if (source == NULL || source->count <= n) {
        return NULL;
    }
    for (link = source->members.next; n > 0; n--) {
        link = link->next;
    }
    return member_of(link);
}

/* ---- The fair queue. */

static struct lq_eviction_source *next_source(const struct lq_eviction_set *set)
{
    LQ_CHECK(set->count > 0);
    return LQ_CONTAINER(set->round_robin.next, struct lq_eviction_source, in_round_robin);
}

struct lq_evictable *lq_eviction_peek_next(const struct lq_eviction_set *set)
{
    return member_of(next_source(set)->members.next);
}

void lq_eviction_skip_next(struct lq_eviction_set *set)
{
    struct lq_list *link = &next_source(set)->in_round_robin;
    lq_list_remove(link);
    lq_list_append(&set->round_robin, link);
}

void lq_eviction_make_next(struct lq_eviction_set *set, const struct lq_evictable *member)
{
    struct lq_list *link = &member->source->in_round_robin;
    lq_list_remove(link);
    lq_list_append(set->round_robin.next, link); /* inserts it before the first source */
}

struct lq_evictable *lq_eviction_take_next(struct lq_eviction_set *set, enum lq_queue_end end)
{
    struct lq_eviction_source *source;
    struct lq_evictable *member;
    if (set->count == 0) {
        return NULL;
    }
    source = next_source(set);
    lq_eviction_skip_next(set);
    source->took_newest =
        end == LQ_QUEUE_NEWEST || (end == LQ_QUEUE_BOTH_ENDS && !source->took_newest);
    member = member_of(source->took_newest ? source->members.prev : source->members.next);
    lq_eviction_remove(set, member);
    return member;
}
