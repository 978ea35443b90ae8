/* Writes and reads the claims, arrival numbers and records of a snapshot, in the format that
 * lq_snapshot.h describes. */
#include "lq_check.h"
#include "lq_claims.h"
#include "lq_snapshot_impl.h"

/* Upper bound on arrival numbers. No real table comes close, and a waiter's position cannot overflow. */
#define ARRIVAL_MAX (UINT64_C(1) << 62)

/* ---- Records. There are few enough to copy them all when the snapshot starts. */

void lq_snapshot_encode_records(const struct lq_table *table, struct lq_buffer *out)
{
    const struct lq_claim_records *records = &table->records;
    const struct lq_claim_record *record = NULL;
    struct lq_writer writer =
        lq_snapshot_writer(out, LQ_SNAPSHOT_CLAIMS + records->by_claim.count * LQ_SNAPSHOT_RECORD);
    lq_write_u64(&writer, table->last_arrival);
    lq_write_u32(&writer, (uint32_t)records->by_claim.count);
    while ((record = lq_claim_records_next(records, record)) != NULL) {
        lq_claim_write(&writer, &record->claim);
        lq_write_u64(&writer, record->key_digest);
        lq_write_u64(&writer, record->identity_digest);
        lq_write_u64(&writer, record->arrival);
        lq_write_u64(&writer, record->made_ms);
    }
    LQ_CHECK(!writer.failed && writer.left == 0);
}

bool lq_snapshot_read_records(struct lq_table *table, struct lq_reader *reader)
{
    struct lq_claim_record record = {0};
    uint32_t n_records;
    table->last_arrival = lq_read_u64(reader);
    n_records = lq_read_u32(reader);
    if (table->last_arrival > ARRIVAL_MAX || n_records > LQ_RECORDS_MAX) {
        return false;
    }
    for (uint32_t i = 0; i < n_records; i++) {
        uint64_t previous_ms = record.made_ms;
        lq_claim_read(reader, &record.claim);
        record.key_digest = lq_read_u64(reader);
        record.identity_digest = lq_read_u64(reader);
        record.arrival = lq_read_u64(reader);
        record.made_ms = record.arrived_ms = lq_read_u64(reader);
        if (reader->failed || !lq_claim_is_valid(&record.claim) ||
            record.arrival > table->last_arrival || record.made_ms < previous_ms ||
            record.made_ms > table->time_ms) {
            return false;
        }
        lq_claim_records_put(&table->records, &record);
    }
    /* A duplicate, or a record beyond its identity's bound, would have replaced another. */
    return !reader->failed && table->records.by_claim.count == n_records;
}

/* ---- Holders and waiters. */

bool lq_snapshot_read_marker(const struct lq_table *table, struct lq_reader *reader, uint8_t marker)
{
    struct lq_reader after = *reader;
    if (table->level < LQ_LEVEL_CLAIMS || lq_read_u8(&after) != marker) {
        return false;
    }
    *reader = after;
    return true;
}

void lq_snapshot_encode_holder_claim(const struct lq_grant *grant, struct lq_buffer *out)
{
    if (lq_claim_is_set(&grant->claim)) {
        struct lq_writer writer = lq_snapshot_writer(out, LQ_SNAPSHOT_HOLDER_CLAIM);
        lq_write_u8(&writer, LQ_SNAPSHOT_CLAIM_MARKER);
        lq_claim_write(&writer, &grant->claim);
        lq_write_u8(&writer, grant->is_immune ? 1 : 0);
        LQ_CHECK(!writer.failed && writer.left == 0);
    }
}

bool lq_snapshot_read_holder_claim(const struct lq_table *table, struct lq_reader *reader,
                                   struct lq_grant *grant)
{
    uint8_t is_immune;
    if (!lq_snapshot_read_marker(table, reader, LQ_SNAPSHOT_CLAIM_MARKER)) {
        return true;
    }
    lq_claim_read(reader, &grant->claim);
    is_immune = lq_read_u8(reader);
    grant->is_immune = is_immune == 1;
    return lq_claim_is_valid(&grant->claim) && is_immune <= 1;
}

void lq_snapshot_encode_waiter_claim(const struct lq_waiter *waiter, struct lq_buffer *out)
{
    if (waiter->arrival != 0) {
        struct lq_writer writer = lq_snapshot_writer(out, LQ_SNAPSHOT_WAITER_CLAIM);
        lq_write_u8(&writer, LQ_SNAPSHOT_CLAIM_MARKER);
        lq_claim_write(&writer, &waiter->claim);
        lq_write_u64(&writer, waiter->arrival);
        LQ_CHECK(!writer.failed && writer.left == 0);
    }
}

static uint64_t last_arrival_of(const struct lq_lock *lock)
{
    return lock->queue == NULL
               ? 0
               : LQ_CONTAINER(lock->queue->waiters.prev, const struct lq_waiter, in_queue)->arrival;
}

bool lq_snapshot_read_waiter_claim(const struct lq_table *table, struct lq_reader *reader,
                                   struct lq_waiter *waiter)
{
    const struct lq_claim *claim = &waiter->claim;
    uint64_t previous = last_arrival_of(waiter->lock);
    if (!lq_snapshot_read_marker(table, reader, LQ_SNAPSHOT_CLAIM_MARKER)) {
        return previous == 0;
    }
    lq_claim_read(reader, &waiter->claim);
    waiter->arrival = lq_read_u64(reader);
    return (lq_claim_is_valid(claim) || memcmp(claim, &(struct lq_claim){0}, sizeof *claim) == 0) &&
           waiter->arrival > previous && waiter->arrival <= table->last_arrival &&
           !lq_claims_is_in_use(table, waiter->lock, claim);
}
