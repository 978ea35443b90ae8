/* The records of claims. A record remembers the latest attempt of a claim, and possibly its position
 * in a queue, after the attempt itself has left the table (lq_claims.h).
 *
 * Losing a record costs progress, never safety, so the store drops its oldest records to stay within
 * its bounds. These bounds are part of the state machine. An expired record is ignored at once and
 * freed by later commands; when that happens changes no outcome. */
#ifndef LQ_CLAIM_RECORDS_H
#define LQ_CLAIM_RECORDS_H

#include "lq_claim.h"
#include "lq_list.h"
#include "lq_map.h"

/* How long a record lasts: enough for a node to restart, or for a frozen node to resume and submit
 * the attempts in its socket buffers. */
#define LQ_RECORD_MS 300000

/* Maximum number of records, which then take about 10 MB. One identity gets a quarter of them, so
 * that a faulty client cannot displace all others. */
#define LQ_RECORDS_MAX              65536
#define LQ_RECORDS_PER_IDENTITY_MAX 16384

/* Keys and identities are stored as their lq_digest_bytes, which gives records a fixed size. */
struct lq_claim_record {
    struct lq_claim claim; /* with the latest attempt */
    uint64_t key_digest;
    uint64_t identity_digest;
    uint64_t arrival;    /* the arrival number that the next attempt inherits, or 0 */
    uint64_t arrived_ms; /* goes with `arrival`; not replicated, as in struct lq_waiter */
    uint64_t made_ms;
};

struct lq_claim_records {
    const uint8_t *secret; /* keys the hash maps; not owned */
    struct lq_map by_claim;
    struct lq_map identities;
    struct lq_list by_age;
    uint64_t digest; /* the sum of lq_digest_record over all records */
};

void lq_claim_records_init(struct lq_claim_records *records, const uint8_t secret[16]);
void lq_claim_records_done(struct lq_claim_records *records);

/* Returns the record of a claim, or NULL if there is none or it has expired at `now_ms`. The result
 * is valid until the store next changes. */
const struct lq_claim_record *lq_claim_records_find(const struct lq_claim_records *records,
                                                    const struct lq_claim *claim,
                                                    uint64_t key_digest, uint64_t now_ms);

/* Stores a copy of `record` as the newest. It replaces any record of the same claim. Then, at a bound,
 * it replaces its identity's oldest record, or else the oldest of all. */
void lq_claim_records_put(struct lq_claim_records *records, const struct lq_claim_record *record);

/* Frees a few of the records that have expired at `now_ms`. */
void lq_claim_records_prune(struct lq_claim_records *records, uint64_t now_ms);

/* Iterates from the oldest record to the newest. Pass NULL to get the first. */
const struct lq_claim_record *lq_claim_records_next(const struct lq_claim_records *records,
                                                    const struct lq_claim_record *after);

/* Hashes a claim's id together with a number that stands for its key. Clients choose claims, so the
 * hash is keyed with `secret`. */
uint64_t lq_claim_hash(const uint8_t secret[16], const struct lq_claim *claim, uint64_t key_id);

#endif
