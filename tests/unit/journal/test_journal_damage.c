/* Tests of damaged journals: the scan distinguishes a torn last batch from corruption, and detects
 * corruption anywhere. */
#include "support/journal_rig.h"

#define SEGMENT ((uint64_t)16 * LQ_SECTOR)

/* Builds a journal of three segments, with all kinds of records and batches of one to seven
 * sectors. The last batch takes three sectors and is followed by free space. */
static void build(struct rig *rig, uint64_t stream)
{
    rig_init(rig, SEGMENT, stream);
    rig_put_term(rig, 1, 0);
    rig_put_boot(rig, 1);
    for (uint64_t i = 1; rig->files.n < 3 || rig->journal.segment.end < 6 * (uint64_t)LQ_SECTOR;
         i++) {
        for (uint64_t n = lq_rand_below(&rig->rand, 4); n > 0; n--) {
            rig_append(rig, lq_rand_below(&rig->rand, 700));
        }
        rig_append(rig, 10);
        if (i % 4 == 0) {
            rig_put_term(rig, i, i % 3);
            /* replaces the last entry */
            rig_put_entry(rig, rig->journal.state.tail.last.index, 300);
        }
        if (i == 6) {
            rig_put_mark(rig, 1, 1);
        }
        rig_flush(rig);
    }
    rig_append(rig, 2 * LQ_SECTOR_BODY);
    rig_flush(rig);
    LQ_FAST_ASSERT(rig->files.n == 3);
    expect(&rig->files, LQ_JOURNAL_CLEAN, LQ_JOURNAL_OK);
}

static uint8_t *newest(const struct rig *rig)
{
    return rig->files.bytes[rig->files.n - 1];
}

/* ---- Torn batches. */

/* Simulates a crash in which only some of the last batch's `n` sectors reach the disk, for every
 * possible subset. The journal is clean if the subset is empty or complete, and torn otherwise. */
static void tear_in_all_ways(size_t n, bool is_payload_zero)
{
    static const uint8_t zeros[4096];
    struct lq_journal_write write;
    struct rig rig;
    uint64_t before;
    rig_init(&rig, SEGMENT, n);
    rig_put_term(&rig, 1, 0);
    rig_append(&rig, 700);
    rig_flush(&rig);
    before = rig.journal.segment.seq;
    if (is_payload_zero) {
        rig_put(&rig, entry_of(2, 1, zeros, n * LQ_SECTOR_BODY - 60));
    } else {
        rig_append(&rig, n * LQ_SECTOR_BODY - 60);
    }
    write = rig_finish(&rig);
    LQ_FAST_ASSERT(write.len == n * LQ_SECTOR);
    for (uint32_t subset = 0; subset < UINT32_C(1) << n; subset++) {
        bool is_whole = subset == (UINT32_C(1) << n) - 1;
        struct reading reading;
        memset(newest(&rig) + write.offset, 0, write.len);
        for (size_t i = 0; i < n; i++) {
            if ((subset >> i & 1) != 0) {
                memcpy(newest(&rig) + write.offset + i * LQ_SECTOR, write.bytes + i * LQ_SECTOR,
                       LQ_SECTOR);
            }
        }
        reading_init(&reading, &rig.files);
        LQ_FAST_ASSERT(reading.verdict ==
                       (subset == 0 || is_whole ? LQ_JOURNAL_CLEAN : LQ_JOURNAL_TORN));
        LQ_FAST_ASSERT(reading_equals(&reading, &rig.written, 1, before + is_whole));
        if (reading.verdict == LQ_JOURNAL_TORN) {
            LQ_FAST_ASSERT(reading.finding.fault == LQ_JOURNAL_OK);
            LQ_FAST_ASSERT(reading.finding.number == 1 && reading.finding.seq == before + 1);
            LQ_FAST_ASSERT(reading.finding.offset == write.offset);
        }
        reading_done(&reading);
    }
    rig_done(&rig);
}

