/* `loquet bench` measures how many acquire/release pairs per second this machine achieves against a
 * server or cluster. Each connection is a client of the public library. It has its own thread and
 * its own key, so there is no lock contention. All clients connect before timing starts.
 *
 * The run ends when the time is up or a signal arrives. The pairs in progress are then completed,
 * and the result is printed. After a signal, those pairs get only a short time to complete. Time
 * during which the process was stopped (Ctrl-Z) is not counted. */
#include "lq_blocking_request.h"
#include "lq_cli_tls.h"
#include "lq_error_exit.h"
#include "lq_error_text.h"
#include "lq_kernel.h"
#include "lq_latency_histogram.h"
#include "lq_mem.h"
#include "lq_output.h"
#include "lq_server_addresses.h"
#include "lq_signals.h"
#include "lq_single_request.h"
#include "lq_time.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

/* Pause after a failure, to avoid reconnecting to a dead server in a tight loop. */
#define PAUSE_NS 10000000

/* Elapsed time is measured by reading the clock every TICK_MS. If two readings are more than
 * STALL_MS apart, the process was stopped or the machine was suspended, so only TICK_MS is counted.
 */
#define TICK_MS  100
#define STALL_MS 500

/* Timeout for requests in flight after a signal. A live server responds much sooner. */
#define END_US 1500000

struct bench;

struct worker {
    pthread_t thread;
    struct loquet_client *client;
    struct bench *bench;
    uint32_t lease_ms;
    char key[LOQUET_KEY_MAX + 1];
    struct lq_latency acquire, release; /* latencies of the completed pairs */
    uint64_t n_errors;
    bool is_denied;
    char error[400]; /* the most recent error */
};

struct bench {
    const struct lq_cli *cli;
    struct worker *workers;
    uint32_t n;         /* number of workers with a connected client */
    uint32_t n_working; /* number of worker threads still running */
    int ended_fd;       /* eventfd that counts finished workers */
    atomic_bool should_stop;
    uint64_t took_us;
    uint64_t ticked_us; /* when the clock was last sampled */
};

/* ---- Worker threads. */

static void record_error(struct worker *worker, const char *what, enum loquet_result result,
                         const struct loquet_why *why)
{
    const struct timespec pause = {.tv_nsec = PAUSE_NS};
    worker->n_errors++;
    if (result == LOQUET_DENIED) {
        worker->is_denied = true;
        atomic_store(&worker->bench->should_stop, true);
    }
    (void)snprintf(worker->error, sizeof worker->error, "%s: %s%s%s", what,
                   loquet_result_text(result), why->text[0] == '\0' ? "" : ": ", why->text);
    (void)nanosleep(&pause, NULL);
}

static void run_pair(struct worker *worker)
{
    struct loquet_lock_request request = {
        .size = sizeof request, .key = worker->key, .lease_ms = worker->lease_ms};
    struct loquet_ticket *ticket;
    struct loquet_why why = {0};
    uint64_t began_us = lq_time_now_us(), held_us;
    enum loquet_result result = loquet_lock(worker->client, &request, &ticket, &why);

    if (result != LOQUET_ACQUIRED) {
        record_error(worker, "acquire", result, &why);
        return;
    }
    held_us = lq_time_now_us();
    result = loquet_release(ticket, &why);
    if (result == LOQUET_RELEASED) {
        lq_latency_add(&worker->acquire, held_us - began_us);
        lq_latency_add(&worker->release, lq_time_now_us() - held_us);
    } else {
        record_error(worker, "release", result, &why);
    }
    loquet_ticket_free(ticket);
}

static void *work(void *context)
{
    struct worker *worker = context;
    int ended_fd = worker->bench->ended_fd;
    while (!atomic_load(&worker->bench->should_stop)) {
        run_pair(worker);
    }
    (void)!write(ended_fd, &(uint64_t){1}, sizeof(uint64_t));
    return NULL;
}

/* ---- Running the benchmark. */

/* Reports a failed connection. The public library describes a TLS rejection only in text, so this
 * function connects again through the internal API to find out the cause. */
static enum lq_exit report_unconnected(const struct bench *bench, const char *why)
{
    static struct lq_driver driver;
    struct lq_request_params params =
        lq_blocking_params(LQ_GOAL_PING, NULL, lq_time_now_ms() + END_US / 1000);
    struct lq_single_request_response response;
    enum lq_exit code = lq_blocking_open(bench->cli, &driver);
    bool is_sent = code == LQ_EXIT_OK && lq_single_request_send(&driver, &params, &response);
    bool is_denied = is_sent && lq_error_text_is_tls(&response.outcome);
    const char *advice = is_sent && !lq_error_text_is_success(response.outcome.result)
                             ? lq_error_exit_advice(&driver, &response.outcome)
                             : "Check the server's max_connections and connection_quota";

