/* The fixture for the disk I/O tests. */
#include "disk_rig.h"

uv_loop_t loop;
struct lq_disk *disk;
struct lq_disk_result answer;
struct lq_journal journal;
struct lq_journal_write last_write;

/* ---- Setup and teardown. */

void start_disk(void)
{
    ck_assert_int_eq(uv_loop_init(&loop), 0);
    disk = lq_disk_start(&loop, &dir);
}

void stop_disk(void)
{
    lq_disk_stop(disk);
    disk = NULL;
    ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
}

void disk_set_up(void)
{
    root_init();
    create_datadir();
    lq_journal_init(&journal, CLUSTER, NODE, SIZE);
    start_disk();
}

void disk_tear_down(void)
{
    if (disk != NULL) {
        stop_disk();
    }
    lq_journal_done(&journal);
    lq_datadir_close(&dir);
    root_done();
}

/* ---- Submitting I/O requests (effects) and awaiting their results. */

void submit(struct lq_effect effect)
{
    lq_disk_submit(disk, &effect);
}

void await(void)
{
    while (!lq_disk_take(disk, &answer)) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
}

void expect_result(enum lq_disk_result_kind kind)
{
    await();
    if (answer.kind != kind) {
        ck_abort_msg("answer %d, not %d: %s", (int)answer.kind, (int)kind,
                     answer.text == NULL ? "" : answer.text);
    }
}

void assert_failed(const char *expected)
{
    ck_assert_int_eq(answer.kind, LQ_DISK_FAILED);
    assert_contains(answer.text, expected);
    assert_contains(answer.text, data_path);
    assert_contains(answer.text, "must stop");
    submit((struct lq_effect){.kind = LQ_EFFECT_DELETE, .number = 77});
    ck_assert(!lq_disk_take(disk, &answer));
    stop_disk();
}

void expect_failure(const char *expected)
{
    await();
    assert_failed(expected);
}

void allocate(void)
{
    submit((struct lq_effect){.kind = LQ_EFFECT_ALLOCATE, .len = SIZE});
}

/* ---- The journal. */

void submit_segment(void)
{
    struct lq_effect effect = {.kind = LQ_EFFECT_SEGMENT};
    lq_journal_begin_segment(&journal, 1000 + journal.segment.number, &effect.write, &effect.seal);
    submit(effect);
}

void next_segment(void)
{
    allocate();
    expect_result(LQ_DISK_ALLOCATED);
    submit_segment();
    expect_result(LQ_DISK_SEGMENT_READY);
}

void submit_write(void)
{
    submit((struct lq_effect){.kind = LQ_EFFECT_WRITE, .write = last_write});
}

void flush(void)
{
    if (!lq_journal_finish(&journal, &last_write)) {
        next_segment();
        ck_assert(lq_journal_finish(&journal, &last_write));
    }
    submit_write();
    expect_result(LQ_DISK_WRITTEN);
    lq_journal_durable(&journal);
}

void put_term(uint64_t term)
{
    ck_assert(lq_journal_put(&journal,
                             &(struct lq_journal_record){.kind = LQ_JOURNAL_TERM, .term = term}));
}

void write_term(uint64_t term)
{
    put_term(term);
    flush();
}

/* ---- Snapshots. */

struct lq_effect snapshot_effect(enum lq_effect_kind kind, uint64_t index, bool is_incoming)
{
    return (struct lq_effect){.kind = kind,
                              .snapshot = {.index = index, .term = 1, .is_incoming = is_incoming}};
}

void write_snapshot_at(uint64_t index, bool is_incoming, uint64_t offset, const char *text)
{
    struct lq_effect effect = snapshot_effect(LQ_EFFECT_SNAPSHOT_WRITE, index, is_incoming);
    /* overwritten below, to check that lq_disk_submit copies the bytes */
    char *copy = strdup(text);
    effect.offset = offset;
    effect.bytes = (const uint8_t *)copy;
    effect.len = strlen(text);
    submit(effect);
    memset(copy, 'z', effect.len);
    free(copy);
}

void assert_file_equals(const char *name, const char *text)
{
    struct lq_buffer bytes = read_file(name);
    ck_assert_uint_eq(bytes.len, strlen(text));
    ck_assert_mem_eq(bytes.bytes, text, bytes.len);
    lq_buffer_done(&bytes);
}
