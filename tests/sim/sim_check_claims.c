/* Checks that nodes choose the right commands for claims. The reference model cannot tell, because
 * it applies whatever the log contains. */
#include "lq_frame.h"
#include "sim_checks_impl.h"

#include <inttypes.h>

bool sim_claims_match(const struct sim_request *request, const struct lq_command *command)
{
    return request->claim.attempt == command->claim.attempt &&
           (!lq_claim_is_set(&command->claim) ||
            lq_claim_matches(&request->claim, &command->claim));
}

/* An abandon may be resent, so one command may be the outcome of several requests. */
static void command_abandon(struct sim_checks *checks, const struct lq_command *command)
{
    uint32_t key = sim_key_of(command->key, command->key_len);
    bool was_sent = false;
    for (size_t i = 0; i < checks->n_requests; i++) {
        const struct sim_request *request = &checks->requests[i];
        if (request->op == LQ_OP_ABANDON && request->key == key &&
            sim_claims_match(request, command)) {
            checks->acquires[i].fact = SIM_FACT_WITHDRAWN;
            was_sent = true;
        }
    }
    if (!was_sent) {
        sim_fail(checks->sim, "requests: committed an abandon on key %u, which no client sent",
                 key);
    }
}

/* Only a client's renewal may make a grant immune. */
static void command_renew(struct sim_checks *checks, const struct lq_command *command)
{
    const struct sim_grant *grant = sim_requests_grant(checks, command->token);
    if (grant->acquire != 0 && grant->renew_us == 0 &&
        lq_claim_is_set(&sim_requests_at(checks, grant->acquire)->claim)) {
        sim_fail(checks->sim,
                 "claims: the grant %" PRIu64 " becomes immune, but no client renewed it",
                 command->token);
    }
}

static uint64_t wait_before_margin_ms(const struct sim_request *request)
{
    return request->wait_ms - lq_earlier(request->wait_ms / 10, LQ_MARGIN_MAX_MS);
}

/* A waiter loses its position only if its client cancels it, or within the margin of its wait. */
static void command_cancel(struct sim_checks *checks)
{
    const struct sim_model *model = &checks->model;
    const struct sim_request *request =
        model->n_facts == 0 ? NULL : sim_requests_of_owner(checks, model->facts[0].owner);
    if (request != NULL && lq_claim_is_set(&request->claim) && !request->is_cancelled &&
        sim_now(checks->sim) < request->sent_us + SIM_SHORTEST_US(wait_before_margin_ms(request))) {
        sim_fail(checks->sim,
                 "claims: owner %" PRIu64 " loses its position at key %u before its wait ends",
                 request->owner, request->key);
    }
}

/* A link is granted only while the same attempt has a grant of the key that its client named. */
static void command_link(struct sim_checks *checks, const struct lq_command *command)
{
    const struct sim_model *model = &checks->model;
    const struct sim_request *link = sim_requests_of_owner(checks, command->owner);
    if (link == NULL || link->frame_op != LQ_OP_LINK ||
        model->facts[model->n_facts - 1].kind != SIM_FACT_GRANTED) {
        return;
    }
    for (size_t i = checks->n_grants; i-- > 0;) {
        const struct sim_grant *grant = &checks->grants[i];
        if (grant->acquire != 0 && grant->key == link->previous && grant->end == 0 &&
            sim_claims_match(sim_requests_at(checks, grant->acquire), command)) {
            return;
        }
    }
    sim_fail(checks->sim, "links: owner %" PRIu64 " gets key %u, but its attempt lacks key %u",
             link->owner, link->key, link->previous);
}

void sim_claims_command(struct sim_checks *checks, const struct lq_command *command)
{
    if (command->type == LQ_COMMAND_ACQUIRE) {
        command_link(checks, command);
    } else if (command->type == LQ_COMMAND_ABANDON) {
        command_abandon(checks, command);
    } else if (command->type == LQ_COMMAND_RENEW || command->type == LQ_COMMAND_EXTEND_ONLY) {
        command_renew(checks, command);
    } else if (command->type == LQ_COMMAND_CANCEL) {
        command_cancel(checks);
    }
}
