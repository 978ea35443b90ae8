/* Watches (docs/internals/protocol.md, "Watches"). Private to consensus/session.
 *
 *    STARTING -- first event --> CURRENT <-- event -- BLOCKED
 *                                 |   ^                  ^
 *                          change +---+ event            |
 *                                 +-- change, but the connection has no room
 *
 * A WATCH frame creates a watch and a request, which the backend executes as a holder query. Once
 * that query is applied, this server's table has every change that preceded the frame, so the first
 * event is linearizable. Later events need no request. Each is read from the table at the moment at
 * which it is queued, so a watch stores no state of its key.
 *
 * A watch ends in any state with an UNWATCH frame. For all other causes, lq_watch.c checks the
 * watch when its first event is due, and rechecks a session's watches whenever a cause may have
 * arisen. lq_watch_fanout.c sends the later events. */
#ifndef LQ_WATCH_H
#define LQ_WATCH_H

#include "lq_backend.h"
#include "lq_watched_keys.h"

#include <stdbool.h>
#include <stdint.h>

/* An upper bound on the memory of a watch and its watched key, without the key's bytes. */
#define LQ_WATCH_BYTES 320

struct lq_hub;

struct lq_watch {
    struct lq_map_node by_id;
    struct lq_list in_session;
    /* CURRENT: in a list of `key`, which is thus sorted by `seen_at`. BLOCKED: in the session's
     * `blocked`. */
    struct lq_list in_queue;
    struct lq_session *session;
    struct lq_watched_key *key;
    const struct lq_request *request; /* STARTING: the holder query. Otherwise NULL. */
    uint64_t id;
    uint64_t seen_at; /* the `clock` of the watched keys at the latest event */
    uint8_t mode;     /* an enum lq_watch_mode */
};

struct lq_session_watches {
    struct lq_list all;
    uint64_t n_all;
    uint64_t n_counted;   /* those that count toward the limits, as all but LQ_WATCH_ONCE do */
    uint64_t n_unchecked; /* upper bound on those that lq_watches_check has yet to visit */
    struct lq_list blocked;
    struct lq_list in_unblocked;
    size_t event_bytes; /* size of the events queued since the output last had none */
    size_t bytes_left;  /* unwritten output up to the end of the last event */
    bool awaits_write;  /* an event put the session into `hub->touched`, and it is still there */
};

struct lq_hub_watches {
    struct lq_watched_keys keys;
    struct lq_map by_id;      /* every watch, by session, ID and key */
    struct lq_list unblocked; /* sessions with blocked watches that have room again */
    uint32_t n_await_write;   /* number of sessions with `awaits_write` */
    /* Why this server cannot serve watches, as an enum lq_wire_reason, or LQ_REASON_NONE. */
    uint8_t outage;
};

/* ---- lq_watch.c: starting and ending watches. */

void lq_hub_watches_init(struct lq_hub *hub);
void lq_hub_watches_done(struct lq_hub *hub);
void lq_session_watches_init(struct lq_session *session);

/* Frees the session's watches without notifying the client. */
void lq_session_watches_done(struct lq_session *session);

/* Starts the watch of a valid and authorized WATCH frame, or responds with FAILED. */
void lq_watch_start(struct lq_session *session, const struct lq_frame *frame);

/* Ends the watch with the ID and key of `frame`, if there is one, without a response. */
void lq_watch_stop(struct lq_session *session, const struct lq_frame *frame);

/* Queues an event with the current state of the watch's key, and returns its size in bytes. */
size_t lq_watch_put_event(struct lq_watch *watch);

/* Sends the first event or FAILED, after the backend's final answer to a watch's request. */
void lq_watch_on_answer(struct lq_request *request, enum lq_answer_kind kind);

/* Ends `watch` and returns true if it may not continue. The watch must not be STARTING. */
bool lq_watch_end_if_due(struct lq_watch *watch);

/* Continues the check that lq_watches_recheck scheduled, with at most `budget` watches. Returns the
 * remaining budget. */
uint64_t lq_watches_check(struct lq_session *session, uint64_t budget);

/* Follows the backend to a new table, and ends all watches if the server can no longer serve them.
 * Call after the hub's readiness was updated. */
void lq_watches_follow_backend(struct lq_hub *hub);

/* ---- lq_watch_fanout.c: the events after the first. */

/* Sends as many of the due events as one event loop iteration allows. */
void lq_watches_fan_out(struct lq_hub *hub);

bool lq_watches_have_work(const struct lq_hub *hub);

/* Reports that `len` bytes of the session's output were written. */
void lq_watches_on_written(struct lq_session *session, size_t len);

/* Reports that the session has left `hub->touched`. */
void lq_watches_on_untouched(struct lq_session *session);

#endif
