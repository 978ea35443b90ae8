/* LZ4 blocks are compressed independently of each other, so the file depends only on the bytes of
 * the table state, and not on where in memory they were when they were compressed. */
#include "lq_snapfile.h"

#include "lq_check.h"
#include "lq_cursor.h"
#include "lq_mem.h"
#include "lq_snapshot_format.h"

#include <lz4frame.h>
#include <string.h>
#include <xxhash.h>

#define MEMBERS_MAX 4096u /* limit on the encoded size of LQ_MEMBERS_MAX members */

static const uint8_t zeros[LQ_SNAPFILE_RESERVED_LEN] = {0};
static const LZ4F_preferences_t preferences = {
    .frameInfo = {.blockSizeID = LZ4F_max256KB,
                  .blockMode = LZ4F_blockIndependent,
                  .contentChecksumFlag = LZ4F_contentChecksumEnabled}};

/* ---- Writing. */

struct lq_snapfile_writer {
    LZ4F_cctx *compressor;
    XXH3_state_t *hash; /* running hash of the file so far */
    uint64_t state_len, file_len;
};

/* Adds the bytes of `out` from `start` on to the file's hash and length. */
static void account_bytes(struct lq_snapfile_writer *writer, const struct lq_buffer *out,
                          size_t start)
{
    XXH3_64bits_update(writer->hash, out->bytes + start, out->len - start);
    writer->file_len += out->len - start;
}

static void add_u64(struct lq_buffer *out, uint64_t value)
{
    struct lq_writer cursor = lq_writer_of(lq_buffer_extend(out, sizeof value), sizeof value);
    lq_write_u64(&cursor, value);
}

static void add_head(const struct lq_snapfile_head *head, struct lq_buffer *out)
{
    size_t start = out->len;
    struct lq_buffer members = {0};
    struct lq_writer cursor =
        lq_writer_of(lq_buffer_extend(out, LQ_SNAPFILE_HEADER_LEN), LQ_SNAPFILE_HEADER_LEN);
    lq_members_encode(&head->members, &members);
    lq_write_bytes(&cursor, LQ_SNAPFILE_MAGIC_BYTES, LQ_SNAPFILE_MAGIC_LEN);
    lq_write_u8(&cursor, LQ_SNAPFILE_FORMAT_VERSION);
    lq_write_bytes(&cursor, zeros, sizeof zeros);
    lq_write_u64(&cursor, head->cluster);
    lq_write_u64(&cursor, head->index);
    lq_write_u64(&cursor, head->term);
    lq_write_u64(&cursor, head->members_index);
    lq_write_u32(&cursor, (uint32_t)members.len);
    LQ_CHECK(!cursor.failed && cursor.left == 0 && members.len <= MEMBERS_MAX);
    lq_buffer_add(out, members.bytes, members.len);
    lq_buffer_done(&members);
    add_u64(out, XXH3_64bits(out->bytes + start, out->len - start));
}

struct lq_snapfile_writer *lq_snapfile_begin(const struct lq_snapfile_head *head,
                                             struct lq_buffer *out)
{
    struct lq_snapfile_writer *writer = lq_calloc(1, sizeof *writer);
    size_t start = out->len, room_at, used;
    writer->hash = XXH3_createState();
    LQ_CHECK(writer->hash != NULL && XXH3_64bits_reset(writer->hash) == XXH_OK);
    LQ_CHECK(!LZ4F_isError(LZ4F_createCompressionContext(&writer->compressor, LZ4F_VERSION)));
    add_head(head, out);
    room_at = out->len;
    used = LZ4F_compressBegin(writer->compressor, lq_buffer_extend(out, LZ4F_HEADER_SIZE_MAX),
                              LZ4F_HEADER_SIZE_MAX, &preferences);
    LQ_CHECK(!LZ4F_isError(used));
    out->len = room_at + used;
    account_bytes(writer, out, start);
    return writer;
}

void lq_snapfile_add(struct lq_snapfile_writer *writer, const uint8_t *state, size_t len,
                     struct lq_buffer *out)
{
    size_t start = out->len, room = LZ4F_compressBound(len, &preferences), used;
    if (len == 0) {
        return;
    }
    used = LZ4F_compressUpdate(writer->compressor, lq_buffer_extend(out, room), room, state, len,
                               NULL);
    LQ_CHECK(!LZ4F_isError(used));
    out->len = start + used;
    writer->state_len += len;
    account_bytes(writer, out, start);
}

void lq_snapfile_end(struct lq_snapfile_writer *writer, struct lq_buffer *out, uint64_t *ret_total,
                     uint64_t *ret_check)
{
    size_t start = out->len, room = LZ4F_compressBound(0, &preferences);
    size_t used = LZ4F_compressEnd(writer->compressor, lq_buffer_extend(out, room), room, NULL);
    LQ_CHECK(!LZ4F_isError(used));
    out->len = start + used;
    add_u64(out, writer->state_len);
    account_bytes(writer, out, start);
    *ret_check = XXH3_64bits_digest(writer->hash);
    add_u64(out, *ret_check);
    *ret_total = writer->file_len + LQ_SNAPFILE_CHECKSUM_LEN;
}

