/* Tests with random streams of frames: every way of splitting a stream yields the same frames, and
 * valid, damaged and truncated streams satisfy the properties in lq_frame_properties.h. LQ_SEEDS
 * sets the number of rounds. */
#include "lq_frame_properties.h"
#include "support/fast_assert.h"

#include <string.h>

static const struct lq_direction *const directions[] = {&lq_requests, &lq_responses};
#define N_DIRECTIONS 2

#define FRAMES 40

struct stream {
    struct lq_frame frames[FRAMES];
    uint8_t keys[FRAMES][LQ_KEY_MAX];
    uint8_t bytes[FRAMES * LQ_FRAME_MAX];
    size_t len;
};

static void draw_stream(struct stream *stream, const struct lq_direction *direction,
                        struct lq_rand *rand)
{
    stream->len = 0;
    for (int i = 0; i < FRAMES; i++) {
        stream->frames[i] = lq_props_random_frame(direction, rand, stream->keys[i]);
        stream->len +=
            direction->encode(&stream->frames[i], stream->bytes + stream->len, LQ_FRAME_MAX);
    }
}

/* Feeds a stream to the decoder in chunks of at most `piece_max` bytes, as a connection would, and
 * checks the decoded frames. */
static void feed(const struct lq_direction *direction, const struct stream *stream,
                 struct lq_rand *rand, size_t piece_max)
{
    size_t begin = 0, end = 0;
    int n = 0;

    while (end < stream->len) {
        size_t piece = 1 + lq_rand_below(rand, piece_max);
        struct lq_frame frame;
        size_t used;

        end += piece < stream->len - end ? piece : stream->len - end;
        while (direction->decode(stream->bytes + begin, end - begin, &frame, &used) ==
               LQ_DECODED_FRAME) {
            LQ_FAST_ASSERT(n < FRAMES);
            LQ_FAST_ASSERT(lq_props_equal(&frame, &stream->frames[n]));
            begin += used;
            n++;
        }
        LQ_FAST_ASSERT(end - begin < LQ_FRAME_MAX);
    }
    LQ_FAST_ASSERT(n == FRAMES);
    LQ_FAST_ASSERT(begin == stream->len);
}

LQ_FIXTURE(.timeout_s = 100);

LQ_TEST(any_split_gives_the_same_frames)
{
    static struct stream stream;
    static const size_t piece_max[] = {1, 2, 7, 64, 1500, sizeof stream.bytes};
    struct lq_rand rand = lq_rand_of(lq_test_seed(), 1);
    uint64_t rounds = lq_test_number("LQ_SEEDS", 20);

    for (uint64_t round = 0; round < rounds; round++) {
        const struct lq_direction *direction = directions[round % N_DIRECTIONS];
        draw_stream(&stream, direction, &rand);
        for (size_t i = 0; i < sizeof piece_max / sizeof *piece_max; i++) {
            feed(direction, &stream, &rand, piece_max[i]);
        }
    }
}

LQ_TEST(random_frames_have_all_properties)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), 2);
    uint64_t rounds = lq_test_number("LQ_SEEDS", 20) * 5;

    for (uint64_t round = 0; round < rounds; round++) {
        const struct lq_direction *direction = directions[round % N_DIRECTIONS];
        uint8_t key[LQ_KEY_MAX], bytes[LQ_FRAME_MAX];
        struct lq_frame frame = lq_props_random_frame(direction, &rand, key);
        size_t len = direction->encode(&frame, bytes, sizeof bytes);
        const char *fault = lq_props_check_stream(direction, bytes, len);

        ck_assert_uint_gt(len, 0);
        ck_assert_msg(fault == NULL, "%s %c: %s", direction->name, frame.op, fault);
    }
}

/* Duplicates a valid frame, truncates the result and changes a few of its bytes. */
LQ_TEST(damaged_streams_have_all_properties)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), 3);
    uint64_t rounds = lq_test_number("LQ_SEEDS", 20) * 10;

    for (uint64_t round = 0; round < rounds; round++) {
        const struct lq_direction *direction = directions[round % N_DIRECTIONS];
        uint8_t key[LQ_KEY_MAX], bytes[2 * LQ_FRAME_MAX];
        struct lq_frame frame = lq_props_random_frame(direction, &rand, key);
        size_t len = direction->encode(&frame, bytes, LQ_FRAME_MAX);
        const char *fault;

        memcpy(bytes + len, bytes, len);
        len = 1 + lq_rand_below(&rand, 2 * len);
        for (int i = 0; i < 3; i++) {
            bytes[lq_rand_below(&rand, len < 24 ? len : 24)] = (uint8_t)lq_rand_next(&rand);
        }
        fault = lq_props_check_stream(direction, bytes, len);
        ck_assert_msg(fault == NULL, "%s: %s", direction->name, fault);
    }
}
