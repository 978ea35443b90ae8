/* What the command line makes of answers about locks. The input is one JSON object, which is read as
 * the answer of every route. Whatever is accepted becomes tables, a picture and sentences, and none
 * of them has a character that a terminal obeys. */
#include "lq_board.h"
#include "lq_check.h"
#include "lq_key.h"
#include "lq_lists.h"
#include "lq_query.h"
#include "lq_reply.h"
#include "lq_story.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static void try_board(FILE *stream, const json_t *json, size_t size)
{
    static struct lq_board board = {.address = "here"};

    board.has_lists = lq_seen_page(json, &board.queues) && lq_seen_page(json, &board.oldest);
    if (board.has_lists) {
        struct lq_query query = lq_query_of(LQ_SEEN_PAGE, NULL);
        size_t widths[LQ_COLUMNS_MAX] = {0};
        lq_lists_page(stream, &board.oldest, widths);
        lq_query_text(&query, "after", board.oldest.next);
        (void)fputs(query.path, stream);
    }
    if (lq_seen_activity(json, &board.activity)) {
        struct lq_seen_totals before = {.n_bounds = board.activity.totals.n_bounds, .uptime_ms = 5};
        board.growth = lq_board_growth(&before, &board.activity.totals);
        lq_board_print(stream, &board, size % 251, size % 31);
    }
}

static void try_story(FILE *stream, const json_t *json)
{
    static struct lq_seen_lock lock;
    static struct lq_seen_history history;
    static struct lq_story story;
    struct lq_story_facts facts = {.lock = &lock, .histories = &history};

    if (!lq_seen_lock(json, &lock) || !lq_seen_history(json, &history)) {
        return;
    }
    lq_lists_holders(stream, lock.holding, lock.n_holding);
    lq_lists_queue(stream, &lock);
    lq_lists_events(stream, &history);
    facts.key = lock.key.bytes;
    facts.n_histories = 1;
    for (facts.token = 0; facts.token < 5; facts.token++) {
        lq_story_tell(&facts, &story);
        LQ_CHECK(facts.token == 0 || story.token == facts.token);
        LQ_CHECK((story.end == LQ_STORY_UNKNOWN) == (story.event == NULL && story.holder == NULL));
        (void)fputs(story.sentence, stream);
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
    try_board(stream, json, len);
    try_story(stream, json);
    LQ_CHECK(fclose(stream) == 0);
    check_text((const uint8_t *)text, text_len);
    free(text);
    json_decref(json);
    return 0;
}
