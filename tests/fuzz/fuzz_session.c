/* Fuzzes a few client sessions with an arbitrary script of events. The invariants are in
 * tests/unit/support/session_checker.h.
 *
 * The first six bytes select the server's options, and a sequence of events follows. In the first
 * byte of each event, the low four bits select the event type (enum event) and the high four bits
 * select one of four clients. Further bytes are the event's arguments. A disconnected client is
 * replaced by a new client. */
#include "fuzz_input.h"
#include "lq_frame.h"
#include "lq_limits.h"
#include "lq_pool_digest.h"
#include "lq_run_step.h"
#include "session_checker.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define N_CLIENTS 4

enum event {
    EVENT_BYTES, /* a length byte, then that many bytes to send unchanged */
    /* Sends a valid request, selected by the next three bytes. Half of the PING requests are the
     * special PING that asks the server for newer protocol features. */
    EVENT_REQUEST,
    EVENT_WINDOW, /* argument n: the client accepts n bytes of responses; 255 means unlimited */
    EVENT_EOF,
    EVENT_BREAK,
    EVENT_ITERATE,
    EVENT_RUN_UNTIL_IDLE,
    EVENT_TIME,     /* argument n: advances the clock by 20n ms while the event loop runs */
    EVENT_LATE,     /* argument n: advances the clock by 20n ms without running the event loop */
    EVENT_DEADLINE, /* advances the clock to the server's next timer */
    EVENT_STOP,
    EVENT_SHARED, /* four bytes select a request for send_shared() */
    EVENT_WATCH,  /* two bytes select a WATCH or UNWATCH request */
    EVENT_POOL,   /* three bytes select a POOL or DETAILS request */
    EVENT_RUN,    /* four bytes select a RUN request */
    EVENT_CHAIN,  /* two bytes select an attempt and its links */
    N_EVENTS,
};

struct play {
    struct input input;
    struct lq_rig *rig;
    struct lq_session_checker *watch;
    struct lq_rig_client *clients[N_CLIENTS];
};

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static uint64_t choose(struct input *input, const uint64_t values[4])
{
    return values[take(input) % 4];
}

static struct lq_rig_options take_options(struct input *input)
{
    struct lq_rig_options options = lq_rig_defaults();
    options.hub.requests_max = choose(input, (const uint64_t[4]){65536, 1, 2, 5});
    options.hub.unread_max = choose(input, (const uint64_t[4]){100000, 30, 60, 300});
    options.hub.unread_total_max = choose(input, (const uint64_t[4]){100000, 50, 100, 500});
    options.local.sweep_ms = choose(input, (const uint64_t[4]){5000, 100, 300, 700});
    options.local.limits.waiters = choose(input, (const uint64_t[4]){1000, 0, 1, 3});
    /* The quota applies to the clients that have sent a name. */
    options.local.limits.lock_quota.limit = (uint32_t)(input->left % 4);
    options.hub.watches_per_connection_max = choose(input, (const uint64_t[4]){5, 1, 2, 3});
    return options;
}

static void check(const char *fault)
{
    if (fault != NULL) {
        (void)fprintf(stderr, "%s\n", fault);
        abort();
    }
}

static void send_bytes(struct input *input, struct lq_rig_client *client)
{
    size_t len;
    const uint8_t *bytes = take_bytes(input, take(input), &len);
    lq_rig_send(client, bytes, len);
}

static void send_request(struct input *input, struct lq_rig_client *client)
{
    static const char ops[] = "AAARKCP";
    static const uint8_t waits[] = {0, 1, 2, 255}, leases[] = {1, 2, 3, 255};
    static const char *const keys[] = {"k", "key of another length"};
    uint8_t bytes[LQ_FRAME_MAX], kind = take(input), durations = take(input), number = take(input);
    const char *key = keys[kind / 128];
    struct lq_frame frame = {.op = (uint8_t)ops[kind % (sizeof ops - 1)],
                             .wait_s = waits[durations % 4],
                             .lease_s = leases[durations / 4 % 4],
                             .owner = number,
                             .token = number,
                             .key = (const uint8_t *)key,
                             .key_len = (uint16_t)strlen(key)};
    if (durations >= 128) { /* Use the holder's token, which the fuzzer is unlikely to guess. */
        frame.token = lq_rig_holder(client->rig, key, strlen(key));
    }
    if (frame.op == LQ_OP_PING) {
        frame.key_len = 0;
        if (number >= 128) {
            frame.owner = number % 2 == 0 ? LQ_PROBE_NONCE : LQ_PROBE_3_NONCE;
        }
    }
    lq_rig_send(client, bytes, lq_request_encode(&frame, bytes, sizeof bytes));
}

/* Sends a SHARE, VALUE, EXTEND, EXTEND_ONLY, WHO or INFO request, selected by the next four input bytes.
 * Some field values are deliberately out of range. */
