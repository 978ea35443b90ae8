/* Member addresses: changes them, and detects that this node no longer runs at its own.
 *
 * A node that has moved still works, because it dials its peers. But two moved nodes cannot reach
 * each other, so the mismatch is reported early. The `peer` option may also differ from the member
 * address for a good reason, such as a host name or NAT. There is no mismatch if a connection to
 * the member address arrives at this node: its own probe, a peer's link, or a peer's probe. The
 * node requests the last kind, because behind NAT it may be unable to reach its own address. */
#include "lq_feature_level.h"
#include "lq_log.h"
#include "lq_node_impl.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define REFRESH_MS 100

/* How long a node waits to be reached before it logs a mismatch. Peers dial every second. */
#define AWAIT_DIAL_MS   1500
#define MISMATCH_LOG_MS 600000

/* How long the leader probes before it refuses an update, and how long it remembers the refusal. */
#define CHECK_MS   4000
#define REFUSAL_MS 2000

/* How long a hint lasts: enough to run `loquet member update` for every member. */
#define HINT_MS 600000

static void set_text(char ret_text[LQ_ADDRESS_MAX + 1], const char *text)
{
    (void)snprintf(ret_text, LQ_ADDRESS_MAX + 1, "%.*s", LQ_ADDRESS_MAX, text);
}

/* ---- This node's own address. */

bool lq_node_has_address_mismatch(const struct lq_node *node)
{
    const struct lq_own_address *own = &node->addresses.own;
    if (node->config->durable || strcmp(own->listed, LQ_NO_ADDRESS) == 0) {
        return false; /* there are no other members */
    }
    return own->listed[0] != '\0' && !own->is_reached && strcmp(own->listed, own->configured) != 0;
}

void lq_node_addresses_on_hello(struct lq_node *node, const struct lq_hello *hello)
{
    uint64_t to = hello->to == LQ_PROBE_TO_REQUESTER ? hello->boot : hello->to;
    if (hello->cluster == node->cluster && to == node->id && !node->addresses.own.has_moved) {
        node->addresses.own.is_reached = true;
    }
}

static void track_own_address(struct lq_node *node)
{
    struct lq_own_address *own = &node->addresses.own;
    const struct lq_member *self = lq_members_find(lq_replica_members(node->replica), node->id);
    const char *listed = self == NULL ? "" : self->address;
    if (strcmp(own->listed, listed) != 0) {
        /* A joining node is dialed before it learns the membership, so that proof stays valid. */
        own->is_reached = own->is_reached && own->listed[0] == '\0';
        own->has_moved = false;
        own->log_at_ms = node->now_ms + AWAIT_DIAL_MS;
        set_text(own->listed, listed);
    }
}

static void log_mismatch(struct lq_node *node)
{
    struct lq_own_address *own = &node->addresses.own;
    char advice[2 * LQ_ADDRESS_MAX + 200];
    if (node->now_ms < own->log_at_ms || !lq_node_has_address_mismatch(node)) {
        return;
    }
    own->log_at_ms = node->now_ms + MISMATCH_LOG_MS;
    (void)snprintf(advice, sizeof advice,
                   "if the node has moved, run: loquet member update %" PRIu32
                   " %s; otherwise restart it with peer = %s",
                   node->id, own->configured, own->listed);
    lq_log(LQ_LOG_ERROR, "this node is not reachable at its member address",
           LQ_TEXT("member_address", own->listed), LQ_TEXT("peer", own->configured),
           LQ_TEXT("advice", advice));
}

/* ---- Hints. If so many nodes have moved that there is no quorum, no address can be changed in the
 * log. A node without a leader therefore dials the address of an update request, in memory only. */

static struct lq_address_hint *find_hint(struct lq_node *node, uint32_t member)
{
    for (size_t i = 0; i < LQ_MEMBERS_MAX; i++) {
        if (node->addresses.hints[i].node == member) {
            return &node->addresses.hints[i];
        }
    }
    return NULL;
}

