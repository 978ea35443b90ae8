/* Acquires of the blocking client, from the request to the tickets. */
#include "lq_blocking_lock_handle.h"
#include "lq_error_class.h"
#include "lq_held_acquire.h"
#include "lq_held_set.h"
#include "lq_time.h"

/* Returns whether a grant is too late to deliver. The core has already checked this. But the calling
 * thread may have been woken late since then, or the client may have started to close. */
static bool is_late(const struct loquet_client *client, const struct lq_operation_outcome *grant)
{
    return lq_time_now_ms() >= lq_earlier(grant->deadline_ms, grant->ends_ms) ||
           client->base.closing;
}

static void release_in_background(struct loquet_client *client,
                                  const struct lq_held_acquire *acquire)
{
    for (size_t i = 0; i < lq_held_acquire_count(acquire); i++) {
        const struct lq_request_params lock = lq_held_acquire_lock(acquire, i);
        (void)lq_core_release_grant(lq_client_base_core(&client->base), &lock, lq_time_now_ms());
    }
    lq_client_iterate(client);
}

static void make_tickets(struct loquet_client *client, const struct lq_held_acquire *acquire,
                         uint64_t began_ms, struct loquet_ticket **ret_tickets,
                         const struct loquet_why *why)
{
    for (size_t i = 0; i < lq_held_acquire_count(acquire); i++) {
        const struct lq_request_params lock = lq_held_acquire_lock(acquire, i);
        ret_tickets[i] = lq_ticket_new(client, lock.key, lock.key_len, lock.token);
        lq_held_acquire_record(acquire, i, &ret_tickets[i]->lock_state,
                               &ret_tickets[0]->lock_state);
        lq_client_report(client, &lock, began_ms, why);
    }
}

enum loquet_result lq_client_acquire(struct loquet_client *client, struct lq_request_params params,
                                     const struct lq_call_context *call,
                                     struct loquet_ticket **ret_tickets, struct loquet_why *ret_why)
{
    struct lq_holder holder = {.is_known = false};
    struct loquet_why unused;
    struct lq_operation_outcome outcome = {.result = LOQUET_TIMEOUT};
    const struct lq_held_acquire acquire = {&params, &outcome, &client->base, call->ret_holder};
    uint64_t began_ms = lq_time_now_ms();
    enum loquet_result result = LOQUET_TIMEOUT;
    struct lq_request_params failed;

    ret_why = ret_why == NULL ? &unused : ret_why;
    params.holder = call->ret_holder == NULL ? NULL : &holder;
    lq_client_lock(client);
    if (call->cancel != NULL && call->cancel->fired) {
        lq_error_class_report(ret_why, LOQUET_ERROR_CANCELED, "the request was canceled");
    } else {
        result = lq_client_run(client, &params, call, &outcome, ret_why);
    }
    if (result == LOQUET_ACQUIRED && is_late(client, &outcome)) {
        release_in_background(client, &acquire);
        result = outcome.result = LOQUET_INDETERMINATE;
        outcome.why = LQ_WHY_LATE_GRANT;
        lq_server_set_explain(&client->base.driver.cluster, &outcome, ret_why);
    }
    failed = lq_held_acquire_explain(&acquire, lq_time_now_ms(), ret_why);
    if (result == LOQUET_ACQUIRED) {
        make_tickets(client, &acquire, began_ms, ret_tickets, ret_why);
    } else {
        lq_client_report(client, &failed, began_ms, ret_why);
    }
    lq_client_unlock(client);
    if (params.lock_set != NULL && result != LOQUET_ACQUIRED) {
        lq_held_set_name_failed(params.lock_set, ret_why, call->ret_failed);
    }
    return result;
}
