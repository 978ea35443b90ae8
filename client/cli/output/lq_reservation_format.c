#include "lq_reservation_format.h"

#include "lq_format.h"

#include <inttypes.h>

void lq_reservation_format_subject(char *text, size_t cap, const char *key, const char *item)
{
    if (item[0] != '\0') {
        lq_format_append(text, cap, "item %s of ", lq_format_key(item).text);
    }
    lq_format_append(text, cap, "%s", lq_format_key(key).text);
}

void lq_reservation_format_append(char *text, size_t cap, const char *key,
                                  const struct lq_locks_json_reservation *reservation)
{
    const char *of = key != NULL ? " of " : "";

    if (reservation->item[0] != '\0') {
        lq_format_append(text, cap, "item %s%s", lq_format_key(reservation->item).text, of);
    } else if (reservation->slot != LQ_LOCKS_JSON_NONE) {
        lq_format_append(text, cap, "slot %" PRIu64 "%s", reservation->slot, of);
    } else if (key == NULL) {
        lq_format_append(text, cap, "it");
    }
    lq_format_append(text, cap, "%s is reserved by %s: %s",
                     key != NULL ? lq_format_key(key).text : "",
                     lq_format_client(reservation->by, "an operator").text, reservation->reason);
    if (reservation->ago_ms != LQ_LOCKS_JSON_NONE) {
        lq_format_append(text, cap, " (%s ago)", lq_format_duration(reservation->ago_ms).text);
    }
}

void lq_reservation_format_print(FILE *stream, const char *key,
                                 struct lq_locks_json_reservations reservations)
{
    size_t n = json_array_size(reservations.list);

    for (size_t i = 0; i < n; i++) {
        struct lq_locks_json_reservation reservation =
            lq_locks_json_reservation_at(reservations.list, i);
        char line[LQ_RESERVATION_FORMAT_MAX] = "";
        lq_reservation_format_append(line, sizeof line, key != NULL ? key : reservation.key,
                                     &reservation);
        (void)fprintf(stream, "%s\n", line);
    }
    if (reservations.total > n) {
        (void)fprintf(stream, "%s not shown: loquet locks lists all\n",
                      lq_format_count(reservations.total - n, "reservation").text);
    }
}
