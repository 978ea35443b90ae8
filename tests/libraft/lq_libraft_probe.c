/* The scratch node is node 1 of three voters and a standby. It follows node 2, takes a snapshot,
 * installs another, wins an election and leads. Each stage checks libraft's output, and the private
 * fields that the stage changes. The first fault ends the probe, so that libraft never gets an event
 * that its state does not allow.
 *
 * The probe frees only what the engine frees, so nothing may be left after raft_close. */
#include "lq_libraft_probe.h"

#include "lq_check.h"
#include "lq_engine_impl.h"
#include "lq_libraft_heap.h"
#include "lq_mem.h"

#include <string.h>

enum { SELF = 1, LEADER = 2, RIVAL = 3, STANDBY = 4 };

#define TERM        UINT64_C(3)
#define ELECTION_MS 1234

#define LAYOUT_FAULT "has another struct layout than Loquet expects"

struct probe {
    struct raft raft;
    struct lq_libraft_heap heap;
    struct lq_members members;
    struct raft_update update; /* of the latest step */
    uint64_t now_ms;
    const char *fault;
};

static void expect(struct probe *probe, bool holds, const char *fault)
{
    if (!holds && probe->fault == NULL) {
        probe->fault = fault;
    }
}

static struct raft_configuration new_configuration(const struct probe *probe)
{
    struct raft_configuration configuration;
    lq_engine_configuration(&probe->members, &configuration);
    return configuration;
}

static void step(struct probe *probe, struct raft_event event)
{
    probe->update = (struct raft_update){0};
    event.time = ++probe->now_ms;
    if (probe->fault == NULL) {
        expect(probe, raft_step(&probe->raft, &event, &probe->update) == 0,
               "refuses a valid event");
    }
}

static void receive(struct probe *probe, uint32_t node, struct raft_message message)
{
    message.server_id = node;
    message.server_address = "peer";
    step(probe, (struct raft_event){.type = RAFT_RECEIVE, .receive.message = &message});
}

static bool has_updated(const struct probe *probe, unsigned flag)
{
    return probe->fault == NULL && (probe->update.flags & flag) != 0;
}

/* Returns the first message of this type from the latest step, or NULL. */
static const struct raft_message *sent(const struct probe *probe, enum raft_message_type type)
{
    for (unsigned i = 0; has_updated(probe, RAFT_UPDATE_MESSAGES) && i < probe->update.messages.n;
         i++) {
        if (probe->update.messages.batch[i].type == type) {
            return &probe->update.messages.batch[i];
        }
    }
    return NULL;
}

/* ---- Entries. */

static struct raft_entry command(uint64_t term, const char *text)
{
    return (struct raft_entry){.term = term,
                               .type = RAFT_COMMAND,
                               .buf = {.base = (void *)(uintptr_t)text, .len = strlen(text)}};
}

static bool is_same_entry(const struct raft_entry *a, const struct raft_entry *b)
{
    return a->term == b->term && a->type == b->type && a->buf.len == b->buf.len &&
           a->batch == b->batch && memcmp(a->buf.base, b->buf.base, a->buf.len) == 0;
}

/* Expects that the latest step asks to store the `n` entries from `index` on, and stores them. */
static void store(struct probe *probe, uint64_t index, const struct raft_entry *entries, unsigned n)
{
    const struct raft_update *update = &probe->update;
    bool is_same = has_updated(probe, RAFT_UPDATE_ENTRIES) && update->entries.index == index &&
                   update->entries.n == n;
    for (unsigned i = 0; is_same && i < n; i++) {
        is_same = is_same_entry(&update->entries.batch[i], &entries[i]);
    }
    expect(probe, is_same, "does not return the entries that it is given");
    if (is_same) {
        raft_free(entries[0].batch);
    }
    step(probe, (struct raft_event){.type = RAFT_PERSISTED_ENTRIES,
                                    .persisted_entries.index = index + n - 1});
    expect(probe, lq_libraft_last_stored(&probe->raft) == index + n - 1, LAYOUT_FAULT);
}

