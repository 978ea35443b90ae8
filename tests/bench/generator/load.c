/* Sets up the load generator's connections and runs its event loop. */
#include "load.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#include "keys.h"
#include "net.h"

/* If the server is silent for this long beyond the --wait time, a request is considered lost. */
#define RESPONSE_TIMEOUT_S 10

/* After the measurement, an open loop has this long to send the acquires that are overdue. */
#define CATCH_UP_S 1

/* Number of connections that are opened before their sessions are awaited. */
#define CONNECT_BATCH 256

void lq_bench_load_error(struct lq_bench_load *load, const char *format, ...)
{
    if (load->errors++ == 0) {
        va_list ap;
        va_start(ap, format);
        (void)vsnprintf(load->error, sizeof load->error, format, ap);
        va_end(ap);
    }
}

/* ---- The event loop. */

static void drop_connection(struct lq_bench_load *load, struct lq_bench_conn *conn)
{
    lq_bench_load_error(load, "connection %u: %s", (unsigned)(conn - load->conns), conn->error);
    load->active -= conn->active;
    conn->active = 0;
    load->live--;
}

static void serve(struct lq_bench_load *load, struct lq_bench_conn *conn, uint32_t events)
{
    int rv = 0;
    if (events & ~(uint32_t)EPOLLOUT) {
        rv = lq_bench_conn_receive(conn);
        if (rv == 0) {
            load->last_response_ns = lq_bench_net_now_ns();
            rv = load->driver->read_responses(conn, load->last_response_ns);
        }
    }
    if (rv == 0)
        rv = lq_bench_conn_flush(conn);
    if (rv != 0)
        drop_connection(load, conn);
}

/* Returns whether an open loop could start an acquire now. It stops at the first error. */
static bool can_start(const struct lq_bench_load *load)
{
    return load->pacer.rate > 0 && load->errors == 0 && load->active < load->n_slots;
}

/* Starts the acquires of an open loop that are due, as far as slots are idle. */
static void start_due(struct lq_bench_load *load, uint64_t now_ns)
{
    uint32_t n_conns = load->options->connections, first = load->next_conn;
    uint64_t n_visited = 0;
    for (; can_start(load) && lq_bench_pacer_due_ns(&load->pacer) <= now_ns; n_visited++) {
        struct lq_bench_conn *conn = &load->conns[load->next_conn];
        struct lq_bench_slot *slot = conn->idle;
        load->next_conn = (load->next_conn + 1) % n_conns;
        if (slot == NULL)
            continue;
        conn->idle = slot->next;
        lq_bench_load_start(load, slot, lq_bench_pacer_due_ns(&load->pacer));
        load->pacer.sent++;
    }
    for (uint32_t i = 0; i < n_visited && i < n_conns; i++) {
        struct lq_bench_conn *conn = &load->conns[(first + i) % n_conns];
        if (lq_bench_conn_flush(conn) != 0)
            drop_connection(load, conn);
    }
}

/* Waits for events until `until_ns`. Only an open loop needs the precision of epoll_pwait2(), which
 * requires Linux 5.11. */
static int wait_for_events(struct lq_bench_load *load, struct epoll_event events[256],
                           uint64_t until_ns)
{
    uint64_t now_ns = lq_bench_net_now_ns(), left_ns = until_ns > now_ns ? until_ns - now_ns : 0;
    struct timespec left = {(time_t)(left_ns / 1000000000U), (long)(left_ns % 1000000000U)};
    if (load->pacer.rate > 0)
        return epoll_pwait2(load->epoll, events, 256, &left, NULL);
    return epoll_wait(load->epoll, events, 256, (int)((left_ns + 999999U) / 1000000U));
}

/* Runs one event loop iteration, waiting until `until_ns` at most. Returns the current time. */
static uint64_t iterate(struct lq_bench_load *load, uint64_t until_ns)
{
    struct epoll_event events[256];
    int n;
    if (can_start(load) && lq_bench_pacer_due_ns(&load->pacer) < until_ns)
        until_ns = lq_bench_pacer_due_ns(&load->pacer);
    n = wait_for_events(load, events, until_ns);
    if (n < 0 && errno != EINTR)
        lq_bench_load_error(load, "epoll: %s", strerror(errno));
    for (int i = 0; i < n; i++)
        serve(load, events[i].data.ptr, events[i].events);
    if (can_start(load))
        start_due(load, lq_bench_net_now_ns());
    return lq_bench_net_now_ns();
}

static void start_all(struct lq_bench_load *load)
{
    uint32_t depth = load->options->depth;
    load->last_response_ns = lq_bench_net_now_ns();
    for (uint32_t i = 0; i < load->n_slots; i++) {
        struct lq_bench_conn *conn = load->slots[i].conn;
        if (conn->fd < 0)
            continue;
        if (load->phase != LQ_BENCH_PHASE_HOLD || load->next_held < load->options->hold)
            lq_bench_load_start(load, &load->slots[i], load->last_response_ns);
        if (i % depth == depth - 1 && lq_bench_conn_flush(conn) != 0)
            drop_connection(load, conn);
    }
}

