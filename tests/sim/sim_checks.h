/* The invariants that must hold in every run, whatever faults are injected. The simulator reports
 * what the nodes do, and the clients report their requests and responses. A failed check calls
 * sim_fail with a message that starts with the check's name.
 *
 *   log        sim_check_log.c          all nodes apply the same entry at each index
 *   model      sim_reference_model.c        outcomes match those of the reference model
 *   leases     sim_check_leases.c       leases never end early; dead holders expire in time
 *   requests   sim_check_requests.c     committed commands were requested and take effect once
 *              sim_check_responses.c    responses match what was committed during the request
 *   claims     sim_check_claims.c       only clients abandon, renew, or give up a position
 *   links      sim_check_claims.c       a link is granted only after its previous key
 *   holders    sim_check_holders.c      limits hold; a slot has one holder; queues are FIFO
 *   reservations sim_check_reservations.c what is reserved is not granted
 *   watches    sim_check_watches.c      events match the model; watches catch up or end
 *   store      sim_check_fencing.c      fencing tokens and leases protect a shared store
 *   service    sim_check_availability.c healthy nodes keep serving their clients
 *   stall      sim_check_stalls.c       a healthy quorum keeps committing
 *   progress   sim_check_progress.c     lost grants and frozen waiters do not block a key
 *              sim_check_dead_waiters.c keys do not go to waiters that are known to be gone
 *   nodes      sim_check_nodes.c        one leader per term; clock rates; memory limits
 *
 * sim_invariants.h has the checks that inspect the internal state of replicas. */
#ifndef SIM_CHECKS_H
#define SIM_CHECKS_H

#include "lq_claim.h"
#include "lq_frame.h"
#include "lq_replica.h"
#include "sim.h"
#include "sim_client_pools.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct sim_checks;

struct sim_checks *sim_checks_new(struct sim *sim);

/* Frees the checker. Accepts NULL. */
void sim_checks_free(struct sim_checks *checks);

/* ---- Called by the simulator to report what the nodes do. */

/* Records that a node started with this replica. Call before its first event loop iteration. */
void sim_checks_node_started(struct sim_checks *checks, uint32_t node, struct lq_replica *replica);

/* Records that the node's replica is about to be freed. `is_crash` is false for a graceful stop. */
void sim_checks_node_stopped(struct sim_checks *checks, uint32_t node, bool is_crash);

/* Records a fault on this node: a partition, a pause, a stalled or full disk, or removal from the
 * cluster. The node may then close connections and respond late without failing the run. Call this
 * at both the start and the end of the fault. */
void sim_checks_node_fault(struct sim_checks *checks, uint32_t node, const char *what);

/* Records that some disks are slow, so that a commit that begins now may take `commit_us`. */
void sim_checks_slow_commits(struct sim_checks *checks, uint64_t commit_us);

/* Records that a disk stalls for `stall_us` from now. */
void sim_checks_disk_stalled(struct sim_checks *checks, uint64_t stall_us);

/* Records that the node resumes after its process was paused for `paused_us`. */
void sim_checks_node_resumed(struct sim_checks *checks, uint32_t node, uint64_t paused_us);

/* Records that `peer` has refused a connection of this node, which thereby knows that it is dead,
 * or that the two are linked again. */
void sim_checks_peer_dead(struct sim_checks *checks, uint32_t node, uint32_t peer);
void sim_checks_peer_linked(struct sim_checks *checks, uint32_t node, uint32_t peer);

/* Records the entries that the node has proposed. Call this before it sends them. */
void sim_checks_node_flushed(struct sim_checks *checks, uint32_t node);

/* Records that the node sends an APPEND message, with or without entries. */
void sim_checks_heartbeat_sent(struct sim_checks *checks, uint32_t node);

/* Checks the node after one iteration of its event loop. */
void sim_checks_node_iterated(struct sim_checks *checks, uint32_t node);

/* Checks the complete file of a snapshot that the node took itself (not one it received). The
 * snapshot must restore to the state at its index, and equal states must produce equal bytes. */
void sim_checks_snapshot(struct sim_checks *checks, uint32_t node, const uint8_t *bytes,
                         size_t len);

/* Runs the final checks, after the fault-free phase. */
void sim_checks_end(struct sim_checks *checks);

/* ---- Called by the operator. */

