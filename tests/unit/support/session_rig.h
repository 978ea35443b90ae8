/* A test fixture that runs a hub and the in-memory backend with virtual time and in-memory
 * connections. A client's input is delivered when its session wants input, and its responses drain
 * as a simulated send window allows. The fixture checks nothing itself: see session_frame_notation.h for
 * scripted tests and session_checker.h for randomized ones. */
#ifndef LQ_SESSION_RIG_H
#define LQ_SESSION_RIG_H

#include "lq_in_memory_backend.h"
#include "lq_session_hub.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Start of virtual time, deliberately neither 0 nor a round number. */
#define LQ_RIG_START_MS UINT64_C(1000007)

/* The Unix time of every server, which does not advance. */
#define LQ_RIG_WALL_MS UINT64_C(2000003)

/* An unlimited send window. */
#define LQ_RIG_OPEN_WINDOW UINT64_MAX

struct lq_rig_options {
    struct lq_hub_options hub;
    struct lq_in_memory_options local;
};

enum lq_rig_end {
    LQ_RIG_CONNECTED,
    LQ_RIG_CLOSED,  /* closed by the server after its last response */
    LQ_RIG_ABORTED, /* aborted by the server, without flushing its responses */
    LQ_RIG_BROKEN,  /* broken by the client or the network */
};

/* A growable byte buffer. */
struct lq_rig_bytes {
    uint8_t *at;
    size_t len, cap;
};

struct lq_rig_client {
    struct lq_rig *rig;
    struct lq_session *session; /* NULL once the connection has ended */
    enum lq_rig_end end;
    struct lq_rig_bytes requests; /* everything that the client has sent */
    size_t arrived;               /* bytes of `requests` delivered to the session */
    bool is_eof_sent;             /* EOF follows the last byte of `requests` */
    bool is_eof_delivered;        /* the session has received the EOF */
    struct lq_rig_bytes answers;  /* every response that the session has produced */
    size_t delivered;             /* bytes of `answers` that the simulated kernel accepted */
    size_t consumed;              /* bytes of `answers` that the test has consumed */
    uint64_t window;              /* bytes that the simulated kernel will still accept */
    struct lq_rig_bytes text;     /* responses as text; see session_frame_notation.h */
    uint64_t token_base; /* a token in the text notation plus this offset gives the real token */
};

struct lq_rig {
    struct lq_backend *backend;
    struct lq_hub *hub;
    uint64_t now_ms;
    struct lq_rig_client **clients; /* all clients, including disconnected ones */
    size_t n_clients;
};

/* Returns the server's default options, except that the first token is 1 and the hash keys are
 * fixed. */
struct lq_rig_options lq_rig_defaults(void);

/* Creates a fixture; NULL `options` selects the defaults. Free it with lq_rig_free. */
struct lq_rig *lq_rig_new(const struct lq_rig_options *options);

/* Frees the hub, the backend and the clients, in any state. */
void lq_rig_free(struct lq_rig *rig);

/* Connects a new client, which the fixture owns. */
struct lq_rig_client *lq_rig_connect(struct lq_rig *rig);

void lq_rig_send(struct lq_rig_client *client, const void *bytes, size_t len);

/* Half-closes the connection. */
void lq_rig_send_eof(struct lq_rig_client *client);

/* Breaks the connection immediately. Bytes in flight are lost. */
void lq_rig_break(struct lq_rig_client *client);

/* Sets the send window to `len` bytes, and writes as much pending output as now fits. */
void lq_rig_set_window(struct lq_rig_client *client, uint64_t len);

/* Runs one event loop iteration as the server does: reads input up to the work limit, runs the hub,
 * and writes the responses. */
void lq_rig_iterate(struct lq_rig *rig);

/* Returns true if another event loop iteration is due at the current time. */
bool lq_rig_is_busy(const struct lq_rig *rig);

/* Runs event loop iterations, without advancing time, until no work is left. */
void lq_rig_run_until_idle(struct lq_rig *rig);

/* Advances time by `ms`. On the way, runs event loop iterations only when a timer of the session
 * hub is due. Then finishes all work that is due at the new time. */
void lq_rig_advance(struct lq_rig *rig, uint64_t ms);

/* Starts a shutdown and runs one iteration, which cancels waits and writes the responses. */
void lq_rig_stop(struct lq_rig *rig);

struct lq_table_counts lq_rig_counts(const struct lq_rig *rig);

/* Returns the token of the holder of `key`, even if its lease has expired. Returns 0 if the key is
 * not in the table. */
uint64_t lq_rig_holder(const struct lq_rig *rig, const void *key, size_t key_len);

void lq_rig_append(struct lq_rig_bytes *bytes, const void *from, size_t len);

#endif
