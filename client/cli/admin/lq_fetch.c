/* The CLI's HTTP client for the admin API, built on libcurl. */
#include "lq_fetch.h"

#include "lq_check.h"
#include "lq_client_name.h"
#include "lq_fetch_lookup.h"
#include "lq_libc.h"
#include "lq_limits.h"
#include "lq_locks_parser.h"
#include "lq_mem.h"
#include "lq_query_url.h"
#include "lq_safe_text.h"
#include "lq_status_parser.h"
#include "lq_time.h"

#include <curl/curl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#define CONNECT_MS 2000
/* A download is aborted if it stalls for this long. A node starts to send, or rejects the request,
 * within 8 s. */
#define STALL_S 15L
#define POLL_MS 1000
/* response size limit; over twice the largest /v1/history response */
#define ANSWER_MAX    ((size_t)1 << 20)
#define URL_MAX_BYTES (sizeof "https://" + LQ_ENDPOINT_TEXT_MAX + LQ_QUERY_MAX)

/* An aborted TLS handshake is retried at most REPEATS_MAX times. Retries stop REPEAT_MS after
 * lq_fetch_new was called. */
#define REPEATS_MAX 7
#define REPEAT_MS   1500

/* How long lq_fetch_survey waits for the other nodes once it has the response that it needs. */
#define SURVEY_GRACE_MS 500

#define TOO_LATE   "no response in time"
#define UNRESOLVED "cannot resolve the host name"

struct lq_fetch {
    CURLM *multi;
    struct curl_slist *headers; /* headers for POST requests, created on first use */
    const struct lq_interrupt *interrupt;
    uint64_t began_ms;
    size_t n;
    struct lq_fetch_call *calls[LQ_ENDPOINTS_MAX];
    CURL *curls[LQ_ENDPOINTS_MAX];
    struct lq_fetch_lookup *lookups[LQ_ENDPOINTS_MAX]; /* NULL unless one is in progress */
    struct curl_slist *addresses[LQ_ENDPOINTS_MAX];    /* their results */
};

/* ---- Request setup. */

static size_t on_bytes(char *bytes, size_t size, size_t count, void *context)
{
    struct lq_fetch_call *call = context;
    size_t len = size * count;
    long status = 0;
    (void)curl_easy_getinfo(call->curl, CURLINFO_RESPONSE_CODE, &status);
    if (call->on_body != NULL && status == 200) {
        return call->on_body(call->user, bytes, len) ? len : 0;
    }
    if (len > ANSWER_MAX - call->len) {
        return 0; /* makes libcurl fail the transfer */
    }
    call->text = lq_realloc(call->text, call->len + len + 1, 1);
    memcpy(call->text + call->len, bytes, len);
    call->len += len;
    return len;
}

static void fail(struct lq_fetch_call *call, const char *what, const char *why)
{
    if (!call->has_failed && !call->is_returned) {
        call->has_failed = true;
        (void)snprintf(call->reason, sizeof call->reason, "libcurl cannot %s: %s", what, why);
    }
}

/* Fails the call if an option was rejected. The available options depend on libcurl's version,
 * features and TLS backend. */
static void check_option(struct lq_fetch_call *call, const char *what, CURLcode code)
{
    if (code != CURLE_OK) {
        fail(call, what, curl_easy_strerror(code));
    }
}

