/* `loquet run` acquires locks, runs a command under them (lq_run.h), and reports the result. */
#include "lq_acquisition.h"
#include "lq_blocking_request.h"
#include "lq_descendants.h"
#include "lq_enclosing_runs.h"
#include "lq_libc.h"
#include "lq_output.h"
#include "lq_run.h"
#include "lq_time.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

/* Sets LOQUET_KEY and LOQUET_TOKEN, each followed by `suffix`. Removes them if `held` is NULL. */
static bool export_lock(const struct lq_held_lock *held, const char *suffix)
{
    char key_name[40], token_name[40], token[24];

    (void)snprintf(key_name, sizeof key_name, "LOQUET_KEY%s", suffix);
    (void)snprintf(token_name, sizeof token_name, "LOQUET_TOKEN%s", suffix);
    if (held == NULL) {
        return unsetenv(key_name) == 0 && unsetenv(token_name) == 0;
    }
    (void)snprintf(token, sizeof token, "%" PRIu64, held->token);
    return setenv(key_name, held->key, 1) == 0 && setenv(token_name, token, 1) == 0;
}

/* Sets LOQUET_SLOT, LOQUET_ITEM and, since an item may contain commas but no line feed, LOQUET_ITEMS.
 * Without a pool, removes those of an outer `loquet run`. */
static bool export_slots(const struct lq_pool_option *pool, const uint16_t *slots, size_t n)
{
    if (pool == NULL) {
        return unsetenv("LOQUET_SLOT") == 0 && unsetenv("LOQUET_ITEM") == 0 &&
               unsetenv("LOQUET_ITEMS") == 0;
    }
    return setenv("LOQUET_SLOT", lq_pool_option_join(NULL, slots, n, ','), 1) == 0 &&
           setenv("LOQUET_ITEM", lq_pool_option_join(pool->items, slots, n, ','), 1) == 0 &&
           setenv("LOQUET_ITEMS", lq_pool_option_join(pool->items, slots, n, '\n'), 1) == 0;
}

/* Exports the locks under their positions on the command line. Higher numbers are removed, because
 * they would describe the locks of an outer `loquet run`. */
static bool export_locks(const struct lq_run *run)
{
    const struct lq_held_locks *locks = &run->locks;
    size_t n_keys = run->cli->n_also + 1;
    char number[24];

    for (size_t i = 0; i < LOQUET_KEYS_MAX; i++) {
        (void)snprintf(number, sizeof number, "_%zu", i + 1);
        if (!export_lock(i < n_keys ? &locks->items[locks->index_of[i]] : NULL, number)) {
            return false;
        }
    }
    (void)snprintf(number, sizeof number, "%zu", n_keys);
    return setenv("LOQUET_KEY_COUNT", number, 1) == 0 &&
           export_lock(&locks->items[locks->index_of[0]], "") &&
           export_slots(run->cli->pool, locks->slots, lq_cli_count(run->cli));
}

/* Returns true in a container's first process or a systemd unit's main process. Its exit kills the other
 * processes, and work that ends that way must not count as a success. */
static bool is_main_process(void)
{
    const char *main_pid = getenv("SYSTEMD_EXEC_PID");

    return getpid() == 1 || (main_pid != NULL && strtol(main_pid, NULL, 10) == getpid());
}

/* `cli` is a copy, because lq_once_acquire may shorten its lease. */
static enum lq_exit run_command(struct lq_cli *cli)
{
    static struct lq_driver driver;
    struct lq_signals signals;
    struct lq_run run = {.cli = cli, .driver = &driver, .signals = &signals};
    struct lq_run_report report;
    bool is_once = cli->period_s != 0;
    enum lq_exit code = is_once ? lq_once_init(&run.once, cli) : LQ_EXIT_OK;

    code = code == LQ_EXIT_OK ? lq_acquisition_open(cli, &driver, &signals) : code;
    if (code != LQ_EXIT_OK) {
        return code;
    }
    run.warning = lq_descendants_adopt(); /* the supervisor's children become ours if it dies */
    if (cli->on_lost == LQ_CLI_WARN) {
        run.warning = NULL; /* the user has accepted that all processes outlive the lock */
    }
    /* A forgotten process may be using the pool's item. */
    run.ends_leftovers = cli->pool != NULL || is_main_process();
    run.had_children = lq_descendants_are_adopted() && lq_descendants_exist();
    if (is_once ? !lq_once_acquire(&run, cli, &code)
                : !lq_acquisition_run(cli, &driver, &signals, &run.locks, &code)) {
        return code;
    }
    lq_min_hold_begin(&run.min_hold, cli->keep_ms, lq_time_now_ms(), run.locks.items[0].lease_ms);
    for (size_t i = 0; i < run.locks.n; i++) {
        run.locks.items[i].lease_ms = cli->lease_ms;
    }
    run.argv = cli->arguments + 1;
    if (run.warning != NULL && !cli->json && !cli->quiet &&
        lq_out_can_warn()) { /* nothing renews the lock yet */
        lq_out_warn("%s", run.warning);
    }
    if (!lq_enclosing_runs_export() || !export_locks(&run) || !lq_run_frontend_run(&run, &report)) {
        int error = errno;
        lq_blocking_release_all(&driver, &run.locks);
        return lq_out_fail(cli, "system", LQ_EXIT_SYSTEM, "'%s' was not started: %s", run.argv[0],
                           lq_libc_error_text(error));
    }
    code = report.is_declined ? lq_once_output(&run, &report.once)
                              : lq_run_output_report(&run, &report);
    if (run.tty.fd >= 0) {
        lq_signals_end(&signals);
    }
    return code;
}

enum lq_exit lq_cmd_run(const struct lq_cli *cli)
{
    struct lq_cli copy = *cli;

    return run_command(&copy);
}