static void send_shared(struct input *input, struct lq_rig_client *client)
{
    static const char ops[] = "SVLWIX";
    static const uint32_t waits_ms[] = {0, 1, 1500, 86400001}, leases_ms[] = {0, 999, 1000, 2001};
    static const uint16_t limits[] = {1, 2, 65535, 0}, value_lens[] = {0, 1, 64, LQ_VALUE_MAX};
    static const uint8_t value[LQ_VALUE_MAX] = "\n\xff";
    uint8_t bytes[LQ_FRAME_MAX], kind = take(input), durations = take(input), number = take(input);
    uint8_t limit = take(input);
    const char *key = "k";
    struct lq_frame frame = {.op = (uint8_t)ops[kind % (sizeof ops - 1)],
                             .wait_ms = waits_ms[durations % 4],
                             .lease_ms = leases_ms[durations / 4 % 4],
                             .limit = limits[limit % 4],
                             .index = (uint16_t)(limit / 4 * 20),
                             .value = value,
                             .value_len = value_lens[durations / 16 % 4],
                             .owner = number,
                             .token = number,
                             .key = (const uint8_t *)key,
                             .key_len = 1};
    if (durations >= 128) {
        frame.token = lq_rig_holder(client->rig, key, strlen(key));
    }
    lq_rig_send(client, bytes, lq_request_encode(&frame, bytes, sizeof bytes));
}

static void send_watch(struct input *input, struct lq_rig_client *client)
{
    uint8_t bytes[LQ_FRAME_MAX], kind = take(input);
    const char *key = kind >= 128 ? "key of another length" : "k";
    struct lq_frame frame = {.op = kind / 4 % 4 == 3 ? LQ_OP_UNWATCH : LQ_OP_WATCH,
                             .mode = kind % 4,
                             .owner = take(input),
                             .key = (const uint8_t *)key,
                             .key_len = (uint16_t)strlen(key)};
    lq_rig_send(client, bytes, lq_request_encode(&frame, bytes, sizeof bytes));
}

/* The pool is a size, or a prefix of one of two lists. */
static void send_pool(struct input *input, struct lq_rig_client *client)
{
    uint8_t bytes[LQ_SHORT_FRAME_MAX], pool = take(input), terms = take(input),
                                       number = take(input);
    struct lq_frame frame = {.op = terms >= 224 ? LQ_OP_DETAILS : LQ_OP_POOL,
                             .kind = terms % 3,
                             .index = number % 4,
                             .wait_ms = 1500 * (uint32_t)(terms % 2),
                             .lease_ms = 1000,
                             .count = terms / 2 % 4,
                             .claim = {{1 + terms / 8 % 8}, 1 + (uint32_t)number % 3},
                             .limit = (uint16_t)(1 + pool % 4),
                             .has_list = pool / 4 % 2,
                             .list =
                                 (const uint8_t *)(pool / 8 % 2 ? "a\nb\nc\nd\n" : "a\nx\ny\nz\n"),
                             .owner = number,
                             .key = (const uint8_t *)"k",
                             .key_len = 1};
    frame.list_len = pool / 16 % 2 ? 2 * frame.limit : 0;
    frame.pool = pool >= 192 ? lq_pool_size_digest(frame.limit)
                             : lq_pool_list_digest(frame.list, 8, frame.limit);
    lq_rig_send(client, bytes, lq_request_encode(&frame, bytes, sizeof bytes));
}

/* The launch is in one of four windows, the last of which is too far ahead. A long step's zone may be a
 * second further west, so that the second window repeats the first. Some steps are out of range, or cut
 * short. */
static void send_run(struct input *input, struct lq_rig_client *client)
{
    static const uint64_t ahead_ms[] = {0, 1000, LQ_RUN_SKEW_MS, LQ_RUN_SKEW_MS + 1000};
    static const uint64_t gaps_ms[] = {1000, 86400000, 0, 999};
    uint8_t bytes[LQ_SHORT_FRAME_MAX], value[LQ_RUN_LONG_STEP_BYTES];
    uint8_t kind = take(input), terms = take(input), number = take(input), damage = take(input);
    const char *key = kind >= 128 ? "key of another length" : "k";
    struct lq_run_step step = {.kind = LQ_STEP_BEGIN + kind % 4};
    struct lq_frame frame = {.op = LQ_OP_RUN,
                             .owner = number,
                             .token = number,
                             .value = value,
                             .key = (const uint8_t *)key,
                             .key_len = (uint16_t)strlen(key)};
    if (step.kind != LQ_STEP_FORGET) {
        step.from_ms = step.launched_ms = LQ_RIG_WALL_MS + ahead_ms[terms % 4];
        step.to_ms = step.from_ms + 1000;
        step.status = step.kind == LQ_STEP_FINISH ? terms / 4 % 2 : 0;
    }
    if (terms / 8 % 2 == 1) {
        uint64_t gap_ms = gaps_ms[terms / 16 % 4];
        step.is_long = true;
        step.schedule = (struct lq_run_schedule){.next_ms = gap_ms == 0 ? 0 : step.from_ms + gap_ms,
                                                 .grace_s = number,
                                                 .offset_s = -(terms / 64 % 2)};
    }
    if (terms >= 128) {
        frame.token = lq_rig_holder(client->rig, key, strlen(key));
    }
    frame.value_len = (uint16_t)lq_run_step_encode(&step, value);
    if (damage >= 224) {
        frame.value_len = (uint16_t)(frame.value_len - 1 - damage % LQ_RUN_SHORT_STEP_BYTES);
    } else if (damage >= 128) {
        value[damage % frame.value_len] ^= number;
    }
    lq_rig_send(client, bytes, lq_request_encode(&frame, bytes, sizeof bytes));
}