/* Receives `n` entries from `index` on, with all earlier entries committed. */
static void append(struct probe *probe, uint64_t index, struct raft_entry *entries, unsigned n)
{
    void *batch = raft_malloc(1);
    for (unsigned i = 0; i < n; i++) {
        entries[i].batch = batch;
    }
    receive(probe, LEADER,
            (struct raft_message){.type = RAFT_APPEND_ENTRIES,
                                  .append_entries = {.term = TERM,
                                                     .prev_log_index = index - 1,
                                                     .prev_log_term = TERM,
                                                     .leader_commit = index - 1,
                                                     .entries = entries,
                                                     .n_entries = n}});
}

/* ---- The stages. */

static void start(struct probe *probe)
{
    const struct raft *raft = &probe->raft;
    struct raft_snapshot_metadata metadata = {.index = 5,
                                              .term = TERM,
                                              .configuration = new_configuration(probe),
                                              .configuration_index = 2};
    step(probe,
         (struct raft_event){.type = RAFT_START,
                             .start = {.term = TERM, .metadata = &metadata, .start_index = 6}});
    expect(probe,
           lq_libraft_is_follower(raft) && lq_libraft_last_stored(raft) == 5 &&
               lq_libraft_snapshot(raft).index == 5 && lq_libraft_snapshot(raft).term == TERM &&
               lq_libraft_committed_configuration_index(raft) == 2 &&
               lq_libraft_configuration(raft)->n == probe->members.n,
           LAYOUT_FAULT);
}

static void follow(struct probe *probe)
{
    struct raft_entry entries[] = {command(TERM, "6"), command(TERM, "seven"),
                                   command(TERM, "8th")};
    append(probe, 6, entries, 2);
    expect(probe,
           lq_libraft_followed(&probe->raft) == LEADER &&
               lq_libraft_election_timer_start_ms(&probe->raft) == probe->now_ms,
           LAYOUT_FAULT);
    store(probe, 6, entries, 2);
    append(probe, 7, entries + 1, 2);
    store(probe, 8, entries + 2, 1);
    append(probe, 8, entries + 2, 1);
    expect(probe,
           !has_updated(probe, RAFT_UPDATE_ENTRIES) &&
               !lq_libraft_heap_is_allocated(&probe->heap, entries[2].batch),
           "does not discard entries that it already has");
    expect(probe,
           lq_libraft_is_follower(&probe->raft) && lq_libraft_follower_match(&probe->raft) == 8,
           LAYOUT_FAULT);
}

static void change_members(struct probe *probe)
{
    struct lq_buffer bytes;
    struct raft_entry entry = {.term = TERM, .type = RAFT_CHANGE};
    lq_buffer_init(&bytes);
    lq_members_encode(&probe->members, &bytes);
    entry.buf = (struct raft_buffer){.base = bytes.bytes, .len = bytes.len};
    append(probe, 9, &entry, 1);
    store(probe, 9, &entry, 1);
    lq_buffer_done(&bytes);
    expect(probe, lq_libraft_uncommitted_configuration_index(&probe->raft) == 9, LAYOUT_FAULT);
    for (int i = 0; i < 2; i++) { /* libraft ignores the second event */
        struct raft_event event = {.type = RAFT_CONFIGURATION, .configuration.index = 9};
        event.configuration.conf = new_configuration(probe);
        step(probe, event);
    }
    expect(probe,
           lq_libraft_uncommitted_configuration_index(&probe->raft) == 0 &&
               lq_libraft_committed_configuration_index(&probe->raft) == 9,
           "does not commit a configuration");
}

static void take_snapshot(struct probe *probe)
{
    struct raft_event event = {.type = RAFT_SNAPSHOT, .snapshot.trailing = 1};
    event.snapshot.metadata =
        (struct raft_snapshot_metadata){.index = 7,
                                        .term = TERM,
                                        .configuration = new_configuration(probe),
                                        .configuration_index = 2};
    step(probe, event);
    expect(probe, lq_libraft_snapshot(&probe->raft).index == 7, "does not record a snapshot");
}

