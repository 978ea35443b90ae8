#ifndef LQ_FRONTEND_H
#define LQ_FRONTEND_H

#include "lq_run.h"

/* Forks the keeper and stays with it until the run is over; see lq_frontend.c. Returns false with
 * errno set when no process can be had: nothing was started, and the driver's connections are
 * still ours. Else `ret_report` says how the run ended. */
bool lq_frontend_run(struct lq_run *run, struct lq_run_report *ret_report);

#endif
