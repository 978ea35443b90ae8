/* A test fixture of in-memory Raft engines. Each has a log, but no disk or sockets. Messages go
 * through the real codec and arrive in order, with optional latency. Writes become durable and
 * entries are applied immediately, unless a test holds them back. */
#ifndef LQ_REPLICA_ENGINES_H
#define LQ_REPLICA_ENGINES_H

#include "lq_engine.h"
#include "lq_list.h"

#define LQ_ENGINES_MAX          5
#define LQ_ENGINES_START_MS     UINT64_C(1000)
#define LQ_ENGINES_HEARTBEAT_MS 40
#define LQ_ENGINES_ELECTION_MS  250

/* Number of sent messages that the fixture remembers. */
#define LQ_ENGINES_SENT 256

struct lq_engines_sent {
    uint32_t from, to;
    uint64_t ms;
    struct lq_message message; /* without its entries */
    size_t bytes;
};

struct lq_engines_node {
    struct lq_engines *all;
    uint32_t id;
    struct lq_engine *engine; /* NULL while the node is down */
    struct lq_raftlog log;
    struct lq_engine_start start; /* the persistent state for the next start */
    struct lq_members members;    /* configuration of the snapshot in `start` */
    bool holds_writes; /* Writes do not become durable until the test calls lq_engine_stored. */
    /* If set, the fixture does not call lq_engine_configured after it applies a membership change.
     */
    bool holds_changes;
    uint64_t applied, commit_seen;
    struct lq_members applied_members;
    uint64_t applied_members_index;
    uint64_t n_terms; /* how often the term or vote was persisted */
    uint64_t n_wanted, n_installs;
    uint32_t wanted_by;
    struct lq_raftlog_point wanted, install;
};

struct lq_engines {
    struct lq_engines_node nodes[LQ_ENGINES_MAX + 1]; /* indexed by node id */
    uint64_t now_ms, latency_ms;
    bool is_cut[LQ_ENGINES_MAX + 1][LQ_ENGINES_MAX + 1]; /* [from][to]: messages are dropped */
    bool is_mute; /* drop all messages; the test injects its own */
    struct lq_list in_flight;
    struct lq_engines_sent sent[LQ_ENGINES_SENT]; /* ring buffer */
    uint64_t n_sent;
};

/* Sets up voters 1 to `n_voters` and standbys up to `n_members`, without starting them. Each
 * member's log starts with this configuration. */
void lq_engines_init(struct lq_engines *engines, unsigned n_voters, unsigned n_members);
void lq_engines_done(struct lq_engines *engines);

/* Starts or restarts a node from its log. */
void lq_engines_start(struct lq_engines *engines, uint32_t id);
void lq_engines_start_all(struct lq_engines *engines, unsigned n);
void lq_engines_stop(struct lq_engines *engines, uint32_t id);

/* Delivers messages, persists and applies entries until nothing is left to do at the current time.
 */
void lq_engines_run_until_idle(struct lq_engines *engines);
void lq_engines_advance(struct lq_engines *engines, uint64_t ms);

/* Advances time until all running nodes follow one leader, and returns its id. */
uint32_t lq_engines_elect(struct lq_engines *engines);

/* Makes node `id` the leader by starting its election before any other node times out. */
void lq_engines_elect_node(struct lq_engines *engines, uint32_t id);

bool lq_engines_submit(struct lq_engines *engines, uint32_t id, const char *text);
bool lq_engines_submit_members(struct lq_engines *engines, uint32_t id,
                               const struct lq_members *members);

/* Delivers a handcrafted message from `from` to `to` immediately. */
void lq_engines_feed(struct lq_engines *engines, uint32_t to, uint32_t from,
                     const struct lq_message *message, const struct lq_message_entry *entries);

/* Build a command entry with `text` as its payload, or a configuration entry, for lq_engines_feed.
 */
struct lq_message_entry lq_engines_entry(uint64_t index, uint64_t term, const char *text);
struct lq_message_entry lq_engines_members_entry(uint64_t index, uint64_t term,
                                                 const struct lq_members *members,
                                                 struct lq_buffer *bytes);

/* Returns the latest message of type `kind` from `from` to `to`, or NULL. */
const struct lq_engines_sent *lq_engines_last(const struct lq_engines *engines, uint32_t from,
                                              uint32_t to, enum lq_message_kind kind);

#endif
