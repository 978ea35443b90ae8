/* Tests a standalone server's token reservation: which data directories it accepts, and what it
 * grants while the disk is slow, full or failing. */
#include "lq_clock.h"
#include "lq_standalone_datadir.h"
#include "lq_test.h"
#include "lq_token_reserve.h"
#include "support/datadir_rig.h"
#include "support/standalone_backend_rig.h"

#include <stdatomic.h>
#include <string.h>

#define STEP 100

static uv_loop_t loop;
static struct lq_token_reserve *reserve;
static struct lq_local_rig rig;
static atomic_int fail_with; /* errno for every fsync, or 0 to let it succeed */
static uint64_t now_ms;

static int failing_fsync(int fd)
{
    errno = fail_with;
    return fail_with == 0 ? fsync(fd) : -1;
}

static void setup(void)
{
    root_init();
    ck_assert_int_eq(uv_loop_init(&loop), 0);
    lq_file_calls.fsync = failing_fsync;
    fail_with = 0;
    now_ms = lq_clock_ms();
}

static void teardown(void)
{
    ck_assert_int_eq(uv_loop_close(&loop), 0);
    root_done();
}

LQ_FIXTURE(.setup = setup, .teardown = teardown);

/* ---- Starting and stopping a server. */

static uint64_t start(void)
{
    struct lq_local_options options = lq_local_rig_defaults();
    reserve = lq_token_reserve_new(&loop, data_path, STEP);
    ck_assert_ptr_nonnull(reserve);
    options.first_token = lq_token_reserve_first(reserve);
    options.last_token = lq_token_reserve_last(reserve);
    lq_local_rig_init(&rig, &options);
    return options.first_token;
}

static uint64_t last_token(void)
{
    return lq_local_rig_counts(&rig).last_token;
}

static void stop(void)
{
    lq_token_reserve_free(reserve, last_token());
    lq_local_rig_done(&rig);
}

/* Runs one iteration that acquires `n` free keys. Returns the number granted. */
static size_t acquire_keys(size_t n)
{
    struct lq_answer answer;
    size_t n_granted = 0;
    lq_local_rig_begin(&rig, ++now_ms);
    for (size_t i = 0; i < n; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "key-%zu", rig.n_requests);
        (void)lq_local_rig_acquire(&rig, key, 0);
    }
    while (rig.backend->ops->take(rig.backend, &answer)) {
        n_granted += answer.kind == LQ_ANSWER_GRANTED;
        ck_assert(answer.kind == LQ_ANSWER_GRANTED || answer.kind == LQ_ANSWER_BUSY);
    }
    lq_local_rig_end(&rig);
    lq_token_reserve_refill(reserve, rig.backend, now_ms);
    return n_granted;
}

/* Runs the loop until the background write and its callback have completed. */
static void finish_writing(void)
{
    ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
}

/* ---- Reserving and issuing tokens. */

LQ_TEST(tokens_are_reserved_ahead_of_use)
{
    (void)start();
    for (int i = 0; i < 50; i++) {
        ck_assert_uint_eq(acquire_keys(40), 40);
        finish_writing();
    }
    stop();
}

LQ_TEST(no_token_is_issued_before_it_is_reserved)
{
    (void)start();
    /* Startup reserves STEP + 1 tokens, so only that many acquires are granted. */
    ck_assert_uint_eq(acquire_keys(STEP + 50), STEP + 1);
    ck_assert_uint_eq(acquire_keys(1), 0); /* the next reservation is still being written */
    finish_writing();
    ck_assert_uint_eq(acquire_keys(1), 1);
    finish_writing();
    stop();
}

LQ_TEST(write_pending_for_two_checks_is_stalled)
{
    (void)start();
    for (int i = 0; i < 2; i++) {
        (void)acquire_keys(STEP);
        ck_assert(!lq_token_reserve_is_stalled(reserve));
        ck_assert(lq_token_reserve_is_stalled(reserve));
        finish_writing();
    }
    ck_assert(!lq_token_reserve_is_stalled(reserve));
    ck_assert(!lq_token_reserve_is_stalled(reserve));
    stop();
}

LQ_TEST(tokens_increase_after_a_restart)
{
    uint64_t last, next;
    (void)start();
    (void)acquire_keys(STEP);
    finish_writing();
    last = last_token();
    stop();
    next = start();
    ck_assert_uint_gt(next, last);
    stop();
}

/* While the server runs, the `tokens` file stores an upper bound on all issued fencing tokens. A
 * server that restarts after a crash continues above that bound. */
