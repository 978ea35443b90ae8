/* Inside of a node: what lq_node*.c share. Nobody else includes this. */
#ifndef LQ_NODE_IMPL_H
#define LQ_NODE_IMPL_H

#include "lq_admin.h"
#include "lq_datadir.h"
#include "lq_disk.h"
#include "lq_link_policy.h"
#include "lq_links.h"
#include "lq_node.h"
#include "lq_quarantine.h"
#include "lq_replica.h"

/* Entries of a leader that are not committed yet. Far fewer are on their way at a time. */
#define LQ_FLIGHTS_MAX 64

struct lq_node_flight {
    uint64_t index, made_us;
};

struct lq_node_flights {
    struct lq_node_flight items[LQ_FLIGHTS_MAX]; /* a ring */
    uint64_t first, end;
    uint64_t last_index; /* of the log, after the latest turn */
};

struct lq_node {
    uint32_t id;
    uint64_t cluster;
    struct lq_datadir dir;
    bool is_open; /* `dir` is */
    struct lq_replica *replica;
    struct lq_disk *disk;
    struct lq_links *links;
    struct lq_datadir_creation creation; /* as the data directory records it */
    uint64_t members_hash;               /* of the configured first members */
    struct lq_links *probes;             /* of former members (lq_quarantine.h) */
    uint64_t probes_ms;                  /* when their addresses are looked at again */
    uint64_t probed_by, probed_until_ms; /* a restored cluster that probed this node a moment ago */
    struct lq_limiter other_cluster_limiter; /* other clusters that were logged */
    uint64_t now_ms;                         /* of the present turn */
    struct lq_limiter fast_election_limiter; /* elections without waiting that were logged */
    struct lq_effect write;                  /* a batch that waits for what goes to the peers */
    bool has_write;
    bool has_bootstrap; /* in its configuration */
    bool is_awake;      /* the present turn's clock was read */
    bool is_rolled_back;
    bool has_failed;
    bool is_transferring, is_leaving;
    uint64_t transfer_until_ms;
    /* A peer refused this node, which says why it does not become ready. */
    enum lq_link_verdict refused;
    uint32_t refused_by;
    struct lq_node_record record;
    struct lq_node_flights flights;
    uint64_t led_term;         /* the latest whose leader was known */
    struct lq_members members; /* as the log was told last */
    char not_ready[512];
};

/* ---- lq_node_creation.c */

/* Settles the cluster id of a directory that was just opened. False: it was logged why the node
 * cannot start. */
bool lq_node_identify(struct lq_node *node, const struct lq_config *config);

/* Fills what the replica's options say about creating a cluster. */
void lq_node_creation_options(const struct lq_node *node, const struct lq_config *config,
                              struct lq_replica_options *options);

/* False, and logged, if the first members have changed between init and the first entry. */
bool lq_node_check_creation(const struct lq_node *node, const struct lq_recovery *recovery);

/* See lq_links_user.heard. */
bool lq_node_on_hello(void *context, const struct lq_hello *hello);

/* Carries out LQ_NOTE_CREATION_FORBIDDEN. */
void lq_node_forbid_creation(struct lq_node *node, uint64_t witness);

/* Removes the record of an init once the log holds what it said. */
void lq_node_creation_turn(struct lq_node *node);

/* ---- lq_node_probes.c */

void lq_node_probes_start(struct lq_node *node, uv_loop_t *loop, struct lq_security *security);
void lq_node_probes_turn(struct lq_node *node);

/* A restored cluster probed this node, which has state of another one. */
void lq_node_record_probe(struct lq_node *node, uint64_t cluster);

/* ---- lq_node_effects.c */

/* Feeds the replica with what the disk has done. */
void lq_node_poll_disk(struct lq_node *node);

/* Carries out all effects of the replica. */
void lq_node_run_effects(struct lq_node *node);

/* ---- lq_node_stats.c */

/* The replica has had its turn. */
void lq_node_record_turn(struct lq_node *node);

/* Logs how these differ from the members before. */
void lq_node_record_members(struct lq_node *node, const struct lq_members *members);

#endif
