/* A test fixture of complete in-memory nodes. Each has a replica, client sessions managed by an
 * lq_hub, and an I/O layer that executes the replica's I/O requests (effects) immediately unless a
 * test stalls it. Clients use the text notation of session_frame_notation.h. The nodes' clocks differ by
 * fixed offsets. The fixture itself only checks that links are accepted, that nodes do not stop
 * unexpectedly, and that each node's log lines agree with its status (replica_notes.h). */
#ifndef LQ_REPLICA_RIG_H
#define LQ_REPLICA_RIG_H

#include "lq_list.h"
#include "lq_replica.h"
#include "lq_session_hub.h"
#include "session_frame_notation.h"

#define LQ_NODES_MAX      5
#define LQ_NODES_CLIENTS  64
#define LQ_NODES_SEGMENTS 4096
#define LQ_NODES_PENDING  64
#define LQ_NODES_NOTES    32
#define LQ_NODES_KINDS    32

/* A wall clock time in the year 2027. */
#define LQ_NODES_WALL_US UINT64_C(1800000000000000)

/* What the network does with a message. */
enum lq_nodes_fate {
    LQ_NODES_PASS,
    LQ_NODES_DROP,
    LQ_NODES_TWICE,
    LQ_NODES_LATE, /* delayed by 5 ms, so that later messages overtake it */
};

/* Called for each message as it is sent. Without a filter, all messages pass. */
typedef enum lq_nodes_fate lq_nodes_filter(uint32_t from, uint32_t to,
                                           const struct lq_message *message);

/* One direction of a link. All zero: unlimited bandwidth, and only `lq_nodes.latency_ms`. */
struct lq_nodes_link {
    uint64_t kbit_per_s, delay_ms;
    uint64_t busy_until_us; /* when the messages that were sent so far have left */
    uint64_t arrival_ms;    /* of the last one, which no later message overtakes */
};

struct lq_nodes_file {
    struct lq_snapshot_name name;
    bool is_finished;
    uint8_t *bytes;
    size_t len;
};

/* What the notes of a node's current process have told its operator. */
struct lq_nodes_noted {
    enum lq_replica_role role;
    uint64_t term, leader, incarnation;
    bool is_full, is_quarantined;
};

struct lq_nodes_node {
    uint32_t id;
    struct lq_replica *replica; /* NULL while the node is down */
    struct lq_hub *hub;
    /* The highest feature level that the node supports after its next start, or 0 to use
     * `nodes->options`. */
    uint8_t level_max;
    int64_t wall_error_us; /* how far its wall clock is ahead of `nodes->wall_us` */
    bool is_paused;        /* runs no event loop iterations */
    bool holds_disk;       /* the disk is stalled: queued I/O requests do not complete */
    bool is_full;          /* the disk has no space for another segment */
    bool may_stop;
    char stop_text[512];            /* why the node stopped; "" if it did not */
    bool is_rolled_back;            /* it stopped because its disk is an old copy */
    uint64_t notes[LQ_NODES_NOTES]; /* how often each enum lq_note was logged */
    struct {
        uint64_t a, b;
    } last_note[LQ_NODES_NOTES];
    struct lq_nodes_noted noted;
    uint64_t n_sent[LQ_NODES_KINDS]; /* indexed by enum lq_message_kind */
    /* The peer of the latest LQ_EFFECT_UNLINK, and the reason. The fixture leaves the link up. */
    uint32_t unlinked;
    const char *unlink_text;
    uint8_t *segments[LQ_NODES_SEGMENTS]; /* indexed by segment number */
    size_t segment_lens[LQ_NODES_SEGMENTS];
    size_t allocated_len; /* size of the file allocated for the next segment */
    struct lq_nodes_file files[8];
    struct lq_effect pending[LQ_NODES_PENDING]; /* queued disk I/O requests */
    size_t n_pending;
    bool is_linked[LQ_NODES_MAX + 1];
    struct lq_list inbox;
};

struct lq_nodes {
    struct lq_nodes_node nodes[LQ_NODES_MAX + 1]; /* indexed by node id */
    struct lq_replica_options options;            /* used by nodes that start from now on */
    uint64_t now_ms, latency_ms, salt;
    /* The wall clock, which does not advance. Fencing tokens start from this value, and test
     * scripts give tokens relative to it. */
    uint64_t wall_us;
    bool is_cut[LQ_NODES_MAX + 1][LQ_NODES_MAX + 1];      /* [from][to]: messages are dropped */
    bool is_refusing[LQ_NODES_MAX + 1][LQ_NODES_MAX + 1]; /* see lq_nodes_refuse */
    struct lq_nodes_link links[LQ_NODES_MAX + 1][LQ_NODES_MAX + 1]; /* [from][to] */
    lq_nodes_filter *filter;
    struct lq_rig_client *clients[LQ_NODES_CLIENTS];
    uint32_t client_of[LQ_NODES_CLIENTS];
    size_t n_clients;
};

/* Configures nodes 1 to `n` (at most LQ_NODES_MAX) as voters with no stored state. Does not start
 * them. Make any changes to `nodes->options` before starting a node. */
void lq_nodes_init(struct lq_nodes *nodes, unsigned n);
void lq_nodes_done(struct lq_nodes *nodes);

void lq_nodes_start(struct lq_nodes *nodes, uint32_t id);

/* Kills a node's process. Its peers see their links break and new connections refused. */
void lq_nodes_kill(struct lq_nodes *nodes, uint32_t id);

/* Breaks the link between two live nodes and makes each see its connections refused, or ends that. */
void lq_nodes_refuse(struct lq_nodes *nodes, uint32_t one, uint32_t two, bool is_refusing);

/* Advances time by `ms`, and runs each node whenever it has work. */
void lq_nodes_advance(struct lq_nodes *nodes, uint64_t ms);

/* Starts nodes 1 to `n`, and advances time until all of them serve. Returns the leader. */
uint32_t lq_nodes_form(struct lq_nodes *nodes, unsigned n);
uint32_t lq_nodes_leader(const struct lq_nodes *nodes); /* the leader with the highest term, or 0 */

/* Transfers leadership to node `id`. */
void lq_nodes_lead(struct lq_nodes *nodes, uint32_t id);

/* Partitions node `id` from all others, or heals the partition. Links stay up but drop all
 * messages. */
void lq_nodes_partition(struct lq_nodes *nodes, uint32_t id, bool is_cut);

/* Hands a message to node `to`, bypassing the network. Returns false if the node finds it invalid. */
bool lq_nodes_offer(struct lq_nodes *nodes, uint32_t from, uint32_t to,
                    const struct lq_message *message, const struct lq_message_entry *entries);

/* Hands a message without a payload to node `to`, bypassing the network. The node must accept it. */
void lq_nodes_deliver(struct lq_nodes *nodes, uint32_t from, uint32_t to,
                      const struct lq_message *message);

struct lq_rig_client *lq_nodes_connect(struct lq_nodes *nodes, uint32_t id);
void lq_nodes_break(struct lq_nodes *nodes, struct lq_rig_client *client);

/* Returns the local clock of node `id`. */
uint64_t lq_nodes_local_ms(const struct lq_nodes *nodes, uint32_t id);

struct lq_replica_status lq_nodes_status(const struct lq_nodes *nodes, uint32_t id);

/* Returns the token of the holder of `key` in the table of node `id`, or 0 if the key is free. */
uint64_t lq_nodes_holder(const struct lq_nodes *nodes, uint32_t id, const char *key);
uint64_t lq_nodes_waiters(const struct lq_nodes *nodes, uint32_t id);

#endif
