/* Tests the output buffer by comparing it with a flat byte array. Also tests the free list of
 * buffer chunks, and that unsent grants can be read back after a disconnect. */
#include "lq_limits.h"
#include "lq_mem.h"
#include "lq_outbuf.h"
#include "lq_test.h"
#include "support/fast_assert.h"

#include <stdlib.h>
#include <string.h>

#define CHUNK      8192 /* capacity of a chunk in bytes */
#define FRAMES_MAX 4096

static const uint8_t letters[LQ_KEY_MAX] = "keys are read from here";

/* Returns a grant frame that encodes to exactly `size` bytes. */
static struct lq_frame frame_of(size_t size, uint64_t owner)
{
    return (struct lq_frame){
        .op = LQ_OP_ACQUIRE, .owner = owner, .key = letters, .key_len = (uint16_t)(size - 18)};
}

/* An output buffer, with a flat copy of everything that was put into it. */
struct model {
    struct lq_freelist freelist;
    struct lq_outbuf out;
    uint8_t *bytes;
    size_t len, written;
    size_t starts[FRAMES_MAX]; /* offset of each frame in `bytes` */
    size_t n;
};

static void model_init(struct model *model, size_t keep)
{
    *model = (struct model){.bytes = malloc((size_t)FRAMES_MAX * LQ_FRAME_MAX)};
    lq_outbuf_freelist_init(&model->freelist, keep);
    lq_outbuf_init(&model->out);
}

static void model_done(struct model *model)
{
    lq_outbuf_done(&model->out, &model->freelist);
    LQ_FAST_ASSERT(model->out.unread == 0);
    lq_freelist_done(&model->freelist);
    free(model->bytes);
}

static void put(struct model *model, const struct lq_frame *frame)
{
    uint8_t encoded[LQ_FRAME_MAX];
    size_t len = lq_response_encode(frame, encoded, sizeof encoded);
    LQ_FAST_ASSERT(model->n < FRAMES_MAX);
    model->starts[model->n++] = model->len;
    memcpy(model->bytes + model->len, encoded, len);
    model->len += len;
    LQ_FAST_ASSERT(lq_outbuf_put(&model->out, &model->freelist, frame) == len);
}

static void put_size(struct model *model, size_t size)
{
    struct lq_frame frame = frame_of(size, model->n);
    put(model, &frame);
}

static void wrote(struct model *model, size_t len)
{
    lq_outbuf_wrote(&model->out, &model->freelist, len);
    model->written += len;
}

/* Checks that lq_outbuf_views returns the next unwritten bytes, however many views are requested.
 */
static void check_views(const struct model *model)
{
    struct lq_view views[64];
    for (size_t n = 0; n <= 64; n = 2 * n + 1) {
        size_t used = lq_outbuf_views(&model->out, views, n), at = model->written;
        LQ_FAST_ASSERT(used <= n);
        for (size_t i = 0; i < used; i++) {
            LQ_FAST_ASSERT(views[i].len > 0);
            LQ_FAST_ASSERT(views[i].len <= model->len - at);
            LQ_FAST_ASSERT(memcmp(views[i].bytes, model->bytes + at, views[i].len) == 0);
            at += views[i].len;
        }
        LQ_FAST_ASSERT(used == n || at == model->len);
    }
    LQ_FAST_ASSERT(model->out.unread == model->len - model->written);
}

/* Returns the index of the first grant at or after frame `next`. */
static size_t next_grant(const struct model *model, size_t next)
{
    while (next < model->n && model->bytes[model->starts[next]] != LQ_OP_ACQUIRE) {
        next++;
    }
    return next;
}

/* Checks that repeated calls of lq_outbuf_take_grant, each with a small work budget, return exactly
 * the grant frames that are still completely unwritten. */
static void check_taken(struct model *model)
{
    struct lq_frame answer;
    size_t next = 0;
    while (next < model->n && model->starts[next] < model->written) {
        next++;
    }
    next = next_grant(model, next);
    lq_outbuf_drop_partial(&model->out);
    while (model->out.first != NULL) {
        uint64_t budget = 3;
        while (lq_outbuf_take_grant(&model->out, &model->freelist, &budget, &answer)) {
            uint8_t encoded[LQ_FRAME_MAX];
            size_t len = lq_response_encode(&answer, encoded, sizeof encoded);
            LQ_FAST_ASSERT(next < model->n);
            LQ_FAST_ASSERT(memcmp(encoded, model->bytes + model->starts[next], len) == 0);
            next = next_grant(model, next + 1);
        }
        LQ_FAST_ASSERT(budget == 0 || model->out.first == NULL);
    }
    LQ_FAST_ASSERT(next == model->n);
    LQ_FAST_ASSERT(model->out.unread == 0);
}

LQ_FIXTURE(.timeout_s = 60);

LQ_TEST(empty_buffer_has_nothing_to_write)
{
    struct model model;
    model_init(&model, 4);
    check_views(&model);
    wrote(&model, 0);
    check_taken(&model);
    model_done(&model);
}

/* Drains the buffer in fixed-size writes: one byte, about a frame, about a chunk, and everything.
 */