LQ_FIXTURE(.timeout_s = 120);

LQ_LOOP_TEST(a_partly_written_last_batch_is_torn, 1, 9)
{
    tear_in_all_ways((size_t)_i, false);
    tear_in_all_ways((size_t)_i, true);
}

/* The header of a torn batch still gives the batch's length. Data in a sector beyond that length is
 * corruption, even if the sector is labeled as belonging to the batch. */
LQ_TEST(data_after_a_torn_batch_is_corruption)
{
    struct lq_writer writer;
    struct rig rig;
    uint64_t end;
    build(&rig, 7);
    end = rig.journal.segment.end;
    memset(newest(&rig) + end - LQ_SECTOR, 0, LQ_SECTOR);
    expect(&rig.files, LQ_JOURNAL_TORN, LQ_JOURNAL_OK);
    writer = lq_writer_of(newest(&rig) + end + LQ_SECTOR_BODY, LQ_SECTOR_STAMP);
    lq_write_u32(&writer, lq_batch_stamp(rig.journal.segment.salt, rig.journal.segment.seq, 3));
    expect(&rig.files, LQ_JOURNAL_CORRUPT, LQ_JOURNAL_STRAY);
    /* Erase the batch header too, so that the batch's length is unknown. The extra sector written
     * above could now be part of the torn batch, so it no longer counts as corruption. */
    memset(newest(&rig) + end - (size_t)3 * LQ_SECTOR, 0, LQ_SECTOR);
    expect(&rig.files, LQ_JOURNAL_TORN, LQ_JOURNAL_OK);
    rig_done(&rig);
}

/* Sector writes are atomic, so a partially written sector is corruption. */
LQ_TEST(a_partial_sector_is_corruption)
{
    struct rig rig;
    uint64_t end, begin;
    build(&rig, 1);
    end = rig.journal.segment.end;
    begin = end - (uint64_t)3 * LQ_SECTOR;
    for (uint64_t cut = begin + 4; cut < end; cut += 4) {
        memset(newest(&rig) + cut, 0, (size_t)(end - cut));
        expect(&rig.files, cut % LQ_SECTOR == 0 ? LQ_JOURNAL_TORN : LQ_JOURNAL_CORRUPT,
               cut % LQ_SECTOR == 0          ? LQ_JOURNAL_OK
               : cut < begin + LQ_BATCH_HEAD ? LQ_JOURNAL_BATCH_HEAD
                                             : LQ_JOURNAL_STAMP);
        memcpy(newest(&rig) + begin, rig.journal.in_flight.sectors, (size_t)3 * LQ_SECTOR);
    }
    expect(&rig.files, LQ_JOURNAL_CLEAN, LQ_JOURNAL_OK);
    rig_done(&rig);
}

/* ---- Corruption. */

/* Flips one random bit of each byte of the journal in turn, including its unused space. If the
 * environment variable LQ_OPS is 100000 or more, tries all eight bits of each byte. */
LQ_TEST(every_flipped_bit_is_found)
{
    uint64_t tries = lq_test_number("LQ_OPS", 1) < 100000 ? 1 : 8;
    struct rig rig;
    build(&rig, 2);
    for (size_t i = 0; i < rig.files.n; i++) {
        for (size_t at = 0; at < rig.files.lens[i]; at++) {
            for (uint64_t try = 0; try < tries; try++) {
                uint64_t bit = tries < 8 ? lq_rand_below(&rig.rand, 8) : try % 8;
                struct reading reading;
                rig.files.bytes[i][at] ^= (uint8_t)(1U << bit);
                reading_init(&reading, &rig.files);
                if (reading.verdict != LQ_JOURNAL_CORRUPT) {
                    ck_abort_msg("segment %zu, byte %zu, bit %u", i, at, (unsigned)bit);
                }
                reading_done(&reading);
                rig.files.bytes[i][at] ^= (uint8_t)(1U << bit);
            }
        }
    }
    expect(&rig.files, LQ_JOURNAL_CLEAN, LQ_JOURNAL_OK);
    rig_done(&rig);
}

