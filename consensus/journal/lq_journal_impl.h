/* The on-disk layout of the journal (the write-ahead log). This header is private to lq_journal_*.c
 * and to the tests that forge segments.
 *
 *   segment  header sector | sector-aligned batches | zeros | seal sector
 *   batch    sectors of 508 bytes of body and a stamp u32; the rest of the last body is zero
 *   body     checksum u64 | magic u32 | len u32 | seq u64 | head check u32 | `len` bytes of records
 *   record   ENTRY 1 u8 | type u8 | len u32 | index u64 | term u64 | check u64 | bytes
 *            TERM  2 u8 | term u64 | vote u64
 *            BOOT  3 u8 | boot u64
 *            MARK  4 u8, RESTART 5 u8 | index u64 | term u64
 *
 * Integers are big-endian. The checksum covers everything after it, up to the end of the batch's
 * last sector, including the stamps. The head check covers the fields between the checksum and
 * itself. The checksum, the head check and the stamps are seeded with the segment's salt. */
#ifndef LQ_JOURNAL_IMPL_H
#define LQ_JOURNAL_IMPL_H

#include "lq_cursor.h"
#include "lq_journal.h"

#define LQ_SECTOR_STAMP 4
#define LQ_SECTOR_BODY  (LQ_SECTOR - LQ_SECTOR_STAMP)
#define LQ_BATCH_HEAD   28 /* size of the batch header, which starts a batch's first sector */
#define LQ_RECORD_HEAD  30 /* size of the largest record header (an ENTRY without its payload) */

/* Upper bound on indexes, terms and similar counters, so that incrementing them cannot overflow. */
#define LQ_JOURNAL_NUMBER_MAX (UINT64_C(1) << 62)

/* ---- lq_journal_sector.c: sectors, checksums, headers and seals. */

/* Returns true if all `len` bytes are zero. `len` must be at least 1. */
bool lq_journal_is_zero(const uint8_t *bytes, size_t len);

/* Returns the on-disk size of a batch whose header and records total `body` bytes. */
static inline uint64_t lq_batch_bytes(uint64_t body)
{
    return (body + LQ_SECTOR_BODY - 1) / LQ_SECTOR_BODY * LQ_SECTOR;
}

/* Returns the file offset at which the space for batches ends. Only the seal (trailer) sector
 * follows. */
static inline uint64_t lq_segment_data_end(uint64_t segment_bytes)
{
    return segment_bytes - LQ_SECTOR;
}

/* Returns the maximum size of a batch's header and records in a segment of `segment_bytes`. */
static inline size_t lq_batch_body_max(uint64_t segment_bytes)
{
    return (size_t)((segment_bytes - 2 * LQ_SECTOR) / LQ_SECTOR * LQ_SECTOR_BODY);
}

/* Returns the stamp that marks a sector as sector `place` (counted from 0) of batch `seq`. At least
 * two bits are always set, so a single bit flip cannot make a written sector look unwritten, or the
 * reverse. */
uint32_t lq_batch_stamp(uint64_t salt, uint64_t seq, uint64_t place);
uint32_t lq_batch_stamp_read(const uint8_t *sector);

struct lq_batch_head {
    uint64_t checksum;
    uint32_t len; /* total size of the records */
    uint64_t seq;
};

/* Completes a batch whose sectors already hold `len` bytes of records after the space for the batch
 * header. Zeroes the rest of the last sector, and writes each sector's stamp, the header and the
 * checksum. */
void lq_batch_complete(uint8_t *sectors, size_t len, uint64_t salt, uint64_t seq);

/* Decodes the batch header in a batch's first sector. Returns false if its magic number or its own
 * checksum is wrong. A `salt` of 0 means that it is unknown, and skips the checksum. */
bool lq_batch_head_read(const uint8_t *sector, uint64_t salt, struct lq_batch_head *ret_head);

/* Copies a batch with `len` bytes of records into `body`, without the stamps, and returns a reader of
 * the records. `body` needs LQ_SECTOR_BODY bytes per sector. */
struct lq_reader lq_batch_gather(const uint8_t *sectors, size_t len, uint8_t *body);

/* Computes the batch header's own checksum, which covers the magic number, the length and the
 * sequence number. */
uint32_t lq_batch_head_check(const uint8_t *sector, uint64_t salt);

/* Computes the checksum of a batch whose on-disk size is `bytes`. */
uint64_t lq_batch_checksum(const uint8_t *sectors, size_t bytes, uint64_t salt);

/* Stores the checksum of a header or seal sector in the sector's last bytes. */
void lq_journal_sum_sector(uint8_t *sector);

void lq_journal_header_write(const struct lq_journal_header *header, uint8_t ret_sector[LQ_SECTOR]);

/* Decodes and validates a header sector in isolation. Returns LQ_JOURNAL_OK or the fault. */
enum lq_journal_fault lq_journal_header_read(const uint8_t *sector,
                                             struct lq_journal_header *ret_header);

/* The seal, which is written to a segment's last sector once the next segment exists. */
struct lq_journal_seal {
    uint64_t number, salt; /* number and salt of the sealed segment */
    uint64_t end, seq;     /* end offset and sequence number of the segment's last batch */
    uint64_t successor_salt;
};

void lq_journal_seal_write(const struct lq_journal_seal *seal, uint8_t ret_sector[LQ_SECTOR]);

/* Decodes a seal sector. Returns false if the sector is not a valid seal. */
bool lq_journal_seal_read(const uint8_t *sector, struct lq_journal_seal *ret_seal);

/* ---- lq_journal_record.c. */

/* Encodes a record, except for the payload of an ENTRY. Returns the number of bytes written. */
size_t lq_journal_record_write(const struct lq_journal_record *record,
                               uint8_t ret_head[LQ_RECORD_HEAD]);

/* Decodes the next record, whose payload points into the reader's input. Returns LQ_JOURNAL_OK,
 * LQ_JOURNAL_BAD_RECORD or LQ_JOURNAL_BAD_ENTRY_CHECKSUM. */
enum lq_journal_fault lq_journal_record_read(struct lq_reader *reader,
                                             struct lq_journal_record *ret_record);

/* ---- lq_journal_state.c. */

void lq_journal_state_init(struct lq_journal_state *state);
void lq_journal_state_done(struct lq_journal_state *state);

/* Sets up a newly initialized `state` from `tail`, a segment header's summary of the earlier
 * segments. The log starts out empty and continues after `tail->last`. */
void lq_journal_state_begin(struct lq_journal_state *state, const struct lq_journal_tail *tail);

/* Returns true if the state from a segment header is internally consistent. */
bool lq_journal_tail_is_valid(const struct lq_journal_tail *tail);
bool lq_journal_tail_equals(const struct lq_journal_tail *a, const struct lq_journal_tail *b);

/* Applies a record to the state. Returns LQ_JOURNAL_OK, or leaves the state unchanged and returns
 * the fault if the record is inconsistent with the earlier records. */
enum lq_journal_fault lq_journal_state_fold(struct lq_journal_state *state,
                                            const struct lq_journal_record *record);

void lq_journal_ends_init(struct lq_journal_ends *ends, uint64_t oldest);
void lq_journal_ends_done(struct lq_journal_ends *ends);
void lq_journal_ends_add(struct lq_journal_ends *ends, uint64_t last_index);
void lq_journal_ends_drop_oldest(struct lq_journal_ends *ends);

#endif
