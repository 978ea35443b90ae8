#include "lq_blocking_request.h"

#include "lq_check.h"
#include "lq_cli_tls.h"
#include "lq_client_name.h"
#include "lq_error_exit.h"
#include "lq_limits.h"
#include "lq_output.h"
#include "lq_server_addresses.h"
#include "lq_time.h"

#include <string.h>
#include <unistd.h>

enum lq_exit lq_blocking_set_endpoints(const struct lq_cli *cli, struct lq_driver *driver)
{
    struct loquet_why why;
    enum loquet_result result =
        lq_driver_set_endpoints(driver, lq_server_addresses_endpoints(cli), &why);
    char name[LQ_NAME_MAX + 1];
    struct lq_client_tls *tls;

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

/* ---- Acquiring a lock. */

/* Tells an interactive user, once, that connecting has failed and is being retried. */
static void note_connect_failure(const struct lq_cli *cli, const struct lq_driver *driver,
                                 const struct lq_operation *request, bool *noted)
{
    struct lq_operation_outcome trouble = {.result = LOQUET_CLOSED};
    struct loquet_why why;

    if (*noted || cli->wait_ms == 0) {
        return;
    }
    lq_core_last_error(request, &trouble);
    if (trouble.why == LQ_WHY_DIAL) {
        lq_server_set_explain(&driver->cluster, &trouble, &why);
        lq_out_note(cli, "loquet: %s; retrying until the wait times out", why.text);
        *noted = true;
    }
}

static void await_events(struct lq_driver *driver, int signal_fd, int alarm_fd)
{
    struct pollfd own[2] = {{.fd = signal_fd, .events = POLLIN},
                            {.fd = alarm_fd, .events = POLLIN}};
    lq_alarm_set(alarm_fd, lq_driver_due_ms(driver));
    lq_driver_poll(driver, own, 2);
}

/* The state of an acquire across all of its attempts, and the signals that can interrupt it. */
struct acquisition {
    const struct lq_cli *cli;
    struct lq_driver *driver;
    const struct lq_signals *signals;
    int alarm_fd;
    int signal;              /* the first signal received, or 0 */
    uint64_t end_ms;         /* exit deadline; LQ_NEVER until a signal arrives */
    bool noted;              /* note_connect_failure has printed its note */
    struct lq_holder holder; /* the current holder, if the lock was not granted */
};

/* Cancels the acquire on the first signal, and ignores later signals. The lock may have been
 * granted just before the cancel. In that case it must be released before the program exits, so a
 * later signal must not end the program. That release times out quickly if no server responds. */
static void handle_signals(struct acquisition *acquisition, struct lq_operation *request)
{
    int number;

    while ((number = lq_signals_read(acquisition->signals)) != 0) {
        uint64_t now_ms = lq_time_now_ms();
        if (acquisition->signal != 0) {
            continue;
        }
        acquisition->signal = number;
        acquisition->end_ms = now_ms + LQ_CLOSE_MS;
        if (request != NULL) {
            lq_core_cancel_by(acquisition->driver->cluster.core, request, now_ms,
                              now_ms + LQ_RESPONSE_MARGIN_MS);
        }
    }
}

/* Runs one acquire attempt and returns its outcome. */
static struct lq_operation_outcome attempt(struct acquisition *acquisition,
                                           struct lq_request_params *params)
{
    struct lq_driver *driver = acquisition->driver;
    struct lq_operation_outcome outcome;
    struct loquet_why unused;
    struct lq_operation *request = lq_driver_submit(driver, params, &unused);

    LQ_CHECK(request != NULL); /* the arguments were validated */
    while (lq_driver_step(driver), !lq_driver_take(driver, &outcome)) {
        handle_signals(acquisition, request);
        note_connect_failure(acquisition->cli, driver, request, &acquisition->noted);
        await_events(driver, acquisition->signals->fd, acquisition->alarm_fd);
    }
    handle_signals(acquisition, NULL);
    return outcome;
}

/* Waits until any grant that arrived too late has been released. */
static void release_late_grants(struct acquisition *acquisition)
{
    struct lq_driver *driver = acquisition->driver;
    uint64_t by_ms = lq_earlier(lq_time_now_ms() + LQ_CLEANUP_RELEASE_MS, acquisition->end_ms);
    struct pollfd alarm = {.fd = acquisition->alarm_fd, .events = POLLIN};

    while (lq_driver_step(driver),
           !lq_core_is_idle(driver->cluster.core) && lq_time_now_ms() < by_ms) {
        lq_alarm_set(acquisition->alarm_fd, lq_earlier(by_ms, lq_driver_due_ms(driver)));
        lq_driver_poll(driver, &alarm, 1);
    }
}

/* ---- Requests other than acquires. */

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

bool lq_blocking_run(struct lq_driver *driver, struct lq_request_params *params,
                     struct lq_operation_outcome *ret_outcome)
{
    int alarm_fd = lq_alarm_open();
    struct loquet_why unused;

