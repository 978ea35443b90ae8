/* The journal reader, which runs at startup. Every byte of a segment must be accounted for: the
 * header, valid batches, then zeros, and finally a seal or zeros in the last sector. The only other
 * thing that a crash can leave is part of the single in-flight batch, at the very end:
 *
 *        .--------- good batch ---------.
 *        v                              |
 *     BATCHES --- zeros to the end ---> END ---.
 *        |                                     +--> seal --> next segment, which must agree
 *        '--- some sectors, all stamped -> TORN'        '--> or the verdict
 *        |
 *        '--- anything else -------------> corrupt
 *
 * A batch counts as torn only if it looks like an interrupted write: at least one of its sectors is
 * zero, every other sector has the correct stamp, and nothing follows it. Neither the seal nor the
 * next segment's header may include the torn batch. An acknowledged last batch looks the same if the
 * disk has zeroed some of its sectors. */
#include "lq_check.h"
#include "lq_journal_impl.h"
#include "lq_mem.h"

enum step {
    STEP_BATCH, /* a valid batch was consumed; more may follow */
    STEP_END,   /* only zeros remain */
    STEP_TORN,
    STEP_FAULT,
};

void lq_journal_scan_init(struct lq_journal_scan *scan, uint64_t cluster, uint64_t node,
                          lq_journal_on_record *on_record, void *context)
{
    *scan = (struct lq_journal_scan){
        .on_record = on_record, .context = context, .cluster = cluster, .node = node};
    lq_journal_state_init(&scan->state);
    lq_journal_ends_init(&scan->ends, 0);
}

void lq_journal_scan_done(struct lq_journal_scan *scan)
{
    lq_journal_state_done(&scan->state);
    lq_journal_ends_done(&scan->ends);
    lq_free(scan->body);
    scan->body = NULL;
    scan->body_cap = 0;
}

/* Stores the fault and its location in scan->finding, and returns false. Any fault other than
 * LQ_JOURNAL_OK makes the journal corrupt. */
static bool refuse(struct lq_journal_scan *scan, enum lq_journal_fault fault, uint64_t number,
                   uint64_t offset)
{
    scan->finding = (struct lq_journal_finding){
        .fault = fault, .number = number, .offset = offset, .seq = scan->seq + 1};
    return false;
}

static enum step refuse_batch(struct lq_journal_scan *scan, enum lq_journal_fault fault,
                              uint64_t offset)
{
    (void)refuse(scan, fault, scan->header.number, offset);
    return STEP_FAULT;
}

/* ---- Records of a batch. */

/* Copies a batch into scan->body without the stamp that ends each sector, and returns its `len`
 * bytes of records. */
static struct lq_reader gather_body(struct lq_journal_scan *scan, const uint8_t *sectors,
                                    size_t len)
{
    size_t n = (size_t)lq_batch_bytes(LQ_BATCH_HEAD + len) / LQ_SECTOR;
    if (scan->body_cap < n * LQ_SECTOR_BODY) {
        lq_free(scan->body);
        scan->body_cap = n * LQ_SECTOR_BODY;
        scan->body = lq_malloc(scan->body_cap);
    }
    return lq_batch_gather(sectors, len, scan->body);
}

static enum step scan_records(struct lq_journal_scan *scan, const uint8_t *sectors, size_t len)
{
    struct lq_reader reader = gather_body(scan, sectors, len);
    while (reader.left > 0) {
        struct lq_journal_record record;
        enum lq_journal_fault fault = lq_journal_record_read(&reader, &record);
        if (fault == LQ_JOURNAL_OK) {
            fault = lq_journal_state_fold(&scan->state, &record);
        }
        if (fault != LQ_JOURNAL_OK) {
            return refuse_batch(scan, fault, scan->end);
        }
        if (scan->on_record != NULL) {
            scan->on_record(scan->context, &record, &scan->state);
        }
    }
    return STEP_BATCH;
}

/* ---- Batches of a segment. */

/* Classification of a range of sectors that could belong to the next batch. */
struct survey {
    bool has_written, has_zero;
    /* Offset of the first nonzero sector whose trailing stamp does not match this batch, or 0. */
    uint64_t bad_stamp_at;
};

static struct survey survey(const struct lq_journal_scan *scan, const uint8_t *segment,
                            uint64_t from, uint64_t to)
{
    struct survey found = {0};
    for (uint64_t at = from; at < to; at += LQ_SECTOR) {
        const uint8_t *sector = segment + at;
        uint64_t place = (at - scan->end) / LQ_SECTOR;
        if (lq_journal_is_zero(sector, LQ_SECTOR)) {
            found.has_zero = true;
        } else if (lq_batch_stamp_read(sector) ==
                   lq_batch_stamp(scan->header.salt, scan->seq + 1, place)) {
            found.has_written = true;
        } else if (found.bad_stamp_at == 0) {
            found.bad_stamp_at = at;
        }
    }
    return found;
}

/* Called when the place where the next batch would start is a zero sector or the end of the
 * segment. Either the segment's data ends here, or the last batch is torn and its first sector was
 * not written. */