/* Runs one event loop iteration. Returns false if the server has been silent for too long. */
static bool iterate_with_timeout(struct lq_bench_load *load)
{
    uint64_t timeout_ns = (RESPONSE_TIMEOUT_S + (uint64_t)load->options->wait_s) * 1000000000U;
    return iterate(load, load->last_response_ns + timeout_ns) < load->last_response_ns + timeout_ns;
}

/* Runs the event loop until no request is in flight or the server has been silent for too long. */
static void finish(struct lq_bench_load *load)
{
    while (load->active > 0) {
        if (!iterate_with_timeout(load) && load->active > 0) {
            lq_bench_load_error(load, "%u requests still pending after %u s without a response",
                                load->active, RESPONSE_TIMEOUT_S + load->options->wait_s);
            return;
        }
    }
}

static void set_kind(struct lq_bench_load *load, enum lq_bench_key_kind kind)
{
    for (uint32_t i = 0; i < load->n_slots; i++)
        lq_bench_key_write(load->slots[i].text, load->options->key_bytes, kind, 0);
}

void lq_bench_load_hold(struct lq_bench_load *load)
{
    uint64_t begin_ns = lq_bench_net_now_ns();
    load->phase = LQ_BENCH_PHASE_HOLD;
    set_kind(load, LQ_BENCH_KEY_HELD);
    start_all(load);
    finish(load);
    load->hold_seconds = (double)(lq_bench_net_now_ns() - begin_ns) / 1e9;
}

static uint64_t iterate_for(struct lq_bench_load *load, uint64_t now_ns, double seconds)
{
    uint64_t end_ns = now_ns + (uint64_t)(seconds * 1e9);
    while (now_ns < end_ns && load->live > 0)
        now_ns = iterate(load, end_ns);
    return now_ns;
}

/* Returns whether the measurement has enough results to report. A short measurement may have none
 * if the disk stalls. There are two conditions:
 * - There is at least one result per concurrent request loop (slot).
 * - If any acquire/release pair completed, there is at least one acquire latency sample. A
 *   completed pair may have no sample, because its acquire may predate the measurement. */
static bool has_results(const struct lq_bench_load *load)
{
    const struct lq_bench_load_counts *counts = &load->counts;
    uint64_t n_refused = counts->timeouts + counts->busy + counts->not_held;
    return counts->pairs + n_refused >= load->n_slots &&
           (counts->pairs == 0 || counts->acquire.count > 0);
}

static void start_open_loop(struct lq_bench_load *load)
{
    const struct lq_bench_options *o = load->options;
    /* By default, timers may fire 50 µs late, which would count as latency. */
    (void)prctl(PR_SET_TIMERSLACK, 1000UL);
    for (uint32_t i = 0; i < load->n_slots; i++)
        lq_bench_load_park(&load->slots[i]);
    load->last_response_ns = lq_bench_net_now_ns();
    lq_bench_pacer_start(&load->pacer, o->rate, load->last_response_ns, o->warmup_s, o->duration_s);
}

/* Sends the overdue acquires of an open loop for a limited time, and abandons the rest. */
static void stop_open_loop(struct lq_bench_load *load)
{
    struct lq_bench_pacer *pacer = &load->pacer;
    uint64_t now_ns = lq_bench_net_now_ns(), end_ns = now_ns + (uint64_t)CATCH_UP_S * 1000000000U;
    while (pacer->sent < pacer->total && now_ns < end_ns && load->errors == 0)
        now_ns = iterate(load, end_ns);
    load->counts.unsent = pacer->total - pacer->sent;
    pacer->total = pacer->sent;
}

void lq_bench_load_measure(struct lq_bench_load *load)
{
    const struct lq_bench_options *o = load->options;
    struct lq_bench_cpu_sample begin;
    uint64_t now_ns;
    load->phase = LQ_BENCH_PHASE_WARMUP;
    set_kind(load, LQ_BENCH_KEY_LOAD);
    if (o->rate > 0)
        start_open_loop(load);
    else
        start_all(load);
    now_ns = iterate_for(load, lq_bench_net_now_ns(), o->warmup_s);
    begin = lq_bench_cpu_now(&o->servers);
    load->phase = LQ_BENCH_PHASE_MEASURE;
    (void)iterate_for(load, now_ns, o->duration_s);
    while (o->rate == 0 && load->live > 0 && !has_results(load) && iterate_with_timeout(load)) {
    }
    load->usage = lq_bench_cpu_between(begin, lq_bench_cpu_now(&o->servers));
    load->phase = LQ_BENCH_PHASE_DRAIN;
    stop_open_loop(load);
    finish(load);
}

/* ---- Setup and teardown. */

static int fail(struct lq_bench_load *load, const char *why)
{
    (void)snprintf(load->error, sizeof load->error, "%s", why);
    return -1;
}

