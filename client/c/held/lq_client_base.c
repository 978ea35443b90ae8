#include "lq_client_base.h"

#include "lq_api_args.h"
#include "lq_kernel.h"
#include "lq_time.h"

#include <unistd.h>

void lq_client_base_init(struct lq_client_base *base, struct lq_client_tls *tls)
{
    base->process = lq_fork_generation();
    base->alarm_fd = lq_alarm_open();
    base->alarm_ms = base->close_by_ms = LQ_NEVER;
    base->closing = false;
    lq_driver_init(&base->driver);
    lq_server_set_use_tls(&base->driver.cluster, tls);
    lq_reporter_init(&base->reporter, &base->driver.cluster);
    lq_pool_cache_init(&base->pools);
    lq_list_init(&base->locks);
    for (size_t i = 0; i < LQ_CLIENT_BASE_BUCKETS; i++) {
        lq_list_init(&base->by_key[i]);
    }
}

const char *lq_client_base_check(const struct lq_client_base *base)
{
    const char *problem = lq_kernel_check();
    return problem == NULL && base->alarm_fd < 0 ? "out of file descriptors" : problem;
}

void lq_client_base_done(struct lq_client_base *base)
{
    lq_driver_done(&base->driver);
    lq_reporter_done(&base->reporter);
    lq_pool_cache_done(&base->pools);
    if (base->alarm_fd >= 0) {
        (void)close(base->alarm_fd);
    }
}

bool lq_client_base_refuses(const struct lq_client_base *base, const char *problem,
                            struct loquet_why *ret_why)
{
    if (lq_client_base_is_inherited(base)) {
        problem = "this client was opened before fork: open one in the child";
    }
    if (problem != NULL) {
        (void)lq_api_args_refuse(problem, ret_why);
    }
    return problem != NULL;
}

void lq_client_base_set_alarm(struct lq_client_base *base, uint64_t due_ms, uint64_t now_ms)
{
    if (due_ms < base->alarm_ms || base->alarm_ms <= now_ms) {
        base->alarm_ms = due_ms;
        lq_alarm_set(base->alarm_fd, due_ms);
    }
}

void lq_client_base_revoke(struct lq_client_base *base, uint64_t token)
{
    for (struct lq_list *at = base->locks.next; at != &base->locks; at = at->next) {
        struct lq_lock_state *state = LQ_CONTAINER(at, struct lq_lock_state, in_client);
        if (state->token == token) {
            lq_lock_state_revoke(state, lq_client_base_core(base));
        }
    }
}

void lq_client_base_shut(struct lq_client_base *base)
{
    uint64_t now_ms = lq_time_now_ms();

    base->closing = true;
    base->close_by_ms = now_ms + LQ_CLOSE_TIMEOUT_MS;
    for (struct lq_list *at = base->locks.next; at != &base->locks; at = at->next) {
        lq_lock_state_stop_auto_renew(LQ_CONTAINER(at, struct lq_lock_state, in_client),
                                      lq_client_base_core(base));
    }
    lq_core_shutdown(lq_client_base_core(base), now_ms);
}

void lq_client_base_allow_release(struct lq_client_base *base)
{
    if (base->closing) {
        base->close_by_ms = lq_later(base->close_by_ms, lq_time_now_ms() + LQ_CLEANUP_RELEASE_MS);
    }
}