LQ_LOOP_TEST(is_written_in_pieces_of_any_size, 0, 9)
{
    static const size_t pieces[] = {1, 31, 32, 33, 1024, CHUNK - 1, CHUNK, CHUNK + 1, 100000};
    struct model model;
    model_init(&model, 4);
    for (int round = 0; round < 2; round++) {
        for (size_t i = 0; i < 600; i++) {
            put_size(&model, 20 + i % 90);
        }
        while (model.written < model.len) {
            size_t left = model.len - model.written;
            /* The check is too slow to run for every byte. */
            if (pieces[_i] > 1 || left % 16 == 0) {
                check_views(&model);
            }
            wrote(&model, left < pieces[_i] ? left : pieces[_i]);
        }
        check_views(&model);
        LQ_FAST_ASSERT(model.out.first == NULL);
    }
    model_done(&model);
}

/* Simulates a disconnect just before, at and just after every frame and chunk boundary. Eight
 * frames of 1024 bytes fill a chunk exactly. */
LQ_TEST(unsent_grants_are_read_back)
{
    for (size_t boundary = 0; boundary <= 20; boundary++) {
        for (size_t off = 0; off < 3; off++) {
            struct model model;
            size_t len = 1024 * boundary + off;
            model_init(&model, 4);
            for (size_t i = 0; i < 20; i++) {
                put_size(&model, 1024);
            }
            wrote(&model, len == 0 ? 0 : (len - 1 < model.len ? len - 1 : model.len));
            check_views(&model);
            check_taken(&model);
            model_done(&model);
        }
    }
}

/* Interleaves random frames, up to the maximum size, with random writes, and then disconnects. */
LQ_LOOP_TEST(matches_a_flat_buffer_under_random_use, 0, 40)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), (uint64_t)_i);
    static const uint8_t ops[] = "ATBRKNPE";
    struct model model;
    model_init(&model, lq_rand_below(&rand, 3));
    for (int i = 0; i < 400; i++) {
        uint8_t op = ops[lq_rand_below(&rand, sizeof ops - 1)];
        uint64_t longest = lq_rand_below(&rand, 4) == 0 ? LQ_KEY_MAX : 40;
        struct lq_frame frame = {.op = op, .owner = lq_rand_next(&rand), .key = letters};
        frame.key_len = op == LQ_OP_PING ? 0 : (uint16_t)(1 + lq_rand_below(&rand, longest));
        frame.token = lq_rand_next(&rand);
        frame.code = (uint8_t)lq_rand_below(&rand, 256);
        put(&model, &frame);
        if (lq_rand_below(&rand, 3) == 0) {
            wrote(&model, lq_rand_below(&rand, model.len - model.written + 1));
        }
        check_views(&model);
    }
    check_taken(&model);
    model_done(&model);
}

/* ---- The free list of buffer chunks. */

LQ_TEST(freelist_respects_its_cache_limit)
{
    struct lq_freelist freelist;
    void *pieces[10];
    uint64_t allocations;
    lq_freelist_init(&freelist, 100, 4);
    for (size_t i = 0; i < 10; i++) {
        pieces[i] = lq_freelist_get(&freelist);
        memset(pieces[i], (int)i, 100);
    }
    for (size_t i = 0; i < 10; i++) {
        LQ_FAST_ASSERT(((const uint8_t *)pieces[i])[99] == i);
        lq_freelist_put(&freelist, pieces[i]);
        LQ_FAST_ASSERT(freelist.n_idle == (i < 4 ? i + 1 : 4));
    }
    allocations = lq_mem_allocations();
    for (size_t i = 0; i < 4; i++) {
        pieces[i] = lq_freelist_get(&freelist);
    }
    LQ_FAST_ASSERT(lq_mem_allocations() == allocations);
    pieces[4] = lq_freelist_get(&freelist);
    LQ_FAST_ASSERT(lq_mem_allocations() == allocations + 1);
    for (size_t i = 0; i < 5; i++) {
        lq_freelist_put(&freelist, pieces[i]);
    }
    lq_freelist_done(&freelist);
}

LQ_TEST(a_reused_outbuf_allocates_nothing)
{
    struct model model;
    struct lq_frame frame = frame_of(50, 1);
    uint64_t allocations = 0;
    model_init(&model, 4);
    for (int round = 0; round < 50; round++) {
        for (int i = 0; i < 400; i++) {
            (void)lq_outbuf_put(&model.out, &model.freelist, &frame);
        }
        wrote(&model, model.out.unread);
        allocations = round == 0 ? lq_mem_allocations() : allocations;
        LQ_FAST_ASSERT(lq_mem_allocations() == allocations);
    }
    model_done(&model);
}

LQ_TEST(short_responses_to_many_connections_take_few_chunks)
{
    static struct lq_outbuf others[1000];
    struct lq_frame frame = frame_of(50, 1);
    uint64_t budget = 10;
    struct model model;
    model_init(&model, 512);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        lq_outbuf_init(&others[i]);
        ck_assert_uint_eq(lq_outbuf_put(&others[i], &model.freelist, &frame), 50);
    }
    ck_assert_uint_eq(model.freelist.n_used, 128);

    put_size(&model, 1000);
    ck_assert_uint_eq(model.freelist.n_used, 128);
    put_size(&model, 19);
    ck_assert_uint_eq(model.freelist.n_used, 129);
    check_views(&model);
    wrote(&model, 1001);
    check_views(&model);

    lq_outbuf_drop_partial(&others[999]);
    ck_assert(lq_outbuf_take_grant(&others[999], &model.freelist, &budget, &frame));
    ck_assert_uint_eq(frame.owner, 1);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        lq_outbuf_done(&others[i], &model.freelist);
    }
    ck_assert_uint_eq(model.freelist.n_idle, 128);
    model_done(&model);
}
