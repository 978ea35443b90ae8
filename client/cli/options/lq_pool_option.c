#include "lq_pool_option.h"

#include "lq_limits.h"
#include "lq_mem.h"
#include "lq_number.h"
#include "lq_pool_items.h"

#include <stdio.h>
#include <string.h>
#include <unictype.h>
#include <unistr.h>

#define DIGITS      "0123456789"
#define LINE_BREAKS "\r\n"

/* ---- Splitting. */

/* Returns the character at `at`, or 0 at the end and for invalid UTF-8. */
static ucs4_t character_at(const char *at)
{
    ucs4_t character;
    return u8_strmbtouc(&character, (const uint8_t *)at) > 0 ? character : 0;
}

/* Returns the length of the blank that starts at `at`, or 0. Text that is pasted or read from a file
 * may have invisible ones, such as a byte order mark. */
static size_t blank_len(const char *at)
{
    ucs4_t character = character_at(at);
    bool is_blank = uc_is_property_white_space(character) || uc_is_property_zero_width(character);
    return is_blank ? (size_t)u8_strmblen((const uint8_t *)at) : 0;
}

static char *trim(char *item)
{
    char *end;

    while (blank_len(item) > 0) {
        item += blank_len(item);
    }
    end = item;
    for (char *at = item; *at != '\0';) {
        size_t len = blank_len(at);
        at += len > 0 ? len : 1;
        end = len > 0 ? end : at;
    }
    *end = '\0';
    return item;
}

/* Returns the items and their text in one block. */
static const char **split(const char *text, size_t *ret_size)
{
    size_t len = strlen(text), cap = len / 2 + 1;
    const char **items = lq_malloc(cap * sizeof *items + len + 1);
    char *rest = memcpy(items + cap, text, len + 1);
    bool has_lines = strpbrk(text, LINE_BREAKS) != NULL;

    *ret_size = 0;
    while (rest != NULL) {
        char *line = trim(strsep(&rest, LINE_BREAKS));
        bool is_comment = has_lines && line[0] == '#';
        while (line != NULL && !is_comment) {
            const char *item = trim(strsep(&line, ","));
            if (item[0] != '\0') {
                items[(*ret_size)++] = item;
            }
        }
    }
    return items;
}

/* ---- Telling a size from a list. */

#define OR_ADD_COMMA "; if this is one item, add a comma after it"

/* Returns whether `text` looks like a number with a thousands separator, such as 1,024 or 100.000.
 * 101,102 is more likely two items. */
static bool is_grouped_number(const char *text)
{
    const char *first = text + strspn(text, " \t\r\n+"), *second;
    size_t len = strspn(first, DIGITS);

    if (len < 1 || len > 3 || first[0] == '0' || (first[len] != ',' && first[len] != '.')) {
        return false;
    }
    second = first + len + 1;
    return strspn(second, DIGITS) == 3 && lq_number_is_word(second + 3, "") &&
           (len < 3 || second[0] == '0');
}

/* Returns NULL unless `item` looks like several items. */
static const char *explain_several(const char *item)
{
    static const char *const wide_commas[] = {"\xef\xbc\x8c", "\xe3\x80\x81"};

    if (strpbrk(item, " \t;|") != NULL || strstr(item, wide_commas[0]) != NULL ||
        strstr(item, wide_commas[1]) != NULL) {
        return "separate items with commas" OR_ADD_COMMA;
    }
    return strpbrk(item, "[{") != NULL || strstr(item, "..") != NULL
               ? "ranges are not expanded, so list all items" OR_ADD_COMMA
               : NULL;
}

/* Interprets the only item of a text without a comma. A mistyped size or list must not become a pool
 * of one. */
static const char *read_lone_item(struct lq_pool_option *pool)
{
    const char *item = pool->items[0];
    uint64_t size;

    if (uc_decimal_value(character_at(item + strspn(item, "+-."))) < 0) {
        return explain_several(item);
    }
    if (!lq_number_read(item, LQ_POOL_SIZE_MAX, &size) || size == 0) {
        return "expected a size from 1 to 65535, or items separated by commas" OR_ADD_COMMA;
    }
    lq_free(pool->items);
    *pool = (struct lq_pool_option){.size = (size_t)size};
    return NULL;
}

/* ---- Validating items. */

static const char *blame(const struct lq_pool_option *pool, size_t index, const char *rule)
{
    static char message[LQ_POOL_ITEM_MAX + 120];

    (void)snprintf(message, sizeof message, "%s, but see item %zu, '%.255s'", rule, index + 1,
                   pool->items[index]);
    return message;
}

static bool has_open_bracket(const char *item)
{
    size_t n_open = 0, n_closed = 0;

    for (; *item != '\0'; item++) {
        n_open += strchr("([{", *item) != NULL;
        n_closed += strchr(")]}", *item) != NULL;
    }
    return n_open > n_closed;
}

/* Refuses a list in another syntax, such as JSON, CSV or gpu{0,1}, whose punctuation would become
 * part of the items. */
static const char *check_punctuation(const struct lq_pool_option *pool)
{
    for (size_t i = 0; pool->items != NULL && i < pool->size; i++) {
        if (uc_is_property_quotation_mark(character_at(pool->items[i]))) {
            return blame(pool, i, "items must not be in quotes");
        }
        if (has_open_bracket(pool->items[i])) {
            return blame(pool, i, "commas must not be in brackets");
        }
    }
    return NULL;
}

static const char *compute_digest(struct lq_pool_option *pool)
{
    struct lq_pool_error error;

    if (lq_pool_items_digest(pool->items, pool->size, &pool->digest, &error)) {
        return NULL;
    }
    if (error.fault == LQ_POOL_BAD_SIZE || pool->items == NULL) {
        return lq_pool_fault_text(error.fault);
    }
    return blame(pool, error.index, lq_pool_fault_text(error.fault));
}

const char *lq_pool_option_parse(const char *text, struct lq_pool_option *ret_pool)
{
    struct lq_pool_option pool = {.size = 0};
    const char *problem = NULL;

    if (is_grouped_number(text)) {
        return "write a size without a thousands separator, such as 1024; if these are items, add "
               "a comma after the last";
    }
    pool.items = split(text, &pool.size);
    if (pool.size == 0) {
        problem = "expected a size, or items separated by commas";
    } else if (pool.size == 1 && strchr(text, ',') == NULL) {
        problem = read_lone_item(&pool);
    }
    problem = problem != NULL ? problem : check_punctuation(&pool);
    problem = problem != NULL ? problem : compute_digest(&pool);
    if (problem != NULL) {
        lq_free(pool.items);
        return problem;
    }
    *ret_pool = pool;
    return NULL;
}

const char *lq_pool_option_item(const struct lq_pool_option *pool, uint16_t slot)
{
    static char number[8];

    (void)snprintf(number, sizeof number, "%d", slot);
    return pool->items != NULL ? pool->items[slot] : number;
}
