/* The HTTP/1.1 client side that the drivers for Loquet's and etcd's JSON APIs share, so that both
 * pay the same for encoding and parsing. A connection is kept alive, and has one request in
 * flight. */
#ifndef LQ_BENCH_HTTP_WIRE_H
#define LQ_BENCH_HTTP_WIRE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_bench_conn;
struct lq_bench_load;
struct lq_bench_slot;

/* The maximum size of a body, and of a whole request or response. */
#define LQ_BENCH_HTTP_BODY_MAX 2048
#define LQ_BENCH_HTTP_MAX      4096

struct lq_bench_http_response {
    unsigned status;
    char body[LQ_BENCH_HTTP_BODY_MAX + 1]; /* ends with a zero byte */
};

/* Returns 0, or -1 with the reason in load->error if the options ask for pipelining. */
int lq_bench_http_check_depth(struct lq_bench_load *load);

/* Returns LQ_BENCH_HTTP_MAX. For `request_bytes` and `response_bytes` of a driver. */
size_t lq_bench_http_max_bytes(const struct lq_bench_load *load);

/* Returns the connection's only slot. */
struct lq_bench_slot *lq_bench_http_slot(const struct lq_bench_conn *conn);

/* Encodes a POST with the formatted JSON body at `out`, and returns a pointer past its last byte. */
uint8_t *lq_bench_http_post(uint8_t *out, const char *path, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Consumes the response in the connection's input. Returns 1, or 0 if it is incomplete, or -1 after
 * calling lq_bench_conn_fail(). */
int lq_bench_http_take(struct lq_bench_conn *conn, struct lq_bench_http_response *ret_response);

/* Fails the connection, quoting the response. Always returns -1. */
int lq_bench_http_reject(struct lq_bench_conn *conn, const struct lq_bench_http_response *response);

/* These look at the first string member called `name` in compact JSON. The first returns whether it
 * equals `text`. The second returns its decimal value, or 0 if it has none. */
bool lq_bench_http_has(const char *json, const char *name, const void *text, size_t len);
uint64_t lq_bench_http_number(const char *json, const char *name);

#endif
