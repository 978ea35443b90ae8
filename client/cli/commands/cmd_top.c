/* `loquet top`: what goes on, anew each second. lq_top_view.c makes the picture.
 *
 * The node is chosen for each picture, so one that dies costs a picture at most. If none answers at
 * the start, that is an error. Later the last picture stays, and the foot says how old it is. */
#include "lq_check.h"
#include "lq_format.h"
#include "lq_output.h"
#include "lq_report.h"
#include "lq_screen.h"
#include "lq_time.h"
#include "lq_top_view.h"

#include <poll.h>
#include <stdlib.h>

/* Without a screen. */
#define ROWS  10
#define WIDTH 120

/* Lists may stand behind a long search of somebody else. The picture then comes without them. */
#define LIST_MS 2000

struct top {
    const struct lq_cli *cli;
    struct lq_node_selector sources;
    const struct lq_source *source; /* of the board */
    struct lq_top_view board;
    json_t *activity, *queues, *oldest; /* what the board points into */
    uint64_t asked_ms, answered_ms;
    bool is_lost; /* the latest look got no answer */
    struct lq_screen screen;
    struct lq_interrupt heed;
};

/* ---- Asking. */

/* The caller owns the answer; NULL: none came. */
static json_t *ask_list(const struct top *top, struct lq_source *source, const char *sort,
                        size_t rows)
{
    struct lq_query query = lq_query_of(LQ_LOCKS_JSON_PAGE, NULL);

    rows = top->cli->rows != 0 ? top->cli->rows : rows;
    lq_query_text(&query, "sort", sort);
    lq_query_number(&query, "limit", rows < LQ_LOCKS_JSON_ROWS_MAX ? rows : LQ_LOCKS_JSON_ROWS_MAX);
    return lq_node_selector_ask_one(&top->sources, source, &query, LIST_MS)
               ? json_incref(source->call.json)
               : NULL;
}

static void forget(struct top *top)
{
    json_decref(top->activity);
    json_decref(top->queues);
    json_decref(top->oldest);
}

static void fill_board(struct top *top, const struct lq_source *source)
{
    struct lq_top_view *board = &top->board;
    struct lq_locks_json_totals before = {0};

    if (source == top->source && !top->is_lost) {
        before = board->activity.totals;
    }
    LQ_CHECK(lq_locks_json_activity(top->activity, &board->activity));
    board->address = source->address;
    board->growth = lq_top_view_growth(&before, &board->activity.totals);
    board->has_lists = lq_locks_json_page(top->queues, &board->queues) &&
                       lq_locks_json_page(top->oldest, &board->oldest);
    board->are_lists_denied = source->state == LQ_SOURCE_DENIED;
    top->source = source;
    top->answered_ms = lq_time_now_ms();
}

/* The old board may be drawn while this waits, so it is replaced at the end, as a whole. */
static void look(struct top *top, size_t rows)
{
    struct lq_query query = lq_query_of(LQ_LOCKS_JSON_ACTIVITY, NULL);
    struct lq_source *source;

    top->asked_ms = lq_time_now_ms();
    source = lq_node_selector_ask(&top->sources, &query, LQ_NODE_SELECTOR_BEST);
    if (source != NULL) {
        json_t *activity = json_incref(source->call.json);
        json_t *queues = ask_list(top, source, "waiters", rows);
        json_t *oldest = queues == NULL ? NULL : ask_list(top, source, "age", rows);
        forget(top);
        top->activity = activity;
        top->queues = queues;
        top->oldest = oldest;
        fill_board(top, source);
    }
    top->is_lost = source == NULL;
}

/* Until the next look. */
static int left_ms(const struct top *top)
{
    uint64_t passed_ms = lq_time_now_ms() - top->asked_ms;
    return passed_ms < top->cli->interval_ms ? (int)(top->cli->interval_ms - passed_ms) : 0;
}

/* ---- On a screen. */

static struct lq_format foot_of(const struct top *top)
{
    const struct lq_locks_json_as_of *as_of = &top->board.activity.as_of;
    struct lq_format foot = {" q quits "};

    if (top->is_lost) {
        lq_format_add(foot.text, sizeof foot.text,
                      "| NO SERVER ANSWERS: this is %s old. Still trying ",
                      lq_format_span(lq_time_now_ms() - top->answered_ms).text);
    } else if (!as_of->is_ready) {
        lq_format_add(foot.text, sizeof foot.text, "| %s ", lq_format_outdated(as_of).text);
    }
    return foot;
}

