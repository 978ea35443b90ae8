/* Prometheus' text format, version 0.0.4. Names, labels and help are our own texts, which need no
 * escaping; nothing of a client's ever gets here. */
#ifndef LQ_PROMETHEUS_TEXT_H
#define LQ_PROMETHEUS_TEXT_H

#include "lq_buffer.h"
#include "lq_histogram.h"

/* Empty when all is 0; the caller frees `text`. */
struct lq_prometheus_text {
    struct lq_buffer text;
    const char *name; /* of the present metric */
};

/* Begins a metric, whose samples follow. `type`: "gauge", "counter" or "histogram". */
void lq_expose(struct lq_prometheus_text *out, const char *type, const char *name,
               const char *help);

/* A sample with labels, such as role="leader". */
__attribute__((format(printf, 3, 4))) void
lq_expose_sample(struct lq_prometheus_text *out, uint64_t value, const char *labels, ...);

/* A sample without labels, given in millionths. */
void lq_expose_fraction(struct lq_prometheus_text *out, uint64_t millionths);

/* The samples of a histogram with `n` bounds and one count more. Bounds and sum are in millionths. */
struct lq_buckets {
    const uint64_t *bounds, *counts;
    size_t n;
    uint64_t sum;
};
void lq_expose_buckets(struct lq_prometheus_text *out, const char *labels,
                       struct lq_buckets buckets);

struct lq_buckets lq_buckets_of(const struct lq_histogram *histogram);

/* Whole metrics without labels. */
void lq_expose_gauge(struct lq_prometheus_text *out, const char *name, uint64_t value,
                     const char *help);
void lq_expose_counter(struct lq_prometheus_text *out, const char *name, uint64_t value,
                       const char *help);
void lq_expose_times(struct lq_prometheus_text *out, const char *name,
                     const struct lq_histogram *histogram, const char *help);

#endif
