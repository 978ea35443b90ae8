/* The simulated network between nodes. It models one connection per pair as seen from each end,
 * messages in flight, blocked paths, and message faults. */
#ifndef SIM_NETWORK_H
#define SIM_NETWORK_H

#include "sim_node.h"

/* For paths[a][b]: node a's view of its connection to node b, and the path from a to b. */
struct sim_path {
    uint64_t connection; /* id of the connection that node a's kernel has to node b; 0 if none */
    uint64_t linked;     /* id of the connection whose handshake node a has accepted */
    /* node a was already told "connection refused" since the connection last broke */
    bool was_refused;
    /* node a has been connected to b before, so a is notified if b refuses a new connection */
    bool may_refuse;
    bool is_blocked;          /* nothing gets through from a to b */
    bool is_full;             /* a's process was notified that the send buffer is full */
    uint64_t broken_since_us; /* when the connection stopped working; 0 if it works */
    uint64_t last_us;         /* arrival time of the latest message, to keep delivery in order */
    uint64_t queued_bytes;
    uint32_t latency_us;
    struct lq_list held; /* messages waiting for the path to be unblocked */
};

struct sim_network {
    struct sim_path paths[SIM_NODES_MAX + 1][SIM_NODES_MAX + 1];
    uint64_t n_connections;
    struct lq_list moving; /* all messages and connection events in flight */
    uint32_t jitter_us;
    uint32_t far_us; /* one-way latency to the distant node; 0 if there is none */
    /* Rates of message faults that TCP would normally prevent, in hundredths of a percent. */
    unsigned loss, duplication, reordering, damage;
    bool drops_blocked; /* a blocked path drops messages instead of retransmitting them */
};

void sim_network_init(struct sim_network *network, struct sim *sim);
void sim_network_done(struct sim_network *network);

/* Sends one or more complete messages. They are dropped if the nodes are not connected. */
void sim_network_send(struct sim *sim, uint32_t from, uint32_t to, const uint8_t *bytes,
                      size_t len);

/* Passes a peer's HELLO to the node's replica, which accepts or refuses the connection. */
void sim_network_link_up(struct sim *sim, struct sim_node *node, const struct sim_input *input);

/* Closes the connection from `node` to `peer`, as the node's process would. */
void sim_network_close(struct sim *sim, uint32_t node, uint32_t peer);

/* Drops the connections of a dead node. Peers get a reset unless the whole machine died. */
void sim_network_died(struct sim *sim, uint32_t node, enum sim_death death);

void sim_network_block(struct sim *sim, uint32_t from, uint32_t to, bool is_blocked);

/* Resets both ends of the connection between two nodes, if there is one. */
void sim_network_break(struct sim *sim, uint32_t a, uint32_t b);

/* Moves a node to `zone` and breaks its connections to nodes outside that zone. */
void sim_network_set_zone(struct sim *sim, uint32_t node, enum sim_zone zone);

/* Schedules delivery of `input` from `input->from` to `input->to`, and takes ownership of it.
 * Unless `is_in_order` is set, it may overtake earlier inputs. */
void sim_network_transmit(struct sim *sim, struct sim_input *input, bool is_in_order);

/* Subtracts a delivered or lost message from its path's queued bytes. Does nothing if `input` is
 * not a message. */
void sim_network_dequeue(struct sim *sim, const struct sim_input *input);

/* Formats a message for the trace. Returns false if the message is too routine to trace. */
bool sim_network_describe(const uint8_t *body, size_t len, char *ret_text, size_t cap);

#endif
