/* Tests which right each request needs, and what a client without it receives. */
#include "lq_acl.h"
#include "lq_request.h"
#include "lq_test.h"
#include "support/session_scripted_backend.h"

#include <string.h>

/* The rights of these clients to the key "k" grow in this order. */
enum client { NOTHING, SEE, LOCK, N_CLIENTS };
static const char *const names[N_CLIENTS] = {"other", "reader", "locker"};

static struct lq_acl *acl;

static void set_rules(const char *rules)
{
    struct lq_acl_fault fault;
    struct lq_acl *old = acl;
    acl = lq_acl_new((const uint8_t *)rules, strlen(rules), &fault);
    lq_hub_set_acl(rig->hub, acl);
    lq_acl_free(old);
    lq_rig_run_until_idle(rig);
}

static void set_up(void)
{
    lq_script_setup();
    lq_script.backend.level = LQ_LEVEL_MAX;
    set_rules("admin other j\nsee reader k\nlock locker k");
}

static void tear_down(void)
{
    lq_script_teardown();
    lq_acl_free(acl);
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down);

static void send_as(enum client client, const char *script)
{
    lq_session_set_names(a->session, names[client], "");
    lq_rig_send_text(a, "%s", script);
    lq_rig_run_until_idle(rig);
}

/* The rights are those of docs/internals/protocol.md. */
static const struct {
    const char *request;
    enum client first_allowed;
    const char *denial; /* for a client that has sent no probe */
} requests[] = {
    {"A 0 5 7 k", LOCK, "B 7 k"},
    {"R 1 k", LOCK, "E 9"},
    {"K 5 1 k", LOCK, "E 9"},
    {"S 0 5000 1 7 k", LOCK, "F S 1 7 k"},
    {"V 0 5000 1 7 v k", LOCK, "F V 1 7 k"},
    {"Q 0 5000 1 7 a1 k", LOCK, "F Q 1 7 k"},
    {"J 0 5000 1 7 a1 2 k", LOCK, "F J 1 7 k"},
    {"n 5000 1 7 a1 j k", LOCK, "F n 1 7 k"},
    {"Z 7 a1 k", LOCK, "F Z 1 7 k"},
    {"L 5000 1 k", LOCK, "F L 1 1 k"},
    {"X 5000 1 k", LOCK, "F X 1 1 k"},
    {"H 1 7 k", LOCK, "F H 1 7 k"},
    {"r 0 7 begin 1500 k", LOCK, "F r 1 7 k"},
    {"r 1 7 take-over 1500 k", LOCK, "F r 1 7 k"},
    {"r 1 7 finish 1500 0 k", LOCK, "F r 1 7 k"},
    {"r 1 7 forget k", LOCK, "F r 1 7 k"},
    {"W 0 k", SEE, "F W 1 0 k"},
    {"Y 0 0 k", SEE, "F Y 1 0 k"},
    {"O 0 7 k", SEE, "F O 1 7 k"},
    {"C 7 k", NOTHING, NULL},
    {"U 7 k", NOTHING, NULL},
    {"P 7", NOTHING, NULL},
    {"I name", NOTHING, NULL},
};

#define N_REQUESTS (sizeof requests / sizeof *requests)

LQ_TEST(every_request_has_a_tested_right)
{
    for (unsigned op = 0; op <= UINT8_MAX; op++) {
        struct lq_frame frame;
        size_t used, at = 0;
        if (lq_request_decode(&(uint8_t){(uint8_t)op}, 1, &frame, &used) == LQ_DECODED_BAD) {
            continue;
        }
        while (at < N_REQUESTS && (uint8_t)requests[at].request[0] != op) {
            at++;
        }
        ck_assert_msg(at < N_REQUESTS, "add the request %c to the table of rights", (int)op);
    }
}

LQ_LOOP_TEST(a_request_needs_exactly_its_right, 0, (N_REQUESTS * N_CLIENTS))
{
    size_t row = (size_t)_i / N_CLIENTS;
    enum client client = (enum client)(_i % N_CLIENTS);
    send_as(client, requests[row].request);
    if (client < requests[row].first_allowed) {
        LQ_RECEIVES(a, requests[row].denial);
        ck_assert_uint_eq(lq_script.n_submitted, 0);
    } else {
        ck_assert_uint_eq(lq_script.n_submitted, requests[row].first_allowed != NOTHING);
        ck_assert_uint_eq(lq_rig_recv_count(a, LQ_OP_FAILED), 0);
        ck_assert_int_eq(a->end, LQ_RIG_CONNECTED);
    }
}

LQ_TEST(a_denial_keeps_the_connection_of_a_client_that_has_probed)
{
    send_as(SEE, "P probe");
    (void)lq_rig_recv_text(a);
    send_as(SEE, "R 1 k");
    LQ_RECEIVES(a, "F R 1 1 k");
}

LQ_TEST(only_a_denied_renewal_waits_for_the_response_to_an_earlier_one)
{
    send_as(LOCK, "L 5000 1 k");
    set_rules("see locker k");
    send_as(LOCK, "S 0 5000 1 7 k; L 5000 1 k");
    LQ_RECEIVES(a, "F S 1 7 k");
    lq_script_answer(0, LQ_ANSWER_RENEWED, 1);
    LQ_RECEIVES(a, "K 1 k; F L 1 1 k");
}

LQ_TEST(a_removed_right_cancels_only_waits)
{
    send_as(LOCK, "S 9000 5000 1 7 k; S 0 5000 1 8 k; R 1 k");
    lq_script_answer(0, LQ_ANSWER_OPEN, 0);
    set_rules("see locker k");
    ck_assert_uint_eq(lq_script.n_cancelled, 1);
    for (size_t i = 0; i < 3; i++) {
        ck_assert_int_eq(lq_script.submitted[i]->cancel_reason == LQ_REASON_NO_RIGHT,
                         lq_script.submitted[i] == lq_script.cancelled[0]);
    }
}

/* ---- Revoked credentials. */

LQ_TEST(a_refusal_for_revocation_does_not_overtake_an_earlier_renewal)
{
    send_as(LOCK, "L 5000 1 k");
    ck_assert_int_eq(lq_request_revoked_answer(lq_script.submitted[0]), LQ_ANSWER_REFUSED);
    send_as(LOCK, "L 5000 1 k; W 0 k");
    ck_assert_int_eq(lq_request_revoked_answer(lq_script.submitted[1]), LQ_ANSWER_LOST);
    ck_assert_int_eq(lq_request_revoked_answer(lq_script.submitted[2]), LQ_ANSWER_REFUSED);
}

LQ_TEST(another_revocation_spares_a_departed_clients_release_on_a_ready_server)
{
    send_as(LOCK, "R 1 k");
    lq_rig_break(a);
    lq_hub_revoke_disconnected(rig->hub);
    ck_assert(!lq_request_is_revoked(lq_script.submitted[0]));
}

LQ_TEST(another_revocation_does_not_lift_that_of_a_connected_client)
{
    send_as(LOCK, "R 1 k");
    lq_script.backend.is_ready = false;
    lq_rig_run_until_idle(rig);
    lq_session_revoke(a->session);
    lq_hub_revoke_disconnected(rig->hub);
    ck_assert(lq_request_is_revoked(lq_script.submitted[0]));
}
