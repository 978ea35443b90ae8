/* The blocking acquire of `loquet acquire` and `loquet run`, which signals can interrupt. */
#ifndef LQ_ACQUISITION_H
#define LQ_ACQUISITION_H

#include "lq_cli.h"
#include "lq_error_exit.h"
#include "lq_held_lock.h"
#include "lq_poll_driver.h"
#include "lq_signals.h"

/* Calls lq_blocking_open, during which a signal still ends the program, and then lq_signals_init. */
enum lq_exit lq_acquisition_open(const struct lq_cli *cli, struct lq_driver *driver,
                                 struct lq_signals *signals);

/* Acquires all keys of the command line, with the options in `cli`. Returns true and fills
 * `ret_locks`, or releases the keys that it got, prints the error and stores its exit code, which may
 * be 0. If a signal interrupts the wait, that is LQ_EXIT_SIGNAL plus the signal number, and no lock or
 * queue entry is left behind, unless no server responds. Unknown attempts are abandoned before it returns. */
bool lq_acquisition_run(const struct lq_cli *cli, struct lq_driver *driver,
                        const struct lq_signals *signals, struct lq_held_locks *ret_locks,
                        enum lq_exit *ret_code);

struct lq_acquisition_failure {
    bool
        is_reported; /* if so, only `code` is set; otherwise pass the rest to lq_error_exit_acquire */
    enum lq_exit code;
    struct lq_operation_outcome outcome;
    struct lq_error_exit_blocker blocker;
};

/* Like lq_acquisition_run, but leaves it to the caller to report that the wait for a single key has
 * ended, with a timeout, an outage, an unknown outcome, or the refusal of a lease that --once-per has chosen. */
bool lq_acquisition_try(const struct lq_cli *cli, struct lq_driver *driver,
                        const struct lq_signals *signals, struct lq_held_locks *ret_locks,
                        struct lq_acquisition_failure *ret_failure);

#endif
