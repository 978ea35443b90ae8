/* `loquet run` acquires a lock, runs a command under it (lq_run.h), and reports the result. */
#include "lq_blocking_request.h"
#include "lq_descendants.h"
#include "lq_duration.h"
#include "lq_output.h"
#include "lq_run_frontend.h"
#include "lq_time.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- The final report. */

/* Returns the JSON result code for the run. */
static const char *result_code(const struct lq_run_report *report)
{
    if (report->lost) {
        return "lost";
    }
    switch (report->end) {
    case LQ_RUN_EXITED:
        return "exited";
    case LQ_RUN_KILLED:
        return "killed";
    case LQ_RUN_NOT_FOUND:
        return "not_found";
    case LQ_RUN_EXEC_FAILED:
        return "not_executable";
    case LQ_RUN_FORK_FAILED:
        return "system";
    case LQ_RUN_INTERRUPTED:
        return "interrupted";
    case LQ_RUN_NOT_STARTED:
        return "lost";
    }
    return "system";
}

/* Formats the message for an abnormal end of the run, or "" if the command ran normally. */
static void describe_end(const struct lq_run *run, const struct lq_run_report *report,
                         char *ret_text, size_t cap)
{
    const char *key = run->held.key, *command = run->argv[0];

    ret_text[0] = '\0';
    if (report->lost) {
        const char *then = report->end == LQ_RUN_NOT_STARTED ? "The command was not started"
                           : report->killed                  ? "The command was terminated"
                           : report->continued_unlocked      ? "The command kept running without it"
                                                             : "The command exited on its own";
        (void)snprintf(ret_text, cap, "the lock '%s' was lost: %s. %s", key, report->why, then);
        return;
    }
    switch (report->end) {
    case LQ_RUN_NOT_FOUND:
        (void)snprintf(ret_text, cap, "'%s' was not found: check its name and PATH", command);
        break;
    case LQ_RUN_EXEC_FAILED:
        (void)snprintf(ret_text, cap, "'%s' cannot be executed: %s", command,
                       strerrordesc_np(report->number));
        break;
    case LQ_RUN_FORK_FAILED:
        (void)snprintf(ret_text, cap, "'%s' was not started: cannot create a process: %s", command,
                       strerrordesc_np(report->number));
        break;
    case LQ_RUN_INTERRUPTED:
        (void)snprintf(ret_text, cap, "'%s' was not started: interrupted by signal %s", command,
                       lq_signals_name(report->number));
        break;
    case LQ_RUN_EXITED:
    case LQ_RUN_KILLED:
    case LQ_RUN_NOT_STARTED:
        break;
    }
}

/* Returns true if both of these hold:
 * - The lock stays held because of --keep-at-least.
 * - Its expiry time is unknown, because a renewal went unanswered.
 *
 * A server may still execute the unanswered renewal, which could override a later `loquet renew`
 * with the same token. The lock lasts until the --keep-at-least time regardless, because `loquet
 * run` never requests a lease that ends earlier. */
static bool is_kept_with_unknown_expiry(const struct lq_run_report *report)
{
    return report->held_until_ms > 0 && report->release == LOQUET_RENEWED && report->has_stray;
}

/* Formats the message for an unconfirmed release. Writes "" if the release succeeded or the lock
 * was already lost. */
static void describe_release(const struct lq_run *run, const struct lq_run_report *report,
                             char *ret_text, size_t cap)
{
    bool is_kept = report->held_until_ms > 0;
    enum loquet_result wanted = is_kept ? LOQUET_RENEWED : LOQUET_RELEASED;
    char lease[LQ_DURATION_TEXT_MAX];

    ret_text[0] = '\0';
    if (is_kept_with_unknown_expiry(report)) {
        (void)snprintf(ret_text, cap,
                       "'%s' stays held for --keep-at-least, but its expiry time is unknown: an "
                       "unacknowledged renewal may still arrive and override a later, longer one",
                       run->held.key);
    } else if (report->release != wanted && report->release != LOQUET_NOT_HELD && !report->lost) {
        lq_duration_text(lease, sizeof lease, run->held.lease_ms);
        (void)snprintf(ret_text, cap,
                       "the %s of '%s' is not confirmed: %s. The lock will be free again within %s",
                       is_kept ? "shorter lease" : "release", run->held.key, report->why, lease);
    }
}

#define QUOTED_MAX (4 * LOQUET_KEY_MAX + 1)

/* Escapes a key for use between single quotes in a shell. */
static void quote(const char *key, char ret_text[QUOTED_MAX])
{
    for (; *key != '\0'; key++) {
        ret_text = *key == '\'' ? mempcpy(ret_text, "'\\''", 4) : mempcpy(ret_text, key, 1);
    }
    *ret_text = '\0';
}

