/* Entries, as the leader puts them together: openings and closings of origins, then the segments
 * that came, in their order, then the ends of leases. So a client that cancelled a request, or is
 * gone, has left the queue before a key is handed on. Only when an acquire or a release meets a
 * lease that is over, the end of that lease goes right before the command (lq_expiry.h).
 *
 * An entry has two limits. Clients' commands, ends of leases and admissions each stop once they have
 * taken entry_bytes. And no command is added unless it fits below the hard limit, which is what a
 * journal segment and a message can hold. What does not fit goes into the next entry, so a segment of
 * an origin may be split at any command. */
#include "lq_leader_impl.h"

#include "lq_check.h"
#include "lq_expiry.h"
#include "lq_limits.h"
#include "lq_mem.h"
#include "lq_planted.h"

/* ---- Room in the entry. */

_Static_assert(LQ_ENTRY_MAX <= LQ_MESSAGE_MAX / 2, "an entry fits into a message");

/* The hard limit. A larger entry would stop followers of releases 0.1.0 and 0.2.0. */
static size_t entry_max(const struct lq_replica *replica)
{
    size_t len = lq_journal_entry_max(replica->options.segment_bytes);
    if (LQ_PLANTED(LQ_PLANT_ENTRY_UNBOUNDED)) {
        return SIZE_MAX / 2;
    }
    return len < LQ_ENTRY_MAX ? len : LQ_ENTRY_MAX;
}

/* The most that a client's command and `n_expires` EXPIREs ahead of it add to an entry. */
static size_t command_bytes(size_t key_len, size_t n_expires)
{
    return 2 * LQ_SEGMENT_HEADER + n_expires * LQ_EXPIRE_BYTES(key_len) + LQ_COMMAND_BYTES(key_len);
}

/* The entry that is being built. */
struct draft {
    struct lq_replica *replica;
    struct lq_expiry expiry;
    size_t len_max;   /* the hard limit */
    size_t empty_len; /* of its header */
    bool has_ended, has_admitted;
    bool needs_barrier; /* a command waits for the entries in flight */
};

static bool fits(const struct draft *draft, size_t len)
{
    return len <= draft->len_max - draft->replica->lead.entry.len;
}

/* ---- Commands of the leader's own. */

/* A segment of them at the end of the entry; its position is 0 until it has one. */
struct own {
    struct lq_lead *lead;
    struct lq_segment_at at;
    const struct draft *draft;
    size_t len_max; /* of the entry, beyond which ends of leases wait for the next one */
};

static struct own own_of(const struct draft *draft)
{
    struct lq_lead *lead = &draft->replica->lead;
    return (struct own){.lead = lead,
                        .draft = draft,
                        .len_max = lead->entry.len + draft->replica->options.entry_bytes};
}

/* Whether an EXPIRE or ADMIT may be added. If not even the first one fits, the next entry is reserved
 * for them, so that clients' commands cannot starve them. */
static bool has_room(const struct own *own, const struct lq_command *command)
{
    if (!fits(own->draft, LQ_SEGMENT_HEADER + LQ_EXPIRE_BYTES(command->key_len))) {
        own->lead->is_own_first = own->lead->is_own_first || own->at.position == 0;
        return false;
    }
    return own->lead->entry.len < own->len_max;
}

static void add_own(struct own *own, const struct lq_command *command)
{
    struct lq_buffer *entry = &own->lead->entry;
    if (own->at.position == 0) {
        own->at = lq_segment_begin(entry, LQ_SEGMENT_LEADER, (struct lq_origin_id){0}, 0);
        lq_entry_count_segment(entry);
    }
    lq_segment_add(entry, &own->at, command);
}

/* They come first and always fit: at most 2 * LQ_MEMBERS_MAX commands of 13 bytes. */
static void add_orders(struct lq_lead *lead)
{
    struct own own = {.lead = lead};
    for (size_t i = 0; i < lead->n_orders; i++) {
        add_own(&own, &lead->orders[i]);
    }
    lead->n_orders = 0;
}

/* Adds an EXPIRE, but not for every command that meets the same lease. A token may displace another
 * one here. That does no harm, since a second EXPIRE does nothing. */
static void add_expire(struct own *own, const struct lq_command *expire)
{
    uint64_t *place = &own->lead->expired[expire->token % LQ_EXPIRED_PLACES];
    if (*place != expire->token || expire->token == 0) {
        *place = expire->token;
        add_own(own, expire);
    }
}

static void visit_ended(void *context, const struct lq_command *expire)
{
    struct own *own = context;
    if (has_room(own, expire)) {
        add_expire(own, expire);
    }
}

/* ---- Leases that end. */

/* Leases that are over are noted in one turn and ended in the next one, behind all that has come by
 * then: after a pause, what still lay in the sockets is heard before keys are handed on. None are
 * noted while the ends of others are in flight: those would be proposed again. */
