/* Limits of the HTTP lock API, each with its rationale. */
#ifndef LQ_HTTP_LIMITS_H
#define LQ_HTTP_LIMITS_H

/* Maximum length of a method, which exceeds that of any registered one. */
#define LQ_HTTP_METHOD_MAX 20

/* Maximum length of a request target: enough for the longest key, fully percent-encoded. */
#define LQ_HTTP_TARGET_MAX 4096

/* Maximum size of the request line and the headers: enough for the cookies and tracing headers that
 * browsers and proxies add. */
#define LQ_HTTP_HEAD_MAX 16384

/* Maximum size of a body: enough for the longest key, value and name with every byte escaped, or for
 * a pool of some thousand items. */
#define LQ_HTTP_BODY_MAX 32768

/* Maximum size of everything but the body's data: the head, chunk sizes and trailers. */
#define LQ_HTTP_FRAMING_MAX 65536

/* Time from the first byte of a request to its last. */
#define LQ_HTTP_REQUEST_MS 10000

/* An idle connection is closed after this long. Common proxies and connection pools close theirs
 * sooner, so they do not send a request just as the server closes. */
#define LQ_HTTP_IDLE_MS 120000

/* Limits on strangers: connections without a valid, authenticated request. With a CA, this many may
 * have finished TLS; each takes up to 32 KB. A port takes about a second for as many handshakes. */
#define LQ_HTTP_STRANGERS_MAX 1024

/* In addition, this many may buffer more than LQ_HTTP_STRANGER_BYTES; each takes up to 100 KB. */
#define LQ_HTTP_BUFFERING_STRANGERS_MAX 128
#define LQ_HTTP_STRANGER_BYTES          4096

/* A client that half-closes to mark the end of its request does so at once. One that closes this
 * long after its request has given up, and will not read the response. */
#define LQ_HTTP_HALF_CLOSE_MS 100

/* How long the response to a failed acquire waits for the description of the holder, plus
 * lq_hub_extra_ms. */
#define LQ_HTTP_DESCRIBE_MS 1000

/* A response lists at most this many holders, slots and reservations: all items of a list that the
 * server stores. The slots of its last holder may exceed that. */
#define LQ_HTTP_LISTED_MAX 256

/* A response with more slots and reservations than this takes several times as long as any other,
 * so it waits for its turn (lq_http_iterate). */
#define LQ_HTTP_LISTED_AT_ONCE 16

/* Reading this many from the table costs one unit of work (see LQ_ITERATION_WORK). */
#define LQ_HTTP_LISTED_PER_WORK 2

/* Interval of the comments on a silent event stream, well below the read timeouts of proxies. */
#define LQ_HTTP_HEARTBEAT_MS 15000

/* The delay that clients are asked to observe before they retry or reconnect. */
#define LQ_HTTP_RETRY_S 1

/* Parsing this many bytes of JSON costs up to one unit of work (see LQ_ITERATION_WORK). */
#define LQ_HTTP_BYTES_PER_WORK 16

#endif
