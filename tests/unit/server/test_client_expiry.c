/* Tests for how long an expired client certificate deserves a warning. */
#include "lq_client_expiry.h"
#include "lq_test.h"

#define HOUR_S INT64_C(3600)
#define DAY_S  (24 * HOUR_S)
#define END_S  (1000 * DAY_S)

static struct lq_client_expiries expiries;

static void present(const char *name, int64_t ends_s, int64_t period_s, int64_t now_s)
{
    struct lq_identity identity = {.names = name, .expiry = {ends_s, ends_s - period_s}};
    (void)lq_client_expiry_on_handshake(&expiries, LQ_PORT_CLIENT, &identity, now_s);
}

static size_t n_warnings(int64_t now_s)
{
    const struct lq_client_expiry *records[LQ_CLIENT_EXPIRIES];
    return lq_client_expiry_list(&expiries, now_s, records);
}

LQ_TEST(a_certificate_that_was_used_to_its_end_warns_for_25_more_hours)
{
    expiries = (struct lq_client_expiries){0};
    present("batch", END_S, 14 * DAY_S, END_S - HOUR_S);
    present("other", END_S + 300 * DAY_S, 14 * DAY_S, END_S + 1); /* must not take its record */
    ck_assert_uint_eq(n_warnings(END_S + 25 * HOUR_S), 1);
    ck_assert_uint_eq(n_warnings(END_S + 25 * HOUR_S + 1), 0);
    present("batch", END_S + 300 * DAY_S, 14 * DAY_S, END_S + HOUR_S);
    ck_assert_uint_eq(n_warnings(END_S + HOUR_S), 0);
}

LQ_TEST(a_short_lived_or_unused_certificate_is_forgotten_at_its_end)
{
    expiries = (struct lq_client_expiries){0};
    present("short-lived", END_S, HOUR_S, END_S - 1);
    present("unused", END_S, 14 * DAY_S, END_S - 26 * HOUR_S);
    ck_assert_uint_eq(n_warnings(END_S), 1);
    ck_assert_uint_eq(n_warnings(END_S + 1), 0);
}