static enum step classify_end(struct lq_journal_scan *scan, const uint8_t *segment)
{
    uint64_t data_end = lq_segment_data_end(scan->header.segment_bytes);
    struct survey rest;
    if (scan->end == data_end ||
        lq_journal_is_zero(segment + scan->end, (size_t)(data_end - scan->end))) {
        return STEP_END;
    }
    rest = survey(scan, segment, scan->end, data_end);
    return rest.bad_stamp_at > 0 ? refuse_batch(scan, LQ_JOURNAL_STRAY, rest.bad_stamp_at)
                                 : STEP_TORN;
}

/* Determines whether a batch of `len` bytes with a wrong checksum is torn or corrupt. */
static enum step classify_bad_checksum(struct lq_journal_scan *scan, const uint8_t *segment,
                                       uint64_t len)
{
    uint64_t batch_end = scan->end + len;
    struct survey batch = survey(scan, segment, scan->end, batch_end);
    struct survey rest =
        survey(scan, segment, batch_end, lq_segment_data_end(scan->header.segment_bytes));
    if (batch.bad_stamp_at > 0) {
        return refuse_batch(scan, LQ_JOURNAL_STAMP, batch.bad_stamp_at);
    }
    if (!batch.has_zero) {
        return refuse_batch(scan, LQ_JOURNAL_BATCH_CHECKSUM, scan->end);
    }
    if (rest.bad_stamp_at > 0 || rest.has_written) {
        return refuse_batch(scan, LQ_JOURNAL_STRAY,
                            rest.bad_stamp_at > 0 ? rest.bad_stamp_at : batch_end);
    }
    return STEP_TORN;
}

static bool stamps_are_right(const struct lq_journal_scan *scan, const uint8_t *sectors,
                             uint64_t len)
{
    for (uint64_t place = 0; place < len / LQ_SECTOR; place++) {
        if (lq_batch_stamp_read(sectors + place * LQ_SECTOR) !=
            lq_batch_stamp(scan->header.salt, scan->seq + 1, place)) {
            return false;
        }
    }
    return true;
}

/* Scans the batch at scan->end, and advances scan->end past the batch if it is valid. */
static enum step next_batch(struct lq_journal_scan *scan, const uint8_t *segment)
{
    uint64_t room = lq_segment_data_end(scan->header.segment_bytes) - scan->end, len;
    const uint8_t *sectors = segment + scan->end;
    struct lq_batch_head head;
    if (room == 0 || lq_journal_is_zero(sectors, LQ_SECTOR)) {
        return classify_end(scan, segment);
    }
    if (!lq_batch_head_read(sectors, scan->header.salt, &head)) {
        return refuse_batch(scan, LQ_JOURNAL_BATCH_HEAD, scan->end);
    }
    if (head.seq != scan->seq + 1) {
        return refuse_batch(scan, LQ_JOURNAL_BATCH_SEQ, scan->end);
    }
    len = lq_batch_bytes(LQ_BATCH_HEAD + (uint64_t)head.len);
    if (head.len == 0 || len > room) {
        return refuse_batch(scan, LQ_JOURNAL_BATCH_LENGTH, scan->end);
    }
    if (lq_batch_checksum(sectors, (size_t)len, scan->header.salt) != head.checksum) {
        return classify_bad_checksum(scan, segment, len);
    }
    if (!stamps_are_right(scan, sectors, len)) {
        return refuse_batch(scan, LQ_JOURNAL_STAMP, scan->end);
    }
    if (scan_records(scan, sectors, head.len) == STEP_FAULT) {
        return STEP_FAULT;
    }
    scan->end += len;
    scan->seq++;
    return STEP_BATCH;
}

static bool scan_batches(struct lq_journal_scan *scan, const uint8_t *segment)
{
    enum step step;
    do {
        step = next_batch(scan, segment);
        bool has_data = step == STEP_BATCH || step == STEP_TORN;
        if (has_data && !scan->follows_sealed) {
            return refuse(scan, LQ_JOURNAL_SEAL_MISSING, scan->header.number - 1, 0);
        }
    } while (step == STEP_BATCH);
    scan->is_torn = step == STEP_TORN;
    if (scan->is_torn) {
        (void)refuse(scan, LQ_JOURNAL_OK, scan->header.number, scan->end);
    }
    return step != STEP_FAULT;
}

/* ---- Segments. */

/* Verifies the segment's seal (trailer), if it has one. The end of the data according to the seal
 * must be the end that the scan found. */
static bool scan_seal(struct lq_journal_scan *scan, const uint8_t *segment)
{
    uint64_t at = lq_segment_data_end(scan->header.segment_bytes);
    uint64_t number = scan->header.number;
    struct lq_journal_seal seal;
    scan->successor_salt = 0;
    if (lq_journal_is_zero(segment + at, LQ_SECTOR)) {
        return true;
    }
    if (!lq_journal_seal_read(segment + at, &seal) || seal.number != number ||
        seal.salt != scan->header.salt) {
        return refuse(scan, LQ_JOURNAL_SEAL, number, at);
    }
    if (seal.seq > scan->seq) {
        return refuse(scan, LQ_JOURNAL_BATCH_LOST, number, scan->end);
    }
    if (seal.seq != scan->seq || seal.end != scan->end) {
        return refuse(scan, LQ_JOURNAL_SEAL, number, at);
    }
    scan->successor_salt = seal.successor_salt;
    return true;
}

