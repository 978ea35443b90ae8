/* Reads a key's reservations from the client port, which needs no admin address. */
#ifndef LQ_RESERVATION_QUERY_H
#define LQ_RESERVATION_QUERY_H

#include "lq_locks_parser.h"
#include "lq_poll_driver.h"

/* Returns up to `max` of the reservations that `holder`, the response to a holder query, has counted.
 * There are fewer if a query fails or takes long. The caller frees the list with lq_reservation_query_free. */
struct lq_locks_json_reservations lq_reservation_query_run(struct lq_driver *driver,
                                                           const char *key,
                                                           const struct lq_holder *holder,
                                                           uint16_t max);

void lq_reservation_query_free(struct lq_locks_json_reservations reservations);

#endif
