#include "lq_blocking_request.h"

#include "lq_check.h"
#include "lq_cli_tls.h"
#include "lq_client_name.h"
#include "lq_host_cache.h"
#include "lq_kernel.h"
#include "lq_limits.h"
#include "lq_output.h"
#include "lq_server_addresses.h"
#include "lq_time.h"

#include <unistd.h>

/* Bounds the delay that a server which responds, but is not ready, adds to a command. */
#define PROBE_MS 500

static bool has_pending_name(const struct lq_endpoints *endpoints)
{
    for (size_t i = 0; i < endpoints->n_addresses; i++) {
        if (endpoints->addresses[i].len == 0 && !endpoints->addresses[i].is_missing) {
            return true;
        }
    }
    return false;
}

void lq_blocking_await_names(struct lq_driver *driver, int signal_fd)
{
    struct pollfd signals = {.fd = signal_fd, .events = POLLIN};
    uint64_t by_ms = lq_time_now_ms() + LQ_RESOLVE_MS;
    struct lq_operation_outcome outcome;

    while (has_pending_name(&driver->cluster.endpoints) && lq_time_now_ms() < by_ms &&
           poll(&signals, 1, 0) == 0) {
        struct lq_request_params ping =
            lq_blocking_params(LQ_GOAL_PING, NULL, lq_time_now_ms() + PROBE_MS);
        if (!lq_blocking_run(driver, &ping, &outcome) || !lq_server_set_is_unreached(&outcome)) {
            return;
        }
    }
}

enum lq_exit lq_blocking_init(const struct lq_cli *cli, struct lq_driver *driver)
{
    struct loquet_why why;
    enum loquet_result result;
    char name[LQ_NAME_MAX + 1];
    struct lq_client_tls *tls;
    const char *problem = lq_kernel_check();

    lq_driver_init(driver);
    if (problem != NULL) {
        return lq_out_fail(cli, "system", LQ_EXIT_SYSTEM, "%s", problem);
    }
    /* An endless wait would hide a mistyped name on a host without DNS. */
    driver->retries_lookups =
        (cli->command->options & LQ_CLI_WAIT) != 0 && cli->wait_ms > 0 && !cli->is_wait_endless;
    result = lq_driver_set_endpoints(driver, cli->endpoints.text, &why);
    if (result != LOQUET_ALIVE) {
        return lq_server_addresses_fail(cli, result, why.text);
    }
    if (!lq_cli_tls_open(cli, &tls)) {
        return LQ_EXIT_USAGE;
    }
    lq_server_set_use_tls(&driver->cluster, tls);
    if ((cli->command->options & LQ_CLI_NAME) != 0) {
        lq_client_name_get(cli, name, sizeof name);
        lq_core_set_name(driver->cluster.core, name);
    }
    return LQ_EXIT_OK;
}

enum lq_exit lq_blocking_open(const struct lq_cli *cli, struct lq_driver *driver)
{
    enum lq_exit code = lq_blocking_init(cli, driver);

    if (code == LQ_EXIT_OK) {
        lq_blocking_await_names(driver, -1);
    }
    return code;
}

void lq_blocking_open_beside(struct lq_driver *other, const struct lq_driver *driver,
                             const struct lq_endpoints *endpoints)
{
    struct lq_endpoints resolved = *endpoints;

    for (size_t i = 0; i < resolved.n; i++) {
        resolved.items[i].is_name = false;
    }
    lq_driver_init(other);
    lq_driver_resolved(other, &resolved);
    lq_server_set_use_tls(&other->cluster, driver->cluster.tls);
}

void lq_blocking_close_beside(struct lq_driver *other)
{
    lq_driver_drop(other);
    other->cluster.tls = NULL; /* the first client owns the TLS settings */
    lq_driver_done(other);
}

void lq_blocking_await(struct lq_driver *driver, int signal_fd, int alarm_fd)
{
    struct pollfd own[2] = {{.fd = signal_fd, .events = POLLIN},
                            {.fd = alarm_fd, .events = POLLIN}};
    lq_alarm_set(alarm_fd, lq_driver_due_ms(driver));
    lq_driver_poll(driver, own, 2);
}

struct lq_request_params lq_blocking_params(enum lq_goal goal, const struct lq_held_lock *held,
                                            uint64_t by_ms)
{
    struct lq_request_params params = {.goal = goal, .deadline_ms = by_ms};

    if (held != NULL) {
        params.key = held->key;
        params.key_len = held->key_len;
        params.token = held->token;
        params.lease_ms = held->lease_ms;
    }
    return params;
}

static void submit(struct lq_driver *driver, struct lq_request_params *params)
{
    struct loquet_why unused;
    LQ_CHECK(lq_driver_submit(driver, params, &unused) != NULL); /* the arguments were validated */
}

static void take(struct lq_driver *driver, int alarm_fd, struct lq_operation_outcome *ret_outcome)
{
    while (lq_driver_step(driver), !lq_driver_take(driver, ret_outcome)) {
        lq_blocking_await(driver, -1, alarm_fd);
    }
}

bool lq_blocking_run(struct lq_driver *driver, struct lq_request_params *params,
                     struct lq_operation_outcome *ret_outcome)
{
    int alarm_fd = lq_alarm_open();

    if (alarm_fd < 0) {
        return false;
    }
    submit(driver, params);
    take(driver, alarm_fd, ret_outcome);
    (void)close(alarm_fd);
    return true;
}

struct lq_operation_outcome lq_blocking_release(struct lq_driver *driver,
                                                const struct lq_held_lock *held, uint64_t limit_ms)
{
    struct lq_request_params params =
        lq_blocking_params(LQ_GOAL_RELEASE, held, lq_time_now_ms() + limit_ms);
    struct lq_operation_outcome outcome = {.result = LOQUET_INDETERMINATE, .address = SIZE_MAX};

    params.reconnect_until_ms = params.deadline_ms;
    (void)lq_blocking_run(driver, &params, &outcome);
    return outcome;
}

void lq_blocking_give_up(struct lq_driver *driver, const struct lq_held_locks *locks,
                         uint32_t hold_ms, enum loquet_result ret_results[LOQUET_KEYS_MAX])
{
    uint64_t by_ms = lq_time_now_ms() + LQ_CLEANUP_RELEASE_MS;
    int alarm_fd = lq_alarm_open();

    for (size_t i = 0; i < locks->n; i++) {
        ret_results[i] = LOQUET_INDETERMINATE;
    }
    if (alarm_fd < 0) {
        return;
    }
    for (size_t i = 0; i < locks->n; i++) {
        struct lq_request_params params = lq_blocking_params(
            hold_ms > 0 ? LQ_GOAL_RENEW : LQ_GOAL_RELEASE, &locks->items[i], by_ms);
        params.lease_ms = hold_ms > 0 ? hold_ms : params.lease_ms;
        params.reconnect_until_ms = hold_ms > 0 ? 0 : by_ms;
        params.user = &ret_results[i];
        submit(driver, &params);
    }
    for (size_t i = 0; i < locks->n; i++) {
        struct lq_operation_outcome outcome;
        take(driver, alarm_fd, &outcome);
        *(enum loquet_result *)outcome.user = outcome.result;
    }
    (void)close(alarm_fd);
}

void lq_blocking_release_all(struct lq_driver *driver, const struct lq_held_locks *locks)
{
    enum loquet_result unused[LOQUET_KEYS_MAX];
    lq_blocking_give_up(driver, locks, 0, unused);
}