static void draw(const struct top *top)
{
    char *lines = NULL;
    size_t len;
    FILE *stream = open_memstream(&lines, &len);

    LQ_CHECK(stream != NULL);
    lq_top_view_print(stream, &top->board, top->screen.width, top->screen.height - 1);
    LQ_CHECK(fclose(stream) == 0);
    lq_screen_draw(&top->screen, lines, foot_of(top).text);
    free(lines);
}

static bool attend(void *context)
{
    struct top *top = context;
    if (lq_screen_read(&top->screen)) {
        draw(top);
    }
    top->heed.fds[0] = top->screen.keys_fd;
    top->heed.fds[1] = top->screen.signals.fd;
    return !top->screen.is_over && ferror(stdout) == 0;
}

static enum lq_exit run_on_screen(struct top *top)
{
    if (!lq_screen_init(&top->screen)) {
        return lq_out_fail(top->cli, "system", LQ_EXIT_SYSTEM, "no file descriptor left");
    }
    top->heed = (struct lq_interrupt){.attend = attend, .context = top};
    top->sources.heed = &top->heed;
    draw(top);
    while (attend(top)) {
        struct pollfd fds[] = {{.fd = top->heed.fds[0], .events = POLLIN},
                               {.fd = top->heed.fds[1], .events = POLLIN}};
        if (poll(fds, LQ_INTERRUPT_FDS, left_ms(top)) == 0) {
            look(top, top->screen.height);
            if (!top->screen.is_over) {
                draw(top);
            }
        }
    }
    lq_screen_done(&top->screen);
    return top->screen.signal != 0 ? LQ_EXIT_SIGNAL + (enum lq_exit)top->screen.signal
                                   : lq_out_end();
}

/* ---- One picture after the other. */

static json_t *rates_of(const struct lq_locks_json_totals *growth)
{
    json_t *rates;
    if (growth->uptime_ms == 0) {
        return json_null();
    }
    rates = json_object();
    for (size_t i = 0; i < LQ_LOCKS_JSON_COUNTERS; i++) {
        (void)json_object_set_new(
            rates, lq_locks_json_counters[i],
            json_real(lq_top_view_rate(growth->counters[i], growth->uptime_ms)));
    }
    return rates;
}

static enum lq_exit print_json(const struct top *top)
{
    static const char *const fields[] = {"as_of",    "uptime_ms", "keys", "waiters", "connections",
                                         "counters", "latency",   "hot",  NULL};
    json_t *object = lq_out_object(top->cli, "ok");

    lq_out_set_text(object, "admin", top->board.address);
    lq_report_set(object, "outdated", json_boolean(!top->board.activity.as_of.is_ready));
    lq_report_take(object, top->activity, fields);
    (void)json_object_set_new(object, "per_second", rates_of(&top->board.growth));
    lq_report_set(object, "longest_queues", json_object_get(top->queues, "locks"));
    lq_report_set(object, "longest_held", json_object_get(top->oldest, "locks"));
    return lq_report_end_json(object);
}

static enum lq_exit print(const struct top *top)
{
    if (top->is_lost) {
        return lq_report_fail(&top->sources);
    }
    if (top->cli->json) {
        return print_json(top);
    }
    if (!top->board.activity.as_of.is_ready) {
        lq_out_warn("%s", lq_format_outdated(&top->board.activity.as_of).text);
    }
    lq_top_view_print(stdout, &top->board, WIDTH, SIZE_MAX);
    if (top->cli->count > 1) {
        (void)putchar('\n');
    }
    return lq_out_end();
}

/* Returns the code of the last picture. */
static enum lq_exit run_in_lines(struct top *top)
{
    uint32_t n = 0;
    enum lq_exit code;
    do {
        (void)poll(NULL, 0, left_ms(top));
        look(top, ROWS);
        code = print(top);
    } while (++n < top->cli->count && ferror(stdout) == 0);
    return code;
}

enum lq_exit lq_cmd_top(const struct lq_cli *cli)
{
    static struct top top;
    enum lq_exit code;

    if (!lq_node_selector_init(&top.sources, cli)) {
        return LQ_EXIT_USAGE;
    }
    top.cli = cli;
    look(&top, ROWS);
    if (top.is_lost) {
        code = lq_report_fail(&top.sources);
    } else if (!cli->json && cli->count == 0 && lq_screen_is_possible()) {
        code = run_on_screen(&top);
    } else {
        code = run_in_lines(&top);
    }
    forget(&top);
    lq_node_selector_done(&top.sources);
    return code;
}
