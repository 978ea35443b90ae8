/* HTTP requests to admin interfaces, by libcurl. They are HTTPS if lq_cli_tls_is_on. */
#ifndef LQ_HTTP_H
#define LQ_HTTP_H

#include "lq_cli_tls.h"
#include "lq_endpoints.h"
#include "lq_interrupt.h"

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A request has to be answered within this time; an admin interface answers at once. */
#define LQ_HTTP_MS 3000

/* Except for a search or a forced release, which it gives up after 8 s. */
#define LQ_HTTP_SLOW_MS 10000

#define LQ_HTTP_REASON_MAX 320

/* A request, and what came of it. */
struct lq_http_call {
    const char *body; /* NULL: GET; else POST, JSON. The caller's */
    void *user;       /* the caller's */
    /* If set, it gets the body of an answer 200 in pieces, with `user`; false ends the call. That may
     * take any time, as long as bytes come. */
    bool (*on_body)(void *user, const char *bytes, size_t len);
    uint32_t timeout_ms; /* 0: LQ_HTTP_MS */
    bool maybe;          /* no answer, but the request may have arrived */
    bool is_denied;      /* for a right or a certificate, as `reason` says; nothing was done */
    bool has_failed;     /* libcurl cannot carry it out */
    bool is_returned;    /* by lq_http_next */
    long status;         /* of HTTP; 0: no answer */
    json_t *json;        /* the answer, if it is a JSON object; else NULL */
    char reason[LQ_HTTP_REASON_MAX]; /* why there is no answer, or no JSON */
    char *text;                      /* as it comes in; private */
    size_t len;
    void *curl;
    unsigned n_repeats;
    struct lq_handshake handshake;
};

/* Carries out `n` calls at the same time, call i to endpoint `first` + i: `path` of each. Returns
 * when all are over. Of each call only the first four fields are to be set; release it with
 * lq_http_done. A POST says who asks, in the header Loquet-By. */
void lq_http_perform(const struct lq_endpoints *endpoints, size_t first, const char *path,
                     struct lq_http_call *calls, size_t n);

/* The same in steps, for those who need not wait for all. `heed` may be NULL. */
struct lq_http *lq_http_new(const struct lq_interrupt *interrupt);

/* Begins one of at most LQ_ENDPOINTS_MAX calls, to "HOST:PORT". `call` must outlive `http`. */
void lq_http_begin(struct lq_http *http, const char *address, const char *path,
                   struct lq_http_call *call);

/* Waits for the next call that is over. NULL when none is left, when `until_ms` (lq_time_now_ms) has
 * come, or when `heed` says so. */
struct lq_http_call *lq_http_next(struct lq_http *http, uint64_t until_ms);

/* Calls that are not over end without an answer. */
void lq_http_free(struct lq_http *http);

/* Why a call did not bring what was wanted: in the node's own words, if it has some. Lives as long as
 * the call's answer. */
const char *lq_http_why(const struct lq_http_call *call);

/* Frees what a call holds. */
void lq_http_done(struct lq_http_call *call);

#endif