/* Flips bits in a journal whose last batch is torn. A flip inside the torn batch may go undetected,
 * because the batch is dropped anyway. A flip must never make the torn batch look valid, or cause a
 * record outside that batch to be lost. */
LQ_TEST(a_flipped_bit_beside_a_torn_batch_changes_no_record)
{
    struct rig rig;
    uint64_t torn;
    size_t n_unseen = 0;
    build(&rig, 3);
    torn = rig.journal.segment.end - (uint64_t)2 * LQ_SECTOR;
    memset(newest(&rig) + torn, 0, LQ_SECTOR);
    for (size_t at = 0; at < SEGMENT; at++) {
        struct reading reading;
        uint8_t byte = newest(&rig)[at];
        newest(&rig)[at] ^= (uint8_t)(1U << lq_rand_below(&rig.rand, 8));
        reading_init(&reading, &rig.files);
        if (reading.verdict == LQ_JOURNAL_TORN) {
            LQ_FAST_ASSERT(at >= torn - LQ_SECTOR && at < torn + (size_t)2 * LQ_SECTOR);
            LQ_FAST_ASSERT(reading_equals(&reading, &rig.written, 1, rig.journal.segment.seq - 1));
            n_unseen++;
        } else {
            LQ_FAST_ASSERT(reading.verdict == LQ_JOURNAL_CORRUPT);
        }
        reading_done(&reading);
        newest(&rig)[at] = byte;
    }
    LQ_FAST_ASSERT(n_unseen == 2 * LQ_SECTOR_BODY - LQ_BATCH_HEAD + 8);
    expect(&rig.files, LQ_JOURNAL_TORN, LQ_JOURNAL_OK);
    rig_done(&rig);
}

/* Zeroes a sector, fills it with noise, overwrites it with another sector, or swaps two sectors. A
 * zeroed sector in the last batch looks like a torn write. Every other change must be detected. */
LQ_LOOP_TEST(corrupt_sectors_are_found, 10, 15)
{
    size_t n = SEGMENT / LQ_SECTOR;
    struct rig rig;
    build(&rig, (uint64_t)_i);
    for (uint64_t try = 0; try < 2000; try++) {
        uint64_t how = lq_rand_below(&rig.rand, 4);
        struct files files;
        struct reading reading;
        size_t i = lq_rand_below(&rig.rand, 3), j = lq_rand_below(&rig.rand, 3);
        uint64_t a = lq_rand_below(&rig.rand, n) * LQ_SECTOR;
        uint64_t b = lq_rand_below(&rig.rand, n) * LQ_SECTOR;
        bool is_last = i == 2 && a < rig.journal.segment.end &&
                       a >= rig.journal.segment.end - (uint64_t)3 * LQ_SECTOR;
        files_copy(&files, &rig.files);
        if (how == 0) {
            memset(files.bytes[i] + a, 0, LQ_SECTOR);
        } else if (how == 1) {
            lq_rand_fill(&rig.rand, files.bytes[i] + a, LQ_SECTOR);
        } else {
            memcpy(files.bytes[i] + a, rig.files.bytes[j] + b, LQ_SECTOR);
            if (how == 3) {
                memcpy(files.bytes[j] + b, rig.files.bytes[i] + a, LQ_SECTOR);
            }
        }
        reading_init(&reading, &files);
        if (memcmp(files.bytes[i] + a, rig.files.bytes[i] + a, LQ_SECTOR) == 0) {
            LQ_FAST_ASSERT(reading.verdict == LQ_JOURNAL_CLEAN);
        } else if (lq_journal_is_zero(files.bytes[i] + a, LQ_SECTOR) && is_last && how < 3) {
            LQ_FAST_ASSERT(reading.verdict == LQ_JOURNAL_TORN);
            LQ_FAST_ASSERT(reading_equals(&reading, &rig.written, 1, rig.journal.segment.seq - 1));
        } else {
            LQ_FAST_ASSERT(reading.verdict == LQ_JOURNAL_CORRUPT);
        }
        reading_done(&reading);
        files_done(&files);
    }
    rig_done(&rig);
}

