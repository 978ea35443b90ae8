#ifndef LQ_SUPERVISOR_H
#define LQ_SUPERVISOR_H

#include "lq_run.h"

/* Runs the command under the lock, then exits. Call this in the forked supervisor process.
 * `link_fd` is its end of the socket to the frontend. */
__attribute__((noreturn)) void lq_supervisor_main(struct lq_run *run, int link_fd);

#endif