static int allocate(struct lq_bench_load *load)
{
    const struct lq_bench_options *o = load->options;
    load->n_slots = o->connections * o->depth;
    load->conns = calloc(o->connections, sizeof *load->conns);
    load->slots = calloc(load->n_slots, sizeof *load->slots);
    load->texts = calloc(load->n_slots, o->key_bytes);
    if (o->keys == LQ_BENCH_SHARED && load->driver->hands_over) {
        load->keys = calloc(o->key_set, sizeof *load->keys);
        if (load->keys == NULL)
            return fail(load, "out of memory");
    }
    if (load->conns == NULL || load->slots == NULL || load->texts == NULL)
        return fail(load, "out of memory");
    for (uint32_t i = 0; i < o->connections; i++) {
        load->conns[i].fd = -1;
        load->conns[i].load = load;
    }
    for (uint32_t i = 0; i < load->n_slots; i++) {
        struct lq_bench_slot *slot = &load->slots[i];
        slot->id = i;
        slot->owner = i;
        slot->conn = &load->conns[i / o->depth];
        slot->text = load->texts + (size_t)i * o->key_bytes;
    }
    return 0;
}

/* Returns an input buffer size that fits the responses to all of a connection's requests in flight,
 * up to a limit. Any excess is read in the next event loop iteration. */
static size_t input_bytes(const struct lq_bench_load *load)
{
    size_t one = load->driver->response_bytes(load), all = one * load->options->depth;
    if (all < 4096)
        return 4096;
    return all < 65536 ? all : 65536;
}

static int connect_one(struct lq_bench_load *load, uint32_t i)
{
    const struct lq_bench_options *o = load->options;
    const struct lq_bench_driver *driver = load->driver;
    struct lq_bench_conn *conn = &load->conns[i];
    char target[LQ_BENCH_ADDRESS_SIZE], source[LQ_BENCH_ADDRESS_SIZE];
    if (lq_bench_net_nth(o->target, i, target, sizeof target) != 0)
        return fail(load, "an address in --target is too long");
    if (o->source != NULL && lq_bench_net_nth(o->source, i, source, sizeof source) != 0)
        return fail(load, "an address in --source is too long");
    if (lq_bench_conn_open(conn, target, o->source != NULL ? source : NULL, input_bytes(load),
                           driver->request_bytes(load) * o->depth) != 0 ||
        (driver->attach != NULL && driver->attach(conn) != 0))
        return fail(load, conn->error);
    return 0;
}

static int connect_all(struct lq_bench_load *load)
{
    const struct lq_bench_driver *driver = load->driver;
    uint32_t n_conns = load->options->connections;
    for (uint32_t n_open = 1; n_open <= n_conns; n_open++) {
        if (connect_one(load, n_open - 1) != 0)
            return -1;
        if (n_open % CONNECT_BATCH != 0 && n_open < n_conns)
            continue;
        for (; load->live < n_open; load->live++) {
            struct lq_bench_conn *conn = &load->conns[load->live];
            if (driver->await_attached != NULL && driver->await_attached(conn) != 0)
                return fail(load, conn->error);
        }
    }
    return 0;
}

int lq_bench_load_init(struct lq_bench_load *load, const struct lq_bench_options *options)
{
    static const struct lq_bench_driver *const drivers[] = {
        [LQ_BENCH_LOQUET] = &lq_bench_driver_loquet,
        [LQ_BENCH_REDIS] = &lq_bench_driver_redis,
        [LQ_BENCH_ETCD] = &lq_bench_driver_etcd,
        [LQ_BENCH_FLOOR] = &lq_bench_driver_floor,
        [LQ_BENCH_ZOOKEEPER] = &lq_bench_driver_zookeeper,
        [LQ_BENCH_HTTP] = &lq_bench_driver_http,
        [LQ_BENCH_ETCD_HTTP] = &lq_bench_driver_etcd_http,
        [LQ_BENCH_NATS] = &lq_bench_driver_nats,
    };
    memset(load, 0, sizeof *load);
    load->options = options;
    load->driver = drivers[options->protocol];
    load->random = options->seed;
    load->epoll = epoll_create1(EPOLL_CLOEXEC);
    if (load->epoll < 0)
        return fail(load, strerror(errno));
    if (allocate(load) != 0 || load->driver->init(load) != 0)
        return -1;
    return connect_all(load);
}

int lq_bench_load_new_slot_states(struct lq_bench_load *load, size_t size)
{
    load->driver_state = calloc(load->n_slots, size);
    if (load->driver_state == NULL) {
        (void)snprintf(load->error, sizeof load->error, "out of memory");
        return -1;
    }
    return 0;
}

void lq_bench_load_free_slot_states(struct lq_bench_load *load)
{
    free(load->driver_state);
    load->driver_state = NULL;
}

void lq_bench_load_done(struct lq_bench_load *load)
{
    const struct lq_bench_driver *driver = load->driver;
    for (uint32_t i = 0; load->conns != NULL && i < load->options->connections; i++) {
        if (driver->detach != NULL)
            driver->detach(&load->conns[i]);
        lq_bench_conn_close(&load->conns[i]);
    }
    driver->done(load);
    if (load->epoll >= 0)
        close(load->epoll);
    free(load->conns);
    free(load->slots);
    free(load->texts);
    free(load->keys);
}
