/* Internals of the simulated clients, shared by sim_clients.c and sim_client_*.c. */
#ifndef SIM_CLIENT_IMPL_H
#define SIM_CLIENT_IMPL_H

#include "sim_client_key_names.h"
#include "sim_client_link.h"
#include "sim_clients.h"

/* The first SIM_HOT_KEYS keys are heavily contended. The last SIM_PROBE_KEYS keys are reserved for
 * the liveness probes, one per node. */
#define SIM_HOT_KEYS   4
#define SIM_PROBE_KEYS 32

/* In the trace, a liveness probe's client number is this value plus its node's id. */
#define SIM_PROBE_NUMBER 1000

/* A lock that a client holds. */
struct sim_hold {
    uint64_t acquire; /* id of the acquire request */
    uint64_t token;
    struct lq_claim claim;
    uint32_t key;
    uint32_t lease_ms;       /* longest lease requested so far */
    uint32_t shortest_ms;    /* shortest lease requested so far */
    bool was_renewed;        /* a renewal has been sent */
    bool extends_only;       /* all its renewals use EXTEND_ONLY, which never shortens a lease */
    bool is_renewing;        /* a renewal is outstanding */
    bool is_lease_unknown;   /* the last renewal failed, so the lease length is uncertain */
    uint64_t valid_until_us; /* real time until which the client is certain to hold the lock */
    uint64_t release_us;     /* when the client will release the lock */
    uint64_t renew_us;       /* when the client will next renew the lock; UINT64_MAX for never */
};

/* The most calls and strays that a client has at a time. */
#define SIM_CALLS  3
#define SIM_STRAYS 6

/* The most keys of a call: the first, and those of its links. */
#define SIM_CHAIN 4

enum sim_call_phase {
    SIM_CALL_IDLE,
    SIM_CALL_SEEKING,    /* looks for a ready node for the next attempt */
    SIM_CALL_LISTENING,  /* awaits the response to an attempt */
    SIM_CALL_ABANDONING, /* has ended unknown, and sends ABANDON until it gets a response */
};

/* An acquisition under one claim (sim_client_calls.c). */
struct sim_call {
    struct sim_client *client;
    enum sim_call_phase phase;
    struct sim_pending request; /* the latest attempt, for the first key */
    unsigned n_keys;            /* consecutive ones, starting with that of `request` */
    unsigned n_held;            /* so many were accepted, and must not be abandoned */
    /* The frames that were sent last, one for each key, and their responses. */
    struct sim_call_response {
        struct sim_pending request;
        uint8_t op;
        uint64_t token;
    } responses[SIM_CHAIN];
    unsigned n_sent, n_pending;
    bool was_copied; /* a stray copy of the first frame may hold its key */
    uint64_t event;  /* the next step; 0 if this slot is free */
    uint64_t deadline_us;
    bool is_unknown;  /* an attempt was given up */
    bool will_freeze; /* the process freezes after each attempt */
    uint32_t node;    /* the node that was tried last */
    struct sim_link *link;
    bool has_sent, is_link_used_up; /* the link has carried its request, and its response */
    uint64_t sent_us;               /* of the latest request or ping */
    /* Each is 0 if it does not apply: when the unanswered ping was sent, when the node reported
     * that it is not ready, and when the frozen process resumes. */
    uint64_t ping_us, unready_us, thaw_us;
};

/* A late or duplicated request (sim_client_strays.c). */
struct sim_stray {
    struct sim_client *client;
    struct sim_pending request;
    uint64_t event; /* 0 if this slot is free */
    struct sim_link *link;
    bool has_sent;
    bool is_lost; /* its connection vanishes, so that nobody receives the response */
};

struct sim_client {
    struct sim_clients *clients;
    unsigned number;
    uint32_t rate_ppm; /* the client's clock rate relative to real time, in parts per million */
    bool is_basic;     /* the client uses only the original ACQUIRE, RENEW and RELEASE frames */
    uint32_t preferred_node; /* the node that the client usually connects to */
    uint64_t event;
    uint64_t next_us;   /* time of the client's next action */
    uint64_t resume_us; /* when the client resumes reading responses; 0 if it is reading */
    struct sim_link *link;
    struct lq_list links; /* all of its connections */
    struct sim_hold *holds;
    size_t n_holds, cap_holds;
    uint64_t old_tokens[4]; /* tokens of locks that the client held earlier */
    uint32_t old_keys[4];
    unsigned n_old;
    struct sim_call calls[SIM_CALLS];
    struct sim_stray strays[SIM_STRAYS];
};

/* A write on its way to the simulated store that checks fencing tokens. */
struct sim_write {
    struct lq_list in_clients;
    struct sim_clients *clients;
    uint64_t event, acquire, token;
};

struct sim_probe {
    struct sim_clients *clients;
    uint32_t node;
    struct sim_link *link; /* NULL unless the probe is running */
    uint64_t event, token;
    bool is_done;
};

