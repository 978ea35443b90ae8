/* A client recovers from a lost response, so LQ_FAKE_FAULT_UNKNOWN takes two more steps. The attempt is
 * executed without its claim, so that no abandon ends its grant. The claim's next attempt is refused as
 * busy, which ends a waiting call as unknown (the "supersede an unknown attempt" rule). */
#include "lq_fake_faults.h"

#include "lq_fake_pool.h"
#include "lq_mem.h"

struct failing {
    struct lq_list link;
    struct lq_claim claim;
};

static struct failing *failing_at(struct lq_list *link)
{
    return LQ_CONTAINER(link, struct failing, link);
}

void lq_fake_faults_init(struct lq_fake_faults *faults)
{
    faults->next = LQ_FAKE_FAULT_NONE;
    lq_list_init(&faults->failing);
}

void lq_fake_faults_done(struct lq_fake_faults *faults)
{
    while (!lq_list_is_empty(&faults->failing)) {
        lq_free(failing_at(lq_list_take(&faults->failing)));
    }
}

static struct failing *find(const struct lq_fake_faults *faults, const struct lq_claim *claim)
{
    for (struct lq_list *at = faults->failing.next; at != &faults->failing; at = at->next) {
        if (lq_claim_matches(&failing_at(at)->claim, claim)) {
            return failing_at(at);
        }
    }
    return NULL;
}

/* Returns the fault for a request. The later attempts of a failing call leave the next fault alone. */
static enum lq_fake_fault take_fault(struct lq_fake_faults *faults, const struct lq_frame *request)
{
    struct failing *failing = find(faults, &request->claim);
    enum lq_fake_fault fault = LQ_FAKE_FAULT_NONE;

    if (failing != NULL && request->op == LQ_OP_ABANDON) {
        lq_list_remove(&failing->link);
        lq_free(failing);
    } else if (failing != NULL) {
        fault = LQ_FAKE_FAULT_BUSY;
    } else if (lq_fake_is_acquire(request)) {
        fault = faults->next;
        faults->next = LQ_FAKE_FAULT_NONE;
    }
    return fault;
}

/* Records an attempt's claim as failing, and turns the attempt into an acquire without a claim. */
static void fail_claim(struct lq_fake_faults *faults, struct lq_frame *attempt)
{
    struct failing *failing = lq_malloc(sizeof *failing);

    failing->claim = attempt->claim;
    lq_list_append(&faults->failing, &failing->link);
    attempt->claim = (struct lq_claim){.attempt = 0};
}

bool lq_fake_faults_execute(struct lq_fake_faults *faults, struct lq_fake_table *table,
                            struct lq_fake_session *session, const struct lq_frame *request)
{
    /* A fault awaits the attempt that has the list, because only that can be granted. */
    const enum lq_fake_fault fault =
        lq_fake_pool_needs_list(table, request) ? LQ_FAKE_FAULT_NONE : take_fault(faults, request);
    const size_t out_len = session->out_len;
    struct lq_frame executed = *request;

    if (fault == LQ_FAKE_FAULT_BUSY) {
        lq_fake_session_respond(session, request, LQ_OP_BUSY);
        return true;
    }
    if (fault == LQ_FAKE_FAULT_UNKNOWN) {
        fail_claim(faults, &executed);
    }
    lq_fake_table_execute(table, session, &executed);
    if (fault != LQ_FAKE_FAULT_NONE) {
        session->out_len = out_len;
    }
    return fault == LQ_FAKE_FAULT_NONE;
}
