/* The write-ahead log of a baseline node (see durable_baseline.h). The file is prefilled, so later
 * syncs never allocate blocks or change its size. The file is never read, so writes wrap around to
 * the start when it is full. */
#ifndef LQ_BENCH_DURABLE_BASELINE_JOURNAL_H
#define LQ_BENCH_DURABLE_BASELINE_JOURNAL_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct lq_bench_baseline_journal {
    int fd;
    off_t at;
};

/* Creates or truncates `path`, fills it with zeros and syncs it. Returns the file descriptor, or -1
 * with errno set. */
int lq_bench_baseline_journal_create(const char *path);

/* Appends the bytes and syncs them. Returns 0, or -1 with errno set. */
int lq_bench_baseline_journal_append(struct lq_bench_baseline_journal *journal,
                                     const uint8_t *bytes, size_t len);

#endif