    if (alarm_fd < 0) {
        return false;
    }
    LQ_CHECK(lq_driver_submit(driver, params, &unused) != NULL); /* the arguments were validated */
    while (lq_driver_step(driver), !lq_driver_take(driver, ret_outcome)) {
        await_events(driver, -1, alarm_fd);
    }
    (void)close(alarm_fd);
    return true;
}

struct lq_operation_outcome lq_blocking_release(struct lq_driver *driver,
                                                const struct lq_held_lock *held, uint64_t limit_ms)
{
    struct lq_request_params params =
        lq_blocking_params(LQ_GOAL_RELEASE, held, lq_time_now_ms() + limit_ms);
    struct lq_operation_outcome outcome = {.result = LOQUET_INDETERMINATE, .address = SIZE_MAX};

    params.redial_until_ms = params.deadline_ms;
    (void)lq_blocking_run(driver, &params, &outcome);
    return outcome;
}

static void store_grant(struct lq_held_lock *ret_held, const struct lq_request_params *params,
                        const struct lq_operation_outcome *outcome)
{
    *ret_held = (struct lq_held_lock){.token = outcome->token,
                                      .sent_ms = outcome->sent_ms,
                                      .ends_ms = outcome->ends_ms,
                                      .lease_ms = params->lease_ms,
                                      .has_stray = outcome->n_stray > 0,
                                      .key_len = (uint32_t)params->key_len};
    memcpy(ret_held->key, params->key, params->key_len);
}

/* Returns true if the outcome is unknown only because a server went away or the grant arrived too
 * late to use. A retry can succeed in these cases, unlike after a protocol error. */
static bool is_retryable_unknown(const struct lq_operation_outcome *outcome)
{
    enum lq_why why = outcome->why;

    return outcome->result == LOQUET_INDETERMINATE &&
           (why == LQ_WHY_EOF || why == LQ_WHY_BROKEN || why == LQ_WHY_PING_TIMEOUT ||
            why == LQ_WHY_STOPPING || why == LQ_WHY_LATE_GRANT || why == LQ_WHY_LEASE_OVER);
}

/* Returns true if the request had no effect and is worth retrying. There are two such cases:
 * - The server is shutting down.
 * - The server has no leader yet, and an earlier attempt had an unknown outcome. */
static bool is_temporarily_unavailable(const struct lq_operation_outcome *outcome,
                                       bool after_unknown)
{
    bool has_leader = outcome->why != LQ_WHY_NO_LEADER && !outcome->may_lack_leader;

    return outcome->result == LOQUET_BUSY &&
           (outcome->why == LQ_WHY_STOPPING || (after_unknown && !has_leader));
}

/* Returns true if the connection closed before the request was written. This happens when an
 * immediate retry reuses the connection to a server that is shutting down. */
static bool is_closed_before_send(const struct lq_operation_outcome *outcome)
{
    return outcome->result == LOQUET_CLOSED &&
           (outcome->why == LQ_WHY_EOF || outcome->why == LQ_WHY_BROKEN);
}

/* Sleeps before the next attempt, or until a signal arrives. Returns the next backoff delay. */
static uint64_t back_off(struct acquisition *acquisition, uint64_t pause_ms)
{
    struct pollfd signals = {.fd = acquisition->signals->fd, .events = POLLIN};

    (void)poll(&signals, 1, (int)pause_ms);
    handle_signals(acquisition, NULL);
    return pause_ms == 0 ? LQ_BACKOFF_MIN_MS : lq_earlier(2 * pause_ms, LQ_BACKOFF_MAX_MS);
}

/* Retries the acquire until it has a definite outcome or the wait times out.
 *
 * Only `loquet run` retries. It can safely do so after an unknown outcome, because it has not
 * started its command yet. It tries again with a new owner ID and the remaining wait time. If the
 * earlier attempt did get the lock, the new attempt waits for that lease to expire.
 *
 * If one attempt had an unknown outcome and no later attempt succeeds, the overall outcome is
 * unknown, whatever the last response was. */
static struct lq_operation_outcome acquire_with_retries(struct acquisition *acquisition,
                                                        struct lq_request_params *params)
{
    const struct lq_cli *cli = acquisition->cli;
    uint64_t now_ms = lq_time_now_ms();
    uint64_t by_ms = now_ms + (cli->wait_ms == 0 ? LQ_REQUEST_TIMEOUT_MS : cli->wait_ms);
    struct lq_operation_outcome outcome, unknown = {.result = LOQUET_TIMEOUT};
    uint64_t pause_ms = 0;
    bool again = true;