static void note_ended(struct lq_replica *replica)
{
    struct lq_lead *lead = &replica->lead;
    uint64_t table_ms = lq_replica_table_ms(replica);
    if (lead->ended_ms == 0 && lead->is_ready && replica->applied >= lead->expires_index &&
        lq_table_next_deadline(replica->table, LQ_WHICH_ALL) <= table_ms) {
        lead->ended_ms = table_ms;
        lead->ended_behind = lead->n_gathered;
    }
}

/* Ends the leases that were noted, if all that came before is in the entry. */
static void add_ended(struct draft *draft)
{
    struct lq_lead *lead = &draft->replica->lead;
    struct own own = own_of(draft);
    bool is_next = lead->n_entered >= lead->ended_behind || LQ_PLANTED(LQ_PLANT_EXPIRES_FIRST);
    if (lead->ended_ms == 0 || !is_next) {
        return;
    }
    draft->has_ended = lq_table_due_all(draft->replica->table, lead->ended_ms, LQ_TURN_EXPIRES,
                                        visit_ended, &own) > 0;
    if (!lead->is_own_first) {
        lead->ended_ms = 0;
    }
}

/* ---- Waiters for whom there is room. */

/* One command lets in a limited number: the next one goes on from there, once that was applied. */
bool lq_lead_is_admitting(const struct lq_replica *replica)
{
    struct lq_command admit;
    return replica->applied >= replica->lead.admits_index && lq_table_admit(replica->table, &admit);
}

static void visit_admit(void *context, const struct lq_command *admit)
{
    struct own *own = context;
    if (has_room(own, admit)) {
        add_own(own, admit);
    }
}

static void add_admits(struct draft *draft)
{
    struct own own = own_of(draft);
    if (lq_lead_is_admitting(draft->replica)) {
        (void)lq_table_admit_all(draft->replica->table, visit_admit, &own);
        draft->has_admitted = own.at.position != 0;
    }
}

/* ---- Segments of origins. */

/* Adds a command behind the EXPIREs that it needs. `at` is the origin's segment at the end of the
 * entry, if there is one. Returns false, and adds nothing, if the command has to wait. */
static bool add_command(struct draft *draft, const struct lq_command *command,
                        struct lq_segment_at *at)
{
    struct lq_buffer *entry = &draft->replica->lead.entry;
    struct own own = own_of(draft);
    size_t spare = draft->len_max - draft->empty_len - command_bytes(command->key_len, 0);
    struct lq_expired expired;
    if (!lq_expiry_plan(&draft->expiry, command, spare / LQ_EXPIRE_BYTES(command->key_len),
                        &expired)) {
        draft->needs_barrier = true;
        return false;
    }
    if (!fits(draft, command_bytes(command->key_len, expired.n))) {
        return false;
    }
    for (size_t i = 0; i < expired.n; i++) {
        add_expire(&own, &(struct lq_command){.type = LQ_COMMAND_EXPIRE,
                                              .token = expired.tokens[i],
                                              .key_len = command->key_len,
                                              .key = command->key});
    }
    if (at->position == 0 || own.at.position != 0) {
        *at = lq_segment_begin(entry, LQ_SEGMENT_ORIGIN, command->origin, command->seq);
        lq_entry_count_segment(entry);
    }
    lq_segment_add(entry, at, command);
    return true;
}

/* Adds what is left of a segment, as far as possible; returns whether that was all of it. */
static bool add_piece(struct draft *draft, struct lq_piece *piece)
{
    struct lq_buffer *entry = &draft->replica->lead.entry;
    struct lq_commands commands = piece->rest;
    struct lq_command command;
    struct lq_segment_at at = {0};
    if (commands.commands_left == commands.segment.n_commands &&
        lq_expiry_is_idle(&draft->expiry) && fits(draft, piece->len)) {
        lq_buffer_add(entry, piece->bytes, piece->len);
        lq_entry_count_segment(entry);
        return true;
    }
    while (lq_commands_next(&commands, &command) == LQ_COMMANDS_ONE) {
        if (!add_command(draft, &command, &at)) {
            return false;
        }
        piece->rest = commands;
    }
    return true;
}

static struct lq_piece *first_piece(const struct lq_lead *lead)
{
    return LQ_CONTAINER(lead->gathered.next, struct lq_piece, in_gathered);
}

static void drop_piece(struct lq_lead *lead)
{
    struct lq_piece *piece = first_piece(lead);
    lq_list_remove(&piece->in_gathered);
    lead->gathered_bytes -= piece->len;
    lead->n_entered++;
    lq_free(piece);
}