/* Prints a note that the lock stays held, with the command that releases it early. */
static void note_min_hold(const struct lq_run *run, const struct lq_run_report *report)
{
    uint64_t now_ms = lq_time_now_ms();
    char left[LQ_DURATION_TEXT_MAX], key[QUOTED_MAX];

    if (report->held_until_ms > now_ms && !report->lost) {
        lq_duration_approx(left, sizeof left, report->held_until_ms - now_ms);
        quote(run->held.key, key);
        lq_out_note(run->cli,
                    "loquet: '%s' stays held for another %s (--keep-at-least). To release it "
                    "sooner: loquet release %s'%s' %" PRIu64,
                    run->held.key, left, key[0] == '-' ? "-- " : "", key, run->held.token);
    }
}

static void print_json(const struct lq_run *run, const struct lq_run_report *report,
                       const char *end, const char *release)
{
    json_t *object = lq_out_object(run->cli, result_code(report));

    lq_out_set_text(object, "key", run->held.key);
    lq_out_set_token(object, run->held.token);
    if (report->end == LQ_RUN_EXITED) {
        lq_out_set_number(object, "status", (uint64_t)report->number);
    } else if (report->end == LQ_RUN_KILLED || report->end == LQ_RUN_INTERRUPTED) {
        lq_out_set_text(object, "signal", lq_signals_name(report->number));
    }
    lq_out_set_text(object, "release",
                    is_kept_with_unknown_expiry(report) ? loquet_result_text(LOQUET_INDETERMINATE)
                    : report->held_until_ms > 0 && report->release == LOQUET_RENEWED
                        ? "kept"
                        : loquet_result_text(report->release));
    if (report->held_until_ms > 0) {
        lq_out_set_end(object, report->held_until_ms);
    }
    if (end[0] != '\0' || release[0] != '\0') {
        lq_out_set_text(object, "message", end[0] != '\0' ? end : release);
    }
    lq_out_set_number(object, "exit", (uint64_t)lq_run_exit_code(report));
    (void)lq_out_print(stderr, object);
}

static enum lq_exit report_end(const struct lq_run *run, const struct lq_run_report *report)
{
    char end[1600], release[1600];

    describe_end(run, report, end, sizeof end);
    describe_release(run, report, release, sizeof release);
    if ((end[0] != '\0' || release[0] != '\0' || run->cli->json) &&
        lq_signals_await_output(run->signals, STDERR_FILENO) != 0) {
        return lq_run_exit_code(report);
    }
    if (run->cli->json) {
        print_json(run, report, end, release);
    } else {
        if (end[0] != '\0' && !report->continued_unlocked) {
            lq_out_warn("%s", end);
        }
        if (release[0] != '\0') {
            lq_out_warn("%s", release);
        }
        if (report->lost) {
            lq_out_note_why(run->cli, run->held.key, run->held.token);
        }
        note_min_hold(run, report);
    }
    return lq_run_exit_code(report);
}

/* ---- Running the command. */

static bool export_lock(const struct lq_held_lock *held)
{
    char token[24];
    (void)snprintf(token, sizeof token, "%" PRIu64, held->token);
    return setenv("LOQUET_KEY", held->key, 1) == 0 && setenv("LOQUET_TOKEN", token, 1) == 0;
}

enum lq_exit lq_cmd_run(const struct lq_cli *cli)
{
    static struct lq_driver driver;
    struct lq_signals signals;
    struct lq_run run = {.cli = cli, .driver = &driver, .signals = &signals};
    struct lq_run_report report;
    enum lq_exit code;

    lq_driver_init(&driver);
    code = lq_blocking_set_endpoints(cli, &driver);
    if (code != LQ_EXIT_OK) {
        return code;
    }
    if (!lq_signals_init(&signals)) {
        return lq_out_fail(cli, "system", LQ_EXIT_SYSTEM, "out of file descriptors");
    }
    run.had_children = lq_descendants_exist(); /* this check is slow, so do it before acquiring */
    code = lq_blocking_acquire(cli, &driver, &signals, &run.held);
    if (code != LQ_EXIT_OK) {
        return code;
    }
    lq_min_hold_begin(&run.min_hold, cli->keep_ms, lq_time_now_ms(), run.held.lease_ms);
    run.held.lease_ms = cli->lease_ms;
    run.argv = cli->arguments + 1;
    if (!export_lock(&run.held) || !lq_run_frontend_run(&run, &report)) {
        int error = errno;
        (void)lq_blocking_release(&driver, &run.held, LQ_CLEANUP_RELEASE_MS);
        return lq_out_fail(cli, "system", LQ_EXIT_SYSTEM, "'%s' was not started: %s", run.argv[0],
                           strerrordesc_np(error));
    }
    return report_end(&run, &report);
}
