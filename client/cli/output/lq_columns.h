/* Prints text tables whose columns are sized to fit their contents. */
#ifndef LQ_COLUMNS_H
#define LQ_COLUMNS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#define LQ_COLUMNS_MAX 16
#define LQ_CELL_MAX    512 /* fits any "HOST:PORT", or a client name with a reason */

/* The width of a standard terminal. */
#define LQ_LINE_WIDTH 80

struct lq_column {
    const char *head;
    bool is_number; /* right-aligned */
};

/* The columns of a table that may be too wide for the terminal. */
struct lq_columns_layout {
    const struct lq_column *columns;
    size_t n;
    /* for each column: the text before its cell if that is printed on a line of its own, or NULL if
     * the column must stay in the table */
    const char *labels[LQ_COLUMNS_MAX];
};

struct lq_row {
    char cells[LQ_COLUMNS_MAX][LQ_CELL_MAX];
    char note[LQ_CELL_MAX]; /* if not empty, replaces all cells but the first */
};

/* Formats text into a cell or note, escaped with lq_text_escape and truncated to fit. */
__attribute__((format(printf, 2, 3))) void lq_columns_set(char ret_cell[LQ_CELL_MAX],
                                                          const char *format, ...);

/* Prints a header line and one line per row. `n_columns` is at most LQ_COLUMNS_MAX. */
void lq_columns_print(FILE *stream, const struct lq_column *columns, size_t n_columns,
                      const struct lq_row *rows, size_t n_rows);

/* Like lq_columns_print, but fits the table into LQ_LINE_WIDTH. As far as necessary, the columns
 * that have a label leave the table, the last one first. Their cells are printed below the row. */
void lq_columns_print_fitted(FILE *stream, const struct lq_columns_layout *layout,
                             const struct lq_row *rows, size_t n_rows);

/* Prints escaped text, breaking lines at spaces to fit LQ_LINE_WIDTH. Every line is indented by
 * `indent`. A word is broken only if it is longer than a line. */
void lq_columns_print_wrapped(FILE *stream, size_t indent, const char *text);

/* These functions do the work of lq_columns_print in separate steps, for a table whose rows arrive
 * in batches. Start with all `widths` at zero. lq_columns_widen increases them to fit the headers
 * and the given rows. If a printed cell is wider than its column, the rest of its line shifts
 * right. */
void lq_columns_widen(const struct lq_column *columns, size_t n_columns, const struct lq_row *rows,
                      size_t n_rows, size_t *widths);
void lq_columns_print_heads(FILE *stream, const struct lq_column *columns, size_t n_columns,
                            const size_t *widths);
void lq_columns_print_line(FILE *stream, const struct lq_column *columns, size_t n_columns,
                           const size_t *widths, const char *const *texts);

/* The columns that stay in a fitted table. */
struct lq_columns_fitted {
    bool is_moved[LQ_COLUMNS_MAX]; /* by the index in the layout */
    struct lq_column columns[LQ_COLUMNS_MAX];
    size_t widths[LQ_COLUMNS_MAX];
    size_t n;
};

/* The same steps for lq_columns_print_fitted. `widths` and `texts` follow the layout's columns. */
struct lq_columns_fitted lq_columns_fit(const struct lq_columns_layout *layout,
                                        const size_t *widths, size_t line_width);
void lq_columns_print_fitted_line(FILE *stream, const struct lq_columns_layout *layout,
                                  const struct lq_columns_fitted *fitted, const char *const *texts);

#endif