/* Initializes the scan from the oldest segment. Any earlier segments were covered by a snapshot and
 * deleted. */
static void begin_with(struct lq_journal_scan *scan, const struct lq_journal_header *header)
{
    lq_journal_state_begin(&scan->state, &header->tail);
    lq_journal_ends_init(&scan->ends, header->number);
    scan->follows_sealed = true;
}

/* Verifies that `header` continues exactly where the previous segment ended. */
static bool follow(struct lq_journal_scan *scan, const struct lq_journal_header *header)
{
    bool is_sealed = scan->successor_salt != 0;
    if (header->prev_seq > scan->seq && header->prev_salt == scan->header.salt) {
        return refuse(scan, LQ_JOURNAL_BATCH_LOST, scan->header.number, scan->end);
    }
    if (header->prev_salt != scan->header.salt || header->prev_end != scan->end ||
        header->prev_seq != scan->seq ||
        !lq_journal_tail_equals(&header->tail, &scan->state.tail) ||
        (is_sealed && scan->successor_salt != header->salt)) {
        return refuse(scan, LQ_JOURNAL_CHAIN, header->number, 0);
    }
    lq_journal_ends_add(&scan->ends, scan->state.tail.last.index);
    scan->follows_sealed = is_sealed;
    return true;
}

static bool scan_header(struct lq_journal_scan *scan, uint64_t number, const uint8_t *bytes,
                        size_t len)
{
    struct lq_journal_header header;
    enum lq_journal_fault fault;
    if (scan->header.number != 0 && number != scan->header.number + 1) {
        return refuse(scan, LQ_JOURNAL_SEGMENT_MISSING, scan->header.number + 1, 0);
    }
    if (len < LQ_SECTOR) {
        return refuse(scan, LQ_JOURNAL_SIZE, number, len);
    }
    fault = lq_journal_header_read(bytes, &header);
    if (fault == LQ_JOURNAL_OK && header.segment_bytes != len) {
        fault = LQ_JOURNAL_SIZE;
    } else if (fault == LQ_JOURNAL_OK && scan->cluster != 0 && header.cluster != scan->cluster) {
        fault = LQ_JOURNAL_OTHER_CLUSTER;
    } else if (fault == LQ_JOURNAL_OK && scan->node != 0 && header.node != scan->node) {
        fault = LQ_JOURNAL_OTHER_NODE;
    } else if (fault == LQ_JOURNAL_OK && header.number != number) {
        fault = LQ_JOURNAL_OTHER_SEGMENT;
    }
    if (fault != LQ_JOURNAL_OK) {
        return refuse(scan, fault, number, fault == LQ_JOURNAL_SIZE ? len : 0);
    }
    if (scan->header.number == 0) {
        begin_with(scan, &header);
    } else if (!follow(scan, &header)) {
        return false;
    }
    scan->header = header;
    scan->cluster = header.cluster;
    scan->node = header.node;
    scan->end = LQ_SECTOR;
    scan->seq = header.prev_seq;
    return true;
}

bool lq_journal_scan_segment(struct lq_journal_scan *scan, uint64_t number, const uint8_t *bytes,
                             size_t len)
{
    LQ_CHECK(number > 0 && number > scan->header.number);
    return scan->finding.fault == LQ_JOURNAL_OK && scan_header(scan, number, bytes, len) &&
           scan_batches(scan, bytes) && scan_seal(scan, bytes);
}

enum lq_journal_verdict lq_journal_scan_end(struct lq_journal_scan *scan,
                                            struct lq_journal_finding *ret_finding)
{
    const struct lq_journal_state *state = &scan->state;
    enum lq_journal_verdict verdict;
    if (scan->finding.fault != LQ_JOURNAL_OK) {
        verdict = LQ_JOURNAL_CORRUPT;
    } else if (scan->header.number == 0) {
        verdict = LQ_JOURNAL_BLANK;
    } else if (scan->successor_salt != 0) {
        (void)refuse(scan, LQ_JOURNAL_NEWEST_MISSING, scan->header.number + 1, 0);
        verdict = LQ_JOURNAL_CORRUPT;
    } else if (state->first_index > state->tail.mark.index + 1) {
        (void)refuse(scan, LQ_JOURNAL_OLDEST_MISSING, scan->ends.oldest - 1, 0);
        verdict = LQ_JOURNAL_CORRUPT;
    } else {
        verdict = scan->is_torn ? LQ_JOURNAL_TORN : LQ_JOURNAL_CLEAN;
    }
    if (verdict == LQ_JOURNAL_CORRUPT || verdict == LQ_JOURNAL_TORN) {
        *ret_finding = scan->finding;
    }
    return verdict;
}
