#include "session_three_clients.h"

struct lq_rig *rig;
struct lq_rig_client *a, *b, *c;

void lq_three_clients_begin(const struct lq_rig_options *options)
{
    rig = lq_rig_new(options);
    a = lq_rig_connect(rig);
    b = lq_rig_connect(rig);
    c = lq_rig_connect(rig);
}

void lq_three_clients_setup(void)
{
    lq_three_clients_begin(NULL);
}

void lq_three_clients_teardown(void)
{
    lq_rig_free(rig);
}

void lq_three_clients_hold(void)
{
    lq_rig_send_text(a, "A 0 200 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k");
}

void lq_three_clients_check_idle(uint64_t n)
{
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 0);
    ck_assert_uint_eq(lq_hub_n_sessions(rig->hub), n);
    ck_assert_uint_eq(lq_hub_input_work(rig->hub), 0);
    ck_assert_uint_gt(lq_hub_deadline(rig->hub), rig->now_ms);
}
