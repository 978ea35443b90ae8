/* `loquet watch` prints a line for each state of a key. The client core resumes the watch after an
 * outage, so this file only reports that. Signals keep their default actions, because there is
 * nothing to clean up. A slow reader blocks the output, and the server then skips states. */
#include "lq_blocking_request.h"
#include "lq_client_watch.h"
#include "lq_error_exit.h"
#include "lq_output.h"
#include "lq_state_format.h"
#include "lq_time.h"

#include <string.h>
#include <unistd.h>

/* A watch that has not started after this time is reported like an outage. */
#define START_MS 1000

struct watcher {
    const struct lq_cli *cli;
    struct lq_driver *driver;
    struct lq_client_watch *watch;
    int alarm_fd;
    uint64_t warn_ms; /* from when to report that the watch is not live; LQ_NEVER once reported */
    struct lq_operation_outcome trouble; /* the last connection error since the watch was live */
};

/* ---- Outages. */

static void on_notice(void *context, const struct lq_notice *notice)
{
    struct watcher *watcher = context;

    if (notice->kind == LOQUET_EVENT_DISCONNECTED && notice->outcome->why != LQ_WHY_NOTHING) {
        watcher->trouble = *notice->outcome;
    }
}

static void report_outage(struct watcher *watcher)
{
    const char *key = watcher->cli->arguments[0];
    struct loquet_why why = {.text = "no server is ready"};

    if (watcher->watch->phase == LQ_CLIENT_WATCH_LIVE) {
        if (watcher->warn_ms == LQ_NEVER) {
            lq_out_warn("the watch of '%s' is up to date again", key);
        }
        watcher->warn_ms = 0;
        watcher->trouble.why = LQ_WHY_NOTHING;
    } else if (lq_time_now_ms() >= watcher->warn_ms) {
        if (watcher->trouble.why == LQ_WHY_NOTHING && watcher->watch->request != NULL) {
            lq_core_last_error(watcher->watch->request, &watcher->trouble);
        }
        if (watcher->trouble.why != LQ_WHY_NOTHING) {
            lq_server_set_explain(&watcher->driver->cluster, &watcher->trouble, &why);
        }
        lq_out_warn("the watch of '%s' is interrupted: %s; retrying", key, why.text);
        watcher->warn_ms = LQ_NEVER;
    }
}

/* Reports that the servers refuse the watch. */
static enum lq_exit report_end(const struct watcher *watcher)
{
    const struct lq_operation_outcome *outcome = &watcher->watch->outcome;
    char what[LOQUET_KEY_MAX + 40];

    (void)snprintf(what, sizeof what, "'%s' cannot be watched", watcher->cli->arguments[0]);
    return outcome->result == LOQUET_INVALID
               ? lq_error_exit_unsupported(watcher->cli, watcher->driver, outcome, what)
               : lq_error_exit_outage(watcher->cli, watcher->driver, outcome, what);
}

/* ---- Events. */

static enum lq_exit print(const struct lq_cli *cli, const struct lq_key_state *state)
{
    char line[LQ_STATE_FORMAT_MAX];

    if (cli->json) {
        json_t *object = lq_out_object(cli, state->holder.holders > 0 ? "held" : "free");
        lq_json_set_text(object, "key", cli->arguments[0]);
        lq_state_format_set(object, state);
        return lq_out_end_json(object);
    }
    lq_state_format_line(line, state);
    (void)puts(line);
    return lq_out_end();
}

/* Also wakes when the reader closes the output, which may be long before the next event. */
static void await_events(const struct watcher *watcher)
{
    struct pollfd own[2] = {{.fd = STDOUT_FILENO}, {.fd = watcher->alarm_fd, .events = POLLIN}};
    bool is_live = watcher->watch->phase == LQ_CLIENT_WATCH_LIVE;

    lq_alarm_set(watcher->alarm_fd, lq_earlier(lq_driver_due_ms(watcher->driver),
                                               is_live ? LQ_NEVER : watcher->warn_ms));
    lq_driver_poll(watcher->driver, own, 2);
}

static enum lq_exit follow(struct watcher *watcher)
{
    struct lq_core *core = watcher->driver->cluster.core;
    struct lq_key_state state;

    while (!lq_out_has_reader_left()) {
        enum lq_news news = LQ_NEWS_NONE;
        lq_driver_step(watcher->driver);
        if (watcher->watch->phase != LQ_CLIENT_WATCH_ENDED) {
            report_outage(watcher);
        }
        if (lq_core_take_news(core) != NULL) {
            while ((news = lq_client_watch_read(core, watcher->watch, &state)) == LQ_NEWS_EVENT) {
                if (print(watcher->cli, &state) != LQ_EXIT_OK) {
                    return LQ_EXIT_OUTPUT;
                }
            }
        }
        if (news == LQ_NEWS_END) {
            return report_end(watcher);
        }
        await_events(watcher);
    }
    return LQ_EXIT_OUTPUT;
}

enum lq_exit lq_cmd_watch(const struct lq_cli *cli)
{
    static struct lq_driver driver;
    const struct lq_request_params key = {.key = cli->arguments[0],
                                          .key_len = strlen(cli->arguments[0])};
    struct watcher watcher = {.cli = cli, .driver = &driver, .trouble.result = LOQUET_CLOSED};
    enum lq_exit code = lq_blocking_open(cli, &driver);

    if (code != LQ_EXIT_OK) {
        return code;
    }
    watcher.alarm_fd = lq_alarm_open();
    if (watcher.alarm_fd < 0) {
        return lq_out_fail(cli, "system", LQ_EXIT_SYSTEM, "out of file descriptors");
    }
    watcher.warn_ms = lq_time_now_ms() + START_MS;
    lq_core_on_notice(driver.cluster.core, on_notice, &watcher);
    watcher.watch = lq_client_watch_observe(driver.cluster.core, &key, lq_time_now_ms());
    code = follow(&watcher);
    lq_driver_done(&driver);
    (void)close(watcher.alarm_fd);
    return code;
}
