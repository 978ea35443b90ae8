/* Tables for people: columns as wide as what is in them. */
#ifndef LQ_COLUMNS_H
#define LQ_COLUMNS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#define LQ_COLUMNS_MAX 16
#define LQ_CELL_MAX    512 /* any "HOST:PORT" fits, or a name with a reason */

struct lq_column {
    const char *head;
    bool is_number; /* aligned to the right */
};

struct lq_row {
    char cells[LQ_COLUMNS_MAX][LQ_CELL_MAX];
    char note[LQ_CELL_MAX]; /* if not empty, replaces all cells but the first */
};

/* Writes a text into a cell or note, as lq_text_show does, cut to its size. */
__attribute__((format(printf, 2, 3))) void lq_columns_set(char ret_cell[LQ_CELL_MAX],
                                                          const char *format, ...);

/* Prints a line of heads and a line for each row; `n_columns` is at most LQ_COLUMNS_MAX. */
void lq_columns_print(FILE *stream, const struct lq_column *columns, size_t n_columns,
                      const struct lq_row *rows, size_t n_rows);

/* The same in steps, for a table that comes in parts. Widen makes `widths`, all 0 at first, enough
 * for the heads and these rows. A text that is wider pushes the rest of its line aside. */
void lq_columns_widen(const struct lq_column *columns, size_t n_columns, const struct lq_row *rows,
                      size_t n_rows, size_t *widths);
void lq_columns_print_heads(FILE *stream, const struct lq_column *columns, size_t n_columns,
                            const size_t *widths);
void lq_columns_print_line(FILE *stream, const struct lq_column *columns, size_t n_columns,
                           const size_t *widths, const char *const *texts);

#endif
