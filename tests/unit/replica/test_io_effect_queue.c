/* Tests the queue that keeps a replica's I/O requests (effects) in order until the I/O layer takes
 * them. */
#include "lq_effects.h"
#include "lq_mem.h"
#include "lq_test.h"

#include <string.h>

static struct lq_effects effects;

static void set_up(void)
{
    lq_effects_init(&effects);
}

static void tear_down(void)
{
    lq_effects_done(&effects);
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down);

LQ_TEST(effects_are_taken_in_order)
{
    struct lq_effect effect = {.number = 99};
    for (uint64_t i = 0; i < 100; i++) {
        lq_effects_put(&effects, &(struct lq_effect){.kind = LQ_EFFECT_DELETE, .number = i});
    }
    for (uint64_t i = 0; i < 100; i++) {
        ck_assert(lq_effects_take(&effects, &effect));
        ck_assert_int_eq(effect.kind, LQ_EFFECT_DELETE);
        ck_assert_uint_eq(effect.number, i);
    }
    effect.number = 7;
    ck_assert(!lq_effects_take(&effects, &effect));
    ck_assert_uint_eq(effect.number, 7); /* an empty queue leaves `effect` unchanged */
}

LQ_TEST(bytes_are_copied_and_stay_until_the_next_is_taken)
{
    struct lq_effect effect;
    uint8_t *bytes = lq_malloc(5);
    memcpy(bytes, "hello", 5);
    lq_effects_put(&effects, &(struct lq_effect){.kind = LQ_EFFECT_SEND, .bytes = bytes, .len = 5});
    lq_free(bytes);
    ck_assert_uint_eq(effects.bytes, 5);
    ck_assert(lq_effects_take(&effects, &effect));
    ck_assert_uint_eq(effects.bytes, 0);
    lq_effects_log_event(&effects, LQ_NOTE_DISK_FULL, 1,
                         2); /* must not invalidate `effect.bytes` */
    ck_assert_uint_eq(effect.len, 5);
    ck_assert_mem_eq(effect.bytes, "hello", 5);
    ck_assert(lq_effects_take(&effects, &effect));
    ck_assert_int_eq(effect.note, LQ_NOTE_DISK_FULL);
    ck_assert_uint_eq(effect.a, 1);
    ck_assert_uint_eq(effect.b, 2);
}

LQ_TEST(bytes_that_are_moved_leave_an_empty_buffer)
{
    struct lq_effect effect;
    struct lq_buffer bytes = {0};
    lq_buffer_add(&bytes, "abc", 3);
    lq_effects_move(&effects, &(struct lq_effect){.kind = LQ_EFFECT_SEND, .node = 4}, &bytes);
    ck_assert_uint_eq(bytes.len, 0);
    lq_buffer_add(&bytes, "other", 5); /* the buffer can be reused */
    lq_buffer_done(&bytes);
    ck_assert(lq_effects_take(&effects, &effect));
    ck_assert_uint_eq(effect.node, 4);
    ck_assert_uint_eq(effect.len, 3);
    ck_assert_mem_eq(effect.bytes, "abc", 3);
}

/* `len` is preserved for an effect without a payload, such as a read. */
LQ_TEST(length_is_preserved_without_a_payload)
{
    struct lq_effect effect;
    lq_effects_put(&effects, &(struct lq_effect){.kind = LQ_EFFECT_SNAPSHOT_READ, .len = 77});
    ck_assert(lq_effects_take(&effects, &effect));
    ck_assert_uint_eq(effect.len, 77);
    ck_assert_ptr_null(effect.bytes);
}

LQ_TEST(remaining_effects_are_freed)
{
    lq_effects_put(&effects, &(struct lq_effect){.bytes = (const uint8_t *)"left", .len = 4});
    lq_effects_put(&effects, &(struct lq_effect){.bytes = (const uint8_t *)"behind", .len = 6});
    ck_assert(lq_effects_take(&effects, &(struct lq_effect){0}));
}
