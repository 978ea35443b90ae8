/* Tickets (handles for acquired locks) of the blocking client. The client's mutex guards every
 * mutable field. */
#ifndef LQ_BLOCKING_LOCK_HANDLE_H
#define LQ_BLOCKING_LOCK_HANDLE_H

#include "lq_blocking_client.h"
#include "lq_held_set.h"

struct loquet_ticket {
    struct loquet_client *client; /* NULL once the client is closed */
    struct lq_lock_state lock_state;
    /* links the ticket into `client->lost` while its `on_lost` callback is queued */
    struct lq_list in_lost;
    loquet_lost_fn *on_lost;
    void *context;
    enum loquet_loss loss;
};

/* Creates a ticket whose lease length is not known yet.
 *
 * This function and all those below must be called with the client's mutex held. */
struct loquet_ticket *lq_ticket_new(struct loquet_client *client, const char *key, size_t key_len,
                                    uint64_t token);

/* Marks an auto-renewed ticket as lost, stops renewing the rest of its set, and queues its callback. */
void lq_ticket_lose(struct loquet_ticket *ticket, enum loquet_loss loss);

/* Detaches a ticket from its client. Afterwards the ticket can only be freed. */
void lq_ticket_detach(struct loquet_ticket *ticket);

/* Implements lq_transport_revoke_fn, and returns once the ticket's callback has run. Unlike the
 * functions above, it and the next ones take the client's mutex themselves. */
void lq_ticket_revoke(void *context, uint64_t token);

/* Starts to renew one ticket, or all tickets of a set. See loquet_keep. */
bool lq_ticket_keep_all(struct loquet_ticket **tickets, size_t n, loquet_lost_fn *on_lost,
                        void *context);

/* Returns the status of a ticket, or of its set. */
struct lq_held_status lq_ticket_status(const struct loquet_ticket *ticket,
                                       enum lq_held_scope scope);

/* Frees one ticket, or all tickets of a set. See loquet_ticket_free. */
void lq_ticket_free_all(struct loquet_ticket **tickets, size_t n);

#endif