static void add_hint(struct lq_node *node, const struct lq_member *member, const char *address)
{
    struct lq_address_hint *hint = find_hint(node, member->node);
    if (hint == NULL && lq_replica_status(node->replica).leader == 0 &&
        !lq_links_status(node->links, member->node).is_up) {
        hint = find_hint(node, 0);
    }
    if (hint == NULL) {
        return;
    }
    if (hint->node == 0 || strcmp(hint->address, address) != 0) {
        lq_log(LQ_LOG_INFO, "dialing a member at a new address until the change is committed",
               LQ_NUMBER("member", member->node), LQ_TEXT("address", address));
    }
    hint->node = member->node;
    hint->until_ms = node->now_ms + HINT_MS;
    set_text(hint->address, address);
    set_text(hint->listed, member->address);
    lq_node_dial_members(node);
}

void lq_node_dial_members(struct lq_node *node)
{
    struct lq_members members = *lq_replica_members(node->replica);
    track_own_address(node);
    for (size_t i = 0; i < LQ_MEMBERS_MAX; i++) {
        struct lq_address_hint *hint = &node->addresses.hints[i];
        const struct lq_member *member = lq_members_find(&members, hint->node);
        if (member == NULL || strcmp(member->address, hint->listed) != 0 ||
            node->now_ms >= hint->until_ms) {
            hint->node = 0;
        } else { /* written directly, because two members may have swapped their addresses */
            set_text(members.items[member - members.items].address, hint->address);
        }
    }
    lq_links_set_members(node->links, &members);
}

/* ---- Probes. */

static struct lq_hello hello(void *context, uint32_t to)
{
    const struct lq_node *node = context;
    /* The probes of an update dial the new address, which is not the member address yet. */
    bool is_requested =
        to != node->addresses.update.node && lq_links_status(node->links, to).wants_probe;
    return (struct lq_hello){.level = LQ_LEVEL_MAX,
                             .cluster = node->cluster,
                             .from = LQ_PROBE_NODE,
                             .to = is_requested ? LQ_PROBE_TO_REQUESTER : LQ_PROBE_TO_ANY_NODE,
                             .boot = to,
                             .since = 1};
}

static void on_probed(void *context, const char *address, const struct lq_probe_response *response)
{
    struct lq_node *node = context;
    struct lq_address_update *update = &node->addresses.update;
    uint32_t responder = response->node;
    if (response->cluster != node->cluster) {
        return;
    }
    if (responder == node->id && strcmp(address, node->addresses.own.listed) == 0) {
        node->addresses.own.is_reached = true;
    }
    for (size_t i = 0; i < update->members.n; i++) {
        const struct lq_member *member = &update->members.items[i];
        bool is_responder =
            strcmp(member->address, address) == 0 && (responder == member->node || responder == 0);
        if (is_responder) {
            update->responds[i] = true;
        }
    }
    node->addresses.refresh_ms = 0;
}

static void choose_probes(struct lq_node *node)
{
    const struct lq_address_update *update = &node->addresses.update;
    const struct lq_members *members = lq_replica_members(node->replica);
    struct lq_members wanted = {0};
    for (size_t i = 0; update->node != 0 && !update->is_refused && i < update->members.n; i++) {
        if (!update->responds[i]) {
            wanted.items[wanted.n++] = update->members.items[i];
        }
    }
    if (lq_node_has_address_mismatch(node)) {
        (void)lq_members_add(&wanted, node->id, node->addresses.own.listed, LQ_ROLE_SPARE);
    }
    for (size_t i = 0; i < members->n; i++) {
        const struct lq_member *member = &members->items[i];
        if (lq_links_status(node->links, member->node).wants_probe) {
            (void)lq_members_add(&wanted, member->node, member->address, LQ_ROLE_SPARE);
        }
    }
    lq_links_set_members(node->addresses.probes, &wanted);
    lq_links_request_probes(node->links, lq_node_has_address_mismatch(node));
}

/* ---- Updates. */

/* Returns whether the update cannot cost the quorum: the member is a standby, it is the only voter,
 * it already responds at its new address, or a quorum responds without it. */
static bool is_update_safe(const struct lq_address_update *update)
{
    const struct lq_members *members = &update->members;
    size_t n_voters = lq_members_n_voters(members), n_responding = 0;
    for (size_t i = 0; i < members->n; i++) {
        bool is_voter = members->items[i].role == LQ_ROLE_VOTER;
        if (members->items[i].node == update->node &&
            (update->responds[i] || !is_voter || n_voters == 1)) {
            return true;
        }
        n_responding += is_voter && update->responds[i];
    }
    return n_responding > n_voters / 2;
}

