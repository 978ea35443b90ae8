/* The watches of the test double. It does no I/O. A change marks a watch as due, and the table sends
 * the key's latest state later, as a server does. */
#ifndef LQ_FAKE_WATCHES_H
#define LQ_FAKE_WATCHES_H

#include "lq_frame.h"
#include "lq_list.h"

struct lq_fake_session;

struct lq_fake_watch {
    struct lq_list link;
    struct lq_fake_session *session;
    struct lq_frame request; /* its key points to `key` */
    bool is_due;
    uint8_t key[];
};

struct lq_fake_watches {
    struct lq_list list;
    uint64_t instance, revision;
};

void lq_fake_watches_init(struct lq_fake_watches *watches, uint64_t instance);

/* These functions execute WATCH, without its first event, and UNWATCH. Without a `request`, the
 * second removes all watches of the session. */
void lq_fake_watches_add(struct lq_fake_watches *watches, struct lq_fake_session *session,
                         const struct lq_frame *request);
void lq_fake_watches_remove(struct lq_fake_watches *watches, const struct lq_fake_session *session,
                            const struct lq_frame *request);

/* Records a change of the key of `request`, and marks its watches with this mode as due. */
void lq_fake_watches_mark(struct lq_fake_watches *watches, const struct lq_frame *request,
                          enum lq_watch_mode mode);

#endif