    lq_driver_done(&driver);
    if (code != LQ_EXIT_OK) {
        return code;
    }
    if (is_denied) {
        return lq_cli_tls_deny(bench->cli, "nothing was measured", response.why.text);
    }
    return lq_out_fail(bench->cli, "closed", LQ_EXIT_UNAVAILABLE,
                       "connection %" PRIu32 " failed: %s. %s", bench->n + 1, why, advice);
}

/* Opens and connects all clients. */
static enum lq_exit open_all(struct bench *bench)
{
    const struct lq_cli *cli = bench->cli;
    static struct lq_endpoints endpoints;
    struct loquet_options options = lq_cli_tls_options(cli);
    struct lq_client_tls *tls;
    struct loquet_why why = {0};
    if (!lq_endpoints_parse(&endpoints, cli->endpoints.text, LQ_ENDPOINTS_PORT, why.text,
                            sizeof why.text)) {
        return lq_server_addresses_fail(cli, LOQUET_INVALID, why.text);
    }
    if (!lq_cli_tls_open(cli, &tls)) {
        return LQ_EXIT_USAGE;
    }
    lq_client_tls_close(tls); /* loaded only to validate the files; each client loads them itself */
    for (; bench->n < cli->connections; bench->n++) {
        struct worker *worker = &bench->workers[bench->n];
        enum loquet_result result;
        worker->client = loquet_open_with(&options, &why);
        if (worker->client == NULL) {
            return lq_server_addresses_fail(cli, LOQUET_CLOSED, why.text);
        }
        result = loquet_ping(worker->client, &(uint64_t){0}, &why);
        if (result != LOQUET_ALIVE) {
            loquet_close(worker->client);
            return report_unconnected(bench, why.text);
        }
        worker->bench = bench;
        worker->lease_ms = cli->lease_ms;
        (void)snprintf(worker->key, sizeof worker->key, "%s-%ld-%" PRIu32, cli->key_prefix,
                       (long)getpid(), bench->n);
    }
    return LQ_EXIT_OK;
}

/* Adds the time since the last clock reading to `bench->took_us`. If the process was stopped in
 * between, adds only TICK_MS. */
static void count_time(struct bench *bench)
{
    uint64_t now_us = lq_time_now_us(), passed_us = now_us - bench->ticked_us;
    bench->took_us += passed_us <= STALL_MS * 1000 ? passed_us : TICK_MS * 1000;
    bench->ticked_us = now_us;
}

/* Waits for a signal, the exit of a worker, or the next tick. Returns the signal number, or 0. */
static int wait_tick(struct bench *bench, const struct lq_signals *signals, uint64_t limit_us)
{
    uint64_t left_us = bench->took_us < limit_us ? limit_us - bench->took_us : LQ_NEVER;
    struct pollfd pollfds[2] = {{.fd = signals->fd, .events = POLLIN},
                                {.fd = bench->ended_fd, .events = POLLIN}};
    uint64_t n_ended;
    (void)poll(pollfds, 2, (int)lq_earlier(left_us / 1000 + 1, TICK_MS));
    count_time(bench);
    if (read(bench->ended_fd, &n_ended, sizeof n_ended) == sizeof n_ended) {
        bench->n_working -= (uint32_t)n_ended;
    }
    return lq_signals_read(signals);
}

/* Lets the workers run until the time is up or a signal arrives, then waits for them to finish.
 * Returns the signal number, or 0. After a signal, workers whose server does not respond may still
 * be running. */
static int supervise_workers(struct bench *bench, const struct lq_signals *signals)
{
    uint64_t limit_us = (uint64_t)bench->cli->seconds * 1000000, end_us = LQ_NEVER;
    int signal = 0;
    bench->ticked_us = lq_time_now_us();
    while (bench->n_working > 0 && bench->ticked_us < end_us) {
        int number = wait_tick(bench, signals, limit_us);
        if (signal == 0 && number != 0) {
            signal = number;
            end_us = bench->ticked_us + END_US;
        }
        if (signal != 0 || bench->took_us >= limit_us) {
            atomic_store(&bench->should_stop, true);
        }
    }
    return signal;
}

/* Starts the worker threads. If one cannot be created, tells those already started to stop. */
static void start_all(struct bench *bench)
{
    for (struct worker *worker = bench->workers; bench->n_working < bench->n; worker++) {
        if (pthread_create(&worker->thread, NULL, work, worker) != 0) {
            atomic_store(&bench->should_stop, true);
            return;
        }
        bench->n_working++;
    }
}

