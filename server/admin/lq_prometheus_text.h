/* Writes the Prometheus text format, version 0.0.4. Only lq_expose_key_fraction escapes. All other
 * names, labels and help texts must come from the server's own code, never from a client. */
#ifndef LQ_PROMETHEUS_TEXT_H
#define LQ_PROMETHEUS_TEXT_H

#include "lq_buffer.h"
#include "lq_histogram.h"

/* Metrics output under construction. A zeroed struct is empty. The caller frees the `text` field.
 */
struct lq_prometheus_text {
    struct lq_buffer text;
    const char *name; /* name of the current metric */
};

/* Starts a metric; its samples follow. `type` is "gauge", "counter" or "histogram". */
void lq_expose(struct lq_prometheus_text *out, const char *type, const char *name,
               const char *help);

/* Writes a sample with labels, such as role="leader". */
__attribute__((format(printf, 3, 4))) void
lq_expose_sample(struct lq_prometheus_text *out, uint64_t value, const char *labels, ...);

/* Writes a sample without labels, whose value is given in millionths. */
void lq_expose_fraction(struct lq_prometheus_text *out, uint64_t millionths);

/* The same with the label `key`. The key must be valid, and must not contain a NUL. */
void lq_expose_key_fraction(struct lq_prometheus_text *out, const uint8_t *key, size_t key_len,
                            uint64_t millionths);

/* A histogram with `n` bounds and `n` + 1 counts. The bounds and the sum are in millionths. */
struct lq_buckets {
    const uint64_t *bounds, *counts;
    size_t n;
    uint64_t sum;
};
void lq_expose_buckets(struct lq_prometheus_text *out, const char *labels,
                       struct lq_buckets buckets);

struct lq_buckets lq_buckets_of(const struct lq_histogram *histogram);

/* These functions write a complete metric without labels. */
void lq_expose_gauge(struct lq_prometheus_text *out, const char *name, uint64_t value,
                     const char *help);
void lq_expose_counter(struct lq_prometheus_text *out, const char *name, uint64_t value,
                       const char *help);
void lq_expose_times(struct lq_prometheus_text *out, const char *name,
                     const struct lq_histogram *histogram, const char *help);

#endif
