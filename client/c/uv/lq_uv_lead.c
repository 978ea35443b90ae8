/* The election loop of the libuv client (loquet_uv_lead).
 *
 *                    elected             loss, cancel or close
 *     CAMPAIGNING ------------> LEADING ----------------------> STOPPING
 *        |   ^                     | loquet_uv_end_term            | loquet_uv_end_term
 *        |   '------ lost ---------+-------------------------------'
 *        | error                   | still held
 *        '--> on_done <------- RESIGNING
 *
 * A campaign that was canceled, or that starts while the client is closing, ends the loop with the
 * right result. So every end except a voluntary one passes through CAMPAIGNING. */
#include "lq_api_args.h"
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_time.h"
#include "lq_uv_impl.h"

#include <string.h>

enum phase { CAMPAIGNING, LEADING, STOPPING, RESIGNING };

struct loquet_uv_candidate {
    struct loquet_uv *client;
    struct lq_list link; /* while LEADING or STOPPING, in one of the client's lists of terms */
    enum phase phase;
    bool is_canceled;
    struct loquet_uv_wait *wait;     /* set while CAMPAIGNING */
    struct loquet_uv_ticket *ticket; /* set while LEADING or STOPPING */
    loquet_uv_term_fn *on_term;
    loquet_uv_done_fn *on_done;
    void *context;
    struct loquet_election election; /* points to the copies below */
    char key[LOQUET_KEY_MAX];
    uint8_t value[LOQUET_VALUE_MAX];
};

static void finish(struct loquet_uv_candidate *candidate, enum loquet_result result,
                   const struct loquet_why *why)
{
    loquet_uv_done_fn *on_done = candidate->on_done;
    void *context = candidate->context;

    lq_free(candidate);
    if (on_done != NULL) {
        on_done(context, result, why);
    }
}

/* ---- Terms. */

static void stop(struct loquet_uv_candidate *candidate)
{
    if (candidate->phase == LEADING) {
        candidate->phase = STOPPING;
        lq_list_remove(&candidate->link);
        lq_list_append(&candidate->client->terms, &candidate->link);
        candidate->on_term(candidate->context, candidate, NULL);
    }
}

/* Schedules the callback that stops a term, which must not run inside an API call. */
static void stop_soon(struct loquet_uv_candidate *candidate)
{
    if (candidate->phase == LEADING) {
        lq_list_remove(&candidate->link);
        lq_list_append(&candidate->client->stopping_terms, &candidate->link);
        lq_uv_wake(candidate->client);
    }
}

static void on_lost(struct loquet_uv_ticket *ticket, enum loquet_loss loss, void *context)
{
    (void)ticket;
    (void)loss;
    stop(context);
}

static void on_elected(void *context, enum loquet_result result, struct loquet_uv_ticket *ticket,
                       const struct loquet_why *why)
{
    struct loquet_uv_candidate *candidate = context;
    struct loquet_uv *client = candidate->client;

    if (result != LOQUET_ACQUIRED) {
        finish(candidate, result, why);
        return;
    }
    candidate->phase = LEADING;
    candidate->ticket = ticket;
    lq_list_append(&client->terms, &candidate->link);
    if (candidate->is_canceled || client->base.closing) { /* by the event callback */
        loquet_uv_end_term(candidate);
    } else {
        candidate->on_term(candidate->context, candidate, ticket);
    }
}

static void campaign(struct loquet_uv_candidate *candidate, const struct loquet_election *election)
{
    candidate->phase = CAMPAIGNING;
    candidate->wait =
        loquet_uv_campaign(candidate->client, election, on_elected, on_lost, candidate);
    if (candidate->is_canceled) {
        loquet_uv_give_up(candidate->wait);
    }
}

static void on_resigned(void *context, enum loquet_result result, const struct loquet_why *why)
{
    struct loquet_uv_candidate *candidate = context;

    if (candidate->is_canceled) {
        campaign(candidate, &candidate->election);
    } else {
        finish(candidate, result, why);
    }
}

void loquet_uv_end_term(struct loquet_uv_candidate *candidate)
{
    struct loquet_uv *client = candidate->client;
    struct loquet_uv_ticket *ticket = candidate->ticket;

    LQ_CHECK(candidate->phase == LEADING || candidate->phase == STOPPING);
    lq_list_remove(&candidate->link);
    candidate->ticket = NULL;
    lq_client_base_allow_release(&client->base);
    if (!client->base.closing && loquet_uv_ticket_is_held(ticket)) {
        candidate->phase = RESIGNING;
        loquet_uv_release(ticket, on_resigned, candidate);
    } else {
        if (!lq_uv_is_inherited(client)) { /* a possibly lost lock would block the next campaign */
            lq_lock_state_discard(&ticket->lock_state, lq_client_base_core(&client->base),
                                  lq_time_now_ms());
        }
        campaign(candidate, &candidate->election);
    }
    loquet_uv_ticket_free(ticket);
}

void lq_uv_lead_deliver_stops(struct loquet_uv *client)
{
    while (!lq_list_is_empty(&client->stopping_terms)) {
        stop(LQ_CONTAINER(client->stopping_terms.next, struct loquet_uv_candidate, link));
    }
}

void lq_uv_lead_stop_all(struct loquet_uv *client)
{
    struct lq_list *at = client->terms.next;

    while (at != &client->terms) {
        struct loquet_uv_candidate *candidate = LQ_CONTAINER(at, struct loquet_uv_candidate, link);
        at = at->next;
        stop_soon(candidate);
    }
}

/* ---- Starting and canceling. */

struct loquet_uv_candidate *loquet_uv_lead(struct loquet_uv *client,
                                           const struct loquet_election *election,
                                           loquet_uv_term_fn *on_term, loquet_uv_done_fn *on_done,
                                           void *context)
{
    struct loquet_uv_candidate *candidate = lq_calloc(1, sizeof *candidate);
    struct loquet_election *copy = &candidate->election;

    candidate->client = client;
    candidate->on_term = on_term;
    candidate->on_done = on_done;
    candidate->context = context;
    lq_list_init(&candidate->link);
    /* If the election is invalid, its first campaign fails, and no copy is needed. */
    if (lq_api_args_read_election(election, copy) == NULL) {
        copy->size = sizeof *copy;
        copy->key = memcpy(candidate->key, copy->key, copy->key_len);
        if (copy->value_len > 0) {
            copy->value = memcpy(candidate->value, copy->value, copy->value_len);
        }
    }
    campaign(candidate, election);
    return candidate;
}

void loquet_uv_cancel_lead(struct loquet_uv_candidate *candidate)
{
    candidate->is_canceled = true;
    if (candidate->phase == CAMPAIGNING) {
        loquet_uv_give_up(candidate->wait);
    }
    stop_soon(candidate);
}
