#include "lq_wait_display.h"

#include "lq_blocking_request.h"
#include "lq_check.h"
#include "lq_duration.h"
#include "lq_output.h"
#include "lq_safe_text.h"
#include "lq_time.h"

#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* A shorter wait shows nothing. By then the acquire is in the queue, so the first count includes it. */
#define FIRST_MS 500

/* The first line waits this long for the holder's name. */
#define FIRST_RESPONSE_MS 500

/* Queries become rarer during a long wait, because each costs the server a connection. */
#define QUERY_MIN_MS      1000
#define QUERY_LIVE_MAX_MS 2000
#define QUERY_MAX_MS      10000

#define REDRAW_MS 1000
#define REPEAT_MS 60000 /* of an unchanged line, since CI systems cancel jobs that print nothing */

#define KEY_COLUMNS     24 /* leaves room for the holder on a terminal of the usual width */
#define DEFAULT_COLUMNS 80

/* The connections of a query that are polled. It has more only while it races many addresses. */
#define QUERY_FDS_MAX 14

#define ERASE_LINE "\r\033[K"

static enum lq_wait_display_mode mode_of(const struct lq_cli *cli)
{
    const char *term = getenv("TERM");
    bool is_terminal = isatty(STDERR_FILENO) == 1;
    bool is_wanted = cli->verbose || (is_terminal && !cli->quiet);

    if (cli->wait_ms == 0 || cli->json || !is_wanted) {
        return LQ_WAIT_DISPLAY_OFF;
    }
    return is_terminal && term != NULL && strcmp(term, "dumb") != 0 ? LQ_WAIT_DISPLAY_LIVE
                                                                    : LQ_WAIT_DISPLAY_LINES;
}

void lq_wait_display_init(struct lq_wait_display *display, const struct lq_cli *cli,
                          struct lq_driver *acquirer)
{
    *display = (struct lq_wait_display){.cli = cli,
                                        .acquirer = acquirer,
                                        .mode = mode_of(cli),
                                        .began_ms = lq_time_now_ms(),
                                        .sent_ms = LQ_NEVER};
}

/* ---- Queries. */

static void submit(struct lq_wait_display *display)
{
    bool is_reservation = display->is_querying_reservation;
    struct lq_request_params params = {.goal = LQ_GOAL_WHO,
                                       .key = display->key,
                                       .key_len = strlen(display->key),
                                       .is_reservation = is_reservation,
                                       .holder = is_reservation ? &display->reservation
                                                                : &display->response,
                                       .items = &display->reserved_item,
                                       .deadline_ms = lq_time_now_ms() + LQ_REQUEST_TIMEOUT_MS};
    struct loquet_why unused;

    LQ_CHECK(lq_driver_submit(&display->querier, &params, &unused) != NULL); /* the key is valid */
}

static void start_query(struct lq_wait_display *display, uint64_t now_ms)
{
    lq_blocking_open_beside(&display->querier, display->acquirer,
                            &display->acquirer->cluster.endpoints);
    display->is_querying_reservation = false;
    submit(display);
    display->sent_ms = now_ms;
    display->query_ms = LQ_NEVER;
}

static void stop_query(struct lq_wait_display *display)
{
    if (display->sent_ms != LQ_NEVER) {
        lq_blocking_close_beside(&display->querier);
        display->sent_ms = LQ_NEVER;
    }
}

/* Returns true if the status has changed. A reserved item delays only a client with a pool. */
static bool update_status(struct lq_wait_display *display, uint64_t now_ms)
{
    const struct lq_holder *first = &display->reservation;
    bool is_delayed = display->is_querying_reservation && first->reason[0] != '\0' &&
                      (first->count == 0 || display->cli->pool != NULL);
    struct lq_locks_json_reservation reservation = {
        .item = display->reserved_item.count > 0 ? display->reserved_item.names[0] : "",
        .by = first->name,
        .reason = first->reason,
        .slot = first->count > 0 ? first->slots[0] : LQ_LOCKS_JSON_NONE};

    return lq_wait_status_update(&display->status, &display->response,
                                 is_delayed ? &reservation : NULL, display->sent_ms, now_ms);
}

static void finish_query(struct lq_wait_display *display,
                         const struct lq_operation_outcome *outcome, uint64_t now_ms)
{
    bool is_live = display->mode == LQ_WAIT_DISPLAY_LIVE;
    uint64_t pause_ms = lq_later(QUERY_MIN_MS, (now_ms - display->began_ms) / 10);

    if (outcome->result != LOQUET_ALIVE) {
        display->status = (struct lq_wait_status){0};
    } else if (update_status(display, now_ms)) {
        display->draw_ms = now_ms;
    }
    display->cannot_query = outcome->result == LOQUET_INVALID || outcome->result == LOQUET_DENIED ||
                            outcome->why == LQ_WHY_CONNECTION_QUOTA;
    display->query_ms = now_ms + lq_earlier(pause_ms, is_live ? QUERY_LIVE_MAX_MS : QUERY_MAX_MS);
    stop_query(display);
}

