#include "lq_columns.h"

#include "lq_safe_text.h"

#include <stdarg.h>
#include <string.h>

#define GAP 2 /* spaces between columns */

void lq_columns_set(char ret_cell[LQ_CELL_MAX], const char *format, ...)
{
    char text[LQ_CELL_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    lq_text_escape(ret_cell, LQ_CELL_MAX, text);
}

static bool is_noted(const struct lq_row *row)
{
    return row->note[0] != '\0';
}

static size_t width_of(const struct lq_column *column, size_t at, const struct lq_row *rows,
                       size_t n_rows)
{
    size_t width = lq_text_width(column->head);
    for (size_t i = 0; i < n_rows; i++) {
        size_t len = is_noted(&rows[i]) && at > 0 ? 0 : lq_text_width(rows[i].cells[at]);
        width = len > width ? len : width;
    }
    return width;
}

void lq_columns_widen(const struct lq_column *columns, size_t n_columns, const struct lq_row *rows,
                      size_t n_rows, size_t *widths)
{
    for (size_t i = 0; i < n_columns; i++) {
        size_t width = width_of(&columns[i], i, rows, n_rows);
        widths[i] = width > widths[i] ? width : widths[i];
    }
}

/* Padding is deferred, so that a line has no trailing spaces. */
void lq_columns_print_line(FILE *stream, const struct lq_column *columns, size_t n_columns,
                           const size_t *widths, const char *const *texts)
{
    int blanks = 0;
    for (size_t i = 0; i < n_columns; i++) {
        size_t width = lq_text_width(texts[i]);
        int pad = width < widths[i] ? (int)(widths[i] - width) : 0;
        int before = columns[i].is_number ? pad : 0;
        if (texts[i][0] != '\0') {
            (void)fprintf(stream, "%*s%s", blanks + before, "", texts[i]);
            blanks = 0;
        } else {
            blanks += before;
        }
        blanks += pad - before + GAP;
    }
    (void)fputc('\n', stream);
}

void lq_columns_print_heads(FILE *stream, const struct lq_column *columns, size_t n_columns,
                            const size_t *widths)
{
    const char *texts[LQ_COLUMNS_MAX] = {""};
    for (size_t i = 0; i < n_columns; i++) {
        texts[i] = columns[i].head;
    }
    lq_columns_print_line(stream, columns, n_columns, widths, texts);
}

void lq_columns_print(FILE *stream, const struct lq_column *columns, size_t n_columns,
                      const struct lq_row *rows, size_t n_rows)
{
    size_t widths[LQ_COLUMNS_MAX] = {0};
    const char *texts[LQ_COLUMNS_MAX] = {""};
    lq_columns_widen(columns, n_columns, rows, n_rows, widths);
    lq_columns_print_heads(stream, columns, n_columns, widths);
    for (size_t row = 0; row < n_rows; row++) {
        for (size_t i = 0; i < n_columns; i++) {
            texts[i] = rows[row].cells[i];
        }
        if (is_noted(&rows[row])) {
            int pad = (int)(widths[0] - lq_text_width(texts[0]));
            (void)fprintf(stream, "%s%*s%s\n", texts[0], pad + GAP, "", rows[row].note);
        } else {
            lq_columns_print_line(stream, columns, n_columns, widths, texts);
        }
    }
}