LQ_TEST(a_wrong_file_size_is_found)
{
    struct rig rig;
    build(&rig, 4);
    for (size_t i = 0; i < rig.files.n; i++) {
        for (size_t len = 0; len < SEGMENT; len += len < 1100 ? 1 : 171) {
            struct files files;
            uint8_t *shorter = malloc(len + 1); /* + 1 avoids malloc(0) */
            files_copy(&files, &rig.files);
            memcpy(shorter, files.bytes[i], len);
            free(files.bytes[i]);
            files.bytes[i] = shorter;
            files.lens[i] = len;
            expect(&files, LQ_JOURNAL_CORRUPT, LQ_JOURNAL_SIZE);
            files_done(&files);
        }
    }
    rig_done(&rig);
}

/* ---- Seals. A segment's seal (trailer) says where its data ends, so a damaged last batch in a
 * sealed segment cannot be mistaken for a torn write. */

LQ_TEST(a_lost_batch_before_a_seal_is_found)
{
    struct rig rig;
    struct files files;
    uint8_t *second;
    uint64_t end;
    build(&rig, 5);
    files_copy(&files, &rig.files);
    second = files_find(&files, 2);
    for (end = SEGMENT - LQ_SECTOR; lq_journal_is_zero(second + end - LQ_SECTOR, LQ_SECTOR);
         end -= LQ_SECTOR) {
    }
    memset(second + end - LQ_SECTOR, 0, LQ_SECTOR);
    expect(&files, LQ_JOURNAL_CORRUPT, LQ_JOURNAL_BATCH_LOST);
    files_remove(&files, 2);
    expect(&files, LQ_JOURNAL_CORRUPT, LQ_JOURNAL_BATCH_LOST);
    memset(second + LQ_SECTOR, 0, SEGMENT - (size_t)2 * LQ_SECTOR);
    expect(&files, LQ_JOURNAL_CORRUPT, LQ_JOURNAL_BATCH_LOST);
    files_done(&files);
    rig_done(&rig);
}

/* Even if a segment has no seal (trailer), the header of the next segment records where its data
 * ended. */
LQ_TEST(a_lost_batch_is_detected_by_the_next_segment_header)
{
    struct rig rig;
    rig_init(&rig, SEGMENT, 0);
    rig_put_term(&rig, 1, 0);
    rig_flush(&rig);
    rig_append(&rig, 1000);
    rig_flush(&rig);
    rig_begin_segment(&rig);
    memset(rig.files.bytes[0] + SEGMENT - LQ_SECTOR, 0, LQ_SECTOR);
    expect(&rig.files, LQ_JOURNAL_CLEAN, LQ_JOURNAL_OK);
    memset(rig.files.bytes[0] + (size_t)3 * LQ_SECTOR, 0, LQ_SECTOR);
    expect(&rig.files, LQ_JOURNAL_CORRUPT, LQ_JOURNAL_BATCH_LOST);
    rig_done(&rig);
}

LQ_TEST(a_lost_seal_is_detected_once_the_next_segment_has_data)
{
    struct rig rig;
    build(&rig, 6);
    memset(rig.files.bytes[1] + SEGMENT - LQ_SECTOR, 0, LQ_SECTOR);
    expect(&rig.files, LQ_JOURNAL_CORRUPT, LQ_JOURNAL_SEAL_MISSING);
    memset(newest(&rig) + LQ_SECTOR, 0, LQ_SECTOR);
    memset(newest(&rig) + (size_t)2 * LQ_SECTOR, 0, SEGMENT - (size_t)2 * LQ_SECTOR);
    expect(&rig.files, LQ_JOURNAL_CLEAN, LQ_JOURNAL_OK);
    rig_done(&rig);
}
