/* Tickets of the blocking client: their client's mutex guards every field that can change. */
#ifndef LQ_TICKET_H
#define LQ_TICKET_H

#include "lq_client.h"
#include "lq_lock_state.h"

struct loquet_ticket {
    struct loquet_client *client; /* NULL: closed */
    struct lq_list in_client;
    struct lq_lock_state lock_state;
    struct lq_list in_lost; /* waits for its callback */
    loquet_lost_fn *on_lost;
    void *context;
    enum loquet_loss loss;
};

/* Makes a ticket of this client, with an unknown lease. Call this, and all below, with the
 * mutex. */
struct loquet_ticket *lq_ticket_new(struct loquet_client *client, const char *key, size_t key_len,
                                    uint64_t token);

/* The ticket's lease, which was kept, is lost. */
void lq_ticket_lose(struct loquet_ticket *ticket, enum loquet_loss loss);

/* Ends the automatic renewal of all of the client's leases, without any callback. */
void lq_ticket_stop_all_renewals(struct loquet_client *client);

/* The ticket's client ends: from now on the ticket can only be freed. */
void lq_ticket_detach(struct loquet_ticket *ticket);

#endif
