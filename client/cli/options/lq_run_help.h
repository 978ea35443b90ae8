/* The texts of `loquet help run`, for its row in lq_command_table.c. */
#ifndef LQ_RUN_HELP_H
#define LQ_RUN_HELP_H

extern const char lq_run_help_details[];

/* The notes, in the order in which they are printed. */
extern const char lq_run_help_schedules[], lq_run_help_periods[], lq_run_help_locking[],
    lq_run_help_processes[];

#endif
