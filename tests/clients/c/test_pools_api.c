/* Tests pools and token checks through both clients, on the test double. */
#include "loquet_testing.h"
#include "loquet_uv.h"
#include "lq_test.h"

#include <stdio.h>
#include <string.h>

#define LEASE_MS 200000

static const char *const gpus[] = {"gpu0", "gpu1", "gpu2"};
static struct loquet_fake *fake;
static struct loquet_client *client;
static struct loquet_why why;

static void setup(void)
{
    fake = loquet_fake_new();
    client = loquet_fake_open(fake, "me");
}

static void teardown(void)
{
    loquet_close(client);
    loquet_fake_free(fake);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 30);

static struct loquet_lock_request request_for(const char *const *items, size_t size)
{
    return (struct loquet_lock_request){.size = sizeof(struct loquet_lock_request),
                                        .key = "gpus",
                                        .lease_ms = LEASE_MS,
                                        .pool_items = items,
                                        .pool_size = size};
}

/* Returns the token. The lock stays held. */
static uint64_t expect_slot(struct loquet_lock_request request, uint32_t slot, const char *item)
{
    struct loquet_ticket *ticket;
    uint64_t token;

    ck_assert_msg(loquet_lock(client, &request, &ticket, &why) == LOQUET_ACQUIRED, "%s", why.text);
    ck_assert_uint_eq(loquet_ticket_slot(ticket), slot);
    ck_assert_pstr_eq(loquet_ticket_item(ticket), item);
    token = loquet_ticket_token(ticket);
    loquet_ticket_free(ticket);
    return token;
}

static void expect_invalid(struct loquet_lock_request request, enum loquet_error error,
                           const char *text)
{
    struct loquet_ticket *ticket;

    ck_assert_int_eq(loquet_lock(client, &request, &ticket, &why), LOQUET_INVALID);
    ck_assert_msg(loquet_why_error(&why) == error && strstr(why.text, text) != NULL, "%s",
                  why.text);
}

LQ_TEST(holders_get_the_lowest_free_slot)
{
    const struct loquet_lock_request request = request_for(gpus, 3);
    struct loquet_ticket *first =
        loquet_ticket_make(client, "gpus", 0, expect_slot(request, 0, "gpu0"));

    (void)expect_slot(request, 1, "gpu1");
    ck_assert(loquet_ticket_slot(first) == LOQUET_NO_SLOT && loquet_ticket_item(first) == NULL);
    ck_assert_int_eq(loquet_release(first, NULL), LOQUET_RELEASED);
    loquet_ticket_free(first);
    (void)expect_slot(request, 0, "gpu0");
    (void)expect_slot(request, 2, "gpu2");
    ck_assert_int_eq(loquet_lock(client, &request, &first, NULL), LOQUET_TIMEOUT);
    expect_invalid(request_for(NULL, 3), LOQUET_ERROR_POOL_MISMATCH, "order");
}

LQ_TEST(a_size_has_no_items_and_an_older_struct_has_no_pool)
{
    struct loquet_lock_request older = request_for(gpus, 3);

    older.size = offsetof(struct loquet_lock_request, pool_items);
    older.limit = 3;
    (void)expect_slot(older, LOQUET_NO_SLOT, NULL);
    (void)expect_slot(request_for(NULL, 65535), 0, NULL);
}

LQ_TEST(older_structs_have_no_count_and_no_slots)
{
    struct loquet_lock_request request = request_for(gpus, 3);
    struct loquet_holder holder = {.size = offsetof(struct loquet_holder, count), .count = 99};

    request.size = offsetof(struct loquet_lock_request, count);
    request.count = 3;
    (void)expect_slot(request, 0, "gpu0");
    (void)expect_slot(request, 1, "gpu1");
    ck_assert_int_eq(loquet_who(client, "gpus", 0, 0, &holder, NULL), LOQUET_ALIVE);
    ck_assert(holder.holders == 2 && holder.count == 99);
}

/* More lists are used than the client remembers, and each is an edit of the previous one. */
LQ_TEST(a_list_may_change_in_place_between_calls)
{
    char last[] = "?", key[] = "?";
    const char *items[] = {"first", last};
    struct loquet_lock_request request = request_for(items, 2);

    request.key = key;
    for (int i = 0; i < 20; i++) {
        key[0] = (char)('a' + i);
        last[0] = (char)('a' + i % 10);
        (void)expect_slot(request, 0, "first");
        (void)expect_slot(request, 1, last);
    }
    last[0] = '\t';
    expect_invalid(request, LOQUET_ERROR_INVALID, "control");
    items[1] = NULL;
    expect_invalid(request, LOQUET_ERROR_INVALID, "empty");
}

