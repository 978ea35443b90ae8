/* Tests client rules 32 and 33 of docs/protocol.md: pools and token checks. */
#include "lq_campaign.h"
#include "lq_error_class.h"
#include "support/client_rig.h"

#include <errno.h>

#define POOL UINT64_C(0x9bde52d414ebf979)

LQ_FIXTURE(.setup = setup, .teardown = teardown);

static struct lq_request_params pool_params(void)
{
    struct lq_request_params params = params_of(LQ_GOAL_ACQUIRE, 0);

    params.pool = POOL;
    params.limit = 3;
    params.wait_ms = 3000;
    return params;
}

/* Submits a request at time 0, and sends it to a server at feature level 4. */
static struct lq_channel *send_request(struct lq_request_params params, struct lq_frame *ret_frame)
{
    struct lq_channel *channel;

    (void)lq_core_submit(core, &params, 0);
    channel = connect_at_level(4, 1, true, 0);
    *ret_frame = written(channel, 0);
    return channel;
}

static void grant(struct lq_channel *channel, struct lq_frame frame, char op, uint16_t slot)
{
    frame.op = (uint8_t)op;
    frame.token = TOKEN;
    frame.slot = slot;
    answer_frame(channel, &frame, 10);
}

/* ---- Pools. */

LQ_TEST(a_lock_has_the_slot_of_its_grant)
{
    struct lq_frame frame;
    struct lq_channel *channel = send_request(pool_params(), &frame);

    ck_assert(frame.op == 'Q' && frame.pool == POOL && frame.limit == 3);
    grant(channel, frame, 'G', 2);
    expect(LOQUET_ACQUIRED, 10);
    ck_assert(outcome.slot == 2 && outcome.token == TOKEN && outcome.instance == 1);
}

LQ_TEST(a_grant_that_does_not_fit_is_a_protocol_error)
{
    static const struct {
        uint64_t pool;
        char op;
        uint16_t slot;
    } cases[] = {{POOL, 'A', 0}, {POOL, 'G', 3}, {0, 'G', 0}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct lq_request_params params = pool_params();
        struct lq_frame frame;
        struct lq_channel *channel;

        use_addresses(1);
        params.pool = cases[i].pool;
        params.wait_ms = 0;
        channel = send_request(params, &frame);
        grant(channel, frame, cases[i].op, cases[i].slot);
        expect(LOQUET_INDETERMINATE, 10);
        ck_assert(outcome.why == LQ_WHY_UNSOLICITED && outcome.is_abandoned);
    }
}

LQ_TEST(a_campaign_keeps_its_pool_until_a_mismatch_ends_it)
{
    struct lq_request_params params = pool_params();
    struct lq_frame frame;
    struct lq_channel *channel;

    lq_campaign_prepare(&params, 0);
    channel = send_request(params, &frame);
    answer(channel, frame, 'T', 10);
    expect_nothing(10);
    run_at(100);
    expect_nothing(100);
    frame = written(channel, 100);
    ck_assert(frame.op == 'Q' && frame.pool == POOL && frame.limit == 3);
    refuse(channel, frame, LQ_REASON_OTHER_POOL, 100);
    expect(LOQUET_INVALID, 100);
    ck_assert_int_eq(lq_error_class_of(&outcome), LOQUET_ERROR_POOL_MISMATCH);
}

LQ_TEST(a_queued_pool_never_becomes_a_semaphore)
{
    const struct lq_request_params params = pool_params();
    struct lq_channel *channel;

    (void)lq_core_submit(core, &params, 0);
    channel = connect_at_level(4, 1, true, 0);
    inform(channel, true, 0); /* level 1 */
    ck_assert_uint_eq(written(channel, 0).pool, POOL);
}

/* ---- Token checks. */

static void confirm(struct lq_channel *channel, struct lq_frame frame, uint64_t now_ms)
{
    frame.is_held = 1;
    frame.lease_ms = 10000;
    frame.slot = 7;
    answer_frame(channel, &frame, now_ms);
}

LQ_TEST(a_check_counts_the_lease_from_its_last_copy)
{
    struct lq_frame first, second;
    struct lq_channel *channel;

    use_addresses(2);
    channel = send_request(params_of(LQ_GOAL_CHECK, 0), &first);
    ck_assert(first.op == 'H' && first.token == TOKEN);
    lq_core_lost(core, channel, 100, LQ_WHY_BROKEN, ECONNRESET);
    channel = connect_at_level(4, 1, true, 100);
    second = written(channel, 100);
    ck_assert(second.op == 'H' && second.token == TOKEN && second.owner != first.owner);
    confirm(channel, second, 500);
    expect(LOQUET_ALIVE, 500);
    ck_assert(outcome.slot == 7 && outcome.ends_ms == 100 + 9800);
}

LQ_TEST(a_failed_check_is_not_a_verdict)
{
    struct lq_frame frame;
    struct lq_channel *channel = send_request(params_of(LQ_GOAL_CHECK, 0), &frame);

    refuse(channel, frame, LQ_REASON_QUARANTINE, 10);
    expect(LOQUET_CLOSED, 10);
    ck_assert_int_eq(outcome.why, LQ_WHY_QUARANTINE);
}

LQ_TEST(two_cluster_instances_fail_a_check)
{
    struct lq_frame frame;
    struct lq_channel *channels[2];

    channels[0] = send_request(pool_params(), &frame);
    (void)submit(LQ_GOAL_CHECK, 0);
    channels[1] = connect_at_level(4, 2, true, 0);
    expect_no_dial(0);
    for (size_t i = 0; i < 2; i++) {
        frame = written(channels[i], 0);
        ck_assert_int_eq(frame.op, 'P');
        answer(channels[i], frame, 'P', 0);
        expect_no_dial(0);
    }
    expect(LOQUET_CLOSED, 0);
    ck_assert_int_eq(outcome.why, LQ_WHY_TWO_INSTANCES);
}