/* Returns the message's dummy data. */
static void *offer_snapshot(struct probe *probe, uint64_t index)
{
    struct raft_message message = {
        .type = RAFT_INSTALL_SNAPSHOT,
        .install_snapshot = {
            .term = TERM, .last_index = index, .last_term = TERM, .conf_index = 9}};
    message.install_snapshot.conf = new_configuration(probe);
    message.install_snapshot.data.base = raft_malloc(1);
    receive(probe, LEADER, message);
    return message.install_snapshot.data.base;
}

static void install_snapshot(struct probe *probe)
{
    struct raft_event event = {.type = RAFT_PERSISTED_SNAPSHOT, .persisted_snapshot.last = true};
    raft_free(offer_snapshot(probe, 20));
    expect(probe, has_updated(probe, RAFT_UPDATE_SNAPSHOT), "does not install a snapshot");
    expect(probe, lq_libraft_is_installing(&probe->raft), LAYOUT_FAULT);
    event.persisted_snapshot.metadata = probe->update.snapshot.metadata;
    step(probe, event);
    expect(probe,
           !lq_libraft_is_installing(&probe->raft) && lq_libraft_last_stored(&probe->raft) == 20,
           "does not install a snapshot");
    expect(probe, !lq_libraft_heap_is_allocated(&probe->heap, offer_snapshot(probe, 15)),
           "does not discard an old snapshot");
}

static bool grants_pre_vote(struct probe *probe)
{
    const struct raft_message *result;
    receive(probe, RIVAL,
            (struct raft_message){.type = RAFT_REQUEST_VOTE,
                                  .request_vote = {.version = LQ_LIBRAFT_MESSAGE_VERSION,
                                                   .term = TERM + 1,
                                                   .candidate_id = RIVAL,
                                                   .last_log_index = 21,
                                                   .last_log_term = TERM,
                                                   .pre_vote = true}});
    result = sent(probe, RAFT_REQUEST_VOTE_RESULT);
    return result != NULL && result->request_vote_result.vote_granted;
}

static void forget_leader(struct probe *probe)
{
    struct raft_entry entry = command(TERM, "uncommitted, so that a new leader adds a barrier");
    append(probe, 21, &entry, 1);
    store(probe, 21, &entry, 1);
    expect(probe, !grants_pre_vote(probe), "grants a pre-vote although it has a leader");
    if (probe->fault == NULL) {
        lq_libraft_forget_leader(&probe->raft);
    }
    expect(probe, grants_pre_vote(probe), "refuses a pre-vote although it has no leader");
}

static void time_out(struct probe *probe)
{
    const struct raft_message *request;
    if (probe->fault == NULL) {
        lq_libraft_expire_election_timer(&probe->raft, probe->now_ms);
    }
    step(probe, (struct raft_event){.type = RAFT_TIMEOUT});
    request = sent(probe, RAFT_REQUEST_VOTE);
    expect(probe,
           request != NULL && request->request_vote.pre_vote &&
               lq_libraft_is_pre_voting(&probe->raft),
           "does not start an election with a pre-vote");
}

static void receive_vote(struct probe *probe, uint64_t term)
{
    struct raft_request_vote_result result = {.version = LQ_LIBRAFT_MESSAGE_VERSION,
                                              .term = term,
                                              .vote_granted = true,
                                              .pre_vote = lq_libraft_is_pre_voting(&probe->raft)};
    receive(probe, RIVAL,
            (struct raft_message){.type = RAFT_REQUEST_VOTE_RESULT, .request_vote_result = result});
}

static void win_pre_vote(struct probe *probe)
{
    uint64_t term = raft_current_term(&probe->raft) + 1;
    time_out(probe);
    receive_vote(probe, term);
    expect(probe,
           has_updated(probe, RAFT_UPDATE_CURRENT_TERM) &&
               raft_current_term(&probe->raft) == term && raft_voted_for(&probe->raft) == SELF &&
               lq_libraft_is_candidate(&probe->raft),
           "does not report a new term and vote");
}

