/* Compares the CLI's snapshot file parser with the server's. The fuzzer's input is used in three
 * ways:
 * - as a whole snapshot file;
 * - as the serialized state inside an otherwise valid file;
 * - as edits to a valid file, whose checksums are then recomputed. */
#include "lq_backup_verify.h"
#include "lq_check.h"
#include "lq_cursor.h"
#include "lq_snapfile.h"

#include <xxhash.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static void seal(uint8_t *bytes, size_t len)
{
    struct lq_writer writer = lq_writer_of(bytes + len, 8);
    lq_write_u64(&writer, XXH3_64bits(bytes, len));
}

/* Returns true if both parsers accept the file, and in that case checks that they agree. */
static bool compare(const uint8_t *bytes, size_t len)
{
    struct lq_backup backup;
    struct lq_snapfile_head head;
    struct lq_buffer state = {0};
    uint64_t check;
    bool is_good = lq_backup_read(bytes, len, &backup) == NULL &&
                   lq_snapfile_read(bytes, len, 1 << 24, &head, &state, &check) == LQ_SNAPFILE_OK;
    lq_buffer_done(&state);
    if (is_good) {
        LQ_CHECK(backup.index == head.index && backup.term == head.term && backup.check == check);
        LQ_CHECK(backup.n_members == head.members.n);
        for (size_t i = 0; i < backup.n_members; i++) {
            LQ_CHECK(backup.members[i].node == head.members.items[i].node);
            LQ_CHECK(strcmp(backup.members[i].address, head.members.items[i].address) == 0);
        }
    }
    return is_good;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    static const uint8_t state_head[36] = {2, 2};
    struct lq_snapfile_head head = {.cluster = 1, .index = 2, .term = 3};
    struct lq_snapfile_writer *writer;
    struct lq_buffer file = {0};
    uint64_t total, check;
    size_t head_len;

    (void)compare(bytes, len);
    LQ_CHECK(lq_members_add(&head.members, 1, "a:1", LQ_ROLE_VOTER));
    LQ_CHECK(lq_members_add(&head.members, 7, "b:2", LQ_ROLE_STANDBY));
    writer = lq_snapfile_begin(&head, &file);
    lq_snapfile_add(writer, state_head, sizeof state_head, &file);
    lq_snapfile_add(writer, bytes, len, &file);
    lq_snapfile_end(writer, &file, &total, &check);
    lq_snapfile_free(writer);
    LQ_CHECK(compare(file.bytes, file.len));

    head_len = 44U + file.bytes[43]; /* length of the file header, including the member list */
    for (size_t i = 0; i + 1 < len; i += 2) {
        file.bytes[bytes[i] % file.len] ^= bytes[i + 1];
    }
    seal(file.bytes, head_len);
    seal(file.bytes, file.len - 8);
    (void)compare(file.bytes, file.len);
    lq_buffer_done(&file);
    return 0;
}