/* Returns whether a quorum is connected, and no fault has affected its nodes after `since_us`. */
bool sim_checks_has_healthy_quorum(const struct sim_checks *checks, uint64_t since_us);

/* Finds a lock that is held, although its client has lost the connection before the response. */
bool sim_checks_find_lost_grant(struct sim_checks *checks, uint32_t *ret_key, uint64_t *ret_token);

/* An operator's request to reserve a key or an item, or to lift that. */
struct sim_reservation_change {
    uint32_t key;
    bool is_lift;
    struct sim_item item; /* empty for the whole key */
    uint64_t sent_us;     /* set by the checker */
};

/* The first function records that the request is being sent now. The second checks its result, an enum
 * lq_reservation_result. */
void sim_checks_reservation_sent(struct sim_checks *checks, struct sim_reservation_change *change);
void sim_checks_reservation_result(struct sim_checks *checks,
                                   const struct sim_reservation_change *change, uint8_t result);

/* ---- Called by the clients. Keys are numbers here; sim_client_key_names.h maps them to names. */

/* Returns whether a request with this opcode on the wire is an attempt of a claim. */
static inline bool sim_op_is_claimed(uint8_t frame_op)
{
    return frame_op == LQ_OP_CLAIM || frame_op == LQ_OP_POOL || frame_op == LQ_OP_LINK;
}

/* A client request. The client fills in all fields except `id` and the fields marked "set by the
 * checker". */
struct sim_request {
    uint64_t id;
    uint8_t op; /* LQ_OP_ACQUIRE, RELEASE, RENEW, WHO, CHECK, ABANDON or PING */
    /* opcode on the wire: `op` itself, or a newer variant such as LQ_OP_SHARE or LQ_OP_EXTEND */
    uint8_t frame_op;
    bool is_invalid;           /* a field is out of range, so the request must be rejected */
    bool may_exceed_max_lease; /* the lease exceeds the max_lease of some nodes */
    bool wants_reservation;    /* DETAILS: the index is that of a reservation */
    uint8_t count;             /* POOL: the number of slots */
    uint16_t limit;            /* acquire: the most simultaneous holders allowed */
    uint32_t wait_ms, lease_ms;
    uint32_t node; /* the node that the request was sent to */
    uint32_t key;
    uint32_t previous;     /* LINK: the previous key */
    uint64_t owner;        /* acquire: an id unique in the run; ping: the nonce */
    uint64_t token;        /* for a release, renewal or check */
    uint64_t pool;         /* CLAIM and POOL */
    uint64_t connected_us; /* when the request's connection was opened */
    uint64_t sent_us;      /* set by the checker */
    bool is_cancelled;     /* the client sent a cancel or is closing the connection */
    bool is_closing;       /* the client is closing the connection */
    bool precedes_garbage; /* an invalid frame follows it on its connection */
    bool is_slow_reader;   /* the client may pause reading, so the response may be late */
    struct lq_claim claim; /* CLAIM, POOL, LINK and ABANDON */
    /* acquire: the client stays alive, and follows the client rules for an unknown attempt */
    bool is_recoverable;
    /* The remaining fields are set by the checker. */
    uint64_t frozen_until_us; /* see sim_checks_frozen */
    uint8_t level;            /* its node's feature level at the sending; 0 if it was down */
    uint8_t response;         /* opcode of the response; 0 if none yet */
    bool is_unanswered;
    uint64_t responded_us;
    /* check: whether queries of its key, applied while it was outstanding, found that its token held
     * the key or did not, and the least and the most lease that they found. */
    bool was_held, was_not_held;
    uint64_t least_left_ms, most_left_ms;
};

/* Records that a request is being sent now. Returns its id. */
uint64_t sim_checks_sent(struct sim_checks *checks, const struct sim_request *request);

/* Checks a response. `op` is the frame's opcode, and `token` is the token of a grant. */
void sim_checks_response(struct sim_checks *checks, uint64_t id, uint8_t op, uint64_t token);

/* Checks the reason in a FAILED frame. Call before sim_checks_response. `silent_us` is the
 * longest time since the request in which the client sent nothing on its connection. */
void sim_checks_failed_reason(struct sim_checks *checks, uint64_t id, uint8_t reason,
                              uint64_t silent_us);

/* Checks an INSTANCE frame, which identifies the cluster to a client. Every nonzero instance id
 * must be the same, on all nodes and at all times. */