#define SET(call, option, value)                                                                   \
    check_option((call), "set CURLOPT_" #option,                                                   \
                 curl_easy_setopt((call)->curl, CURLOPT_##option, (value)))

static void start(const struct lq_fetch *http, struct lq_fetch_call *call)
{
    CURLMcode code = call->has_failed ? CURLM_OK : curl_multi_add_handle(http->multi, call->curl);
    if (code != CURLM_OK) {
        fail(call, "start the request", curl_multi_strerror(code));
    }
    call->may_have_arrived = !call->has_failed;
}

static struct curl_slist *make_headers(void)
{
    struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");
    char by[sizeof "Loquet-By: " + LQ_NAME_MAX];

    (void)snprintf(by, sizeof by, "Loquet-By: %s", lq_client_name_user());
    LQ_CHECK(headers != NULL && curl_slist_append(headers, by) != NULL);
    return headers;
}

static uint64_t timeout_ms(const struct lq_fetch_call *call)
{
    return call->timeout_ms != 0 ? call->timeout_ms : LQ_FETCH_MS;
}

/* `spent_ms` is the time that the name lookup took, and is less than both timeouts. */
static void set_timeouts(struct lq_fetch_call *call, uint64_t spent_ms)
{
    SET(call, CONNECTTIMEOUT_MS, (long)(CONNECT_MS - spent_ms));
    if (call->on_body == NULL) {
        SET(call, TIMEOUT_MS, (long)(timeout_ms(call) - spent_ms));
    } else {
        SET(call, LOW_SPEED_LIMIT, 1L);
        SET(call, LOW_SPEED_TIME, STALL_S);
    }
}

static CURL *open_call(const char *url, struct lq_fetch_call *call, struct curl_slist *headers)
{
    CURL *curl = curl_easy_init();
    call->curl = curl;
    if (curl == NULL) {
        fail(call, "start the request", curl_easy_strerror(CURLE_FAILED_INIT));
        return NULL;
    }
    SET(call, URL, url);
    /* Ignore any proxy set in the environment. The result is not checked, because a libcurl without
     * proxy support rejects this option. */
    (void)curl_easy_setopt(curl, CURLOPT_NOPROXY, "*");
    SET(call, NOSIGNAL, 1L);
    set_timeouts(call, 0);
    SET(call, WRITEFUNCTION, on_bytes);
    SET(call, WRITEDATA, call);
    SET(call, PRIVATE, call);
    SET(call, USERAGENT, "loquet/" LOQUET_VERSION);
    if (call->body != NULL) {
        SET(call, POSTFIELDS, call->body);
        SET(call, HTTPHEADER, headers);
    }
    return curl;
}

static CURLcode on_context(CURL *curl, void *context, void *handshake)
{
    (void)curl;
    return lq_cli_tls_apply(context, handshake) ? CURLE_OK : CURLE_SSL_CONNECT_ERROR;
}

static void enable_tls(struct lq_fetch_call *call, const char *address)
{
    const char *host = address + (address[0] == '[');

    (void)snprintf(call->handshake.host, sizeof call->handshake.host, "%.*s",
                   (int)strcspn(host, host == address ? ":" : "]"), host);
    SET(call, SSL_CTX_FUNCTION, on_context);
    SET(call, SSL_CTX_DATA, &call->handshake);
    SET(call, CAINFO, NULL); /* lq_cli_tls_apply supplies the CAs */
    SET(call, CAPATH, NULL);
    SET(call, SSL_ENABLE_ALPN, 0L);
    SET(call, SSL_SESSIONID_CACHE, 0L);
    SET(call, FORBID_REUSE, 1L); /* no reuse, because the connection holds a pointer to this call */
}

/* ---- Interpreting responses and libcurl errors. */

static const char *error_text(CURLcode code, CURL *curl)
{
    long number = 0;
    (void)curl_easy_getinfo(curl, CURLINFO_OS_ERRNO, &number);
    switch ((int)code) {
    case CURLE_COULDNT_RESOLVE_HOST:
        return UNRESOLVED;
    case CURLE_COULDNT_CONNECT:
        return number == 0 ? "cannot connect" : lq_libc_error_text((int)number);
    case CURLE_OPERATION_TIMEDOUT:
        return TOO_LATE;
    case CURLE_GOT_NOTHING:
    case CURLE_RECV_ERROR:
    case CURLE_SEND_ERROR:
        return "closed the connection without a response";
    case CURLE_SSL_CONNECT_ERROR:
        return "aborted the TLS handshake";
    case CURLE_PARTIAL_FILE:
        return "closed the connection in the middle of the response";
    case CURLE_WRITE_ERROR:
        return "response is too large";
    case CURLE_UNSUPPORTED_PROTOCOL:
    case CURLE_WEIRD_SERVER_REPLY:
        return "does not speak HTTP";
    default:
        return curl_easy_strerror(code);
    }
}

static bool is_unsent(CURLcode code)
{
    return code == CURLE_COULDNT_RESOLVE_HOST || code == CURLE_COULDNT_CONNECT ||
           code == CURLE_URL_MALFORMAT;
}

/* Marks a 403 response as a denial if it concerns TLS, the ACL or a certificate. Other causes, such
 * as a rejected Host header, do not count. */
static void detect_denial(struct lq_fetch_call *call)
{
    if (lq_json_is_text(call->json, "error", "tls")) {
        call->handshake.why = LQ_WHY_NEEDS_TLS;
        lq_cli_tls_explain(&call->handshake, call->reason, sizeof call->reason);
        call->is_denied = true;
    } else if (lq_json_is_text(call->json, "error", "right") ||
               lq_json_is_text(call->json, "error", "certificate")) {
        lq_text_escape(call->reason, sizeof call->reason, lq_fetch_why(call));
        call->is_denied = true;
    }
}

static struct lq_fetch_call *finish(CURL *curl, CURLcode code)
{
    struct lq_fetch_call *call;
    LQ_CHECK(curl_easy_getinfo(curl, CURLINFO_PRIVATE, (char **)&call) == CURLE_OK);
    call->is_returned = true;
    if (code != CURLE_OK && call->handshake.why != LQ_WHY_NOTHING) {
        lq_cli_tls_explain(&call->handshake, call->reason, sizeof call->reason);
        call->is_denied = true;
        call->may_have_arrived = false;
        return call;
    }
    if (code != CURLE_OK) {
        call->may_have_arrived =
            !is_unsent(code) && (call->handshake.is_complete || !lq_cli_tls_is_on());
        (void)snprintf(call->reason, sizeof call->reason, "%s", error_text(code, curl));
        return call;
    }
    call->may_have_arrived = false;
    call->reason[0] = '\0';
    LQ_CHECK(curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &call->status) == CURLE_OK);
    call->json = call->text == NULL ? NULL : lq_reply_parse(call->text, call->len);
    if (call->json == NULL) {
        (void)snprintf(call->reason, sizeof call->reason,
                       "returned HTTP %ld without JSON: is this a loquetd admin port?",
                       call->status);
    } else if (call->status == 403) {
        detect_denial(call);
    }
    return call;
}

/* ---- Concurrent calls. */

struct lq_fetch *lq_fetch_new(const struct lq_interrupt *interrupt)
{
    struct lq_fetch *http = lq_calloc(1, sizeof *http);
    http->multi = curl_multi_init();
    http->interrupt = interrupt;
    http->began_ms = lq_time_now_ms();
    return http;
}

void lq_fetch_begin(struct lq_fetch *http, const char *address, const char *path,
                    struct lq_fetch_call *call)
{
    char url[URL_MAX_BYTES];

    LQ_CHECK(http->n < LQ_ENDPOINTS_MAX);
    if (call->body != NULL && http->headers == NULL) {
        http->headers = make_headers();
    }
    (void)snprintf(url, sizeof url, "%s://%s%s", lq_cli_tls_is_on() ? "https" : "http", address,
                   path);
    *call = (struct lq_fetch_call){.body = call->body,
                                   .timeout_ms = call->timeout_ms,
                                   .user = call->user,
                                   .on_body = call->on_body,
                                   .reason = TOO_LATE};
    http->curls[http->n] = open_call(url, call, http->headers);
    http->lookups[http->n] = lq_fetch_lookup_new(address);
    http->calls[http->n] = call;
    if (lq_cli_tls_is_on() && !call->has_failed) {
        enable_tls(call, address);
    }
    if (http->lookups[http->n] == NULL) {
        start(http, call);
    }
    http->n++;
}

/* Starts or fails call `i` if its lookup has ended or timed out. Returns false if it goes on. */
static bool finish_lookup(struct lq_fetch *http, size_t i)
{
    struct lq_fetch_call *call = http->calls[i];
    uint64_t spent_ms = lq_fetch_lookup_age_ms(http->lookups[i]);

    if (call->has_failed || spent_ms >= lq_earlier(CONNECT_MS, timeout_ms(call))) {
        call->has_failed = true; /* its reason is TOO_LATE by default */
    } else if (!lq_fetch_lookup_collect(http->lookups[i], &http->addresses[i])) {
        return false;
    } else if (http->addresses[i] == NULL) {
        call->has_failed = true;
        (void)snprintf(call->reason, sizeof call->reason, UNRESOLVED);
    } else {
        SET(call, RESOLVE, http->addresses[i]);
        set_timeouts(call, spent_ms);
        start(http, call);
    }
    lq_fetch_lookup_free(http->lookups[i]);
    http->lookups[i] = NULL;
    return true;
}

/* Returns how soon to check again, or LQ_NEVER if no lookup is left. */
static uint64_t check_lookups(struct lq_fetch *http)
{
    uint64_t pause_ms = LQ_NEVER;

    for (size_t i = 0; i < http->n; i++) {
        if (http->lookups[i] != NULL && !finish_lookup(http, i)) {
            pause_ms = lq_earlier(pause_ms, lq_fetch_lookup_pause_ms(http->lookups[i]));
        }
    }
    return pause_ms;
}

/* Fails all calls in progress if the multi handle reports an error. Their requests may have been
 * sent. */
static void check_multi(const struct lq_fetch *http, CURLMcode code)
{
    for (size_t i = 0; code != CURLM_OK && i < http->n; i++) {
        fail(http->calls[i], "complete the request", curl_multi_strerror(code));
        (void)curl_multi_remove_handle(http->multi, http->curls[i]);
    }
}

static struct lq_fetch_call *next_failed(const struct lq_fetch *http)
{
    for (size_t i = 0; i < http->n; i++) {
        if (http->calls[i]->has_failed && !http->calls[i]->is_returned) {
            http->calls[i]->is_returned = true;
            return http->calls[i];
        }
    }
    return NULL;
}

static void await(const struct lq_fetch *http, uint64_t wait_ms)
{
    struct curl_waitfd fds[LQ_INTERRUPT_FDS];
    unsigned n = 0;

    for (size_t i = 0; http->interrupt != NULL && i < LQ_INTERRUPT_FDS; i++) {
        if (http->interrupt->fds[i] >= 0) {
            fds[n++] =
                (struct curl_waitfd){.fd = http->interrupt->fds[i], .events = CURL_WAIT_POLLIN};
        }
    }
    check_multi(http, curl_multi_poll(http->multi, fds, n,
                                      wait_ms < POLL_MS ? (int)wait_ms : POLL_MS, NULL));
}

/* Retries an aborted TLS handshake, and returns whether a retry was started. Retrying is safe,
 * because no request has been sent yet.
 *
 * The retry helps to diagnose an admin port that does not use TLS. Such a port normally replies to
 * the handshake in plaintext, which shows the client that TLS is off. However, about one time in
 * eight, a server of release 0.2.0 or older closes the connection without replying. */
static bool repeat(const struct lq_fetch *http, CURL *curl, CURLcode code)
{
    struct lq_fetch_call *call;

    LQ_CHECK(curl_easy_getinfo(curl, CURLINFO_PRIVATE, (char **)&call) == CURLE_OK);
    bool may_repeat = code == CURLE_SSL_CONNECT_ERROR && call->handshake.why == LQ_WHY_NOTHING &&
                      call->n_repeats != REPEATS_MAX &&
                      lq_time_now_ms() - http->began_ms <= REPEAT_MS;
    if (!may_repeat) {
        return false;
    }
    call->n_repeats++;
    (void)curl_multi_remove_handle(http->multi, curl); /* if this fails, start() reports it */
    start(http, call);
    return true;
}

struct lq_fetch_call *lq_fetch_next(struct lq_fetch *http, uint64_t until_ms)
{
    for (;;) {
        uint64_t now_ms = lq_time_now_ms(), pause_ms = check_lookups(http);
        const CURLMsg *message;
        struct lq_fetch_call *failed;
        int running = 0, left;

        check_multi(http, curl_multi_perform(http->multi, &running));
        failed = next_failed(http);
        if (failed != NULL) {
            return failed;
        }
        message = curl_multi_info_read(http->multi, &left);
        if (message != NULL && repeat(http, message->easy_handle, message->data.result)) {
            continue;
        }
        if (message != NULL) {
            return finish(message->easy_handle, message->data.result);
        }
        bool is_finished = running == 0 && pause_ms == LQ_NEVER;
        if (is_finished || now_ms >= until_ms ||
            (http->interrupt != NULL &&
             !http->interrupt->handle_events(http->interrupt->context))) {
            return NULL;
        }
        await(http, lq_earlier(until_ms - now_ms, pause_ms));
    }
}

void lq_fetch_free(struct lq_fetch *http)
{
    if (http == NULL) {
        return;
    }
    for (size_t i = 0; i < http->n; i++) {
        (void)curl_multi_remove_handle(http->multi, http->curls[i]);
        curl_easy_cleanup(http->curls[i]);
        curl_slist_free_all(http->addresses[i]);
        lq_fetch_lookup_free(http->lookups[i]);
    }
    (void)curl_multi_cleanup(http->multi);
    curl_slist_free_all(http->headers);
    lq_free(http);
}

static struct lq_fetch *begin_all(const struct lq_endpoints *endpoints, size_t first,
                                  const char *path, struct lq_fetch_call *calls, size_t n)
{
    struct lq_fetch *http = lq_fetch_new(NULL);
    for (size_t i = 0; i < n; i++) {
        char address[LQ_ENDPOINT_TEXT_MAX];
        lq_endpoints_text(endpoints, first + i, address, sizeof address);
        lq_fetch_begin(http, address, path, &calls[i]);
    }
    return http;
}

void lq_fetch_perform(const struct lq_endpoints *endpoints, size_t first, const char *path,
                      struct lq_fetch_call *calls, size_t n)
{
    struct lq_fetch *http = begin_all(endpoints, first, path, calls, n);
    for (size_t i = 0; i < n; i++) {
        LQ_CHECK(lq_fetch_next(http, LQ_NEVER) != NULL);
    }
    lq_fetch_free(http);
}

void lq_fetch_survey(const struct lq_endpoints *endpoints, const char *path,
                     struct lq_fetch_call *calls,
                     bool (*is_enough)(const struct lq_fetch_call *call))
{
    struct lq_fetch *http = begin_all(endpoints, 0, path, calls, endpoints->n);
    const struct lq_fetch_call *call;
    uint64_t until_ms = LQ_NEVER;

    while ((call = lq_fetch_next(http, until_ms)) != NULL) {
        if (until_ms == LQ_NEVER && is_enough(call)) {
            until_ms = lq_time_now_ms() + SURVEY_GRACE_MS;
        }
    }
    lq_fetch_free(http);
    for (size_t i = 0; i < endpoints->n; i++) {
        if (calls[i].status == 0 && calls[i].reason[0] == '\0') {
            (void)snprintf(calls[i].reason, sizeof calls[i].reason, "%s", TOO_LATE);
        }
    }
}

bool lq_fetch_pause(uint64_t until_ms, int pause_ms)
{
    if (lq_time_now_ms() >= until_ms) {
        return false;
    }
    (void)poll(NULL, 0, pause_ms);
    return true;
}

const char *lq_fetch_why(const struct lq_fetch_call *call)
{
    const char *message = lq_json_text(call->json, "message");
    if (call->reason[0] != '\0') {
        return call->reason;
    }
    return message != NULL ? message : "unexpected response: is this a loquetd admin port?";
}

void lq_fetch_done(struct lq_fetch_call *call)
{
    lq_free(call->text);
    json_decref(call->json);
    call->text = NULL;
    call->json = NULL;
}