/* Runs the workers to completion. On failure, some workers may still be running. */
static enum lq_exit run_all(struct bench *bench)
{
    const struct lq_cli *cli = bench->cli;
    struct lq_signals signals;
    uint32_t n;
    int signal;
    if (!lq_signals_init(&signals)) {
        return lq_out_fail(cli, "system", LQ_EXIT_SYSTEM, "%s",
                           lq_kernel_explain(LQ_KERNEL_SIGNALFD, errno));
    }
    start_all(bench);
    n = bench->n_working;
    signal = supervise_workers(bench, &signals);
    if (bench->n_working > 0) {
        return lq_out_fail(cli, "interrupted", LQ_EXIT_SIGNAL + (enum lq_exit)signal,
                           "interrupted by signal %s; %" PRIu32 " of %" PRIu32
                           " connections were still waiting for a response",
                           lq_signals_name(signal), bench->n_working, n);
    }
    for (uint32_t i = 0; i < n; i++) {
        (void)pthread_join(bench->workers[i].thread, NULL);
    }
    return n == bench->n ? LQ_EXIT_OK
                         : lq_out_fail(cli, "system", LQ_EXIT_SYSTEM, "cannot create more threads");
}

/* ---- Printing the results. */

static void set_latency(json_t *object, const char *name, const struct lq_latency *latency)
{
    json_t *value = json_object();
    lq_json_set_number(value, "p50_us", lq_latency_percentile(latency, 50));
    lq_json_set_number(value, "p99_us", lq_latency_percentile(latency, 99));
    lq_json_set(object, name, value);
}

static enum lq_exit print_json(const struct bench *bench, const struct worker *sum)
{
    json_t *object = lq_out_object(bench->cli, "ok");
    lq_json_set_number(object, "connections", bench->n);
    lq_json_set_number(object, "took_us", bench->took_us);
    lq_json_set_number(object, "pairs", sum->acquire.n);
    lq_json_set_number(object, "pairs_per_s", sum->acquire.n * 1000000 / (bench->took_us + 1));
    set_latency(object, "acquire", &sum->acquire);
    set_latency(object, "release", &sum->release);
    lq_json_set_number(object, "errors", sum->n_errors);
    if (sum->n_errors > 0) {
        lq_json_set_text(object, "message", sum->error);
    }
    return lq_out_end_json(object);
}

static void print_latency(const char *name, const struct lq_latency *latency)
{
    (void)printf("%s  p50 %.3f ms  p99 %.3f ms\n", name,
                 (double)lq_latency_percentile(latency, 50) / 1000,
                 (double)lq_latency_percentile(latency, 99) / 1000);
}

static enum lq_exit print_text(const struct bench *bench, const struct worker *sum)
{
    (void)printf("%" PRIu64 " pairs in %.1f s over %" PRIu32 " connection%s: %" PRIu64 " pairs/s\n",
                 sum->acquire.n, (double)bench->took_us / 1e6, bench->n, bench->n == 1 ? "" : "s",
                 sum->acquire.n * 1000000 / (bench->took_us + 1));
    print_latency("acquire", &sum->acquire);
    print_latency("release", &sum->release);
    lq_out_line("%" PRIu64 " errors%s%s", sum->n_errors,
                sum->n_errors == 0 ? "" : ", the last one: ", sum->error);
    return lq_out_end();
}

static enum lq_exit report_results(const struct bench *bench)
{
    static struct worker sum;
    for (uint32_t i = 0; i < bench->n; i++) {
        const struct worker *worker = &bench->workers[i];
        lq_latency_merge(&sum.acquire, &worker->acquire);
        lq_latency_merge(&sum.release, &worker->release);
        sum.n_errors += worker->n_errors;
        sum.is_denied = sum.is_denied || worker->is_denied;
        if (worker->n_errors > 0) {
            memcpy(sum.error, worker->error, sizeof sum.error);
        }
    }
    if (sum.acquire.n == 0 && sum.is_denied) {
        return lq_cli_tls_deny(bench->cli, "no acquire/release pair completed (see --key-prefix)",
                               sum.error);
    }
    if (sum.acquire.n == 0 && sum.n_errors > 0) {
        return lq_out_fail(bench->cli, "failed", LQ_EXIT_UNAVAILABLE,
                           "no acquire/release pair completed. Last error of %" PRIu64 ": %s",
                           sum.n_errors, sum.error);
    }
    return bench->cli->json ? print_json(bench, &sum) : print_text(bench, &sum);
}

enum lq_exit lq_cmd_bench(const struct lq_cli *cli)
{
    struct bench bench = {.cli = cli, .ended_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)};
    enum lq_exit code;

    if (bench.ended_fd < 0) {
        return lq_out_fail(cli, "system", LQ_EXIT_SYSTEM, "%s",
                           lq_kernel_explain(LQ_KERNEL_EVENTFD, errno));
    }
    bench.workers = lq_calloc(cli->connections, sizeof *bench.workers);
    code = open_all(&bench);
    if (code == LQ_EXIT_OK) {
        code = run_all(&bench);
    }
    if (bench.n_working > 0) {
        return code; /* running workers still use this memory, so do not free it */
    }
    if (code == LQ_EXIT_OK) {
        code = report_results(&bench);
    }
    for (uint32_t i = 0; i < bench.n; i++) {
        loquet_close(bench.workers[i].client);
    }
    (void)close(bench.ended_fd);
    lq_free(bench.workers);
    return code;
}