void sim_checks_instance(struct sim_checks *checks, uint32_t node, uint64_t instance);

/* Checks the contents of a WHO or DETAILS response. Call before sim_checks_response. */
void sim_checks_who_response(struct sim_checks *checks, uint64_t id,
                             const struct lq_frame *response);

/* These functions check the contents of a CHECK response, and the slots of a grant. Call them before
 * sim_checks_response, to which every grant is LQ_OP_ACQUIRE. */
void sim_checks_check_response(struct sim_checks *checks, uint64_t id,
                               const struct lq_frame *response);
void sim_checks_grant_slot(struct sim_checks *checks, uint64_t id, const struct lq_frame *response);

/* Records that the client's connection ended before this request got a response. */
void sim_checks_unanswered(struct sim_checks *checks, uint64_t id);

/* Records that the client canceled this acquire, so a TIMEOUT response may arrive early. */
void sim_checks_cancelled(struct sim_checks *checks, uint64_t id);

/* Records that the client is closing its connection gracefully. This acquire may then get an early
 * TIMEOUT response. If the acquire is granted anyway, the node must release the lock. After an
 * invalid frame, it may get no response at all. */
void sim_checks_closing(struct sim_checks *checks, uint64_t id, bool is_garbage);

/* Records that the client of this claimed acquire sends nothing more until `until_us`, or until the
 * faults stop. */
void sim_checks_frozen(struct sim_checks *checks, uint64_t id, uint64_t until_us);

/* Exempts the request from the timing checks, because the client itself delays the response. */
void sim_checks_allow_delay(struct sim_checks *checks, uint64_t id);

/* Checks that the node had a valid reason to close a connection opened at `since_us`. `is_reset` is
 * false for a clean close. `open` holds the ids of the `n_open` outstanding requests. */
void sim_checks_closed(struct sim_checks *checks, uint32_t node, uint64_t since_us, bool is_reset,
                       const uint64_t *open, size_t n_open);

/* Checks that the node had a valid reason to report "not ready" to a client that connected at
 * `since_us`. */
void sim_checks_not_ready(struct sim_checks *checks, uint32_t node, uint64_t since_us);

/* Records that the client that sent request `acquire` is certain that it holds the key until real
 * time `until_us`. Call this again after each renewal. A time that is not in the future withdraws
 * the belief. */
void sim_checks_believe(struct sim_checks *checks, uint64_t acquire, uint64_t until_us);

/* Checks a write that arrives at the simulated external store. `token` is the write's fencing
 * token, and `acquire` is the id of the request that obtained it. */
void sim_checks_store_write(struct sim_checks *checks, uint64_t acquire, uint64_t token);

/* Fails the run because a node did not serve the final liveness probe. `what` gives the reason. */
void sim_checks_probe_failed(struct sim_checks *checks, uint32_t node, const char *what);

/* Returns whether the node is a running member of the latest committed configuration, and so must
 * serve clients. */
bool sim_checks_must_serve(const struct sim_checks *checks, uint32_t node);

/* ---- Called by the observers. */

/* Only keys below this number may be watched. */
#define SIM_OBSERVED_KEYS 12

/* A watch. The observer sets the first three fields, and the checker the others. */
struct sim_watch {
    uint32_t node, key;
    uint8_t mode;
    uint64_t sent_at;  /* the last entry that any node had applied when the request was sent */
    uint64_t revision; /* of the latest event; 0 before the first */
    /* A revision that the watch must reach, and for how long it has failed to. */
    uint64_t awaited, awaited_us;
    uint64_t election_us; /* the longest election timeout during that time */
};

/* Records that the request that starts `watch` is being sent now. */
void sim_checks_watch_sent(struct sim_checks *checks, struct sim_watch *watch);

void sim_checks_watch_event(struct sim_checks *checks, struct sim_watch *watch,
                            const struct lq_frame *event);

/* Records that the node has kept `watch` and its connection alive for another `us`, and checks that
 * no event is overdue. */
void sim_checks_watch_alive(struct sim_checks *checks, struct sim_watch *watch, uint64_t us);

/* Returns the revision that `watch` must reach to be up to date. */
uint64_t sim_checks_watch_target(const struct sim_checks *checks, const struct sim_watch *watch);

/* Returns the number of events that took a watch across the installation of a snapshot. */
uint64_t sim_checks_watched_installs(const struct sim_checks *checks);

#endif
