/* The admin interface: HTTP/1.1 with JSON on a port of its own, for people, scripts, monitors and
 * `loquet`. Driven from the loop of the server; every answer is small, and what takes long to find
 * is looked for in slices.
 *
 *   GET  /                         the page
 *   GET  /metrics                  for Prometheus (docs/metrics.md)
 *   GET  /v1/locks, /v1/lock, /v1/history, /v1/activity, /v1/ping; POST /v1/lock/release
 *                                  seeing locks, and freeing one (docs/locks-api.md)
 *   GET  /livez                    200 "ok": the loop runs
 *   GET  /readyz                   200 "ready", or 503 and the reason: whether this node can have a
 *                                  request of a client committed now
 *   GET  /v1/status                the node, its role, indexes, peers, members, table, counters
 *   GET  /v1/snapshot              the state of the cluster as a file (docs/backup.md)
 *   GET  /v1/members               members: id, address, role, leader
 *   POST /v1/members               {"node": 4, "address": "HOST:PORT"}: add as a standby
 *   POST /v1/members/N/promote     N becomes a voter
 *   POST /v1/members/N/demote      N becomes a standby
 *   POST /v1/members/N/replace     {"node": 5, "address": "HOST:PORT"}: 5 takes the place of N
 *   POST /v1/members/N/remove      N leaves (DELETE /v1/members/N does the same)
 *   POST /v1/leader/transfer       {"node": N}, or {} for the voter that is furthest
 *   POST /v1/cluster/init          {"cluster_id": HEX, "quarantine_ms": N}: at each first member
 *   POST /v1/cluster/end-quarantine  {} or {"force": true}
 *   POST /v1/cluster/raise         the level of the cluster becomes the highest that all know
 *
 * Changes: 200 {"result": "done"}, 202 {"result": "started"}: ask again, or watch the members; 409
 * {"error": "busy" | "not_leader", "leader": N, "message": ...}; 400, 404, 405, 413 with "error"
 * and "message" for what is wrong. Changes are only made by the leader: ask it. */
#ifndef LQ_ADMIN_H
#define LQ_ADMIN_H

#include "lq_disk.h"
#include "lq_hub.h"
#include "lq_links.h"
#include "lq_loop_stats.h"
#include "lq_quarantine.h"
#include "lq_replica.h"
#include "lq_snapshot_reader.h"
#include "lq_table.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

/* Connections at once; one more waits in the kernel's queue. Monitors and people need a few. */
#define LQ_ADMIN_LINKS_MAX 64

/* One other member, or a linked node that is none, as this node sees it. */
struct lq_node_peer {
    uint32_t node;
    struct lq_link_status link;
    uint64_t heard_ms;    /* since it was heard, UINT64_MAX: never */
    uint64_t match_index; /* on the leader: what it is known to have; else 0 */
};

/* One of the first members, of a cluster that is not formed yet. */
struct lq_node_first {
    uint32_t node;
    const char *missing; /* why it has not met this node; NULL: it has */
};

/* A member that is not known to be ready for the next level. */
struct lq_node_unready {
    uint32_t node;
    enum lq_level_lack lack;
};

/* Changes of the leader that a node remembers. */
#define LQ_REIGNS_KEPT 64

struct lq_reign {
    uint64_t from_ms, term;
    uint32_t leader; /* 0: none was known */
};

/* What a node has seen since it started. */
struct lq_node_record {
    struct lq_reign reigns[LQ_REIGNS_KEPT]; /* a ring */
    uint64_t n_reigns;                      /* all that there were */
    uint64_t leader_changes;
    struct lq_histogram commits;
};

/* All that the admin interface tells; what it points to lives until the next call or turn. */
struct lq_node_view {
    uint32_t node;    /* 0: a single server, which has of `replica` only level and time */
    const char *name; /* of the node, from its configuration */
    uint64_t cluster; /* 0: it waits for init */
    uint64_t now_ms, started_ms;
    uint64_t wall_ms, started_wall_us;
    struct lq_replica_status replica;
    struct lq_creation_status creation;
    uint64_t members_hash; /* of the configured first members and the cluster's name */
    struct lq_quarantine_status quarantine;
    uint64_t probed_by; /* a restored cluster that takes this one for its predecessor; 0: none */
    bool has_bootstrap;
    bool is_ready;
    const char *not_ready; /* why not */
    bool is_stopping;
    const struct lq_members *members;
    struct lq_node_peer peers[LQ_MEMBERS_MAX + LQ_MEMBERS_MAX];
    size_t n_peers;
    struct lq_node_first firsts[LQ_MEMBERS_MAX]; /* while the cluster forms */
    size_t n_firsts;
    struct lq_node_unready unready[LQ_MEMBERS_MAX]; /* empty at the highest level */
    size_t n_unready;
    struct lq_table_counts table;
    struct lq_hub_counters hub;
    uint64_t connections, plain_connections, max_connections;
    const struct lq_security *security; /* NULL: without TLS */
    struct lq_disk_counters disk;
    struct lq_node_record record;
    struct lq_loop_stats turns;
    struct lq_caps caps;
    struct lq_table *locks;
    const struct lq_monitor *monitor;
    struct lq_hub *sessions;
};

/* "single", "leader" and so on. */
const char *lq_admin_role(const struct lq_node_view *view);

#define LQ_OTHER_INSTANCE_ADVICE                                                                   \
    "stop that node. A backup is restored on one machine only; empty the others and add them "     \
    "with "                                                                                        \
    "loquet member add. If the two clusters share no clients: loquet cluster end-quarantine "      \
    "--force"

enum lq_init_result {
    LQ_INIT_DONE,
    LQ_INIT_REFUSED, /* see lq_creation_allows_init */
    LQ_INIT_DISK_FAILED,
};

struct lq_admin_user {
    void *context;
    struct lq_security *security; /* NULL: without TLS */
    const struct lq_node_view *(*view)(void *context);
    enum lq_change_result (*change)(void *context, enum lq_change_kind kind, uint32_t node,
                                    const char *address);
    enum lq_change_result (*replace)(void *context, uint32_t old_node, uint32_t new_node,
                                     const char *address);
    enum lq_change_result (*raise)(void *context);
    enum lq_init_result (*init)(void *context, uint64_t cluster, uint64_t quarantine_ms);
    enum lq_change_result (*end_quarantine)(void *context, enum lq_quarantine_action action);
    /* As lq_node_snapshot. */
    int (*snapshot)(void *context, uint64_t index, struct lq_snapshot_reader *ret_file);
};

struct lq_admin;

/* Serves on `fd`, which listens on HOST:PORT and is taken over in any case; logs "listening for
 * admin" with the address. NULL when that fails, which was logged. */
struct lq_admin *lq_admin_start(uv_loop_t *loop, int fd, const char *address,
                                const struct lq_admin_user *user);

/* Closes connections whose certificate is no longer accepted. */
void lq_admin_check_certificates(struct lq_admin *admin);

/* NULL is fine. Closes; the loop has to run once more, and the memory is freed from there. */
void lq_admin_stop(struct lq_admin *admin);

/* What an enum lq_role is called, wherever people read it. */
const char *lq_admin_member_role(uint8_t role);

#endif
