/* Lets a slow connection attempt continue in the background while the client tries other servers.
 */
#include "lq_dial_race.h"

#include "lq_check.h"
#include "lq_core_impl.h"
#include "lq_router.h"
#include "lq_stagger.h"

static void restart_stagger(struct lq_core *core, struct lq_connection *connection, uint64_t now_ms)
{
    lq_stagger_start(core, connection, now_ms);
    lq_router_refresh(core, connection);
}

void lq_core_awaits_address(struct lq_core *core, struct lq_connection *connection)
{
    connection->due_ms = LQ_NEVER; /* the lookup's result replaces the address, and ends the dial */
    lq_router_refresh(core, connection);
}

void lq_core_tls_started(struct lq_core *core, struct lq_connection *connection, uint64_t now_ms)
{
    if (connection->phase == LQ_CONNECTION_DIALING && !connection->is_secure) {
        lq_server_selection_choose_direction(&core->selection);
        connection->is_secure = true;
        connection->heard_ms = now_ms;
        connection->due_ms = now_ms + LQ_HANDSHAKE_TIMEOUT_MS;
        restart_stagger(core, connection, now_ms);
    }
}

static void park(struct lq_core *core, struct lq_connection *connection, uint64_t now_ms)
{
    LQ_CHECK(lq_connection_is_dialing(connection) && !connection->is_parked);
    core->n_dialing[connection->kind]--;
    if (core->common == connection) {
        core->common = NULL;
    }
    connection->is_parked = true;
    restart_stagger(core, connection, now_ms);
}

static void unpark(struct lq_core *core, struct lq_connection *connection, uint64_t now_ms)
{
    LQ_CHECK(connection->is_parked && connection->address == core->selection.at);
    connection->is_parked = false;
    lq_router_count_dial(core, connection);
    restart_stagger(core, connection, now_ms);
}

void lq_dial_race_switch(struct lq_core *core, size_t address, uint64_t now_ms)
{
    lq_server_selection_try(&core->selection, address);
    for (struct lq_list *at = core->open.next; at != &core->open; at = at->next) {
        struct lq_connection *connection = LQ_CONTAINER(at, struct lq_connection, link);
        if (lq_connection_is_dialing(connection) && !connection->is_parked) {
            park(core, connection, now_ms);
        }
    }
}

static void give_way(struct lq_core *core, struct lq_connection *connection, uint64_t now_ms)
{
    park(core, connection, now_ms);
    if (connection->attempt == core->selection.attempt) {
        lq_dial_race_switch(core, lq_server_selection_next(&core->selection), now_ms);
    }
    if (lq_connection_is_reached(connection)) {
        lq_operation_note_silence(core, connection->address);
    }
}

void lq_dial_race_tick(struct lq_core *core, struct lq_connection *connection, uint64_t now_ms)
{
    if (now_ms >= core->lookup_from_ms) {
        core->wants_lookup = true;
        core->lookup_from_ms = now_ms + LQ_LOOKUP_GAP_MS;
    }
    connection->lookup_ms = core->resolved_ms != 0 ? core->lookup_from_ms : LQ_NEVER;
    if (now_ms >= connection->stagger_ms) {
        give_way(core, connection, now_ms);
    } else {
        lq_router_refresh(core, connection);
    }
}

/* Returns whether a server has been passed over for its silence, and no other has responded yet. */
static bool is_racing(const struct lq_core *core)
{
    for (struct lq_list *at = core->open.next; at != &core->open; at = at->next) {
        const struct lq_connection *connection = LQ_CONTAINER(at, struct lq_connection, link);
        if (connection->is_parked || connection->readiness == LQ_READINESS_SUSPECT) {
            return !core->selection.is_proven;
        }
    }
    return false;
}

size_t lq_dial_race_pick_new(struct lq_core *core, size_t n_addresses, const size_t *moved)
{
    bool is_known[LQ_ADDRESSES_MAX] = {false};
    size_t picked = SIZE_MAX, n_new = 0;
    bool keeps_address =
        moved == NULL || (moved[core->selection.at] != SIZE_MAX && !is_racing(core));

    if (keeps_address) {
        return SIZE_MAX;
    }
    for (size_t i = 0; i < core->selection.n; i++) {
        if (moved[i] != SIZE_MAX) {
            is_known[moved[i]] = true;
        }
    }
    for (size_t i = 0; i < n_addresses; i++) {
        if (!is_known[i] && lq_server_selection_random(&core->selection) % ++n_new == 0) {
            picked = i; /* each new address is equally likely, which spreads the clients */
        }
    }
    return picked;
}

void lq_dial_race_progress(struct lq_core *core, struct lq_connection *connection, uint64_t now_ms)
{
    if (!connection->is_parked) {
        restart_stagger(core, connection, now_ms);
        return;
    }
    bool overtakes = connection->is_redial && connection->address == core->selection.at;
    if (!core->selection.is_proven || overtakes) {
        lq_dial_race_switch(core, connection->address, now_ms);
    }
    if (connection->address == core->selection.at) {
        unpark(core, connection, now_ms);
    } else {
        lq_router_close_unused(core, connection);
    }
}

void lq_dial_race_close_parked(struct lq_core *core)
{
    struct lq_list *at = core->open.next;

    while (at != &core->open) {
        struct lq_connection *connection = LQ_CONTAINER(at, struct lq_connection, link);
        at = at->next;
        if (connection->is_parked && connection->address != core->selection.at) {
            lq_router_close_unused(core, connection);
        }
    }
}

bool lq_dial_race_skip_dial(struct lq_core *core, uint64_t now_ms)
{
    const struct lq_tls_backoff_address *address = &core->addresses[core->selection.at];

    for (struct lq_list *at = core->open.next; at != &core->open; at = at->next) {
        struct lq_connection *connection = LQ_CONTAINER(at, struct lq_connection, link);
        if (connection->is_parked && connection->address == core->selection.at) {
            unpark(core, connection, now_ms);
            return true;
        }
    }
    if (now_ms >= address->backoff_until_ms) {
        return false;
    }
    if (lq_server_selection_failed(&core->selection, now_ms)) {
        core->selection.not_before_ms =
            lq_earlier(core->selection.not_before_ms, address->backoff_until_ms);
        core->wants_lookup |= !lq_tls_backoff_all_refuse(core);
    }
    lq_operation_notify_queued(core, &address->refusal, now_ms);
    return true;
}