/* Sends some frames of an attempt for three keys, in which a link may name any key or none. */
static void send_chain(struct input *input, struct lq_rig_client *client)
{
    static const char *const keys[] = {"j", "k", "key of another length", ""};
    uint8_t bytes[LQ_SHORT_FRAME_MAX], terms = take(input), frames = take(input);
    for (unsigned i = 0; i < 3; i++) {
        const char *previous = keys[(i + 3 + frames / 64) % 4];
        struct lq_frame frame = {.op = i == 0 ? LQ_OP_CLAIM : LQ_OP_LINK,
                                 .wait_ms = 1500 * (uint32_t)(terms % 2),
                                 .lease_ms = 1000,
                                 .limit = (uint16_t)(1 + terms / 2 % 2),
                                 .claim = {{1 + terms / 4 % 8}, 1 + (uint32_t)terms / 64},
                                 .owner = frames / 8 % 8,
                                 .list = (const uint8_t *)previous,
                                 .list_len = (uint16_t)strlen(previous),
                                 .key = (const uint8_t *)keys[i],
                                 .key_len = (uint16_t)strlen(keys[i])};
        if ((frames >> i & 1) == 0) {
            lq_rig_send(client, bytes, lq_request_encode(&frame, bytes, sizeof bytes));
        }
    }
}

static void set_window(struct input *input, struct lq_rig_client *client)
{
    uint8_t len = take(input);
    lq_rig_set_window(client, len == UINT8_MAX ? LQ_RIG_OPEN_WINDOW : len);
}

static void play_event(struct play *play)
{
    uint8_t head = take(&play->input);
    struct lq_rig_client **client = &play->clients[head / 16 % N_CLIENTS];
    if (*client == NULL || (*client)->session == NULL) {
        *client = lq_rig_connect(play->rig);
    }
    switch ((enum event)(head % 16 % N_EVENTS)) {
    case EVENT_BYTES:
        send_bytes(&play->input, *client);
        break;
    case EVENT_REQUEST:
        send_request(&play->input, *client);
        break;
    case EVENT_SHARED:
        send_shared(&play->input, *client);
        break;
    case EVENT_WATCH:
        send_watch(&play->input, *client);
        break;
    case EVENT_POOL:
        send_pool(&play->input, *client);
        break;
    case EVENT_RUN:
        send_run(&play->input, *client);
        break;
    case EVENT_CHAIN:
        send_chain(&play->input, *client);
        break;
    case EVENT_WINDOW:
        set_window(&play->input, *client);
        break;
    case EVENT_EOF:
        lq_rig_send_eof(*client);
        break;
    case EVENT_BREAK:
        lq_rig_break(*client);
        break;
    case EVENT_ITERATE:
        check(lq_session_checker_iterate(play->watch));
        break;
    case EVENT_RUN_UNTIL_IDLE:
        check(lq_session_checker_run_until_idle(play->watch));
        break;
    case EVENT_TIME:
        check(lq_session_checker_advance(play->watch, UINT64_C(20) * take(&play->input)));
        break;
    case EVENT_LATE:
        play->rig->now_ms += UINT64_C(20) * take(&play->input);
        break;
    case EVENT_DEADLINE:
        if (lq_hub_deadline(play->rig->hub) > play->rig->now_ms &&
            lq_hub_deadline(play->rig->hub) != UINT64_MAX) {
            play->rig->now_ms = lq_hub_deadline(play->rig->hub);
        }
        check(lq_session_checker_iterate(play->watch));
        break;
    case EVENT_STOP:
        check(lq_session_checker_stop(play->watch));
        break;
    case N_EVENTS:
        break;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    struct play play = {.input = {.at = bytes, .left = len}};
    struct lq_rig_options options = take_options(&play.input);
    play.rig = lq_rig_new(&options);
    play.watch = lq_session_checker_new(play.rig, options.hub.requests_max);
    while (play.input.left > 0) {
        play_event(&play);
    }
    /* For seven in eight inputs, finish all pending work first. The remaining inputs test freeing
     * the sessions while work is still pending. */
    if (len % 8 != 0) {
        check(lq_session_checker_finish(play.watch));
    }
    lq_session_checker_free(play.watch);
    lq_rig_free(play.rig);
    return 0;
}