struct sim_clients {
    struct sim *sim;
    struct sim_checks *checks;
    struct lq_rand rand;
    uint64_t last_owner;
    uint64_t think_us; /* mean time between two actions of a client */
    unsigned n;
    struct sim_client *items;
    struct lq_list writes;
    uint64_t probe_event;
    unsigned n_probes;
    struct sim_probe probes[SIM_PROBE_KEYS];
    bool has_probed;
};

uint64_t sim_client_below(struct sim_clients *clients, uint64_t n);
bool sim_client_chance(struct sim_clients *clients, unsigned percent);

/* ---- sim_client_actions.c: actions that a client initiates. */

/* Performs one random action. */
void sim_client_act(struct sim_client *client);

/* Sends a second acquire for a key if the first acquire has a short lease and has gone unanswered
 * for the length of that lease. This exercises the case where the first acquire is in the log, but
 * is still uncommitted when its lease ends. */
void sim_client_repeat_acquire(struct sim_client *client);

/* Shuts the client down gradually in the fault-free phase. Each call may cancel some acquires, and
 * closes the connection once the client has no requests or locks. */
void sim_client_wind_down(struct sim_client *client);

/* Returns the client's connection, opening one if necessary, or NULL if the node refuses. */
struct sim_link *sim_client_link(struct sim_client *client);

/* Opens a further connection and sends both probes. Returns NULL if the node refuses.
 */
struct sim_link *sim_client_connect(struct sim_client *client, uint32_t node,
                                    const struct sim_link_user *link_user, void *owner);

/* ---- sim_client_calls.c, sim_client_strays.c: claims. */

/* Starts a call for the acquire `request`, unless the client has SIM_CALLS calls already. Where the
 * node supports links, it also asks for the `n_links` keys that follow. */
void sim_client_call(struct sim_client *client, const struct sim_pending *request,
                     unsigned n_links);
bool sim_client_has_calls(const struct sim_client *client);

/* These functions send an attempt or an abandon to a random node after a random delay, with a new
 * owner. It may also be lost. */
void sim_client_stray(struct sim_client *client, const struct sim_pending *request);
void sim_client_stray_abandon(struct sim_client *client, uint32_t key,
                              const struct lq_claim *claim);

/* ---- sim_client_requests.c: builds requests from frames that the client and server support. */

/* Queues an acquire with a random lease and a holder limit that suits the key. */
void sim_client_acquire(struct sim_client *client, uint32_t key, uint64_t wait_s);

/* Starts a call with a random lease and a holder limit that suits the key. Does nothing unless the
 * client's connection has reported LQ_LEVEL_MIN. */
void sim_client_acquire_claimed(struct sim_client *client, uint32_t key, uint64_t wait_s);

/* Queues `n` acquires with pools, which compete for the key's slots. Needs LQ_LEVEL_MIN. */
void sim_client_crowd_pool(struct sim_client *client, uint32_t key, uint64_t n);

/* Queues an acquire with a near-minimum lease, shared if possible. The client will release or renew
 * the lock at about the time the lease expires. */
void sim_client_acquire_briefly(struct sim_client *client, uint32_t key);

/* Queues an acquire with the minimum lease, followed by waiters that time out within a few
 * milliseconds of that lease's expiry. */
void sim_client_race_expiry(struct sim_client *client, uint32_t key);

/* Queues `n` readers whose leases end at the same time, followed by waiters. The waiters are granted
 * before all of the readers have been removed. */
void sim_client_outwait_readers(struct sim_client *client, uint32_t key, uint64_t n);

/* Queues a renewal of `hold`. Returns false if the connection does not support the needed frame. */
bool sim_client_renew(struct sim_client *client, struct sim_link *link, struct sim_hold *hold);

/* Queues a WHO or DETAILS query for the holders of `key`. Does nothing for a basic client. */
void sim_client_query_who(struct sim_client *client, uint32_t key);

/* Queues a check of a token that some client holds or held last, or of a token that `key` never had.
 * Does nothing unless the connection has reported LQ_LEVEL_MIN. */
void sim_client_check(struct sim_client *client, uint32_t key);

/* ---- sim_client_hold.c: management of held locks. */

/* Handles a grant. */
void sim_client_granted(struct sim_client *client, const struct sim_pending *request,
                        uint64_t token);

/* Handles the response to a renewal. */
void sim_client_renewed(struct sim_client *client, const struct sim_pending *request,
                        bool is_renewed);

/* Handles a FAILED response to a request other than an acquire. Only a renewal is retried. */
void sim_client_request_failed(struct sim_client *client, const struct sim_pending *request);

/* Sends the renewals and releases that are due. If `is_last` is set, releases every lock instead.
 * Returns the time at which the next renewal or release is due. */
uint64_t sim_client_service_holds(struct sim_client *client, bool is_last);

/* ---- sim_liveness_probe.c: liveness probes, which check that nodes serve clients after faults stop.
 */
void sim_clients_probe(struct sim *sim, void *of_clients);
void sim_clients_end_probes(struct sim_clients *clients);

#endif