LQ_TEST(tokens_increase_after_a_crash)
{
    struct lq_tokens tokens;
    struct lq_buffer bytes;
    char text[LQ_TOKENS_TEXT_SIZE] = "";
    (void)start();
    (void)acquire_keys(STEP);
    finish_writing();
    bytes = read_file("tokens");
    ck_assert_uint_lt(bytes.len, sizeof text);
    memcpy(text, bytes.bytes, bytes.len);
    lq_buffer_done(&bytes);
    ck_assert(lq_tokens_parse(text, &tokens));
    ck_assert_uint_gt(tokens.last, last_token());
    stop();
}

LQ_TEST(a_disk_that_is_full_for_a_while)
{
    struct lq_answer answer;
    size_t n_granted;
    (void)start();
    fail_with = ENOSPC;
    for (n_granted = 0; n_granted <= STEP; n_granted++) {
        ck_assert_uint_eq(acquire_keys(1), 1);
        finish_writing();
    }
    ck_assert_uint_eq(acquire_keys(1), 0);
    ck_assert(!uv_loop_alive(&loop)); /* the write is not retried at once */
    /* Existing locks can still be renewed. */
    (void)lq_local_rig_submit(&rig, LQ_OP_RENEW, "key-0", 0, lq_token_reserve_first(reserve));
    ck_assert(rig.backend->ops->take(rig.backend, &answer));
    ck_assert_int_eq(answer.kind, LQ_ANSWER_RENEWED);
    ck_assert(!rig.backend->ops->take(rig.backend, &answer));
    now_ms += 2000; /* the write is retried and fails again */
    ck_assert_uint_eq(acquire_keys(5), 0);
    finish_writing();
    fail_with = 0;
    now_ms += 2000;
    ck_assert_uint_eq(acquire_keys(5), 0);
    finish_writing();
    ck_assert_uint_eq(acquire_keys(5), 5);
    finish_writing();
    stop();
}

LQ_TEST(unwritable_disk_at_startup)
{
    fail_with = EROFS;
    ck_assert_ptr_null(lq_token_reserve_new(&loop, data_path, STEP));
    fail_with = 0;
    (void)start(); /* the failed start did not leave the directory locked */
    stop();
}

/* ---- Which data directories are accepted. */

static struct lq_tokens before;

static void refuses(const char *about)
{
    ck_assert(!lq_standalone_datadir_open(&dir, data_path, &before));
    ck_assert_msg(strstr(dir.text, about) != NULL, "\"%s\" does not say \"%s\"", dir.text, about);
}

LQ_TEST(one_server_at_a_time)
{
    (void)start();
    refuses("in use by process");
    stop();
    ck_assert(lq_standalone_datadir_open(&dir, data_path, &before));
    lq_datadir_close(&dir);
}

LQ_TEST(a_damaged_file)
{
    (void)start();
    stop();
    flip("tokens", 20);
    refuses("tokens: the file is damaged");
    ck_assert_ptr_null(lq_token_reserve_new(&loop, data_path, STEP));
    ck_assert_int_eq(truncate(path_of("tokens"), 0), 0);
    refuses("tokens: the file is damaged");
    ck_assert_int_eq(unlink(path_of("tokens")), 0);
    ck_assert_int_eq(mkdir(path_of("tokens"), 0700), 0);
    refuses("tokens: cannot read");
}

LQ_TEST(interrupted_write)
{
    (void)start();
    stop();
    write_file("tokens.tmp", "loq", 3);
    (void)start();
    stop();
    ck_assert(!exists("tokens.tmp"));
}

LQ_TEST(foreign_directories_are_rejected)
{
    ck_assert_int_eq(mkdir(data_path, 0700), 0);
    write_file("letter.txt", "x", 1);
    refuses("letter.txt");
    ck_assert_int_eq(unlink(path_of("letter.txt")), 0);
    ck_assert(lq_datadir_open(&dir, data_path));
    ck_assert(lq_datadir_write_identity(&dir, 1, 7));
    lq_datadir_close(&dir);
    refuses("--node-id 7");
}

LQ_TEST(cluster_node_rejects_a_standalone_directory)
{
    (void)start();
    stop();
    ck_assert(!lq_datadir_open(&dir, data_path));
    ck_assert_ptr_nonnull(strstr(dir.text, "a standalone server"));
    ck_assert(!lq_datadir_open_read_only(&dir, data_path));
}
