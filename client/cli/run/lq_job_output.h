/* Recognizes `loquet run --once-per ... | gzip > FILE`. The shell runs the rest of such a line on every host, so a
 * host that skips the job writes an empty result. */
#ifndef LQ_JOB_OUTPUT_H
#define LQ_JOB_OUTPUT_H

#include <stdbool.h>

/* Returns true if standard output is a truncated file or a pipe of the calling shell. It is false for a log:
 * output that is appended, discarded or merged with the errors, and a pair of pipes or files for output and errors. */
bool lq_job_output_is_result(void);

#endif
