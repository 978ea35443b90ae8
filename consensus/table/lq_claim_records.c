#include "lq_claim_records.h"

#include "lq_hash.h"
#include "lq_mem.h"
#include "lq_table_impl.h"

/* Expired records that one command frees. Commands thus free them faster than they add them. */
#define PRUNE_MAX 4

/* The records of one identity. It exists only while there are any. */
struct identity {
    struct lq_map_node by_digest;
    struct lq_list by_age;
    uint64_t digest;
    uint32_t count;
};

struct stored {
    struct lq_map_node by_claim;
    struct lq_list in_all, in_identity;
    struct identity *identity;
    struct lq_claim_record record;
};

uint64_t lq_claim_hash(const uint8_t secret[16], const struct lq_claim *claim, uint64_t key_id)
{
    uint8_t bytes[LQ_CLAIM_ID_LEN + sizeof key_id];
    memcpy(bytes, claim->id, LQ_CLAIM_ID_LEN);
    memcpy(bytes + LQ_CLAIM_ID_LEN, &key_id, sizeof key_id);
    return lq_hash_keyed(bytes, sizeof bytes, secret);
}

static uint64_t hash_stored(const struct lq_map_node *node, const void *secret)
{
    const struct lq_claim_record *record =
        &LQ_CONTAINER(node, const struct stored, by_claim)->record;
    return lq_claim_hash(secret, &record->claim, record->key_digest);
}

static uint64_t hash_identity(const struct lq_map_node *node, const void *secret)
{
    return lq_hash_keyed(&LQ_CONTAINER(node, const struct identity, by_digest)->digest,
                         sizeof(uint64_t), secret);
}

void lq_claim_records_init(struct lq_claim_records *records, const uint8_t secret[16])
{
    *records = (struct lq_claim_records){.secret = secret};
    lq_map_init(&records->by_claim, hash_stored, secret);
    lq_map_init(&records->identities, hash_identity, secret);
    lq_list_init(&records->by_age);
}

static void free_stored(struct lq_map_node *node, void *argument)
{
    (void)argument;
    lq_free(LQ_CONTAINER(node, struct stored, by_claim));
}

static void free_identity(struct lq_map_node *node, void *argument)
{
    (void)argument;
    lq_free(LQ_CONTAINER(node, struct identity, by_digest));
}

void lq_claim_records_done(struct lq_claim_records *records)
{
    lq_map_each(&records->by_claim, free_stored, NULL);
    lq_map_each(&records->identities, free_identity, NULL);
    lq_map_done(&records->by_claim);
    lq_map_done(&records->identities);
}

/* ---- Lookups. */

static struct stored *find_stored(const struct lq_claim_records *records,
                                  const struct lq_claim *claim, uint64_t key_digest)
{
    struct lq_map_node *node =
        lq_map_chain(&records->by_claim, lq_claim_hash(records->secret, claim, key_digest));
    for (; node != NULL; node = node->next) {
        struct stored *stored = LQ_CONTAINER(node, struct stored, by_claim);
        if (stored->record.key_digest == key_digest &&
            lq_claim_matches(&stored->record.claim, claim)) {
            return stored;
        }
    }
    return NULL;
}

static struct identity *find_identity(const struct lq_claim_records *records, uint64_t digest)
{
    struct lq_map_node *node =
        lq_map_chain(&records->identities, lq_hash_keyed(&digest, sizeof digest, records->secret));
    for (; node != NULL; node = node->next) {
        struct identity *identity = LQ_CONTAINER(node, struct identity, by_digest);
        if (identity->digest == digest) {
            return identity;
        }
    }
    return NULL;
}

static struct stored *oldest_of(const struct lq_claim_records *records)
{
    return LQ_CONTAINER(records->by_age.next, struct stored, in_all);
}

static bool has_expired(const struct stored *stored, uint64_t now_ms)
{
    return stored->record.made_ms + LQ_RECORD_MS <= now_ms;
}

const struct lq_claim_record *lq_claim_records_find(const struct lq_claim_records *records,
                                                    const struct lq_claim *claim,
                                                    uint64_t key_digest, uint64_t now_ms)
{
    const struct stored *stored = find_stored(records, claim, key_digest);
    return stored == NULL || has_expired(stored, now_ms) ? NULL : &stored->record;
}

const struct lq_claim_record *lq_claim_records_next(const struct lq_claim_records *records,
                                                    const struct lq_claim_record *after)
{
    const struct lq_list *next =
        after == NULL ? records->by_age.next
                      : LQ_CONTAINER(after, const struct stored, record)->in_all.next;
    return next == &records->by_age ? NULL
                                    : &LQ_CONTAINER(next, const struct stored, in_all)->record;
}

/* ---- Changes. */

static void remove_stored(struct lq_claim_records *records, struct stored *stored)
{
    struct identity *identity = stored->identity;
    records->digest -= lq_digest_record(&stored->record);
    lq_map_remove(&records->by_claim, &stored->by_claim);
    lq_list_remove(&stored->in_all);
    lq_list_remove(&stored->in_identity);
    lq_free(stored);
    if (--identity->count == 0) {
        lq_map_remove(&records->identities, &identity->by_digest);
        lq_free(identity);
    }
}

static struct identity *add_identity(struct lq_claim_records *records, uint64_t digest)
{
    struct identity *identity = lq_malloc(sizeof *identity);
    *identity = (struct identity){.digest = digest};
    lq_list_init(&identity->by_age);
    lq_map_insert(&records->identities, &identity->by_digest,
                  hash_identity(&identity->by_digest, records->secret));
    return identity;
}

static void make_room(struct lq_claim_records *records, const struct lq_claim_record *record)
{
    struct stored *same = find_stored(records, &record->claim, record->key_digest);
    const struct identity *identity;
    if (same != NULL) {
        remove_stored(records, same);
    }
    identity = find_identity(records, record->identity_digest);
    if (identity != NULL && identity->count == LQ_RECORDS_PER_IDENTITY_MAX) {
        remove_stored(records, LQ_CONTAINER(identity->by_age.next, struct stored, in_identity));
    } else if (records->by_claim.count == LQ_RECORDS_MAX) {
        remove_stored(records, oldest_of(records));
    }
}

void lq_claim_records_put(struct lq_claim_records *records, const struct lq_claim_record *record)
{
    struct stored *stored = lq_malloc(sizeof *stored);
    struct identity *identity;
    *stored = (struct stored){.record = *record};
    make_room(records, record);
    identity = find_identity(records, record->identity_digest);
    stored->identity = identity != NULL ? identity : add_identity(records, record->identity_digest);
    stored->identity->count++;
    lq_list_append(&stored->identity->by_age, &stored->in_identity);
    lq_list_append(&records->by_age, &stored->in_all);
    lq_map_insert(&records->by_claim, &stored->by_claim,
                  hash_stored(&stored->by_claim, records->secret));
    records->digest += lq_digest_record(record);
}

void lq_claim_records_prune(struct lq_claim_records *records, uint64_t now_ms)
{
    for (int i = 0;
         i < PRUNE_MAX && records->by_claim.count > 0 && has_expired(oldest_of(records), now_ms);
         i++) {
        remove_stored(records, oldest_of(records));
    }
}
