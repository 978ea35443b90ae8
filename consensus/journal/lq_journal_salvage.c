/* Every batch starts a sector, and every entry has its own checksum. So the reader looks for batch
 * heads, sector by sector, and takes a batch's records up to the first invalid one.
 *
 * Only the segment's salt tells a head from a client's value that imitates one. If the header is
 * damaged, the salt comes from a seal. Without any, the reader follows the batches' lengths from
 * the start of the segment, and passes damage only as find_chain allows. */
#include "lq_journal_salvage.h"

#include "lq_journal_impl.h"
#include "lq_mem.h"

struct segment {
    const uint8_t *bytes;
    size_t len;        /* a multiple of LQ_SECTOR */
    uint64_t full_len; /* according to the header; 0 if unknown */
    uint64_t salt;     /* 0 if unknown */
    uint64_t seq, end; /* of the latest batch found; `end` is 0 while `seq` is unknown */
};

/* Returns false if the header shows that the file is not segment `number` of this journal. */
static bool read_header(struct lq_journal_salvage *salvage, uint64_t number,
                        struct segment *segment)
{
    struct lq_journal_header header;
    enum lq_journal_fault fault = lq_journal_header_read(segment->bytes, &header);
    if (fault != LQ_JOURNAL_OK) {
        salvage->is_too_new |= fault == LQ_JOURNAL_VERSION;
        segment->salt = salvage->successor.number == number ? salvage->successor.salt : 0;
        return fault != LQ_JOURNAL_VERSION;
    }
    if (header.number != number || (salvage->cluster != 0 && header.cluster != salvage->cluster) ||
        (salvage->node != 0 && header.node != salvage->node)) {
        return false;
    }
    salvage->has_header = true;
    salvage->cluster = header.cluster;
    salvage->node = header.node;
    salvage->last_index = header.tail.last.index;
    salvage->has_clean_end = number > 1; /* the first segment is never empty */
    segment->full_len = header.segment_bytes;
    segment->salt = header.salt;
    segment->seq = header.prev_seq;
    segment->end = LQ_SECTOR;
    return true;
}

static void read_seal(struct lq_journal_salvage *salvage, uint64_t number, struct segment *segment)
{
    struct lq_journal_seal seal;
    if (lq_journal_seal_read(segment->bytes + segment->len - LQ_SECTOR, &seal) &&
        seal.number == number && (segment->salt == 0 || segment->salt == seal.salt)) {
        segment->salt = seal.salt;
        salvage->successor.number = number + 1;
        salvage->successor.salt = seal.successor_salt;
    }
}

/* Returns the size of the batch that starts at `at`, or 0 if none does. A misdirected write has a
 * sequence number that does not fit its place. */
static size_t find_batch(const struct segment *segment, size_t at, struct lq_batch_head *ret_head)
{
    uint64_t len;
    if (!lq_batch_head_read(segment->bytes + at, segment->salt, ret_head)) {
        return 0;
    }
    len = lq_batch_bytes(LQ_BATCH_HEAD + (uint64_t)ret_head->len);
    bool is_in_place =
        segment->end == 0 || (ret_head->seq > segment->seq &&
                              ret_head->seq - segment->seq - 1 <= (at - segment->end) / LQ_SECTOR);
    return is_in_place && len <= segment->len - at ? (size_t)len : 0;
}

/* A torn batch must be ignored as a whole, because the next start reuses its indexes. */
static bool may_be_torn(const uint8_t *sectors, size_t len)
{
    for (size_t at = 0; at < len; at += LQ_SECTOR) {
        if (lq_journal_is_zero(sectors + at, LQ_SECTOR)) {
            return true;
        }
    }
    return false;
}