static void query(struct lq_wait_display *display)
{
    struct lq_operation_outcome outcome;

    if (lq_time_now_ms() >= display->query_ms && !display->cannot_query) {
        start_query(display, lq_time_now_ms());
    }
    while (display->sent_ms != LQ_NEVER) {
        lq_driver_step(&display->querier);
        if (!lq_driver_take(&display->querier, &outcome)) {
            return;
        }
        if (outcome.result == LOQUET_ALIVE && display->response.reservations > 0 &&
            !display->is_querying_reservation) {
            display->is_querying_reservation = true;
            submit(display);
        } else {
            finish_query(display, &outcome, lq_time_now_ms());
        }
    }
}

/* ---- Output. */

/* Returns false if a write would block, or would disturb the foreground job of our terminal. */
static bool may_write(void)
{
    pid_t foreground = tcgetpgrp(STDERR_FILENO);

    return (foreground <= 0 || foreground == getpgrp()) && lq_out_can_warn();
}

static void draw_live(struct lq_wait_display *display, uint64_t waited_ms)
{
    char key[4 * LOQUET_KEY_MAX + 1], text[LQ_WAIT_STATUS_MAX], shown[4 * LQ_WAIT_STATUS_MAX];
    struct winsize size = {0};
    size_t columns;

    (void)ioctl(STDERR_FILENO, TIOCGWINSZ, &size);
    columns = size.ws_col > 0 ? size.ws_col : DEFAULT_COLUMNS;
    lq_text_escape(key, sizeof key, display->key);
    lq_text_shorten(key, KEY_COLUMNS);
    lq_wait_status_format(&display->status, key, waited_ms, text);
    lq_text_escape(shown, sizeof shown, text);
    /* A line that wraps could not be erased. */
    (void)fprintf(stderr, ERASE_LINE "%.*s", (int)lq_text_fit(shown, columns - 1), shown);
    display->is_drawn = true;
}

static void draw(struct lq_wait_display *display, uint64_t now_ms)
{
    uint64_t waited_ms = now_ms - display->began_ms;
    char text[LQ_WAIT_STATUS_MAX];

    display->draw_ms = now_ms + REDRAW_MS;
    if (!may_write()) {
        return;
    }
    if (display->mode == LQ_WAIT_DISPLAY_LIVE) {
        draw_live(display, waited_ms);
        return;
    }
    lq_wait_status_format(&display->status, display->key, waited_ms, text);
    lq_out_warn("%s", text);
    display->draw_ms = now_ms + REPEAT_MS;
    display->was_shown = true;
}

void lq_wait_display_clear(struct lq_wait_display *display)
{
    if (display->is_drawn && may_write()) {
        (void)fputs(ERASE_LINE, stderr);
    }
    display->is_drawn = false;
}

void lq_wait_display_granted(const struct lq_wait_display *display)
{
    char waited[LQ_DURATION_TEXT_MAX];

    if (display->was_shown && may_write()) {
        lq_duration_approx(waited, sizeof waited, lq_time_now_ms() - display->began_ms);
        lq_out_warn("the wait for '%s' took %s", display->cli->arguments[0], waited);
    }
}

/* ---- The loop. */

void lq_wait_display_follow(struct lq_wait_display *display, const char *key)
{
    if (display->mode == LQ_WAIT_DISPLAY_OFF || key == display->key) {
        return;
    }
    stop_query(display);
    lq_wait_display_clear(display);
    display->key = key;
    display->status = (struct lq_wait_status){0};
    display->query_ms = lq_time_now_ms() + FIRST_MS;
    display->draw_ms = display->query_ms + FIRST_RESPONSE_MS;
}

void lq_wait_display_await(struct lq_wait_display *display, int signal_fd, int alarm_fd,
                           uint64_t by_ms)
{
    struct pollfd own[2 + QUERY_FDS_MAX] = {{.fd = signal_fd, .events = POLLIN},
                                            {.fd = alarm_fd, .events = POLLIN}};
    nfds_t n = 0;

    if (display->key != NULL) {
        query(display);
        if (lq_time_now_ms() >= display->draw_ms) {
            draw(display, lq_time_now_ms());
        }
        by_ms = lq_earlier(by_ms, display->draw_ms);
        by_ms = lq_earlier(by_ms, display->cannot_query ? LQ_NEVER : display->query_ms);
    }
    if (display->sent_ms != LQ_NEVER) {
        const struct pollfd *pollfds = lq_driver_pollfds(&display->querier, NULL, 0, &n);
        n = lq_earlier(n, QUERY_FDS_MAX);
        for (nfds_t i = 0; i < n; i++) {
            own[2 + i] = pollfds[i];
        }
        by_ms = lq_earlier(by_ms, lq_driver_due_ms(&display->querier));
    }
    lq_alarm_set(alarm_fd, lq_earlier(by_ms, lq_driver_due_ms(display->acquirer)));
    lq_driver_poll(display->acquirer, own, 2 + n);
}
