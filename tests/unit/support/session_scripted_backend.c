#include "session_scripted_backend.h"

#include "lq_feature_level.h"
#include "lq_limits.h"

struct lq_script lq_script;

static void script_begin(struct lq_backend *backend, uint64_t now_ms)
{
    (void)backend;
    (void)now_ms;
}

static int64_t script_room(const struct lq_backend *backend)
{
    (void)backend;
    return lq_script.limit - (int64_t)(lq_script.n_submitted + lq_script.n_cancelled);
}

static void script_submit(struct lq_backend *backend, struct lq_request *request)
{
    (void)backend;
    ck_assert_uint_lt(lq_script.n_submitted, LQ_SCRIPT_MAX);
    lq_script.submitted[lq_script.n_submitted++] = request;
}

static void script_cancel(struct lq_backend *backend, struct lq_request *request)
{
    (void)backend;
    ck_assert_uint_lt(lq_script.n_cancelled, LQ_SCRIPT_MAX);
    lq_script.cancelled[lq_script.n_cancelled++] = request;
}

static void script_end(struct lq_backend *backend)
{
    (void)backend;
}

static bool script_take(struct lq_backend *backend, struct lq_answer *ret_answer)
{
    (void)backend;
    if (lq_script.n_taken == lq_script.n_answers) {
        return false;
    }
    *ret_answer = lq_script.answers[lq_script.n_taken++];
    return true;
}

static uint64_t script_deadline(const struct lq_backend *backend)
{
    (void)backend;
    return lq_script.n_taken < lq_script.n_answers ? 0 : LQ_NEVER;
}

/* Watches see the table of the rig's in-memory backend, which is otherwise unused. */
static struct lq_applied script_applied(const struct lq_backend *backend)
{
    (void)backend;
    return rig->backend->ops->applied(rig->backend);
}

static const struct lq_backend_ops script_ops = {
    .begin = script_begin,
    .room = script_room,
    .submit = script_submit,
    .cancel = script_cancel,
    .end = script_end,
    .take = script_take,
    .deadline = script_deadline,
    .applied = script_applied,
};

void lq_script_setup_with_limit(uint64_t requests_max)
{
    struct lq_rig_options options = lq_rig_defaults();
    options.hub.requests_max = requests_max;
    lq_script = (struct lq_script){.backend = {.ops = &script_ops,
                                               .level = LQ_LEVEL_MAX,
                                               .batch_max = LQ_ITERATION_WORK,
                                               .is_ready = true},
                                   .limit = INT32_MAX};
    rig = lq_rig_new(&options);
    lq_hub_free(rig->hub);
    rig->hub = lq_hub_new(&options.hub, &lq_script.backend);
    a = lq_rig_connect(rig);
}

void lq_script_setup(void)
{
    lq_script_setup_with_limit(LQ_REQUESTS_DEFAULT);
}

void lq_script_teardown(void)
{
    lq_rig_free(rig);
}

void lq_script_give(size_t at, enum lq_answer_kind kind, uint64_t token)
{
    ck_assert_uint_lt(at, lq_script.n_submitted);
    ck_assert_uint_lt(lq_script.n_answers, LQ_SCRIPT_MAX);
    lq_script.answers[lq_script.n_answers++] =
        (struct lq_answer){.request = lq_script.submitted[at], .kind = kind, .token = token};
}

void lq_script_answer(size_t at, enum lq_answer_kind kind, uint64_t token)
{
    lq_script_give(at, kind, token);
    lq_rig_run_until_idle(rig);
}

void lq_script_begin(const char *script)
{
    lq_rig_send_text(a, "%s", script);
    lq_rig_run_until_idle(rig);
    for (size_t i = 0; i < lq_script.n_submitted; i++) {
        if (lq_script.submitted[i]->op == LQ_OP_ACQUIRE && lq_script.submitted[i]->wait_ms > 0) {
            lq_script_give(i, LQ_ANSWER_OPEN, 0);
        }
    }
    lq_rig_run_until_idle(rig);
    ck_assert_int_eq(a->end, LQ_RIG_CONNECTED);
}
