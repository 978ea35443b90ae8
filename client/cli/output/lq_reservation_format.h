/* Describes reservations. They have the form of the admin API (lq_locks_parser.h), also if they came
 * from the client port. */
#ifndef LQ_RESERVATION_FORMAT_H
#define LQ_RESERVATION_FORMAT_H

#include "lq_locks_parser.h"

#include <stdio.h>

/* Fits a key, an item, a name and a reason, each as one struct lq_format. */
#define LQ_RESERVATION_FORMAT_MAX 1700

/* Appends "'gpus'" or "item 'gpu1' of 'gpus'", escaped. `item` is "" for the whole key. */
void lq_reservation_format_subject(char *text, size_t cap, const char *key, const char *item);

/* Appends "item 'gpu1' of 'gpus' is reserved by NAME: REASON (5 min ago)", escaped. If `key` is NULL, that
 * starts with "item 'gpu1' is" or "it is". */
void lq_reservation_format_append(char *text, size_t cap, const char *key,
                                  const struct lq_locks_json_reservation *reservation);

/* Prints a line for each reservation. If `key` is NULL, each has its own. */
void lq_reservation_format_print(FILE *stream, const char *key,
                                 struct lq_locks_json_reservations reservations);

#endif
