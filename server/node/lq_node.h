/* A cluster node: the Raft replica (lq_replica.h) together with its disk and peer I/O. It provides
 * the backend through which the server (lq_server.c) serves clients in cluster mode.
 *
 *    start: data directory, recovery, replica, links -- iterations -- stop signal --+
 *                     |                                     |                       |
 *                     +-- error: logged, has_failed         +-- LQ_EFFECT_STOP      |
 *                                                           |   or a disk failure   |
 *                                                           v                       v
 *                                                      has_failed: exit         leaving -> has left
 *
 * In each event loop iteration, lq_node_wake runs at the first event, followed by lq_node_begin,
 * lq_hub_iterate and lq_node_end. */
#ifndef LQ_NODE_H
#define LQ_NODE_H

#include "lq_admin.h"
#include "lq_config.h"
#include "lq_session_hub.h"
#include "lq_table.h"

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

struct lq_node;

/* Starts a node. Never returns NULL; if startup fails, the error is logged and lq_node_has_failed
 * returns true. */
struct lq_node *lq_node_start(uv_loop_t *loop, const struct lq_config *config,
                              struct lq_monitor *monitor, struct lq_security *security);

/* Returns true if the data directory is corrupt, an old copy or on a failed disk, so that another start
 * would fail too. */
bool lq_node_is_damaged(const struct lq_node *node);

struct lq_backend *lq_node_backend(struct lq_node *node);

struct lq_links *lq_node_links(const struct lq_node *node);

struct lq_table *lq_node_table(const struct lq_node *node);

/* Fills the cluster-related fields of the admin API's status view, and zeroes the rest. */
void lq_node_fill_view(struct lq_node *node, struct lq_node_view *view);

/* Returns the name of a stalled disk thread, or NULL; see lq_disk_stalled. */
const char *lq_node_stalled(struct lq_node *node);

/* Updates the node's clock (lq_node_wake) and returns its replica, so that the caller can request a
 * cluster change. */
struct lq_replica *lq_node_replica(struct lq_node *node);

/* Executes `loquet cluster init` on this node (lq_cluster_creation.h). */
enum lq_init_result lq_node_init(struct lq_node *node, uint64_t cluster, uint64_t quarantine_ms);

/* Changes a member's address, like LQ_CHANGE_UPDATE. The leader first checks that the member, or
 * else a quorum of voters, responds at the addresses of the new membership. The result is STARTED
 * during that check, and INVALID if it has failed. */
enum lq_change_result lq_node_update_address(struct lq_node *node, uint32_t member,
                                             const char *address);

/* Durably assigns a new id to a node that has no Raft state. After LQ_INIT_DONE, the caller must
 * close the node and start it again, unless it already runs under that id. `replaces` is 0 if the
 * node replaces no member. It may then keep its id, and only takes that of the cluster. */
enum lq_init_result lq_node_rejoin(struct lq_node *node, uint64_t cluster, uint32_t id,
                                   uint32_t replaces);

/* Opens the newest snapshot if it covers the log up to `index`. The caller must close it. Returns 0
 * or an errno value. EAGAIN means that such a snapshot is still being taken and the caller should
 * retry. */
int lq_node_snapshot(struct lq_node *node, uint64_t index, struct lq_snapshot_reader *ret_file);

/* Updates the node's clock when an event arrives. Only the first call in an event loop iteration
 * reads the clock. */
void lq_node_wake(struct lq_node *node);

/* Starts the node's work for an event loop iteration at `now_ms`: processes disk completions and
 * due timers. */
void lq_node_begin(struct lq_node *node, uint64_t now_ms);

/* Ends the node's work for an event loop iteration: sends the batched messages to the peers and the
 * batched writes to disk. */
void lq_node_end(struct lq_node *node);

/* Returns true if the node failed to start or has stopped itself; the reason is logged. A failed
 * node can only be closed. */
bool lq_node_has_failed(const struct lq_node *node);

bool lq_node_is_ready(struct lq_node *node);

/* The two steps of a graceful shutdown, each with a function that reports its completion. First,
 * leadership is transferred while clients are still served. Then, after the clients have
 * disconnected, the node announces in the Raft log that it submits no more commands. Each step is
 * reported as complete within about a second, even if it fails. */
void lq_node_transfer_leadership(struct lq_node *node);
bool lq_node_transfer_is_done(struct lq_node *node);
void lq_node_leave(struct lq_node *node);
bool lq_node_has_left(struct lq_node *node);

/* Closes the disk and the peer links. The loop must keep running until they are closed. */
void lq_node_close(struct lq_node *node);

/* Frees the node after the loop has exited. Accepts NULL. */
void lq_node_free(struct lq_node *node);

#endif
