/* HTTP client for the admin API, built on libcurl. It uses HTTPS if lq_cli_tls_is_on
 * returns true. */
#ifndef LQ_HTTP_H
#define LQ_HTTP_H

#include "lq_cli_tls.h"
#include "lq_endpoints.h"
#include "lq_interrupt.h"

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Default request timeout. The admin API normally responds immediately. */
#define LQ_HTTP_MS 3000

/* Request timeout for lock searches and forced releases. The server itself abandons these requests
 * after 8 s. */
#define LQ_HTTP_SLOW_MS 10000

#define LQ_HTTP_REASON_MAX 320

/* An HTTP request and its result. */
struct lq_http_call {
    const char *body; /* JSON body to POST, or NULL for GET; not owned */
    void *user;       /* opaque caller context */
    /* If set, receives the body of a 200 response in chunks, and returns false to abort. Such a
     * transfer has no overall timeout as long as data keeps arriving. */
    bool (*on_body)(void *user, const char *bytes, size_t len);
    uint32_t timeout_ms;             /* 0 means LQ_HTTP_MS */
    bool may_have_arrived;           /* no response, but the request may have arrived */
    bool is_denied;                  /* rejected by an ACL or certificate check; not executed */
    bool has_failed;                 /* libcurl could not perform the request */
    bool is_returned;                /* already returned by lq_http_next */
    long status;                     /* HTTP status, or 0 if there was no response */
    json_t *json;                    /* the response body if it is a JSON object, or NULL */
    char reason[LQ_HTTP_REASON_MAX]; /* why there is no response, or no JSON */
    char *text;                      /* private: the body received so far */
    size_t len;
    void *curl;
    unsigned n_repeats;
    struct lq_handshake handshake;
};

/* Requests `path` from `n` endpoints concurrently, and returns when all calls have finished.
 * `calls[i]` goes to endpoint `first` + i. The caller may set only `body`, `user`, `on_body` and
 * `timeout_ms` in each call, and frees the call with lq_http_done. A POST identifies the user in
 * the Loquet-By header. */
void lq_http_perform(const struct lq_endpoints *endpoints, size_t first, const char *path,
                     struct lq_http_call *calls, size_t n);

/* Like lq_http_perform for all endpoints, but does not let a frozen node hold up the command. Once
 * `is_enough` has accepted a response, the other calls get only a short time to finish. */
void lq_http_survey(const struct lq_endpoints *endpoints, const char *path,
                    struct lq_http_call *calls, bool (*is_enough)(const struct lq_http_call *call));

/* Creates an empty set of concurrent calls. Use it instead of lq_http_perform if you do not need to
 * wait for every call to finish. `interrupt` may be NULL. */
struct lq_http *lq_http_new(const struct lq_interrupt *interrupt);

/* Starts a call to `address` ("HOST:PORT"). `http` holds at most LQ_ENDPOINTS_MAX calls, and `call`
 * must outlive `http`. */
void lq_http_begin(struct lq_http *http, const char *address, const char *path,
                   struct lq_http_call *call);

/* Waits for the next call to finish and returns it. Returns NULL if no call is left, if `until_ms`
 * (an lq_time_now_ms value) is reached, or if the `interrupt` given to lq_http_new aborts the wait.
 */
struct lq_http_call *lq_http_next(struct lq_http *http, uint64_t until_ms);

/* Frees `http`. Calls that are still in progress end without a response. */
void lq_http_free(struct lq_http *http);

/* Returns the error message for a failed call, using the server's message if it sent one. The
 * string is valid until lq_http_done. */
const char *lq_http_why(const struct lq_http_call *call);

/* Frees the response data of a call. */
void lq_http_done(struct lq_http_call *call);

#endif
