/* The interface of the simulated world: time, nodes, client connections, the trace, and failure
 * reporting. A run is fully determined by its seed. It has a phase with faults, followed by a
 * fault-free ("calm") phase. Simulated real time is in microseconds (`us`) from 0; each node's own
 * clock drifts slightly from it. */
#ifndef SIM_H
#define SIM_H

#include "lq_replica.h"
#include "lq_test.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SIM_MS UINT64_C(1000)    /* in microseconds */
#define SIM_S  UINT64_C(1000000) /* in microseconds */

/* Wall-clock time of all nodes at the start of a run (a date in 2027). */
#define SIM_WALL_US UINT64_C(1800000000000000)

struct sim; /* the simulated world */
struct sim_checks;

/* Returns the current simulated real time, in microseconds. */
uint64_t sim_now(const struct sim *sim);

/* Returns the shared random generator. Each use changes the values that all later callers get. */
struct lq_rand *sim_rand(struct sim *sim);

/* ---- Scheduling events. */

typedef void sim_fn(struct sim *sim, void *argument);

/* Schedules `fn` for time `us`, or right after the current event if that time has passed. Events
 * with the same time run in the order they were scheduled. Returns a nonzero id for sim_cancel. */
uint64_t sim_at(struct sim *sim, uint64_t us, sim_fn *fn, void *argument);

/* Cancels a scheduled event. Does nothing if the event has already run or `id` is 0. */
void sim_cancel(struct sim *sim, uint64_t id);

/* ---- Tracing and failures. */

/* Returns whether tracing is on. Check this before formatting anything expensive for sim_trace. */
bool sim_is_traced(const struct sim *sim);

/* Adds a timestamped line to the trace. Does nothing unless tracing is on, as it is when a failed
 * seed is rerun. Only the most recent lines are kept; --verbose prints them all. */
void sim_trace(struct sim *sim, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Reports a failed check. The run ends after the current event. Only the first failure is kept. */
void sim_fail(struct sim *sim, const char *format, ...) __attribute__((format(printf, 2, 3)));
bool sim_has_failed(const struct sim *sim);

/* Mixes `value` into the run's hash, which --repeat-check compares between two runs of a seed.
 * Anything that affects the course of a run should be hashed. */
void sim_add_to_hash(struct sim *sim, uint64_t value);

/* ---- Nodes. Ids range from 1 to sim_n_nodes, including nodes added during the run. */

unsigned sim_n_nodes(const struct sim *sim);

/* Returns whether the node's process is paused. */
bool sim_node_is_paused(const struct sim *sim, uint32_t node);

/* Returns whether the run is in its final, fault-free phase. */
bool sim_is_calm(const struct sim *sim);

/* sim_calm_us returns the time at which fault injection stops, and sim_end_us the time at which the
 * run ends. */
uint64_t sim_calm_us(const struct sim *sim);
uint64_t sim_end_us(const struct sim *sim);

/* Returns the longest lease that is accepted whichever node is the leader. Each node may have a
 * different max_lease. */
uint32_t sim_safe_lease_ms(const struct sim *sim);

/* Returns whether clients should use keys and names of the maximum length. */
bool sim_uses_longest_keys(const struct sim *sim);

/* Returns the one-way latency to the distant node, or 0 if this run has no distant node. */
uint64_t sim_distant_latency_us(const struct sim *sim);

struct lq_replica_options;

/* Returns the replica options that all nodes share. */
const struct lq_replica_options *sim_replica_options(const struct sim *sim);

/* Returns how long the node's event loop last stalled between reading the clock and sending its
 * responses. Returns 0 if that stall was over 5 ms ago, because the delayed responses have arrived
 * by then. */
uint64_t sim_lag_us(const struct sim *sim, uint32_t node);

/* Returns the target number of requests per simulated minute, summed over all clients. */
unsigned sim_load_per_minute(const struct sim *sim);

/* Returns whether the node must serve clients in the fault-free phase: it is up, has its disk, and
 * is a member. A node that lost its disk or was removed may stay down or unusable. */
bool sim_node_must_serve(const struct sim *sim, uint32_t node);

/* Returns whether the node's state was deliberately corrupted. Such a node must detect the
 * corruption and stop. Until then, the checks must ignore its state. */
bool sim_node_is_corrupted(const struct sim *sim, uint32_t node);

/* Returns whether the node has reported itself as ready without a cluster, to draw out renewals. */
bool sim_node_has_solicited(const struct sim *sim, uint32_t node);

/* Returns whether an injected fault or a graceful stop affects the running node right now. */
bool sim_node_is_impaired(const struct sim *sim, uint32_t node);

/* Returns whether no injected fault separates the two nodes right now. */
bool sim_nodes_are_connected(const struct sim *sim, uint32_t a, uint32_t b);

/* ---- Client connections. Callbacks run from the event queue, never from inside these calls. */

struct sim_conn;

struct sim_conn_events {
    void (*on_bytes)(void *client, const uint8_t *bytes, size_t len);
    void (*on_eof)(void *client);   /* the server closed the connection cleanly */
    void (*on_reset)(void *client); /* the connection was reset */
};

/* Connects to a node. Returns NULL if the node is down or stopping. Otherwise the connection is
 * usable immediately, and data arrives after a simulated latency. The client may use it until
 * sim_conn_close or sim_conn_vanish, or until on_eof or on_reset returns. */
struct sim_conn *sim_connect(struct sim *sim, uint32_t node, const struct sim_conn_events *events,
                             void *client);

/* In seeds with quotas, gives a new connection the identity of the client with this number. */
void sim_conn_identify(struct sim_conn *conn, uint32_t client);

/* Sends bytes, which arrive in order. Must not be called after sim_conn_send_eof. */
void sim_conn_send(struct sim_conn *conn, const void *bytes, size_t len);
void sim_conn_send_eof(struct sim_conn *conn);

/* Makes the client stop reading. The server can still write `bytes` more bytes, which are delivered
 * when the client resumes. Passing UINT64_MAX (the initial setting) resumes reading. Data already
 * in flight is not lost. */
void sim_conn_set_window(struct sim_conn *conn, uint64_t bytes);

/* Aborts the connection from the client side. No more callbacks are made. */
void sim_conn_close(struct sim_conn *conn);

/* Simulates the loss of the client's host. Nothing more is delivered, and the server notices only
 * when its side is reset 15 s later. No more callbacks are made. */
void sim_conn_vanish(struct sim_conn *conn);

#endif
