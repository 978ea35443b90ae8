/* HTTP client for the admin API, built on libcurl. It uses HTTPS if lq_cli_tls_is_on
 * returns true. */
#ifndef LQ_FETCH_H
#define LQ_FETCH_H

#include "lq_cli_tls.h"
#include "lq_endpoints.h"
#include "lq_interrupt.h"
#include "lq_json.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Default request timeout, which starts after the name lookup. The admin API normally responds
 * immediately. */
#define LQ_FETCH_MS 3000

/* Request timeout for lock searches and forced releases. The server itself abandons these requests
 * after 8 s. */
#define LQ_FETCH_SLOW_MS 10000

#define LQ_FETCH_REASON_MAX 320

/* An HTTP request and its result. */
struct lq_fetch_call {
    const char *body; /* JSON body to POST, or NULL for GET; not owned */
    void *user;       /* opaque caller context */
    /* If set, receives the body of a 200 response in chunks, and returns false to abort. Such a
     * transfer has no overall timeout as long as data keeps arriving. */
    bool (*on_body)(void *user, const char *bytes, size_t len);
    uint32_t timeout_ms;              /* 0 means LQ_FETCH_MS */
    bool may_have_arrived;            /* no response, but the request may have arrived */
    bool is_denied;                   /* rejected by an ACL or certificate check; not executed */
    bool has_failed;                  /* the name lookup or libcurl itself failed */
    bool is_returned;                 /* already returned by lq_fetch_next */
    long status;                      /* HTTP status, or 0 if there was no response */
    json_t *json;                     /* the response body if it is a JSON object, or NULL */
    char reason[LQ_FETCH_REASON_MAX]; /* why there is no response, or no JSON */
    char *text;                       /* private: the body received so far */
    size_t len;
    void *curl;
    struct lq_handshake handshake;
};

/* Requests `path` from `n` endpoints concurrently, and returns when all calls have finished.
 * `calls[i]` goes to endpoint `first` + i. The caller may set only `body`, `user`, `on_body` and
 * `timeout_ms` in each call, and frees the call with lq_fetch_done. A POST identifies the user in
 * the Loquet-By header. */
void lq_fetch_perform(const struct lq_endpoints *endpoints, size_t first, const char *path,
                      struct lq_fetch_call *calls, size_t n);

/* Like lq_fetch_perform for all endpoints, but does not let a frozen node hold up the command. Once
 * `is_enough` has accepted a response, the other calls get only a short time to finish. */
void lq_fetch_survey(const struct lq_endpoints *endpoints, const char *path,
                     struct lq_fetch_call *calls,
                     bool (*is_enough)(const struct lq_fetch_call *call));

/* Creates an empty set of concurrent calls. Use it instead of lq_fetch_perform if you do not need to
 * wait for every call to finish. `interrupt` may be NULL. */
struct lq_fetch *lq_fetch_new(const struct lq_interrupt *interrupt);

/* Starts a call to `address` ("HOST:PORT"). `http` holds at most LQ_ENDPOINTS_MAX calls, and `call`
 * must outlive `http`. */
void lq_fetch_begin(struct lq_fetch *http, const char *address, const char *path,
                    struct lq_fetch_call *call);

/* Waits for the next call to finish and returns it. Returns NULL if no call is left, if `until_ms`
 * (an lq_time_now_ms value) is reached, or if the `interrupt` given to lq_fetch_new aborts the wait.
 */
struct lq_fetch_call *lq_fetch_next(struct lq_fetch *http, uint64_t until_ms);

/* Frees `http`. Calls that are still in progress end without a response. */
void lq_fetch_free(struct lq_fetch *http);

/* Sleeps before a retry. Returns false at once if `until_ms` has passed. */
bool lq_fetch_pause(uint64_t until_ms, int pause_ms);

/* Returns the error message for a failed call, using the server's message if it sent one. The
 * string is valid until lq_fetch_done. */
const char *lq_fetch_why(const struct lq_fetch_call *call);

/* Frees the response data of a call. */
void lq_fetch_done(struct lq_fetch_call *call);

#endif
