#ifndef LQ_RUN_FRONTEND_H
#define LQ_RUN_FRONTEND_H

#include "lq_run.h"

/* Forks the supervisor and waits until the run has finished, then fills `ret_report`. Returns false
 * and sets errno if the process cannot be created. In that case nothing was started, and the caller
 * still owns the driver's connections. */
bool lq_run_frontend_run(struct lq_run *run, struct lq_run_report *ret_report);

#endif
