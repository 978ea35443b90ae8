/* The functions of loquet_election.h for candidates. */
#include "loquet_election.h"

#include "lq_api_args.h"
#include "lq_blocking_lock_handle.h"
#include "lq_time.h"

/* Runs lq_client_enter or lq_client_leave. They mark a call that takes the mutex several times, so
 * that loquet_close waits for all of it. A callback may fork in between. */
static void mark(struct loquet_client *client, void (*enter_or_leave)(struct loquet_client *))
{
    if (!lq_client_is_inherited(client)) {
        lq_client_lock(client);
        enter_or_leave(client);
        lq_client_unlock(client);
    }
}

/* Frees a ticket, and releases its lock in the background. That also works while closing. */
static void discard(struct loquet_ticket *ticket)
{
    struct loquet_client *client = ticket->client;

    lq_client_lock(client);
    lq_lock_state_discard(&ticket->lock_state, lq_client_base_core(&client->base),
                          lq_time_now_ms());
    lq_client_iterate(client);
    lq_client_unlock(client);
    loquet_ticket_free(ticket);
}

/* ---- One campaign. */

static enum loquet_result campaign(struct loquet_client *client,
                                   const struct loquet_election *election,
                                   struct loquet_ticket **ret_ticket, struct loquet_why *ret_why)
{
    const struct lq_call_context call = {.cancel = election->cancel};

    for (;;) { /* the core retries, except if this thread sees the grant too late */
        struct lq_request_params params = lq_api_args_campaign(election, lq_time_now_ms());
        struct loquet_ticket *ticket;
        enum loquet_result result = lq_client_acquire(client, params, &call, &ticket, ret_why);

        if (result == LOQUET_ACQUIRED &&
            loquet_keep(ticket, election->on_lost, election->context)) {
            *ret_ticket = ticket;
            return result;
        }
        if (result == LOQUET_ACQUIRED) {
            discard(ticket);
        } else if (result != LOQUET_INDETERMINATE) {
            return result;
        }
    }
}

enum loquet_result loquet_campaign(struct loquet_client *client,
                                   const struct loquet_election *election,
                                   struct loquet_ticket **ret_ticket, struct loquet_why *ret_why)
{
    struct loquet_election known;
    const char *problem = lq_api_args_read_election(election, &known);
    enum loquet_result result;

    if (lq_client_base_refuses(&client->base, problem, ret_why)) {
        return LOQUET_INVALID;
    }
    mark(client, lq_client_enter);
    result = campaign(client, &known, ret_ticket, ret_why);
    mark(client, lq_client_leave);
    return result;
}

enum loquet_result loquet_resign(struct loquet_ticket *ticket, struct loquet_why *ret_why)
{
    struct loquet_client *client = ticket->client;
    enum loquet_result result;

    mark(client, lq_client_enter);
    result = loquet_release(ticket, ret_why);
    loquet_ticket_free(ticket);
    mark(client, lq_client_leave);
    return result;
}

/* ---- Repeated terms. */

struct term {
    struct loquet_cancel stop;
    const struct loquet_election *election;
};

static void stop_term(struct loquet_ticket *ticket, enum loquet_loss loss, void *context)
{
    struct term *term = context;

    loquet_cancel_fire(&term->stop);
    if (term->election->on_lost != NULL) {
        term->election->on_lost(ticket, loss, term->election->context);
    }
}

/* Runs the callback. Returns the class of the error that ends the election, LOQUET_ERROR_LOST if it
 * continues, or LOQUET_ERROR_NONE if the callback has returned by itself. */
static enum loquet_error serve(struct term *term, struct loquet_ticket *ticket,
                               loquet_term_fn *on_term)
{
    struct loquet_client *client = ticket->client;
    const struct loquet_cancel *cancel = term->election->cancel;
    enum loquet_error end = LOQUET_ERROR_NONE;

    lq_client_lock(client);
    lq_cancel_follow(&term->stop, cancel);
    lq_client_unlock(client);
    on_term(ticket, &term->stop, term->election->context);
    if (lq_client_is_inherited(client)) {
        return LOQUET_ERROR_NONE; /* the callback has forked, so the release will be refused */
    }
    lq_client_lock(client);
    lq_list_remove(&term->stop.in_followers);
    if (client->base.closing) {
        end = LOQUET_ERROR_CLOSED;
    } else if (cancel != NULL && cancel->fired) {
        end = LOQUET_ERROR_CANCELED;
    } else if (!ticket->lock_state.released &&
               !lq_lock_state_is_certain(&ticket->lock_state, lq_time_now_ms())) {
        end = LOQUET_ERROR_LOST;
    }
    lq_client_unlock(client);
    return end;
}

static enum loquet_result lead(struct loquet_client *client, const struct loquet_election *election,
                               loquet_term_fn *on_term, struct loquet_why *ret_why)
{
    struct term term = {.election = election};
    struct loquet_election own = *election;

    own.on_lost = stop_term;
    own.context = &term;
    for (;;) {
        struct loquet_ticket *ticket = NULL;
        enum loquet_result result;
        enum loquet_error end;

        lq_cancel_init(&term.stop, client);
        result = campaign(client, &own, &ticket, ret_why);
        if (result != LOQUET_ACQUIRED) {
            return result;
        }
        end = serve(&term, ticket, on_term);
        if (end == LOQUET_ERROR_NONE) {
            return loquet_resign(ticket, ret_why);
        }
        /* The next campaign reports a cancellation or the closing. */
        if (end == LOQUET_ERROR_CANCELED) {
            (void)loquet_resign(ticket, NULL);
        } else {
            discard(ticket); /* a lock that is only possibly lost would block the next campaign */
        }
    }
}

enum loquet_result loquet_lead(struct loquet_client *client, const struct loquet_election *election,
                               loquet_term_fn *on_term, struct loquet_why *ret_why)
{
    struct loquet_election known;
    const char *problem = lq_api_args_read_election(election, &known);
    enum loquet_result result;

    if (lq_client_base_refuses(&client->base, problem, ret_why)) {
        return LOQUET_INVALID;
    }
    mark(client, lq_client_enter);
    result = lead(client, &known, on_term, ret_why);
    mark(client, lq_client_leave);
    return result;
}
