/* Tests which right each request needs, and what a client without it receives. */
#include "lq_acl.h"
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

/* The rights are those of docs/protocol.md. */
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
    {"Z 7 a1 k", LOCK, "F Z 1 7 k"},
    {"L 5000 1 k", LOCK, "F L 1 1 k"},
    {"X 5000 1 k", LOCK, "F X 1 1 k"},
    {"H 1 7 k", LOCK, "F H 1 7 k"},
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
