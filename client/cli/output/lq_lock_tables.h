/* Prints locks, holders, waiters and events as text tables. An empty list prints nothing. */
#ifndef LQ_LOCK_TABLES_H
#define LQ_LOCK_TABLES_H

#include "lq_columns.h"
#include "lq_locks_parser.h"

/* Prints one page of a listing, one line per lock, without truncating keys. Pass zeroed `widths`
 * for the first page, which also prints the headers. Reuse `widths` to keep later pages aligned. */
void lq_lock_tables_page(FILE *stream, const struct lq_locks_json_page *page,
                         size_t widths[LQ_COLUMNS_MAX]);

void lq_lock_tables_holders(FILE *stream, const struct lq_locks_json_holder *holders, size_t n);
void lq_lock_tables_queue(FILE *stream, const struct lq_locks_json_lock *lock);
void lq_lock_tables_events(FILE *stream, const struct lq_locks_json_history *history);

/* Formats the holders of a listed lock into a cell, such as "deploy (10.0.0.3) and 2 more". */
void lq_lock_tables_set_holder(char ret_cell[LQ_CELL_MAX], const struct lq_locks_json_row *lock);

#endif
