/* The exit codes of loquet, and their descriptions for `loquet help exit-codes`. */
#ifndef LQ_EXIT_H
#define LQ_EXIT_H

#include "loquet.h"

#include <stddef.h>

enum lq_exit {
    LQ_EXIT_OK = 0,
    LQ_EXIT_USAGE = 64,
    LQ_EXIT_DAMAGED = 65,
    LQ_EXIT_UNAVAILABLE = 69,
    LQ_EXIT_UNKNOWN = 70,
    LQ_EXIT_SYSTEM = 71,
    LQ_EXIT_FILE = 73,
    LQ_EXIT_OUTPUT = 74,
    LQ_EXIT_NOT_ACQUIRED = 75,
    LQ_EXIT_NOT_HELD = 76,
    LQ_EXIT_DEGRADED = 77,
    LQ_EXIT_REFUSED = 78,
    LQ_EXIT_DENIED = 79,
    LQ_EXIT_NOT_EXECUTABLE = 126,
    LQ_EXIT_NOT_FOUND = 127,
    LQ_EXIT_SIGNAL = 128, /* plus the signal number */
};

struct lq_exit_row {
    const char *code; /* as printed, such as "0" or "128+n" */
    const char *text;
};

/* All exit codes in enum order, terminated by a row whose code is NULL. */
extern const struct lq_exit_row lq_exit_table[];

/* Maps the result of a request to an exit code. LOQUET_TIMEOUT always maps to LQ_EXIT_NOT_ACQUIRED.
 * If a request timed out without reaching any server, the caller must choose the exit code itself.
 */
enum lq_exit lq_exit_of(enum loquet_result result);

#endif
