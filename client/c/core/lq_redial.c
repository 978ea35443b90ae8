#include "lq_redial.h"

#include "lq_core_impl.h"
#include "lq_router.h"

/* A summary of the dials in progress. */
struct dials {
    bool is_dialed[LQ_ADDRESSES_MAX];
    bool may_redial[LQ_ADDRESSES_MAX];
    const struct lq_connection *latest; /* of those whose address may be redialed, or NULL */
    uint64_t step_ms; /* when one of those last began, or completed its TCP or TLS handshake */
    size_t n_redials;
};

static struct dials dials_of(const struct lq_core *core)
{
    struct dials dials = {0};

    for (struct lq_list *at = core->open.next; at != &core->open; at = at->next) {
        const struct lq_connection *dial = LQ_CONTAINER(at, struct lq_connection, link);
        if (!lq_connection_is_dialing(dial)) {
            continue;
        }
        dials.is_dialed[dial->address] = true;
        dials.n_redials += dial->is_redial;
        bool awaits_lookup = dial->due_ms == LQ_NEVER;
        if (!awaits_lookup && core->now_ms >= core->addresses[dial->address].backoff_until_ms) {
            dials.may_redial[dial->address] = true;
            dials.latest = dial;
            dials.step_ms = lq_later(dials.step_ms, lq_later(dial->dialed_ms, dial->heard_ms));
        }
    }
    return dials;
}

static bool awaits_dial(const struct lq_core *core)
{
    bool has_unsent = core->n_queued_waits + core->n_doubted > 0 ||
                      !lq_list_is_empty(&core->queues[LQ_CONNECTION_COMMON]);

    return has_unsent &&
           core->n_dialing[LQ_CONNECTION_COMMON] + core->n_dialing[LQ_CONNECTION_WAITING] > 0;
}

static bool has_failed(const struct lq_core *core, size_t address)
{
    return core->selection.failed_in[address] > core->selection.ready_in;
}

static bool has_untried_address(const struct lq_core *core, const struct dials *dials)
{
    for (size_t i = 0; i < core->selection.n; i++) {
        if (!dials->is_dialed[i] && !has_failed(core, i)) {
            return true;
        }
    }
    return false;
}

/* Returns how long the `latest` dial runs alone after its step at `from_ms`. */
static uint64_t stagger_ms(const struct lq_core *core, const struct lq_connection *latest,
                           uint64_t from_ms)
{
    uint64_t left_ms = lq_later(core->redial.by_ms, from_ms) - from_ms;
    bool is_outage =
        core->selection.failed_dials > LQ_REDIALS_MAX && has_failed(core, latest->address);

    /* A node's clients all lose it at once, and then queue for TLS handshakes, where redials only
     * add load. */
    if (from_ms < core->redial.storm_until_ms) {
        return lq_earlier(left_ms / 2, LQ_RECONNECT_STAGGER_MAX_MS);
    }
    return lq_earlier(left_ms / LQ_REDIALS_MAX, latest->is_secure || is_outage
                                                    ? LQ_REDIAL_STAGGER_MAX_MS
                                                    : LQ_STAGGER_MAX_MS);
}

static uint64_t stagger_end_ms(const struct lq_core *core, const struct dials *dials)
{
    uint64_t from_ms = lq_later(dials->step_ms, core->redial.from_ms);
    uint64_t for_ms = lq_later(stagger_ms(core, dials->latest, from_ms), LQ_REDIAL_STAGGER_MIN_MS);

    return lq_later(from_ms + for_ms, dials->latest->excused_until_ms);
}

uint64_t lq_redial_due_ms(const struct lq_core *core)
{
    if (!awaits_dial(core)) {
        return LQ_NEVER;
    }
    struct dials dials = dials_of(core);
    if (dials.latest == NULL || dials.n_redials >= LQ_REDIALS_MAX ||
        has_untried_address(core, &dials)) {
        return LQ_NEVER;
    }
    return lq_later(stagger_end_ms(core, &dials), core->scarce_until_ms);
}

struct lq_connection *lq_redial_start(struct lq_core *core, uint64_t now_ms)
{
    if (now_ms < lq_redial_due_ms(core)) {
        return NULL;
    }
    struct dials dials = dials_of(core);
    do {
        core->redial.address = (core->redial.address + 1) % core->selection.n;
    } while (!dials.may_redial[core->redial.address]);
    core->redial.from_ms = now_ms;

    struct lq_connection *connection = lq_connection_new(core->redial.address);
    connection->is_redial = connection->is_parked = true;
    lq_router_add_dial(core, connection, now_ms);
    return connection;
}

void lq_redial_end(struct lq_core *core, const struct lq_connection *winner, uint64_t now_ms)
{
    struct lq_list *at = core->open.next;

    core->redial.from_ms = now_ms;
    while (at != &core->open) {
        struct lq_connection *other = LQ_CONTAINER(at, struct lq_connection, link);
        at = at->next;
        bool is_overtaken = winner->is_redial && other->address == winner->address;
        if (lq_connection_is_dialing(other) && (other->is_redial || is_overtaken)) {
            lq_router_close_unused(core, other);
        }
    }
}

bool lq_redial_is_extra(const struct lq_core *core, const struct lq_connection *connection)
{
    for (struct lq_list *at = core->open.next; at != &core->open; at = at->next) {
        const struct lq_connection *first = LQ_CONTAINER(at, struct lq_connection, link);
        if (lq_connection_is_dialing(first) && !first->is_redial &&
            first->address == connection->address) {
            return connection->is_redial;
        }
    }
    return false;
}
