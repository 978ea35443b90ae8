/* Tells the application why a client has never reached a ready server (the "say why there is no
 * server" rule). It does no I/O.
 *
 * The first dial starts a timer. Unless a server is ready before it expires, the core sends one
 * notice, and the driver words it from lq_core_first_failure. */
#ifndef LQ_FIRST_CONTACT_H
#define LQ_FIRST_CONTACT_H

#include "lq_operation.h"

struct lq_first_contact {
    bool is_over;    /* a server was ready, or the notice was sent */
    uint64_t due_ms; /* when to send the notice, or LQ_NEVER */
    /* The latest failure of each address. It is LQ_WHY_NOTHING until the address is dialed. */
    struct lq_fault faults[LQ_ADDRESSES_MAX];
};

void lq_first_contact_dialed(struct lq_core *core, size_t address, uint64_t now_ms);

/* Records that `fault->address` could not be reached or is not ready. */
void lq_first_contact_failed(struct lq_core *core, const struct lq_fault *fault);

/* Cancels the notice for good, because a server is ready or the client is closing. */
void lq_first_contact_end(struct lq_core *core);

/* Follows a change of the address list. Call it first; see lq_core_set_addresses for `moved`. */
void lq_first_contact_move(struct lq_core *core, const size_t *moved);

/* Sends the notice if it is due. */
void lq_first_contact_tick(struct lq_core *core, uint64_t now_ms);

#endif
