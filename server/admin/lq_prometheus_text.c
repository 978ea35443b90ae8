#include "lq_prometheus_text.h"

#include "lq_check.h"
#include "lq_limits.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>

__attribute__((format(printf, 2, 0))) static void put_list(struct lq_prometheus_text *out,
                                                           const char *format, va_list arguments)
{
    char text[512];
    int len = vsnprintf(text, sizeof text, format, arguments);
    LQ_CHECK(len >= 0 && (size_t)len < sizeof text);
    lq_buffer_add(&out->text, text, (size_t)len);
}

__attribute__((format(printf, 2, 3))) static void put(struct lq_prometheus_text *out,
                                                      const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    put_list(out, format, arguments);
    va_end(arguments);
}

/* Writes the number without trailing zeros, because Prometheus compares bucket bounds as strings.
 */
static void put_fraction(struct lq_prometheus_text *out, uint64_t millionths)
{
    put(out, "%" PRIu64 ".%06" PRIu64, millionths / 1000000, millionths % 1000000);
    while (out->text.bytes[out->text.len - 1] == '0') {
        out->text.len--;
    }
    out->text.len -= out->text.bytes[out->text.len - 1] == '.';
}

void lq_expose(struct lq_prometheus_text *out, const char *type, const char *name, const char *help)
{
    out->name = name;
    put(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

void lq_expose_sample(struct lq_prometheus_text *out, uint64_t value, const char *labels, ...)
{
    va_list arguments;
    put(out, "%s{", out->name);
    va_start(arguments, labels);
    put_list(out, labels, arguments);
    va_end(arguments);
    put(out, "} %" PRIu64 "\n", value);
}

void lq_expose_fraction(struct lq_prometheus_text *out, uint64_t millionths)
{
    put(out, "%s ", out->name);
    put_fraction(out, millionths);
    put(out, "\n");
}

/* The format has escapes only for a backslash, a quote and a line feed, which no key contains. */
void lq_expose_key_fraction(struct lq_prometheus_text *out, const uint8_t *key, size_t key_len,
                            uint64_t millionths)
{
    uint8_t escaped[2 * LQ_KEY_MAX];
    size_t len = 0;
    LQ_CHECK(key_len <= LQ_KEY_MAX);
    for (size_t i = 0; i < key_len; i++) {
        if (key[i] == '\\' || key[i] == '"') {
            escaped[len++] = '\\';
        }
        escaped[len++] = key[i];
    }
    put(out, "%s{key=\"", out->name);
    lq_buffer_add(&out->text, escaped, len);
    put(out, "\"} ");
    put_fraction(out, millionths);
    put(out, "\n");
}

void lq_expose_buckets(struct lq_prometheus_text *out, const char *labels,
                       struct lq_buckets buckets)
{
    bool has_labels = labels[0] != '\0';
    const char *open = has_labels ? "{" : "", *close = has_labels ? "}" : "";
    uint64_t count = 0;
    for (size_t i = 0; i <= buckets.n; i++) {
        count += buckets.counts[i];
        put(out, "%s_bucket{%s%sle=\"", out->name, labels, has_labels ? "," : "");
        if (i < buckets.n) {
            put_fraction(out, buckets.bounds[i]);
        } else {
            put(out, "+Inf");
        }
        put(out, "\"} %" PRIu64 "\n", count);
    }
    put(out, "%s_sum%s%s%s ", out->name, open, labels, close);
    put_fraction(out, buckets.sum);
    put(out, "\n%s_count%s%s%s %" PRIu64 "\n", out->name, open, labels, close, count);
}

struct lq_buckets lq_buckets_of(const struct lq_histogram *histogram)
{
    return (struct lq_buckets){.bounds = lq_histogram_bounds_us,
                               .counts = histogram->counts,
                               .n = LQ_HISTOGRAM_BOUNDS,
                               .sum = histogram->sum_us};
}

void lq_expose_gauge(struct lq_prometheus_text *out, const char *name, uint64_t value,
                     const char *help)
{
    lq_expose(out, "gauge", name, help);
    put(out, "%s %" PRIu64 "\n", name, value);
}

void lq_expose_counter(struct lq_prometheus_text *out, const char *name, uint64_t value,
                       const char *help)
{
    lq_expose(out, "counter", name, help);
    put(out, "%s %" PRIu64 "\n", name, value);
}

void lq_expose_times(struct lq_prometheus_text *out, const char *name,
                     const struct lq_histogram *histogram, const char *help)
{
    lq_expose(out, "histogram", name, help);
    lq_expose_buckets(out, "", lq_buckets_of(histogram));
}
