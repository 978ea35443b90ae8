/* Locks, holders, waiters and events as tables for people. An empty list prints nothing. */
#ifndef LQ_LOCK_TABLES_H
#define LQ_LOCK_TABLES_H

#include "lq_columns.h"
#include "lq_locks_json.h"

/* One page of a listing, a line for each lock, with the whole key. `widths` is all 0 for the first
 * page, which gets the heads, and keeps the columns in place for those that follow. */
void lq_lock_tables_page(FILE *stream, const struct lq_locks_json_page *page,
                         size_t widths[LQ_COLUMNS_MAX]);

void lq_lock_tables_holders(FILE *stream, const struct lq_locks_json_holder *holders, size_t n);
void lq_lock_tables_queue(FILE *stream, const struct lq_locks_json_lock *lock);
void lq_lock_tables_events(FILE *stream, const struct lq_locks_json_history *history);

/* Writes who holds a lock of a listing into a cell: "deploy (10.0.0.3) and 2 more". */
void lq_lock_tables_set_holder(char ret_cell[LQ_CELL_MAX], const struct lq_locks_json_row *lock);

#endif
