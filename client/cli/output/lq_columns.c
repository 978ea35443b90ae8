#include "lq_columns.h"

#include "lq_safe_text.h"

#include <stdarg.h>
#include <stdint.h>
#include <string.h>

#define GAP    2 /* spaces between columns */
#define INDENT 4 /* spaces before a cell that is printed below its row */

void lq_columns_set(char ret_cell[LQ_CELL_MAX], const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    lq_text_format(ret_cell, LQ_CELL_MAX, format, arguments);
    va_end(arguments);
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

static void print_noted(FILE *stream, const struct lq_row *row, size_t first_width)
{
    int pad = (int)(first_width - lq_text_width(row->cells[0]));
    (void)fprintf(stream, "%s%*s%s\n", row->cells[0], pad + GAP, "", row->note);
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
            print_noted(stream, &rows[row], widths[0]);
        } else {
            lq_columns_print_line(stream, columns, n_columns, widths, texts);
        }
    }
}

/* ---- Fitting the terminal. */

static size_t word_width(const char *word, size_t len)
{
    char copy[LQ_CELL_MAX];
    (void)snprintf(copy, sizeof copy, "%.*s", (int)len, word);
    return lq_text_width(copy);
}

/* Returns the length of the word at `text`, or of as many whole characters of it as fit `room`. */
static size_t word_len(const char *text, size_t room)
{
    size_t len = strcspn(text, " ");
    while (word_width(text, len) > room) {
        do {
            len--;
        } while (((uint8_t)text[len] & 0xc0) == 0x80);
    }
    return len;
}

void lq_columns_print_wrapped(FILE *stream, size_t indent, const char *text)
{
    size_t used = 0;
    while (*text != '\0') {
        size_t n_blanks = strspn(text, " "),
               len = word_len(text + n_blanks, LQ_LINE_WIDTH - indent);
        size_t width = word_width(text + n_blanks, len);
        text += n_blanks;
        if (used > 0 && used + n_blanks + width > LQ_LINE_WIDTH) {
            (void)fputc('\n', stream);
            used = 0;
        }
        n_blanks = used == 0 ? indent : n_blanks;
        (void)fprintf(stream, "%*s%.*s", (int)n_blanks, "", (int)len, text);
        used += n_blanks + width;
        text += len;
    }
    (void)fputc('\n', stream);
}

struct lq_columns_fitted lq_columns_fit(const struct lq_columns_layout *layout,
                                        const size_t *widths, size_t line_width)
{
    struct lq_columns_fitted fitted = {0};
    size_t total = 0;
    for (size_t i = 0; i < layout->n; i++) {
        total += widths[i] + GAP;
    }
    for (size_t i = layout->n; i-- > 0 && total - GAP > line_width;) {
        fitted.is_moved[i] = layout->labels[i] != NULL;
        total -= fitted.is_moved[i] ? widths[i] + GAP : 0;
    }
    for (size_t i = 0; i < layout->n; i++) {
        if (!fitted.is_moved[i]) {
            fitted.columns[fitted.n] = layout->columns[i];
            fitted.widths[fitted.n++] = widths[i];
        }
    }
    return fitted;
}

void lq_columns_print_fitted_line(FILE *stream, const struct lq_columns_layout *layout,
                                  const struct lq_columns_fitted *fitted, const char *const *texts)
{
    const char *staying[LQ_COLUMNS_MAX] = {""};
    char line[2 * LQ_CELL_MAX];
    size_t n = 0;
    for (size_t i = 0; i < layout->n; i++) {
        if (!fitted->is_moved[i]) {
            staying[n++] = texts[i];
        }
    }
    lq_columns_print_line(stream, fitted->columns, n, fitted->widths, staying);
    for (size_t i = 0; i < layout->n; i++) {
        if (fitted->is_moved[i] && texts[i][0] != '\0') {
            (void)snprintf(line, sizeof line, "%s%s", layout->labels[i], texts[i]);
            lq_columns_print_wrapped(stream, INDENT, line);
        }
    }
}

void lq_columns_print_fitted(FILE *stream, const struct lq_columns_layout *layout,
                             const struct lq_row *rows, size_t n_rows)
{
    size_t widths[LQ_COLUMNS_MAX] = {0};
    const char *texts[LQ_COLUMNS_MAX] = {""};
    struct lq_columns_fitted fitted;
    lq_columns_widen(layout->columns, layout->n, rows, n_rows, widths);
    fitted = lq_columns_fit(layout, widths, LQ_LINE_WIDTH);
    lq_columns_print_heads(stream, fitted.columns, fitted.n, fitted.widths);
    for (size_t row = 0; row < n_rows; row++) {
        for (size_t i = 0; i < layout->n; i++) {
            texts[i] = rows[row].cells[i];
        }
        if (is_noted(&rows[row])) {
            print_noted(stream, &rows[row], widths[0]);
        } else {
            lq_columns_print_fitted_line(stream, layout, &fitted, texts);
        }
    }
}
