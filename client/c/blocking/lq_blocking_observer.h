/* Observers of the blocking client. The client's mutex guards every mutable field. */
#ifndef LQ_BLOCKING_OBSERVER_H
#define LQ_BLOCKING_OBSERVER_H

#include "loquet_election.h"
#include "lq_blocking_client.h"
#include "lq_client_watch.h"

struct loquet_observer {
    struct loquet_client *client; /* constant; the observer holds a reference */
    struct lq_list in_client;
    struct lq_client_watch *watch; /* NULL once the observer has ended; the client may be closed */
    struct loquet_cancel *cancel;
    struct lq_caller *sleeper; /* the thread in loquet_observer_next, or NULL */
    enum loquet_result result; /* how the observer has ended */
    struct loquet_why why;
};

/* Frees the observer's watch, and removes it from its client's list. The mutex must be held. */
void lq_observer_detach(struct loquet_observer *observer);

#endif