    while (again) {
        params->wait_ms = cli->wait_ms == 0 ? 0 : (uint32_t)(by_ms - now_ms);
        params->redial_until_ms = cli->wait_ms == 0 ? 0 : by_ms;
        outcome = attempt(acquisition, params);
        if (outcome.result == LOQUET_ACQUIRED) {
            return outcome;
        }
        release_late_grants(acquisition);
        if (outcome.result == LOQUET_INDETERMINATE) {
            unknown = outcome;
        }
        again =
            cli->command->runs_command &&
            (is_retryable_unknown(&outcome) || (pause_ms > 0 && is_closed_before_send(&outcome)) ||
             is_temporarily_unavailable(&outcome, unknown.result == LOQUET_INDETERMINATE));
        if (again) {
            pause_ms = back_off(acquisition, pause_ms);
            now_ms = lq_time_now_ms();
            again = acquisition->signal == 0 && now_ms < by_ms;
        }
    }
    return unknown.result == LOQUET_INDETERMINATE ? unknown : outcome;
}

/* Reports why the lock was not acquired. If a signal interrupted the acquire and printing would
 * block, nothing is printed. */
static enum lq_exit report_failure(const struct acquisition *acquisition,
                                   const struct lq_operation_outcome *outcome)
{
    const struct lq_cli *cli = acquisition->cli;
    bool is_output = cli->json && !cli->command->runs_command;
    struct pollfd pollfd = {.fd = is_output ? STDOUT_FILENO : STDERR_FILENO, .events = POLLOUT};
    enum lq_exit code = LQ_EXIT_SIGNAL + (enum lq_exit)acquisition->signal;

    if (acquisition->signal == 0) {
        return lq_error_exit_acquire(cli, acquisition->driver, outcome, &acquisition->holder);
    }
    if (poll(&pollfd, 1, 0) == 0) {
        return code;
    }
    return lq_out_fail(cli, "interrupted", code,
                       "stopped waiting for '%s': interrupted by signal %s", cli->arguments[0],
                       lq_signals_name(acquisition->signal));
}

enum lq_exit lq_blocking_acquire(const struct lq_cli *cli, struct lq_driver *driver,
                                 const struct lq_signals *signals, struct lq_held_lock *ret_held)
{
    const char *key = cli->arguments[0];
    struct acquisition acquisition = {.cli = cli,
                                      .driver = driver,
                                      .signals = signals,
                                      .alarm_fd = lq_alarm_open(),
                                      .end_ms = LQ_NEVER};
    struct lq_request_params params = {.goal = LQ_GOAL_ACQUIRE,
                                       .key = key,
                                       .key_len = strlen(key),
                                       .lease_ms = cli->keep_ms > cli->lease_ms ? cli->keep_ms
                                                                                : cli->lease_ms,
                                       .limit = cli->is_shared ? UINT16_MAX : cli->limit,
                                       .holder = &acquisition.holder};
    struct lq_operation_outcome outcome;

    if (acquisition.alarm_fd < 0) {
        return lq_out_fail(cli, "system", LQ_EXIT_SYSTEM, "out of file descriptors");
    }
    outcome = acquire_with_retries(&acquisition, &params);
    (void)close(acquisition.alarm_fd);
    if (outcome.result == LOQUET_ACQUIRED) {
        store_grant(ret_held, &params, &outcome);
        if (ret_held->has_stray && !cli->command->runs_command) {
            /* An unanswered renewal may still reach a server and shorten the lease. The script that
             * receives the token could not know about this risk, so do not report success. */
            outcome.result = LOQUET_INDETERMINATE;
            outcome.why = LQ_WHY_STRAY_RENEWAL;
        } else if (acquisition.signal == 0) {
            return LQ_EXIT_OK;
        }
        (void)lq_blocking_release(driver, ret_held, LQ_CLEANUP_RELEASE_MS);
    }
    return report_failure(&acquisition, &outcome);
}