static void continue_update(struct lq_node *node)
{
    struct lq_address_update *update = &node->addresses.update;
    const struct lq_member *member = lq_members_find(&update->members, update->node);
    bool is_late = node->now_ms >= update->until_ms;
    if (member == NULL) {
        return;
    }
    if (update->is_refused) {
        update->node = is_late ? 0 : update->node;
    } else if (is_update_safe(update)) {
        if (is_late || lq_replica_change(node->replica, LQ_CHANGE_UPDATE, member->node,
                                         member->address) != LQ_CHANGE_BUSY) {
            update->node = 0;
        }
    } else if (is_late) {
        update->is_refused = true;
        update->until_ms = node->now_ms + REFUSAL_MS;
        lq_log(LQ_LOG_WARN, "refused an address change: too few voters would be reachable",
               LQ_NUMBER("member", member->node), LQ_TEXT("address", member->address));
    }
}

static void begin_update(struct lq_node *node, uint32_t member, const struct lq_members *members)
{
    const struct lq_own_address *own = &node->addresses.own;
    struct lq_address_update *update = &node->addresses.update;
    *update = (struct lq_address_update){
        .node = member, .members = *members, .until_ms = node->now_ms + CHECK_MS};
    for (size_t i = 0; i < members->n; i++) {
        const char *address = members->items[i].address;
        update->responds[i] = members->items[i].node == node->id &&
                              (strcmp(address, own->configured) == 0 ||
                               (own->is_reached && strcmp(address, own->listed) == 0));
    }
    node->addresses.refresh_ms = 0;
}

enum lq_change_result lq_node_update_address(struct lq_node *node, uint32_t member,
                                             const char *address)
{
    struct lq_replica *replica = lq_node_replica(node);
    struct lq_own_address *own = &node->addresses.own;
    struct lq_address_update *update = &node->addresses.update;
    struct lq_members members = *lq_replica_members(replica);
    const struct lq_member *listed = lq_members_find(&members, member);
    bool is_same = update->node == member &&
                   strcmp(lq_members_find(&update->members, member)->address, address) == 0;
    if (member == node->id) {
        if (!own->has_moved && strcmp(address, own->configured) == 0 &&
            strcmp(address, own->listed) != 0) {
            own->has_moved = true;
            own->is_reached = false;
        }
    } else if (listed != NULL && lq_replica_status(replica).role != LQ_REPLICA_WAITING) {
        add_hint(node, listed, address);
    }
    if (lq_replica_status(replica).role != LQ_REPLICA_LEADER ||
        !lq_members_set_address(&members, member, address)) {
        return lq_replica_change(replica, LQ_CHANGE_UPDATE, member, address); /* changes nothing */
    }
    bool replaces_refused = update->is_refused && !is_same;
    if (update->node == 0 || replaces_refused) {
        begin_update(node, member, &members);
        return LQ_CHANGE_STARTED;
    }
    if (update->is_refused) {
        update->node = 0;
        return LQ_CHANGE_INVALID;
    }
    return is_same ? LQ_CHANGE_STARTED : LQ_CHANGE_BUSY;
}

/* ---- Startup and the event loop. */

void lq_node_addresses_start(struct lq_node *node, uv_loop_t *loop, struct lq_security *security)
{
    node->addresses.probes = lq_node_probes_new(
        node, loop, security, (struct lq_links_user){.hello = hello, .probed = on_probed});
    set_text(node->addresses.own.configured, node->config->peer);
    track_own_address(node);
    if (lq_node_has_address_mismatch(node)) {
        choose_probes(node);
    }
}

void lq_node_addresses_iterate(struct lq_node *node)
{
    struct lq_replica_status status;
    log_mismatch(node);
    if (node->now_ms < node->addresses.refresh_ms) {
        return;
    }
    node->addresses.refresh_ms = node->now_ms + REFRESH_MS;
    track_own_address(node);
    continue_update(node);
    choose_probes(node);
    /* Drop expired hints, and addresses from a log entry that a later leader has overwritten. */
    status = lq_replica_status(node->replica);
    if (status.role != LQ_REPLICA_WAITING && status.applied_index == status.last_index) {
        lq_node_dial_members(node);
    }
}
