/* The interface between the load generator and a wire protocol. A driver only encodes requests and
 * parses responses, so every server is measured with the same event loop, buffers and clock
 * readings. */
#ifndef LQ_BENCH_DRIVER_H
#define LQ_BENCH_DRIVER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_bench_conn;
struct lq_bench_load;
struct lq_bench_slot;

struct lq_bench_driver {
    const char *name;

    /* True if the server queues waiters, and on a release grants the lock to the next waiter. Each
     * such grant has a higher fencing token than the previous one. */
    bool hands_over;

    /* `init` is called once, before any connection is opened, and may make blocking calls to the
     * server. It returns 0, or -1 with the reason in load->error. It stores its allocations in
     * load->driver_state. The `done` hook frees them, and is called even if `init` failed. */
    int (*init)(struct lq_bench_load *load);
    void (*done)(struct lq_bench_load *load);

    /* Optional hooks for the setup and teardown of each connection. `attach` sends the requests that
     * open a session, and `await_attached` blocks until their responses arrive. The two are separate
     * so that the server can open many sessions with one disk write. Both return 0 or -1. */
    int (*attach)(struct lq_bench_conn *conn);
    int (*await_attached)(struct lq_bench_conn *conn);
    void (*detach)(struct lq_bench_conn *conn);

    /* These return the maximum size of a request and of a response, in bytes. */
    size_t (*request_bytes)(const struct lq_bench_load *load);
    size_t (*response_bytes)(const struct lq_bench_load *load);

    /* These encode the slot's request at `out` and return a pointer past its last byte. */
    uint8_t *(*put_acquire)(struct lq_bench_slot *slot, uint8_t *out);
    uint8_t *(*put_release)(struct lq_bench_slot *slot, uint8_t *out);

    /* Consumes every complete response in the connection's input and calls
     * lq_bench_load_on_response() for each. Returns 0, or -1 after calling lq_bench_conn_fail(). */
    int (*read_responses)(struct lq_bench_conn *conn, uint64_t now_ns);
};

extern const struct lq_bench_driver lq_bench_driver_loquet;
extern const struct lq_bench_driver lq_bench_driver_redis;
extern const struct lq_bench_driver lq_bench_driver_etcd;
extern const struct lq_bench_driver lq_bench_driver_floor;
extern const struct lq_bench_driver lq_bench_driver_zookeeper;
extern const struct lq_bench_driver lq_bench_driver_http;
extern const struct lq_bench_driver lq_bench_driver_etcd_http;
extern const struct lq_bench_driver lq_bench_driver_nats;

#endif