LQ_TEST(the_largest_list_is_granted_whole_and_reported_by_name)
{
    static char names[LOQUET_COUNT_MAX][256];
    static struct loquet_items reported;
    static const char *items[LOQUET_COUNT_MAX];
    struct loquet_lock_request request = request_for(items, LOQUET_COUNT_MAX);
    struct loquet_holder holder = {.size = sizeof holder};
    struct loquet_ticket *ticket;
    size_t n_slots, n_items;

    for (int i = 0; i < LOQUET_COUNT_MAX; i++) {
        (void)snprintf(names[i], sizeof names[i], "%255d", i);
        items[i] = names[i];
    }
    request.count = LOQUET_COUNT_MAX;
    ck_assert_int_eq(loquet_lock(client, &request, &ticket, NULL), LOQUET_ACQUIRED);
    ck_assert_int_eq(loquet_who_items(client, "gpus", 0, 0, &holder, &reported, NULL),
                     LOQUET_ALIVE);
    for (size_t i = 0; i < LOQUET_COUNT_MAX; i++) {
        ck_assert(loquet_ticket_slots(ticket, &n_slots)[i] == i && holder.slots[i] == i);
        ck_assert_str_eq(loquet_ticket_items(ticket, &n_items)[i], names[i]);
        ck_assert_str_eq(reported.names[i], names[i]);
    }
    ck_assert(n_slots == 64 && n_items == 64 && holder.count == 64 && reported.count == 64);
    loquet_ticket_free(ticket);
}

LQ_TEST(an_invalid_pool_is_refused)
{
    struct loquet_lock_request request = request_for(gpus, 3);
    const struct loquet_keys keys = {.size = sizeof keys, .keys = gpus, .count = 1};
    struct loquet_set *set;

    expect_invalid(request_for(gpus, 0), LOQUET_ERROR_INVALID, "1 to 65535");
    expect_invalid(request_for(gpus, SIZE_MAX), LOQUET_ERROR_INVALID, "1 to 65535");
    expect_invalid(request_for((const char *[]){"a", NULL}, 2), LOQUET_ERROR_INVALID, "empty");
    request.key = NULL;
    ck_assert_int_eq(loquet_lock_all(client, &request, &keys, &set, &why), LOQUET_INVALID);
    ck_assert_str_eq(why.text, "a pool cannot be combined with several keys");
}

LQ_TEST(the_fake_holds_the_lowest_free_slot)
{
    struct loquet_token_info info = {.size = sizeof info};
    uint64_t token;

    ck_assert_uint_eq(loquet_fake_hold_slot(fake, "gpus", LEASE_MS, gpus, 0), 0);
    ck_assert_uint_eq(loquet_fake_hold_slot(fake, "", LEASE_MS, gpus, 3), 0);
    (void)expect_slot(request_for(gpus, 3), 0, "gpu0");
    token = loquet_fake_hold_slot(fake, "gpus", 2 * 3600 * 1000, gpus, 3);
    ck_assert_int_eq(loquet_check(client, "gpus", 0, token, &info, NULL), LOQUET_ALIVE);
    ck_assert(info.slot == 1 && info.left_ms > 3600 * 1000);
    ck_assert_uint_eq(loquet_fake_hold_slot(fake, "gpus", LEASE_MS, NULL, 3), 0);
    ck_assert_uint_eq(loquet_fake_hold(fake, "gpus", LEASE_MS), 0);
    (void)expect_slot(request_for(gpus, 3), 2, "gpu2");
    ck_assert_uint_eq(loquet_fake_hold_slot(fake, "gpus", LEASE_MS, gpus, 3), 0);
    ck_assert_uint_eq(loquet_fake_waiters(fake, "gpus"), 0);
}

LQ_TEST(a_lost_response_costs_no_slot)
{
    struct loquet_lock_request request = request_for(gpus, 3);

    request.wait_ms = 20000;
    loquet_fake_lose_next_response(fake);
    (void)expect_slot(request, 0, "gpu0");
    (void)expect_slot(request, 1, "gpu1");
}

LQ_TEST(an_unknown_outcome_holds_its_slot_although_the_list_was_new)
{
    const struct loquet_lock_request request = request_for(gpus, 3);
    struct loquet_ticket *ticket;

    loquet_fake_fail_next(fake, LOQUET_INDETERMINATE);
    ck_assert_int_eq(loquet_lock(client, &request, &ticket, NULL), LOQUET_INDETERMINATE);
    (void)expect_slot(request, 1, "gpu1");
}

