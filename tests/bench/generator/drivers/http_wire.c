#include "http_wire.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "load.h"

#define STATUS_LINE    "HTTP/1.1 "
#define CONTENT_LENGTH "\r\nContent-Length: "
#define CHUNKED        "\r\nTransfer-Encoding: chunked\r\n"

int lq_bench_http_check_depth(struct lq_bench_load *load)
{
    if (load->options->depth == 1)
        return 0;
    (void)snprintf(load->error, sizeof load->error, "HTTP requires --depth 1");
    return -1;
}

size_t lq_bench_http_max_bytes(const struct lq_bench_load *load)
{
    (void)load;
    return LQ_BENCH_HTTP_MAX;
}

struct lq_bench_slot *lq_bench_http_slot(const struct lq_bench_conn *conn)
{
    return &conn->load->slots[conn - conn->load->conns];
}

uint8_t *lq_bench_http_post(uint8_t *out, const char *path, const char *format, ...)
{
    char body[LQ_BENCH_HTTP_BODY_MAX];
    va_list ap;
    int len;
    va_start(ap, format);
    len = vsnprintf(body, sizeof body, format, ap);
    va_end(ap);
    return out +
           snprintf((char *)out, LQ_BENCH_HTTP_MAX,
                    "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                    "Content-Length: %d\r\n\r\n%s",
                    path, len, body);
}

/* ---- Responses. The parsers return a pointer past what they have read, or NULL if more input is
 * needed. Malformed framing also gives NULL, and ends in a full buffer or a timeout. */

static const char *skip_past(const char *text, const char *mark)
{
    const char *found = strstr(text, mark);
    return found == NULL ? NULL : found + strlen(mark);
}

static const char *append_body(const char *in, size_t len, char *body)
{
    if (len > strlen(in) || len > LQ_BENCH_HTTP_BODY_MAX - strlen(body))
        return NULL;
    strncat(body, in, len);
    return in + len;
}

static const char *read_chunks(const char *in, char *body)
{
    while (in != NULL) {
        size_t len = strtoul(in, NULL, 16);
        if (len == 0)
            return skip_past(in, "\r\n\r\n"); /* skips any trailers */
        in = skip_past(in, "\r\n");
        in = in == NULL ? NULL : append_body(in, len, body);
        in = in == NULL ? NULL : skip_past(in, "\r\n");
    }
    return NULL;
}

int lq_bench_http_take(struct lq_bench_conn *conn, struct lq_bench_http_response *ret_response)
{
    const char *in = (const char *)conn->in, *body, *length, *end;
    if (conn->in_len == conn->in_size)
        return lq_bench_conn_fail(conn, "the HTTP response is too long");
    conn->in[conn->in_len] = '\0';
    if (conn->in_len >= strlen(STATUS_LINE) && strncmp(in, STATUS_LINE, strlen(STATUS_LINE)) != 0)
        return lq_bench_conn_fail(conn, "the response is not HTTP/1.1");
    body = skip_past(in, "\r\n\r\n");
    if (body == NULL)
        return 0;
    ret_response->status = (unsigned)strtoul(in + strlen(STATUS_LINE), NULL, 10);
    ret_response->body[0] = '\0';
    length = skip_past(in, CONTENT_LENGTH);
    if (length != NULL)
        end = append_body(body, strtoul(length, NULL, 10), ret_response->body);
    else if (strstr(in, CHUNKED) != NULL)
        end = read_chunks(body, ret_response->body);
    else
        return lq_bench_conn_fail(conn, "the HTTP response has no length");
    if (end == NULL)
        return 0;
    if (end != in + conn->in_len)
        return lq_bench_conn_fail(conn, "unexpected bytes after the HTTP response");
    lq_bench_conn_consumed(conn, conn->in_len);
    return 1;
}

int lq_bench_http_reject(struct lq_bench_conn *conn, const struct lq_bench_http_response *response)
{
    return lq_bench_conn_fail(conn, "response matches no request: %u %.120s", response->status,
                              response->body);
}

/* ---- JSON. */

/* Returns the text after the opening quote of the member's value, or "" if there is none. */
static const char *member(const char *json, const char *name)
{
    size_t len = strlen(name);
    for (const char *at = strstr(json, name); at != NULL; at = strstr(at + 1, name))
        if (at > json && at[-1] == '"' && strncmp(at + len, "\":\"", 3) == 0)
            return at + len + 3;
    return "";
}

bool lq_bench_http_has(const char *json, const char *name, const void *text, size_t len)
{
    const char *value = member(json, name);
    return strncmp(value, text, len) == 0 && value[len] == '"';
}

uint64_t lq_bench_http_number(const char *json, const char *name)
{
    char *end;
    uint64_t number = strtoull(member(json, name), &end, 10);
    return *end == '"' ? number : 0;
}
