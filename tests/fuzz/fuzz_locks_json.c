/* Fuzzes the CLI's handling of admin API responses about locks. The input is one JSON object, which
 * is parsed as the response of every route. Accepted data is rendered as tables, the `top` screen
 * and loss explanations. The output must not contain terminal control characters. */
#include "lq_check.h"
#include "lq_key.h"
#include "lq_lock_tables.h"
#include "lq_loss_reason.h"
#include "lq_query_url.h"
#include "lq_release_preview.h"
#include "lq_reservation_format.h"
#include "lq_run_tables.h"
#include "lq_status_parser.h"
#include "lq_top_view.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static void try_top_view(FILE *stream, const json_t *json, size_t size)
{
    static struct lq_top_view view = {.address = "here"};

    view.has_lists =
        lq_locks_json_page(json, &view.queues) && lq_locks_json_page(json, &view.oldest);
    if (view.has_lists) {
        struct lq_query query = lq_query_of(LQ_LOCKS_JSON_PAGE, NULL);
        size_t widths[LQ_COLUMNS_MAX] = {0};
        lq_lock_tables_page(stream, &view.oldest, widths);
        lq_query_text(&query, "after", view.oldest.next);
        (void)fputs(query.path, stream);
    }
    if (lq_locks_json_activity(json, &view.activity)) {
        struct lq_locks_json_totals before = {.n_bounds = view.activity.totals.n_bounds,
                                              .uptime_ms = 5};
        view.growth = lq_top_view_growth(&before, &view.activity.totals);
        lq_top_view_print(stream, &view, size % 251, size % 31);
    }
}

static void try_loss_reason(FILE *stream, const json_t *json)
{
    static struct lq_locks_json_lock lock;
    static struct lq_locks_json_history history;
    static struct lq_loss_reason reason;
    struct lq_loss_reason_facts facts = {.lock = &lock, .histories = &history};

    if (!lq_locks_json_lock(json, &lock) || !lq_locks_json_history(json, &history)) {
        return;
    }
    lq_lock_tables_holders(stream, lock.holding, lock.n_holding);
    lq_reservation_format_print(stream, lock.key.bytes, lock.reservations);
    lq_lock_tables_queue(stream, &lock);
    if (lock.run.state != NULL) {
        lq_run_tables_job(stream, &lock.run);
        lq_run_tables_result(stream, &lock.run);
    }
    lq_lock_tables_events(stream, &history);
    facts.key = lock.key.bytes;
    facts.n_histories = 1;
    for (facts.token = 0; facts.token < 5; facts.token++) {
        lq_loss_reason_explain(&facts, &reason);
        LQ_CHECK(facts.token == 0 || reason.token == facts.token);
        LQ_CHECK((reason.end == LQ_LOSS_REASON_UNKNOWN) ==
                 (reason.event == NULL && reason.holder == NULL));
        (void)fputs(reason.sentence, stream);
    }
}

static void try_bulk_release(FILE *stream, const json_t *json)
{
    static struct lq_locks_json_grants page;
    static struct lq_locks_json_reserved reserved;
    struct lq_locks_json_released released;
    struct lq_release_preview preview;

    if (lq_locks_json_reserved(json, "reserved", &reserved)) {
        lq_reservation_format_print(stream, NULL, reserved.reservations);
    }
    if (lq_locks_json_released(json, &released)) {
        struct lq_query query = lq_query_of(LQ_LOCKS_JSON_GRANTS, NULL);
        lq_query_text(&query, "after", released.next);
    }
    if (lq_locks_json_grants(json, &page)) {
        lq_release_preview_init(&preview);
        lq_release_preview_add(&preview, json, &page);
        lq_release_preview_add(&preview, json, &page);
        lq_release_preview_print(stream, &preview);
        lq_release_preview_done(&preview);
    }
}

static void try_runs(FILE *stream, const json_t *json)
{
    struct lq_query query = lq_query_of(LQ_LOCKS_JSON_RUNS, NULL);
    const char *next;

    if (lq_locks_json_runs(json, &next)) {
        const json_t *runs = json_object_get(json, "runs");
        if (json_array_size(runs) > 0) {
            lq_run_tables_jobs(stream, runs, LQ_LINE_WIDTH);
        }
        lq_query_text(&query, "prefix", next);
        lq_query_text(&query, "after", next);
    }
}

static void check_text(const uint8_t *text, size_t len)
{
    LQ_CHECK(lq_key_is_utf8(text, len));
    for (size_t i = 0; i < len; i++) {
        LQ_CHECK(text[i] == '\n' || (text[i] >= ' ' && text[i] != 0x7f));
        LQ_CHECK(text[i] != 0xc2 || text[i + 1] >= 0xa0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    json_t *json = lq_reply_parse((const char *)bytes, len);
    char *text = NULL;
    size_t text_len = 0;
    FILE *stream = open_memstream(&text, &text_len);

    LQ_CHECK(stream != NULL);
    try_top_view(stream, json, len);
    try_loss_reason(stream, json);
    try_bulk_release(stream, json);
    try_runs(stream, json);
    LQ_CHECK(fclose(stream) == 0);
    check_text((const uint8_t *)text, text_len);
    free(text);
    json_decref(json);
    return 0;
}
