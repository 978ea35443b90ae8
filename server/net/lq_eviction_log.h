/* Counts and logs the connections that one port has evicted (lq_eviction.h). */
#ifndef LQ_EVICTION_LOG_H
#define LQ_EVICTION_LOG_H

#include <stdint.h>

struct lq_eviction_log {
    const char *port; /* the port's name; the owner sets it and zeroes the other fields */
    uint64_t count;
    uint64_t next_log_ms;
};

/* Counts an evicted connection from `address`. Logs at most one line in ten seconds. */
void lq_eviction_log_record(struct lq_eviction_log *log, const char *address);

#endif