static void fail_election(struct probe *probe)
{
    lq_libraft_return_to_pre_vote(&probe->raft);
}

static void win_election(struct probe *probe)
{
    struct raft_entry barrier;
    receive_vote(probe, raft_current_term(&probe->raft));
    expect(probe,
           has_updated(probe, RAFT_UPDATE_STATE) && lq_libraft_is_leader(&probe->raft) &&
               has_updated(probe, RAFT_UPDATE_ENTRIES) && probe->update.entries.n == 1 &&
               probe->update.entries.batch[0].type == RAFT_BARRIER,
           "does not begin its term as leader with a barrier");
    if (probe->fault == NULL) {
        barrier = probe->update.entries.batch[0];
        store(probe, 22, &barrier, 1);
    }
}

static void acknowledge(struct probe *probe, uint64_t index)
{
    struct raft_append_entries_result result = {.version = LQ_LIBRAFT_MESSAGE_VERSION,
                                                .term = raft_current_term(&probe->raft),
                                                .last_log_index = index};
    receive(
        probe, RIVAL,
        (struct raft_message){.type = RAFT_APPEND_ENTRIES_RESULT, .append_entries_result = result});
}

static void lead(struct probe *probe)
{
    struct raft_entry entry = command(raft_current_term(&probe->raft), "submitted");
    entry.batch = raft_malloc(1);
    step(probe, (struct raft_event){.type = RAFT_SUBMIT, .submit = {.entries = &entry, .n = 1}});
    store(probe, 23, &entry, 1);
    acknowledge(probe, 21);
    expect(probe, raft_commit_index(&probe->raft) == 20,
           "commits without a quorum for an entry of its own term");
    acknowledge(probe, 23);
    expect(probe, raft_commit_index(&probe->raft) == 23, "does not commit with a quorum");
    expect(probe, !lq_libraft_is_promoting(&probe->raft), LAYOUT_FAULT);
    step(probe, (struct raft_event){.type = RAFT_CATCH_UP, .catch_up.server_id = STANDBY});
    expect(probe, lq_libraft_is_promoting(&probe->raft), LAYOUT_FAULT);
}

/* ---- Running the probe. */

static void run_node(struct probe *probe)
{
    static void (*const stages[])(struct probe *) = {
        start,         follow,       change_members, take_snapshot, install_snapshot,
        forget_leader, win_pre_vote, fail_election,  win_pre_vote,  win_election,
        lead};
    if (raft_init(&probe->raft, NULL, NULL, SELF, "1") != 0) {
        probe->fault = "cannot run without its I/O layer";
        return;
    }
    raft_seed(&probe->raft, 1);
    raft_set_pre_vote(&probe->raft, true);
    raft_set_election_timeout(&probe->raft, ELECTION_MS);
    lq_libraft_disable_tracing(&probe->raft);
    for (size_t i = 0; i < sizeof stages / sizeof *stages && probe->fault == NULL; i++) {
        stages[i](probe);
    }
    if (probe->fault == NULL) {
        raft_close(&probe->raft, NULL);
    }
    expect(probe, !probe->heap.has_invalid_free, "frees memory that belongs to its caller");
    expect(probe, lq_libraft_heap_is_empty(&probe->heap), "leaves memory for its caller to free");
}

const char *lq_libraft_probe(void)
{
    static const char *const addresses[] = {"one:1", "two:1", "three:1", "four:1"};
    struct probe *probe = lq_calloc(1, sizeof *probe);
    const char *fault;
    for (uint32_t node = SELF; node <= STANDBY; node++) {
        LQ_CHECK(lq_members_add(&probe->members, node, addresses[node - SELF],
                                node == STANDBY ? LQ_ROLE_STANDBY : LQ_ROLE_VOTER));
    }
    lq_libraft_heap_start(&probe->heap);
    run_node(probe);
    fault = probe->fault;
    lq_libraft_heap_stop(&probe->heap);
    lq_free(probe);
    return fault;
}
