/* The load generator. Each connection has `depth` slots, and each slot runs a closed loop of
 * acquire and release.
 *
 *   IDLE --acquire--> ACQUIRING --granted--> RELEASING --released, not held--+
 *    ^                    |  ^                                               |
 *    |                    |  +-----------------next key----------------------+
 *    +---the run ends-----+--refused: next key, again ACQUIRING
 *
 * During the --hold phase, a slot skips RELEASING and moves on to its next key after a grant.
 *
 * Every response triggers the next request on the same connection. In each event loop iteration,
 * every readable connection is read once, its responses are processed, and it is written once. One
 * clock reading, taken after the read, serves as both the receive time of the responses and the
 * send time of the new requests. The measured latency therefore includes the time to encode a
 * request.
 *
 * With --rate, the loop is open: a slot becomes idle after its release, and acquires start on a
 * fixed schedule (pacer.h), on the connections in turn. If no slot is idle, they start late.
 *
 * If a connection fails, its slots stop, the other connections continue, and the run is marked as
 * failed. */
#ifndef LQ_BENCH_LOAD_H
#define LQ_BENCH_LOAD_H

#include <stddef.h>
#include <stdint.h>

#include "conn.h"
#include "cpu.h"
#include "driver.h"
#include "histogram.h"
#include "options.h"
#include "pacer.h"

enum lq_bench_slot_state {
    LQ_BENCH_SLOT_IDLE,
    LQ_BENCH_SLOT_ACQUIRING,
    LQ_BENCH_SLOT_RELEASING,
};

struct lq_bench_slot {
    struct lq_bench_conn *conn;
    struct lq_bench_slot
        *next; /* next in the connection's queue of requests in flight, or in its idle stack */
    /* Owner ID of the acquire: attempt number in the upper 32 bits, slot ID in the lower. */
    uint64_t owner;
    uint64_t token;
    uint64_t sent_ns; /* when the request in flight was sent or, in an open loop, due */
    uint32_t id;
    uint32_t key;
    enum lq_bench_slot_state state;
    uint8_t *text; /* the key, options->key_bytes long */
};

enum lq_bench_response {
    LQ_BENCH_RESPONSE_GRANTED,
    LQ_BENCH_RESPONSE_TIMEOUT, /* Loquet sent TIMEOUT, or Redis reported the key as already held */
    LQ_BENCH_RESPONSE_BUSY,
    LQ_BENCH_RESPONSE_RELEASED,
    LQ_BENCH_RESPONSE_NOT_HELD,
};

enum lq_bench_phase {
    LQ_BENCH_PHASE_HOLD,    /* keys are acquired and not released */
    LQ_BENCH_PHASE_WARMUP,  /* results are not recorded */
    LQ_BENCH_PHASE_MEASURE, /* results are recorded */
    LQ_BENCH_PHASE_DRAIN,   /* no new acquires are started */
};

/* Per-key state for measuring the time from a release to the next waiter's grant (a handover). */
struct lq_bench_key_state {
    uint64_t released_ns; /* when the last holder sent its release; reset to 0 by the next grant */
    uint64_t last_token;
};

struct lq_bench_load_counts {
    uint64_t pairs;
    uint64_t timeouts, busy, not_held;
    uint64_t unsent; /* acquires of an open loop that never found an idle slot */
    struct lq_bench_histogram acquire, release, hand_over;
};

struct lq_bench_load {
    const struct lq_bench_options *options;
    const struct lq_bench_driver *driver;
    void *driver_state;
    int epoll;
    struct lq_bench_conn *conns;
    struct lq_bench_slot *slots;
    uint32_t n_slots;
    uint8_t *texts;
    /* one per key; NULL if release-to-grant latency is not measured */
    struct lq_bench_key_state *keys;
    uint64_t random;
    enum lq_bench_phase phase;
    uint32_t live;   /* connections that have not failed */
    uint32_t active; /* slots with a request in flight, on live connections */
    uint64_t last_response_ns;
    struct lq_bench_pacer pacer;
    uint32_t next_conn; /* in an open loop, the connection for the next acquire */

    uint32_t next_held, held;
    double hold_seconds;
    struct lq_bench_load_counts counts; /* results of the measurement phase only */
    uint64_t hold_refused;
    uint64_t errors; /* counted over the whole run */
    struct lq_bench_cpu_usage usage;
    char error[200]; /* text of the first error */
};

/* Opens all connections. Returns 0, or -1 with the reason in load->error. Call lq_bench_load_done()
 * in both cases. */
int lq_bench_load_init(struct lq_bench_load *load, const struct lq_bench_options *options);
void lq_bench_load_done(struct lq_bench_load *load);

/* Acquires options->hold keys and returns once every request has a response. The results are in
 * load->held and load->errors. */
void lq_bench_load_hold(struct lq_bench_load *load);

/* Warms up, measures, and returns once the workload holds no locks and has no requests in flight.
 * The results are in load->counts, load->usage and load->errors. */
void lq_bench_load_measure(struct lq_bench_load *load);

/* Counts an error, and saves its text if it is the first. */
void lq_bench_load_error(struct lq_bench_load *load, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Writes an idle slot's first request to its connection's output. Defined in
 * load_request_loop.c. */
void lq_bench_load_start(struct lq_bench_load *load, struct lq_bench_slot *slot, uint64_t now_ns);

/* Pushes a slot without a request in flight onto its connection's idle stack. Defined in
 * load_request_loop.c. */
void lq_bench_load_park(struct lq_bench_slot *slot);

/* For drivers with state per slot. The first function sets load->driver_state to a zeroed array with
 * `size` bytes per slot, and returns 0, or -1 with the reason in load->error. The second frees it. */
int lq_bench_load_new_slot_states(struct lq_bench_load *load, size_t size);
void lq_bench_load_free_slot_states(struct lq_bench_load *load);

/* Handles the response to the slot's request in flight. Drivers call this function, which is
 * defined in load_request_loop.c. `token` is used only with LQ_BENCH_RESPONSE_GRANTED. */
void lq_bench_load_on_response(struct lq_bench_load *load, struct lq_bench_slot *slot,
                               enum lq_bench_response response, uint64_t token, uint64_t now_ns);

#endif
