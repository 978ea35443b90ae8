/* Checks the options of a scheduled run against each other: --once-per, --redo and those that need them. */
#ifndef LQ_ONCE_OPTIONS_H
#define LQ_ONCE_OPTIONS_H

#include "lq_cli.h"

/* Returns NULL, or a usage error in static memory. Also chooses the default wait, and completes --redo.
 * lq_once_init checks the schedule itself. */
const char *lq_once_options_check(struct lq_cli *cli);

#endif
