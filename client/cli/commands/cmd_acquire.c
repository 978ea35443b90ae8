/* `loquet acquire` acquires a lock and prints its token. The lock stays held after exit. */
#include "lq_acquisition.h"
#include "lq_blocking_request.h"
#include "lq_duration.h"
#include "lq_output.h"

#include <unistd.h>

static bool print(const struct lq_cli *cli, const struct lq_held_locks *locks)
{
    const struct lq_held_lock *held = &locks->items[0];
    char lease[LQ_OUT_LEASE_MAX];

    if (cli->json) {
        json_t *object = lq_out_object(cli, "acquired");
        lq_json_set_text(object, "key", held->key);
        lq_out_set_token(object, held->token);
        lq_out_set_slots(object, cli, locks->slots);
        lq_out_set_lease(object, held->lease_ms);
        lq_out_set_end(object, held->ends_ms);
        return lq_out_print(stdout, object);
    }
    lq_out_lease_text(held->lease_ms, held->ends_ms, lease, sizeof lease);
    /* Standard output gets only the token, so that token=$(loquet acquire KEY) works. A pool's
     * items follow it on the same line, for `read -r token items`. */
    (void)printf("%llu%s%s\n", (unsigned long long)held->token, cli->pool != NULL ? " " : "",
                 cli->pool != NULL
                     ? lq_pool_option_join(cli->pool->items, locks->slots, lq_cli_count(cli), ',')
                     : "");
    if (fflush(stdout) != 0) {
        return false;
    }
    lq_out_note(cli, "acquired %s", held->key);
    lq_out_note(cli, "%s", lease);
    return true;
}

/* Releases a lock whose token could not be printed, since it would only block other clients. The
 * error goes to standard error even with --json, because standard output is broken. */
static enum lq_exit release_unprinted(struct lq_driver *driver, const struct lq_held_lock *held)
{
    char lease[LQ_DURATION_TEXT_MAX];

    lq_duration_text(lease, sizeof lease, held->lease_ms);
    if (lq_blocking_release(driver, held, LQ_CLEANUP_RELEASE_MS).result == LOQUET_RELEASED) {
        lq_out_warn("the token could not be written, so '%s' was released again", held->key);
    } else {
        lq_out_warn("the token could not be written, and the release of '%s' is not "
                    "confirmed: it " LQ_OUT_MAY_STAY_HELD,
                    held->key, lease);
    }
    return LQ_EXIT_OUTPUT;
}

/* Releases the lock after a signal. Whoever interrupts the command does not expect it to leave a
 * lock held. */
static enum lq_exit release_on_signal(const struct lq_cli *cli, struct lq_driver *driver,
                                      const struct lq_held_lock *held, int signal)
{
    (void)lq_blocking_release(driver, held, LQ_CLEANUP_RELEASE_MS);
    lq_out_note(cli, "loquet: '%s' was released again: interrupted by signal %s", held->key,
                lq_signals_name(signal));
    return LQ_EXIT_SIGNAL + (enum lq_exit)signal;
}

/* Prints the token. From then on, whoever reads the output is responsible for the lock. Releases
 * the lock if printing fails or a signal arrives. */
static enum lq_exit deliver_token(const struct lq_cli *cli, struct lq_driver *driver,
                                  const struct lq_signals *signals,
                                  const struct lq_held_locks *locks)
{
    const struct lq_held_lock *held = &locks->items[0];
    int signal = lq_signals_await_output(signals, STDOUT_FILENO);

    if (signal == 0 && !print(cli, locks)) {
        return release_unprinted(driver, held);
    }
    signal = signal != 0 ? signal : lq_signals_read(signals);
    return signal == 0 ? LQ_EXIT_OK : release_on_signal(cli, driver, held, signal);
}

enum lq_exit lq_cmd_acquire(const struct lq_cli *cli)
{
    static struct lq_driver driver;
    static struct lq_held_locks locks;
    struct lq_signals signals;
    enum lq_exit code = lq_acquisition_open(cli, &driver, &signals);

    if (code != LQ_EXIT_OK) {
        return code;
    }
    if (lq_acquisition_run(cli, &driver, &signals, &locks, &code)) {
        code = deliver_token(cli, &driver, &signals, &locks);
    }
    lq_driver_done(&driver);
    (void)close(signals.fd);
    return code;
}
