/* A run's trace (its timeline), its first failure, and the hash that identifies its behavior. */
#ifndef SIM_TRACE_H
#define SIM_TRACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SIM_LINE_MAX  240
#define SIM_LINES_MAX 600

struct sim_trace {
    bool is_on, is_verbose;
    bool has_failed;
    uint64_t hash;
    uint64_t n_lines;
    char (*lines)[SIM_LINE_MAX]; /* ring buffer of the most recent lines */
    char failure[512];
};

void sim_trace_init(struct sim_trace *trace, bool is_on, bool is_verbose);
void sim_trace_done(struct sim_trace *trace);

/* Prints the most recent lines and the failure. Also called when the program aborts. */
void sim_trace_print(const struct sim_trace *trace);

/* The trace of the current run, or NULL. Used by the signal handler. */
extern struct sim_trace *sim_trace_running;

#endif