/* Returns whether all records of the batch were read. */
static bool read_records(struct lq_journal_salvage *salvage, const uint8_t *sectors,
                         const struct lq_batch_head *head)
{
    uint8_t *body = lq_malloc((size_t)lq_batch_bytes(LQ_BATCH_HEAD + (uint64_t)head->len));
    struct lq_reader reader = lq_batch_gather(sectors, head->len, body);
    struct lq_journal_record record;
    bool is_intact = true;
    if (head->seq != salvage->seq + 1) {
        salvage->on_record(salvage->context, NULL);
    }
    while (is_intact && reader.left > 0) {
        is_intact = lq_journal_record_read(&reader, &record) == LQ_JOURNAL_OK;
        if (is_intact && record.kind == LQ_JOURNAL_ENTRY) {
            salvage->last_index = record.index;
            salvage->has_clean_end = true;
        }
        salvage->on_record(salvage->context, is_intact ? &record : NULL);
    }
    salvage->seq = head->seq;
    lq_free(body);
    return is_intact;
}

/* Reads the batches from `at` on. Returns the end of the last intact one, or `at`. */
static size_t read_batches(struct lq_journal_salvage *salvage, struct segment *segment, size_t at)
{
    size_t end = at;
    while (at < segment->len && (at == end || segment->salt != 0)) {
        const uint8_t *sectors = segment->bytes + at;
        struct lq_batch_head head;
        size_t n = find_batch(segment, at, &head);
        if (n == 0) {
            at += LQ_SECTOR;
            continue;
        }
        salvage->has_clean_end = at == end && (salvage->has_clean_end || head.seq == 1);
        segment->seq = head.seq;
        at += n;
        segment->end = at;
        if (!may_be_torn(sectors, n) && read_records(salvage, sectors, &head) &&
            (segment->salt == 0 || head.checksum == lq_batch_checksum(sectors, n, segment->salt))) {
            end = at;
        }
    }
    return end;
}

/* A seal counts as data, because it proves that another segment follows. */
static bool ends_at(const struct segment *segment, size_t at)
{
    return at < segment->len && lq_journal_is_zero(segment->bytes + at, segment->len - at);
}

struct chain {
    const struct lq_journal_salvage *salvage;
    uint64_t index; /* of the latest entry */
    bool has_anchor, has_gap;
};

static void check_chain(void *context, const struct lq_journal_record *record)
{
    struct chain *chain = context;
    if (record == NULL) {
        chain->has_gap = true;
    } else if (record->kind == LQ_JOURNAL_ENTRY) {
        chain->has_gap |= chain->index != 0 && record->index > chain->index + 1;
        chain->has_anchor |= record->index == chain->salvage->anchor.index &&
                             record->term == chain->salvage->anchor.term;
        chain->index = record->index;
    }
}

/* Returns where to resume without a salt after the damage at `at`, or 0. From the next head on,
 * batches and entries must be consecutive up to the end of the journal, and include the anchor.
 * Imitations can then only precede the first real head, and the real anchor overwrites them. */
static size_t find_chain(const struct lq_journal_salvage *salvage, struct segment segment,
                         size_t at)
{
    struct chain chain = {.salvage = salvage};
    struct lq_journal_salvage dry_run = {.on_record = check_chain, .context = &chain};
    struct lq_batch_head head;
    for (at += LQ_SECTOR; at < segment.len; at += LQ_SECTOR) {
        if (at >= segment.end && find_batch(&segment, at, &head) > 0) {
            dry_run.seq = head.seq - 1;
            size_t end = read_batches(&dry_run, &segment, at);
            return ends_at(&segment, end) && chain.has_anchor && !chain.has_gap ? at : 0;
        }
    }
    return 0;
}

void lq_journal_salvage_segment(struct lq_journal_salvage *salvage, uint64_t number,
                                const uint8_t *bytes, size_t len)
{
    struct segment segment = {.bytes = bytes, .len = len - len % LQ_SECTOR};
    size_t end;
    if (ends_at(&segment, 0)) {
        return; /* never begun, unless the previous segment has a seal */
    }
    salvage->has_clean_end = false;
    if (segment.len == 0 || !read_header(salvage, number, &segment)) {
        return;
    }
    read_seal(salvage, number, &segment);
    end = read_batches(salvage, &segment, LQ_SECTOR);
    if (segment.salt == 0 && salvage->anchor.index != 0) {
        size_t at = find_chain(salvage, segment, end);
        end = at == 0 ? end : read_batches(salvage, &segment, at);
    }
    salvage->has_clean_end &= ends_at(&segment, end) && len >= segment.full_len;
}
