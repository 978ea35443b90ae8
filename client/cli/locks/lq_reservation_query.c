#include "lq_reservation_query.h"

#include "lq_blocking_request.h"
#include "lq_holder_format.h"
#include "lq_time.h"

#include <string.h>

/* For all queries together. A job that was refused should not take much longer to exit. */
#define QUERIES_MS 1000

struct lq_locks_json_reservations lq_reservation_query_run(struct lq_driver *driver,
                                                           const char *key,
                                                           const struct lq_holder *holder,
                                                           uint16_t max)
{
    static struct loquet_items items;
    uint16_t total = holder->is_known ? holder->reservations : 0;
    struct lq_holder response;
    struct lq_request_params params = {.goal = LQ_GOAL_WHO,
                                       .key = key,
                                       .key_len = strlen(key),
                                       .is_reservation = true,
                                       .holder = &response,
                                       .items = &items,
                                       .deadline_ms = lq_time_now_ms() + QUERIES_MS};
    struct lq_operation_outcome outcome;
    json_t *list = json_array();

    for (uint16_t i = 0; i < total && i < max; i++) {
        params.index = i;
        if (!lq_blocking_run(driver, &params, &outcome) || outcome.result != LOQUET_ALIVE) {
            break;
        }
        if (response.reason[0] == '\0') {
            total = i; /* one has just been lifted */
        } else {
            (void)json_array_append_new(list, lq_holder_format_reservation(&response, &items));
        }
    }
    return (struct lq_locks_json_reservations){list, total};
}

void lq_reservation_query_free(struct lq_locks_json_reservations reservations)
{
    json_decref((json_t *)(uintptr_t)reservations.list);
}