void lq_snapfile_free(struct lq_snapfile_writer *writer)
{
    if (writer != NULL) {
        (void)LZ4F_freeCompressionContext(writer->compressor);
        XXH3_freeState(writer->hash);
        lq_free(writer);
    }
}

/* ---- Reading. */

const char *lq_snapfile_fault_text(enum lq_snapfile_fault fault)
{
    switch (fault) {
    case LQ_SNAPFILE_OK:
        return "no fault";
    case LQ_SNAPFILE_SHORT:
        return "the file is truncated";
    case LQ_SNAPFILE_MAGIC:
        return "not a snapshot file";
    case LQ_SNAPFILE_VERSION:
        return "unsupported snapshot file version";
    case LQ_SNAPFILE_HEADER:
        return "the header is invalid";
    case LQ_SNAPFILE_CHECKSUM:
        return "a checksum is wrong: the file is damaged";
    case LQ_SNAPFILE_STATE:
        return "the compressed state is corrupt or too large";
    }
    return "unknown fault";
}

/* Reads the header, and stores its size in `ret_len`. */
static enum lq_snapfile_fault read_head(const uint8_t *bytes, size_t len,
                                        struct lq_snapfile_head *ret_head, size_t *ret_len)
{
    struct lq_reader reader = lq_reader_of(bytes, len);
    struct lq_snapfile_raw_header raw = lq_snapfile_decode_header(&reader);
    if (raw.magic == NULL ||
        memcmp(raw.magic, LQ_SNAPFILE_MAGIC_BYTES, LQ_SNAPFILE_MAGIC_LEN) != 0) {
        return LQ_SNAPFILE_MAGIC;
    }
    if (raw.version != LQ_SNAPFILE_FORMAT_VERSION) {
        return LQ_SNAPFILE_VERSION;
    }
    ret_head->cluster = raw.cluster;
    ret_head->index = raw.index;
    ret_head->term = raw.term;
    ret_head->members_index = raw.members_index;
    if (raw.members_len > MEMBERS_MAX) {
        return LQ_SNAPFILE_HEADER;
    }
    *ret_len = LQ_SNAPFILE_HEADER_LEN + raw.members_len + LQ_SNAPFILE_CHECKSUM_LEN;
    if (reader.failed || raw.reserved == NULL) {
        return LQ_SNAPFILE_SHORT;
    }
    if (raw.checksum != XXH3_64bits(bytes, LQ_SNAPFILE_HEADER_LEN + raw.members_len)) {
        return LQ_SNAPFILE_CHECKSUM;
    }
    return memcmp(raw.reserved, zeros, sizeof zeros) == 0 &&
                   lq_members_decode(&ret_head->members, raw.members, raw.members_len)
               ? LQ_SNAPFILE_OK
               : LQ_SNAPFILE_HEADER;
}

/* Returns whether the LZ4 frame header has exactly the settings that the writer uses. */
static bool is_our_frame(LZ4F_dctx *decompressor, struct lq_reader *frame)
{
    LZ4F_frameInfo_t info = LZ4F_INIT_FRAMEINFO;
    size_t used = frame->left;
    size_t hint = LZ4F_getFrameInfo(decompressor, &info, frame->at, &used);
    return !LZ4F_isError(hint) && lq_read_bytes(frame, used) != NULL &&
           info.frameType == LZ4F_frame && info.blockSizeID == LZ4F_max256KB &&
           info.blockMode == LZ4F_blockIndependent &&
           info.contentChecksumFlag == LZ4F_contentChecksumEnabled && info.contentSize == 0 &&
           info.dictID == 0 && info.blockChecksumFlag == LZ4F_noBlockChecksum;
}

/* Returns the bytes from `offset` up to `end`, but at most one piece. Returns none on failure. */
static struct lq_reader piece_of(const struct lq_snapfile_input *input, uint64_t offset,
                                 uint64_t end)
{
    size_t len = end - offset < LQ_SNAPFILE_PIECE ? (size_t)(end - offset) : LQ_SNAPFILE_PIECE;
    const uint8_t *bytes =
        input->read == NULL ? input->bytes + offset : input->read(input->context, offset, len);
    return lq_reader_of(bytes, bytes == NULL ? 0 : len);
}

static bool has_checksum(const struct lq_snapfile_input *input, uint64_t checksum)
{
    XXH3_state_t *hash = XXH3_createState();
    uint64_t end = input->len - LQ_SNAPFILE_CHECKSUM_LEN;
    bool is_good;
    LQ_CHECK(hash != NULL && XXH3_64bits_reset(hash) == XXH_OK);
    for (uint64_t at = 0; at < end; at += LQ_SNAPFILE_PIECE) {
        struct lq_reader piece = piece_of(input, at, end);
        XXH3_64bits_update(hash, piece.at, piece.left);
    }
    is_good = XXH3_64bits_digest(hash) == checksum;
    XXH3_freeState(hash);
    return is_good;
}