/* Moves the segments that came into the entry, up to entry_bytes; the first may exceed that. */
static void add_pieces(struct draft *draft)
{
    struct lq_lead *lead = &draft->replica->lead;
    size_t begin = lead->entry.len;
    while (!lq_list_is_empty(&lead->gathered)) {
        struct lq_piece *piece = first_piece(lead);
        size_t used = lead->entry.len - begin;
        if ((used > 0 && used + piece->len > draft->replica->options.entry_bytes) ||
            !add_piece(draft, piece)) {
            return;
        }
        drop_piece(lead);
    }
}

/* ---- The entry. */

/* Raft did not take it: cursors begin anew from the table, and origins send again. */
static void refused(struct lq_lead *lead)
{
    lead->n_cursors = 0;
    while (!lq_list_is_empty(&lead->gathered)) {
        drop_piece(lead);
    }
}

/* Fills the entry that was begun. */
static void fill(struct draft *draft, uint64_t time_ms)
{
    struct lq_lead *lead = &draft->replica->lead;
    bool takes_clients = !lead->is_own_first;
    draft->expiry = lq_expiry_at(draft->replica, time_ms);
    draft->len_max = entry_max(draft->replica);
    draft->empty_len = lead->entry.len;
    /* Every command fits into an empty entry, even with the smallest journal segments. */
    LQ_CHECK(fits(draft, command_bytes(LQ_KEY_MAX, 1)));
    lead->is_own_first = false;
    memset(lead->expired, 0, sizeof lead->expired);
    add_orders(lead);
    if (LQ_PLANTED(LQ_PLANT_EXPIRES_FIRST)) {
        add_ended(draft);
    }
    if (takes_clients) {
        add_pieces(draft);
    }
    add_ended(draft);
    add_admits(draft);
    LQ_CHECK(lead->entry.len <= draft->len_max);
}

void lq_lead_propose(struct lq_replica *replica)
{
    struct lq_lead *lead = &replica->lead;
    struct lq_stamp stamp = {.caps = replica->options.caps};
    uint64_t last_ms = lq_replica_last_stamp(replica);
    struct draft draft = {.replica = replica};
    if (lq_change_stops_proposals(replica)) {
        return;
    }
    stamp.time_ms = lq_replica_table_ms(replica);
    stamp.time_ms = stamp.time_ms > last_ms ? stamp.time_ms : last_ms;
    lead->entry.len = 0;
    lq_entry_begin(&lead->entry, &stamp,
                   LQ_PLANTED(LQ_PLANT_LEVEL_EARLY) ? 2 : lq_table_level(replica->table));
    if (lead->is_ready) {
        fill(&draft, stamp.time_ms);
    }
    if (!lq_engine_submit(replica->engine, LQ_ENTRY_COMMANDS, lead->entry.bytes, lead->entry.len)) {
        refused(lead);
        return;
    }
    lead->proposed = lq_raftlog_last(&replica->log).index;
    lead->proposed_ms = replica->now_ms;
    lead->first_index = lead->first_index == 0 ? lead->proposed : lead->first_index;
    if (draft.has_ended) {
        lead->expires_index = lead->proposed;
    }
    if (draft.has_admitted) {
        lead->admits_index = lead->proposed;
    }
    if (draft.needs_barrier) {
        lead->barrier_index = lead->proposed;
    }
}

void lq_lead_propose_empty(struct lq_replica *replica)
{
    if (replica->lead.is_leading) {
        lq_lead_propose(replica);
    }
}

uint64_t lq_lead_room_ms(const struct lq_replica *replica)
{
    const struct lq_lead *lead = &replica->lead;
    uint64_t n_flying = lead->proposed > replica->applied ? lead->proposed - replica->applied : 0;
    if (n_flying >= LQ_INFLIGHT_SLOW_MAX || replica->applied < lead->barrier_index) {
        return LQ_NEVER;
    }
    if (n_flying >= LQ_INFLIGHT_MAX && lead->pause_ms < LQ_INFLIGHT_PAUSE_MS) {
        return lead->proposed_ms + LQ_INFLIGHT_PAUSE_MS;
    }
    return lead->proposed_ms + lead->pause_ms;
}

static bool has_work(const struct lq_replica *replica)
{
    const struct lq_lead *lead = &replica->lead;
    return !lq_list_is_empty(&lead->gathered) || lead->n_orders > 0 || lead->ended_ms != 0 ||
           lq_lead_is_admitting(replica) || lq_lead_is_idle_due(replica);
}

void lq_lead_flush(struct lq_replica *replica)
{
    struct lq_lead *lead = &replica->lead;
    uint64_t before;
    if (!lead->is_leading) {
        return;
    }
    lq_peer_rtt_turn(replica);
    do {
        before = lead->proposed;
        if (lead->is_ready && lq_lead_room_ms(replica) <= replica->now_ms && has_work(replica)) {
            lq_lead_propose(replica);
        }
    } while (lead->proposed != before);
    note_ended(replica);
    lq_lead_ask_again(replica);
    for (size_t i = 0; i < replica->n_peers; i++) {
        lq_lead_pay(replica, &replica->peers[i]);
    }
}
