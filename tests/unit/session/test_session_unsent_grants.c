/* Tests what happens to a granted lock when its connection closes. If no byte of the grant response
 * was sent, the server releases the lock immediately. Otherwise the lock stays held. */
#include "lq_test.h"
#include "support/session_three_clients.h"

#include <stdio.h>

LQ_FIXTURE(LQ_THREE_CLIENTS);

LQ_TEST(unsent_grant_is_released)
{
    lq_three_clients_hold();
    lq_rig_set_window(b, 0);
    lq_rig_send_text(b, "A 9 200 2 k");
    lq_rig_send_text(c, "A 100 200 3 k");
    lq_rig_run_until_idle(rig);
    lq_rig_send_text(a, "R 1 k");
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_holder(rig, "k", 1), 2);
    lq_rig_break(b);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(c, "A 3 3 k");
    ck_assert_uint_eq(lq_hub_counters(rig->hub).taken_back, 1);
    lq_three_clients_check_idle(2);
}

LQ_TEST(partly_sent_grant_is_not_released)
{
    lq_rig_set_window(b, 1);
    lq_rig_send_text(b, "A 9 200 2 k");
    lq_rig_run_until_idle(rig);
    lq_rig_break(b);
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_holder(rig, "k", 1), 1);
    ck_assert_uint_eq(lq_hub_counters(rig->hub).taken_back, 0);
    lq_three_clients_check_idle(2);
}

/* Interleaves 22-byte grants with 10-byte pongs across several chunks, and disconnects after
 * various numbers of bytes. Exactly the grants of which no byte was sent must be released. */
LQ_TEST(exactly_the_unsent_grants_are_released)
{
    const size_t grant = 22, ping = 10, n = 600;
    for (size_t sent = 0; sent < n * (grant + ping); sent += sent % 7 == 0 ? 131 : 1) {
        size_t n_begun = (sent + grant + ping - 1) / (grant + ping), n_stand = n_begun;
        struct lq_rig_client *client = lq_rig_connect(rig);
        lq_rig_set_window(client, sent);
        for (unsigned i = 0; i < n; i++) {
            lq_rig_send_text(client, "A 9 200 2 k%03u", i);
            lq_rig_run_until_idle(rig);
            lq_rig_send_text(client, "P 1");
            lq_rig_run_until_idle(rig);
        }
        lq_rig_break(client);
        lq_rig_run_until_idle(rig);
        ck_assert_uint_eq(lq_rig_counts(rig).keys, n_stand);
        for (size_t i = 0; i < n; i++) { /* exactly the first `n_stand` locks are still held */
            char key[8];
            (void)snprintf(key, sizeof key, "k%03u", (unsigned)i);
            ck_assert_uint_eq(lq_rig_holder(rig, key, 4) != 0, i < n_stand);
            lq_rig_send_text(a, "R %llu %s", (unsigned long long)lq_rig_holder(rig, key, 4), key);
        }
        lq_rig_run_until_idle(rig);
        sent += sent > 100 ? 997 : 0;
    }
    lq_three_clients_check_idle(3);
}

/* Other unsent responses are simply dropped; a release or renewal is not undone. */
LQ_TEST(other_unsent_answers_undo_nothing)
{
    lq_rig_send_text(a, "A 0 200 1 k; A 0 2 2 j");
    lq_rig_run_until_idle(rig);
    lq_rig_set_window(b, 0);
    lq_rig_send_text(b, "R 1 k; K 200 2 j; A 0 5 3 j; R 9 j");
    lq_rig_run_until_idle(rig);
    lq_rig_break(b);
    lq_rig_advance(rig, 10000);
    ck_assert_uint_eq(lq_rig_holder(rig, "k", 1), 0);
    ck_assert_uint_eq(lq_rig_holder(rig, "j", 1), 2);
    ck_assert_uint_eq(lq_hub_counters(rig->hub).taken_back, 0);
}
