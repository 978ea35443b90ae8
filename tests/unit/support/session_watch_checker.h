/* Checks one client's watches for session_checker.h. Each function that returns a string describes
 * the first violation, or returns NULL. */
#ifndef LQ_SESSION_WATCH_CHECKER_H
#define LQ_SESSION_WATCH_CHECKER_H

#include "lq_frame.h"
#include "session_rig.h"

struct lq_tracked_watches {
    struct lq_tracked_watch *items;
    size_t n;
    uint64_t revision; /* of the client's latest event */
};

void lq_tracked_watches_done(struct lq_tracked_watches *watches);

/* Records a WATCH or UNWATCH frame that the session has received. */
void lq_tracked_watches_request(struct lq_tracked_watches *watches, const struct lq_frame *frame);

/* Checks an event, or a FAILED frame for a watch. */
const char *lq_tracked_watches_response(struct lq_tracked_watches *watches,
                                        const struct lq_frame *frame);

/* Returns true if a watch has no response yet. */
bool lq_tracked_watches_are_starting(const struct lq_tracked_watches *watches);

/* Checks that every watch is up to date. The server must be idle, and must have read all of the
 * client's requests and written all of its responses. */
const char *lq_tracked_watches_check_idle(struct lq_tracked_watches *watches,
                                          const struct lq_rig *rig);

#endif