/* Returns false if the read failed. At the end of the LZ4 frame, the piece is empty. */
static bool next_piece(struct lq_snapfile_reader *reader)
{
    reader->piece =
        piece_of(&reader->input, reader->next_offset, reader->input.len - LQ_SNAPFILE_TRAILER_LEN);
    reader->next_offset += reader->piece.left;
    return reader->piece.at != NULL;
}

static enum lq_snapfile_fault verify(struct lq_snapfile_reader *reader, uint64_t state_max)
{
    const struct lq_snapfile_input *input = &reader->input;
    struct lq_snapfile_trailer trailer;
    struct lq_reader piece;
    size_t head_len;
    enum lq_snapfile_fault fault;
    if (input->len < LQ_SNAPFILE_MIN) {
        return LQ_SNAPFILE_SHORT;
    }
    piece = piece_of(input, 0, input->len);
    fault = read_head(piece.at, piece.left, &reader->head, &head_len);
    if (fault != LQ_SNAPFILE_OK) {
        return fault;
    }
    piece = piece_of(input, input->len - LQ_SNAPFILE_TRAILER_LEN, input->len);
    if (input->len - head_len < LQ_SNAPFILE_TRAILER_LEN || piece.left == 0) {
        return LQ_SNAPFILE_SHORT;
    }
    trailer = lq_snapfile_decode_trailer(piece.at, piece.left);
    if (!has_checksum(input, trailer.checksum)) {
        return LQ_SNAPFILE_CHECKSUM;
    }
    reader->check = trailer.checksum;
    reader->state_len = trailer.state_len;
    reader->next_offset = head_len;
    return trailer.state_len <= state_max && next_piece(reader) &&
                   is_our_frame(reader->decompressor, &reader->piece)
               ? LQ_SNAPFILE_OK
               : LQ_SNAPFILE_STATE;
}

void lq_snapfile_open(struct lq_snapfile_reader *ret_reader, struct lq_snapfile_input input,
                      uint64_t state_max)
{
    *ret_reader = (struct lq_snapfile_reader){.input = input};
    LQ_CHECK(
        !LZ4F_isError(LZ4F_createDecompressionContext(&ret_reader->decompressor, LZ4F_VERSION)));
    ret_reader->fault = verify(ret_reader, state_max);
}

/* The LZ4 frame must end exactly at the trailer, and yield exactly `state_len` bytes. */
bool lq_snapfile_next(struct lq_snapfile_reader *reader, struct lq_buffer *state)
{
    uint64_t due = reader->state_len - reader->n_made, unread;
    /* Make room for one extra byte, to detect a state that is longer than `state_len`. */
    size_t made = due < LQ_SNAPFILE_PIECE ? (size_t)due + 1 : LQ_SNAPFILE_PIECE;
    size_t start = state->len, used, hint;
    uint8_t *room;
    if (reader->fault != LQ_SNAPFILE_OK || reader->has_ended) {
        return false;
    }
    if (reader->piece.left == 0 && !next_piece(reader)) {
        reader->fault = LQ_SNAPFILE_STATE;
        return false;
    }
    used = reader->piece.left;
    room = lq_buffer_extend(state, made);
    hint = LZ4F_decompress(reader->decompressor, room, &made, reader->piece.at, &used, NULL);
    state->len = start + made;
    reader->n_made += made;
    reader->has_ended = hint == 0;
    unread = reader->input.len - reader->next_offset + reader->piece.left - used;
    bool is_stuck = made == 0 && used == 0;
    bool has_wrong_end = reader->has_ended && (made < due || unread != LQ_SNAPFILE_TRAILER_LEN);
    if (LZ4F_isError(hint) || is_stuck || made > due || has_wrong_end) {
        reader->fault = LQ_SNAPFILE_STATE;
        return false;
    }
    (void)lq_read_bytes(&reader->piece, used);
    return true;
}

enum lq_snapfile_fault lq_snapfile_close(struct lq_snapfile_reader *reader)
{
    struct lq_buffer rest = {0};
    while (lq_snapfile_next(reader, &rest)) {
        rest.len = 0;
    }
    lq_buffer_done(&rest);
    (void)LZ4F_freeDecompressionContext(reader->decompressor);
    return reader->fault;
}

enum lq_snapfile_fault lq_snapfile_read(const uint8_t *bytes, size_t len, uint64_t state_max,
                                        struct lq_snapfile_head *ret_head, struct lq_buffer *state,
                                        uint64_t *ret_check)
{
    struct lq_snapfile_reader reader;
    LQ_CHECK(state->len == 0);
    lq_snapfile_open(&reader, (struct lq_snapfile_input){.bytes = bytes, .len = len}, state_max);
    while (lq_snapfile_next(&reader, state)) {
    }
    if (lq_snapfile_close(&reader) != LQ_SNAPFILE_OK) {
        lq_buffer_done(state);
        return reader.fault;
    }
    *ret_head = reader.head;
    *ret_check = reader.check;
    return LQ_SNAPFILE_OK;
}
