#include "lq_release_preview.h"

#include "lq_check.h"
#include "lq_format.h"
#include "lq_lock_tables.h"

#include <inttypes.h>

void lq_release_preview_init(struct lq_release_preview *preview)
{
    *preview = (struct lq_release_preview){.sample = json_array(), .holders = json_array()};
}

void lq_release_preview_done(struct lq_release_preview *preview)
{
    json_decref(preview->sample);
    json_decref(preview->holders);
}

/* ---- Summing the pages. */

static uint64_t grants_at(const json_t *holders, size_t i)
{
    return (uint64_t)json_integer_value(json_object_get(json_array_get(holders, i), "grants"));
}

static const json_t *identity_at(const json_t *holders, size_t i)
{
    return json_object_get(json_array_get(holders, i), "identity");
}

/* Adds `grants` to the count of `identity`, and keeps the list sorted and bounded. */
static void add_holder(json_t *holders, const json_t *identity, uint64_t grants)
{
    size_t at = 0;
    while (at < json_array_size(holders) && !json_equal(identity_at(holders, at), identity)) {
        at++;
    }
    grants += grants_at(holders, at);
    (void)json_array_remove(holders, at); /* fails if the identity is new */
    while (at > 0 && grants_at(holders, at - 1) < grants) {
        at--;
    }
    (void)json_array_insert_new(
        holders, at,
        json_pack("{so sI}", "identity", json_deep_copy(identity), "grants", (json_int_t)grants));
    (void)json_array_remove(holders, LQ_PREVIEW_ROWS);
}

void lq_release_preview_add(struct lq_release_preview *preview, const json_t *json,
                            const struct lq_locks_json_grants *page)
{
    const json_t *holders = json_object_get(json, "holders");
    const json_t *locks = json_object_get(json, "locks");

    preview->grants += page->grants;
    preview->keys += page->sample.keys;
    preview->waiters += page->sample.waiters;
    for (size_t i = 0; i < json_array_size(holders); i++) {
        add_holder(preview->holders, identity_at(holders, i), grants_at(holders, i));
    }
    for (size_t i = 0; i < page->sample.n && json_array_size(preview->sample) < LQ_PREVIEW_ROWS;
         i++) {
        (void)json_array_append(preview->sample, json_array_get(locks, i));
    }
}

/* ---- Printing. */

static void print_holders(FILE *stream, const struct lq_release_preview *preview)
{
    static const struct lq_column columns[] = {{"GRANTS", true}, {"IDENTITY", false}};
    static struct lq_row rows[LQ_PREVIEW_ROWS + 1];
    uint64_t listed = 0;
    size_t n = 0;

    for (; n < json_array_size(preview->holders); n++) {
        const char *identity = json_string_value(identity_at(preview->holders, n));
        listed += grants_at(preview->holders, n);
        lq_columns_set(rows[n].cells[0], "%" PRIu64, grants_at(preview->holders, n));
        lq_columns_set(rows[n].cells[1], "%s", identity == NULL ? "(no name)" : identity);
    }
    if (listed < preview->grants) {
        lq_columns_set(rows[n].cells[0], "%" PRIu64, preview->grants - listed);
        lq_columns_set(rows[n++].cells[1], "(all others)");
    }
    lq_columns_print(stream, columns, 2, rows, n);
}

static void print_sample(FILE *stream, const struct lq_release_preview *preview)
{
    static struct lq_locks_json_page page;
    size_t widths[LQ_COLUMNS_MAX] = {0};

    LQ_CHECK(lq_locks_json_rows(preview->sample, NULL, &page));
    for (size_t i = 0; i < page.n; i++) {
        page.rows[i].holders = 1; /* omit "and 2 more": the other holders may not match */
    }
    lq_lock_tables_page(stream, &page, widths);
    if (preview->keys > page.n) {
        (void)fprintf(stream, "and %s\n", lq_format_count(preview->keys - page.n, "more key").text);
    }
}

void lq_release_preview_print(FILE *stream, const struct lq_release_preview *preview)
{
    print_holders(stream, preview);
    (void)fputc('\n', stream);
    print_sample(stream, preview);
    (void)fputc('\n', stream);
    if (preview->waiters > 0) {
        (void)fprintf(stream,
                      "These keys have %s. Waiters stay queued and get the locks next,\n"
                      "even if they have the same identity as a holder above.\n",
                      lq_format_count(preview->waiters, "waiter").text);
    }
    (void)fputs("Later grants are kept. The holders are not stopped: they may keep working\n"
                "until they notice, and may acquire again.\n",
                stream);
}