LQ_TEST(a_check_tells_held_from_not_held_and_from_a_failure)
{
    struct loquet_token_info info = {.size = sizeof info}, unsized = {.size = 0};
    uint64_t token = expect_slot(request_for(gpus, 3), 0, "gpu0");

    ck_assert_int_eq(loquet_check(client, "gpus", 0, token, &info, &why), LOQUET_ALIVE);
    ck_assert(info.slot == 0 && info.left_ms > LEASE_MS / 2 && info.left_ms <= LEASE_MS / 100 * 98);
    ck_assert_int_eq(loquet_check(client, "gpus", 3, token, NULL, NULL), LOQUET_NOT_HELD);
    ck_assert_int_eq(loquet_check(client, "gpus", 0, token, &unsized, NULL), LOQUET_INVALID);
    ck_assert_int_eq(loquet_check(client, NULL, 0, token, NULL, NULL), LOQUET_INVALID);
    loquet_fake_expire(fake, "gpus");
    ck_assert_int_eq(loquet_check(client, "gpus", 0, token, &info, &why), LOQUET_NOT_HELD);
    ck_assert(info.slot == LOQUET_NO_SLOT && info.left_ms == 0);
    ck_assert_int_eq(loquet_why_error(&why), LOQUET_ERROR_LOST);
    loquet_fake_set_available(fake, false);
    ck_assert_int_eq(loquet_check(client, "gpus", 0, token, &info, &why), LOQUET_CLOSED);
}

/* ---- libuv. */

static struct loquet_uv_ticket *granted;
static enum loquet_result checked;

static void on_acquired(void *context, enum loquet_result result, struct loquet_uv_ticket *ticket,
                        const struct loquet_why *reason)
{
    (void)context;
    ck_assert_msg(result == LOQUET_ACQUIRED, "%s", reason->text);
    granted = ticket;
}

static void on_checked(void *context, enum loquet_result result,
                       const struct loquet_token_info *info, const struct loquet_why *reason)
{
    (void)reason;
    checked = result;
    *(struct loquet_token_info *)context = *info;
}

static void on_told(void *context, enum loquet_result result, const struct loquet_holder *holder,
                    const struct loquet_why *reason)
{
    ck_assert_msg(result == LOQUET_ALIVE, "%s", reason->text);
    *(struct loquet_holder *)context = *holder;
}

LQ_TEST(the_libuv_client_copies_the_pool)
{
    char second[] = "gpu1";
    const char *items[] = {"gpu0", second, "gpu2"};
    struct loquet_lock_request request = request_for(items, 3);
    struct loquet_token_info info;
    struct loquet_holder holder;
    struct loquet_items reported;
    struct loquet_uv *uv;
    uv_loop_t loop;

    (void)expect_slot(request_for(gpus, 1), 0, "gpu0"); /* so the fake asks for the longer list */
    request.count = 2;
    ck_assert_int_eq(uv_loop_init(&loop), 0);
    uv = loquet_uv_open_transport(&loop, loquet_fake_transport(fake), "me", NULL);
    (void)loquet_uv_lock(uv, &request, on_acquired, NULL);
    second[0] = 'x';
    items[1] = NULL;
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_uint_eq(loquet_uv_ticket_slot(granted), 1);
    ck_assert_str_eq(loquet_uv_ticket_item(granted), "gpu1");
    ck_assert_uint_eq(loquet_uv_ticket_slots(granted, NULL)[1], 2);
    ck_assert_str_eq(loquet_uv_ticket_items(granted, NULL)[1], "gpu2");

    loquet_uv_who_items(uv, "gpus", 0, 1, &reported, on_told, &holder);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert(holder.count == 2 && holder.slots[1] == 2 && reported.count == 2);
    ck_assert_str_eq(reported.names[0], "gpu1");

    loquet_uv_check(uv, "gpus", 0, loquet_uv_ticket_token(granted), on_checked, &info);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert(checked == LOQUET_ALIVE && info.slot == 1 && info.left_ms > LEASE_MS / 2);
    loquet_uv_check(uv, "gpus", 0, 7, on_checked, &info);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_int_eq(checked, LOQUET_NOT_HELD);
    loquet_uv_check(uv, "gpus", 0, 0, on_checked, &info);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_int_eq(checked, LOQUET_INVALID);
    checked = LOQUET_ALIVE;
    loquet_uv_check(uv, "", 0, 7, on_checked, &info);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_int_eq(checked, LOQUET_INVALID);

    loquet_uv_ticket_free(granted);
    loquet_uv_close(uv, NULL, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
}
