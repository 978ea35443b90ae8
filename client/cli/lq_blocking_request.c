#include "lq_blocking_request.h"

#include "lq_check.h"
#include "lq_cli_tls.h"
#include "lq_client_name.h"
#include "lq_failure.h"
#include "lq_limits.h"
#include "lq_output.h"
#include "lq_server_addresses.h"
#include "lq_time.h"

#include <string.h>
#include <unistd.h>

enum lq_exit lq_wait_set_endpoints(const struct lq_cli *cli, struct lq_driver *driver)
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
    lq_cluster_set_tls(&driver->cluster, tls);
    if ((cli->command->options & LQ_CLI_NAME) != 0) {
        lq_client_name_name(cli, name, sizeof name);
        lq_core_set_name(driver->cluster.core, name);
    }
    return LQ_EXIT_OK;
}

/* ---- Acquiring. */

/* Notes once, for people who watch, that connecting fails, when it will be tried again for a
 * while. */
static void note_trouble(const struct lq_cli *cli, const struct lq_driver *driver,
                         const struct lq_operation *request, bool *noted)
{
    struct lq_operation_outcome trouble = {.result = LOQUET_CLOSED};
    struct loquet_why why;

    if (*noted || cli->wait_ms == 0) {
        return;
    }
    lq_core_trouble(request, &trouble);
    if (trouble.why == LQ_WHY_DIAL) {
        lq_cluster_explain(&driver->cluster, &trouble, &why);
        lq_out_note(cli, "loquet: %s; trying again until the wait is over", why.text);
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

/* An acquire from the first attempt to the last, and the signals that may end it. */
struct quest {
    const struct lq_cli *cli;
    struct lq_driver *driver;
    const struct lq_signals *signals;
    int alarm_fd;
    int signal;              /* the first one that came; 0: none */
    uint64_t end_ms;         /* when we must end; LQ_NEVER until a signal came */
    bool noted;              /* note_trouble has written its note */
    struct lq_holder holder; /* who has the lock that we did not get */
};

/* The first signal gives up the wait. Further signals change nothing: a lock granted in that moment
 * must still be given back, which ends soon even if no server answers. */
static void heed_signals(struct quest *quest, struct lq_operation *request)
{
    int number;

    while ((number = lq_signals_read(quest->signals)) != 0) {
        uint64_t now_ms = lq_time_now_ms();
        if (quest->signal != 0) {
            continue;
        }
        quest->signal = number;
        quest->end_ms = now_ms + LQ_CLOSE_MS;
        if (request != NULL) {
            lq_core_give_up_by(quest->driver->cluster.core, request, now_ms,
                               now_ms + LQ_ANSWER_MARGIN_MS);
        }
    }
}

/* One attempt, until its outcome. */
static struct lq_operation_outcome attempt(struct quest *quest, struct lq_order *order)
{
    struct lq_driver *driver = quest->driver;
    struct lq_operation_outcome outcome;
    struct loquet_why unused;
    struct lq_operation *request = lq_driver_submit(driver, order, &unused);

    LQ_CHECK(request != NULL); /* the arguments were checked */
    while (lq_driver_step(driver), !lq_driver_take(driver, &outcome)) {
        heed_signals(quest, request);
        note_trouble(quest->cli, driver, request, &quest->noted);
        await_events(driver, quest->signals->fd, quest->alarm_fd);
    }
    heed_signals(quest, NULL);
    return outcome;
}

/* A grant that came too late is given back before anything else is done. */
static void finish_chores(struct quest *quest)
{
    struct lq_driver *driver = quest->driver;
    uint64_t by_ms = lq_earlier(lq_time_now_ms() + LQ_UNDO_MS, quest->end_ms);
    struct pollfd alarm = {.fd = quest->alarm_fd, .events = POLLIN};

    while (lq_driver_step(driver),
           !lq_core_is_idle(driver->cluster.core) && lq_time_now_ms() < by_ms) {
        lq_alarm_set(quest->alarm_fd, lq_earlier(by_ms, lq_driver_due_ms(driver)));
        lq_driver_poll(driver, &alarm, 1);
    }
}

/* ---- Others. */

struct lq_order lq_wait_order(enum lq_goal goal, const struct lq_held_lock *held, uint64_t by_ms)
{
    struct lq_order order = {.goal = goal, .deadline_ms = by_ms};

    if (held != NULL) {
        order.key = held->key;
        order.key_len = held->key_len;
        order.token = held->token;
        order.lease_ms = held->lease_ms;
    }
    return order;
}

bool lq_wait_run(struct lq_driver *driver, struct lq_order *order,
                 struct lq_operation_outcome *ret_outcome)
{
    int alarm_fd = lq_alarm_open();
    struct loquet_why unused;

    if (alarm_fd < 0) {
        return false;
    }
    LQ_CHECK(lq_driver_submit(driver, order, &unused) != NULL); /* the arguments were checked */
    while (lq_driver_step(driver), !lq_driver_take(driver, ret_outcome)) {
        await_events(driver, -1, alarm_fd);
    }
    (void)close(alarm_fd);
    return true;
}

struct lq_operation_outcome lq_wait_release(struct lq_driver *driver,
                                            const struct lq_held_lock *held, uint64_t limit_ms)
{
    struct lq_order order = lq_wait_order(LQ_GOAL_RELEASE, held, lq_time_now_ms() + limit_ms);
    struct lq_operation_outcome outcome = {.result = LOQUET_INDETERMINATE, .address = SIZE_MAX};

    order.redial_until_ms = order.deadline_ms;
    (void)lq_wait_run(driver, &order, &outcome);
    return outcome;
}

static void take_grant(struct lq_held_lock *ret_held, const struct lq_order *order,
                       const struct lq_operation_outcome *outcome)
{
    *ret_held = (struct lq_held_lock){.token = outcome->token,
                                      .sent_ms = outcome->sent_ms,
                                      .ends_ms = outcome->ends_ms,
                                      .lease_ms = order->lease_ms,
                                      .has_stray = outcome->n_stray > 0,
                                      .key_len = (uint32_t)order->key_len};
    memcpy(ret_held->key, order->key, order->key_len);
}

/* Whether an outcome is unknown only because a server went away, or because we were too late to use
 * a grant. Then another attempt makes sense, unlike with a server that speaks another protocol. */
static bool is_lost(const struct lq_operation_outcome *outcome)
{
    enum lq_why why = outcome->why;

    return outcome->result == LOQUET_INDETERMINATE &&
           (why == LQ_WHY_EOF || why == LQ_WHY_BROKEN || why == LQ_WHY_SILENT ||
            why == LQ_WHY_STOPPING || why == LQ_WHY_LATE || why == LQ_WHY_LEASE_OVER);
}

/* Whether nothing was done because the server is being stopped or, after the outcome of an earlier
 * attempt was lost, has no leader yet. */
static bool is_early(const struct lq_operation_outcome *outcome, bool in_doubt)
{
    bool has_leader = outcome->why != LQ_WHY_NO_LEADER && !outcome->is_vague;

    return outcome->result == LOQUET_BUSY &&
           (outcome->why == LQ_WHY_STOPPING || (in_doubt && !has_leader));
}

/* Whether the connection ended before the request was written: an attempt that follows another at once
 * may find that of a server which stops still open. */
static bool is_cut_off(const struct lq_operation_outcome *outcome)
{
    return outcome->result == LOQUET_CLOSED &&
           (outcome->why == LQ_WHY_EOF || outcome->why == LQ_WHY_BROKEN);
}

/* Pauses before the next attempt; a signal ends the pause. Returns the length of the next pause. */
static uint64_t rest(struct quest *quest, uint64_t pause_ms)
{
    struct pollfd signals = {.fd = quest->signals->fd, .events = POLLIN};

    (void)poll(&signals, 1, (int)pause_ms);
    heed_signals(quest, NULL);
    return pause_ms == 0 ? LQ_BACKOFF_MIN_MS : lq_earlier(2 * pause_ms, LQ_BACKOFF_MAX_MS);
}

/* Repeats attempts until there is an answer or the time is over. After an attempt with unknown
 * outcome `loquet run` has not started anything yet, so it may begin anew, with another owner and
 * the rest of the wait. If the lost attempt holds the lock, the next one waits for the end of that
 * lease. When no attempt acquires the lock, the outcome stays unknown, whatever the last one was
 * told. */
static struct lq_operation_outcome pursue(struct quest *quest, struct lq_order *order)
{
    const struct lq_cli *cli = quest->cli;
    uint64_t now_ms = lq_time_now_ms();
    uint64_t by_ms = now_ms + (cli->wait_ms == 0 ? LQ_TRANSPORT_MS : cli->wait_ms);
    struct lq_operation_outcome outcome, doubt = {.result = LOQUET_TIMEOUT};
    uint64_t pause_ms = 0;
    bool again = true;

    while (again) {
        order->wait_ms = cli->wait_ms == 0 ? 0 : (uint32_t)(by_ms - now_ms);
        order->redial_until_ms = cli->wait_ms == 0 ? 0 : by_ms;
        outcome = attempt(quest, order);
        if (outcome.result == LOQUET_ACQUIRED) {
            return outcome;
        }
        finish_chores(quest);
        if (outcome.result == LOQUET_INDETERMINATE) {
            doubt = outcome;
        }
        again = cli->command->runs_command &&
                (is_lost(&outcome) || (pause_ms > 0 && is_cut_off(&outcome)) ||
                 is_early(&outcome, doubt.result == LOQUET_INDETERMINATE));
        if (again) {
            pause_ms = rest(quest, pause_ms);
            now_ms = lq_time_now_ms();
            again = quest->signal == 0 && now_ms < by_ms;
        }
    }
    return doubt.result == LOQUET_INDETERMINATE ? doubt : outcome;
}

/* Says why there is no lock. After a signal we don't wait for a reader that does not take the
 * message. */
static enum lq_exit tell_end(const struct quest *quest, const struct lq_operation_outcome *outcome)
{
    const struct lq_cli *cli = quest->cli;
    bool is_output = cli->json && !cli->command->runs_command;
    struct pollfd pollfd = {.fd = is_output ? STDOUT_FILENO : STDERR_FILENO, .events = POLLOUT};
    enum lq_exit code = LQ_EXIT_SIGNAL + (enum lq_exit)quest->signal;

    if (quest->signal == 0) {
        return lq_refusal_tell(cli, quest->driver, outcome, &quest->holder);
    }
    if (poll(&pollfd, 1, 0) == 0) {
        return code;
    }
    return lq_out_fail(cli, "interrupted", code, "gave up waiting for '%s': signal %s",
                       cli->arguments[0], lq_signals_name(quest->signal));
}

enum lq_exit lq_wait_acquire(const struct lq_cli *cli, struct lq_driver *driver,
                             const struct lq_signals *signals, struct lq_held_lock *ret_held)
{
    const char *key = cli->arguments[0];
    struct quest quest = {.cli = cli,
                          .driver = driver,
                          .signals = signals,
                          .alarm_fd = lq_alarm_open(),
                          .end_ms = LQ_NEVER};
    struct lq_order order = {.goal = LQ_GOAL_ACQUIRE,
                             .key = key,
                             .key_len = strlen(key),
                             .lease_ms =
                                 cli->keep_ms > cli->lease_ms ? cli->keep_ms : cli->lease_ms,
                             .limit = cli->is_shared ? UINT16_MAX : cli->limit,
                             .holder = &quest.holder};
    struct lq_operation_outcome outcome;

    if (quest.alarm_fd < 0) {
        return lq_out_fail(cli, "system", LQ_EXIT_SYSTEM, "no file descriptor left");
    }
    outcome = pursue(&quest, &order);
    (void)close(quest.alarm_fd);
    if (outcome.result == LOQUET_ACQUIRED) {
        take_grant(ret_held, &order, &outcome);
        if (ret_held->has_stray && !cli->command->runs_command) {
            /* Whoever gets the token could not allow for the stray. */
            outcome.result = LOQUET_INDETERMINATE;
            outcome.why = LQ_WHY_STRAY;
        } else if (quest.signal == 0) {
            return LQ_EXIT_OK;
        }
        (void)lq_wait_release(driver, ret_held, LQ_UNDO_MS);
    }
    return tell_end(&quest, &outcome);
}
