#include "lq_wait_notes.h"

#include "lq_enclosing_runs.h"
#include "lq_error_text.h"
#include "lq_output.h"
#include "lq_time.h"

/* --wait forever reports an outage that has lasted longer than any failover, and then repeats that. */
#define OUTAGE_MS        3000
#define OUTAGE_REPEAT_MS 60000

/* It also reports this many failures in quick succession, by which the backoff has peaked. */
#define OUTAGE_FAILURES 8

/* A nested request for a shared lock or a semaphore may be granted. One that is not by now waits. */
#define NESTED_MS 500

/* ---- Outages. */

/* Tells an interactive user, once, that the acquire has failed and is being retried. */
static void note_retry(struct lq_wait_notes *notes, const struct lq_operation_outcome *trouble)
{
    const struct lq_cli *cli = notes->cli;
    struct loquet_why why;

    if (!notes->noted && cli->wait_ms > 0) {
        lq_server_set_explain(&notes->driver->cluster, trouble, &why);
        lq_wait_display_clear(&notes->display);
        lq_out_note(cli, "loquet: %s; retrying%s", why.text,
                    cli->is_wait_endless ? "" : " until the wait times out");
        notes->noted = true;
    }
}

/* A wait without end never fails, so this warning is the only sign of a wrong endpoint. */
static void warn_of_outage(struct lq_wait_notes *notes, const struct lq_operation_outcome *trouble)
{
    struct loquet_why why = {.text = "no server is ready"};
    uint64_t now_ms = lq_time_now_ms();

    if (!notes->cli->is_wait_endless || now_ms < notes->warn_ms) {
        return;
    }
    if (trouble->why != LQ_WHY_NOTHING) {
        lq_server_set_explain(&notes->driver->cluster, trouble, &why);
    }
    lq_wait_display_clear(&notes->display);
    lq_out_warn("cannot queue for '%s': %s; retrying", notes->cli->arguments[0], why.text);
    notes->warn_ms = now_ms + OUTAGE_REPEAT_MS;
}

/* `unsent_ms` is how long the request has been waiting for a ready server. */
static void note_connect_failure(struct lq_wait_notes *notes, const struct lq_operation *request,
                                 uint64_t unsent_ms)
{
    struct lq_operation_outcome trouble = {.result = LOQUET_CLOSED};

    lq_core_last_error(request, &trouble);
    if (trouble.why == LQ_WHY_DIAL) {
        note_retry(notes, &trouble);
    }
    if (unsent_ms >= OUTAGE_MS) {
        warn_of_outage(notes, &trouble);
    }
}

void lq_wait_notes_failure(struct lq_wait_notes *notes, const struct lq_operation_outcome *outcome)
{
    uint64_t now_ms = lq_time_now_ms();

    if (now_ms - notes->failed_ms >= LQ_REQUEST_TIMEOUT_MS) {
        notes->n_failures = 0;
    }
    notes->failed_ms = now_ms;
    if (outcome->why != LQ_WHY_HELD) {
        note_retry(notes, outcome);
        if (++notes->n_failures >= OUTAGE_FAILURES) {
            warn_of_outage(notes, outcome);
        }
    }
}

void lq_wait_notes_mismatch(struct lq_wait_notes *notes, const struct lq_operation_outcome *outcome)
{
    char why[LQ_MISMATCH_TEXT_MAX + 100];
    uint64_t now_ms = lq_time_now_ms();

    if (now_ms >= notes->mismatch_ms && lq_out_can_warn()) {
        lq_error_text(outcome, "", why, sizeof why);
        lq_out_warn("cannot queue for '%s': %s; retrying", notes->cli->arguments[0], why);
        notes->mismatch_ms = now_ms + OUTAGE_REPEAT_MS;
    }
}

static void on_notice(void *context, const struct lq_notice *notice)
{
    struct lq_wait_notes *notes = context;

    if (notice->kind == LOQUET_EVENT_ACQUIRE_FAILED) {
        lq_wait_notes_failure(notes, notice->outcome);
    }
    notes->may_have_requeued |=
        notice->kind == LOQUET_EVENT_ACQUIRE_FAILED ||
        (notice->kind == LOQUET_EVENT_DISCONNECTED && notice->outcome->why != LQ_WHY_NOTHING);
}

/* ---- Nested runs. */

static void note_nesting(struct lq_wait_notes *notes, const char *key, uint64_t now_ms)
{
    if (key != notes->key) {
        notes->key = key;
        notes->nested_ms = key != NULL && !notes->warned_of_nesting && lq_enclosing_runs_hold(key)
                               ? now_ms + NESTED_MS
                               : LQ_NEVER;
    }
    if (key != NULL && now_ms >= notes->nested_ms) {
        lq_wait_display_clear(&notes->display);
        lq_out_warn("an enclosing loquet run holds '%s', and locks are not reentrant: if that run "
                    "waits for this command, neither can proceed; still waiting",
                    key);
        notes->warned_of_nesting = true;
        notes->nested_ms = LQ_NEVER;
    }
}

/* ---- The life cycle. */

void lq_wait_notes_init(struct lq_wait_notes *notes, const struct lq_cli *cli,
                        struct lq_driver *driver)
{
    *notes = (struct lq_wait_notes){
        .cli = cli, .driver = driver, .unsent_ms = LQ_NEVER, .nested_ms = LQ_NEVER};
    lq_wait_display_init(&notes->display, cli, driver);
    lq_core_on_notice(driver->cluster.core, on_notice, notes);
}

void lq_wait_notes_follow(struct lq_wait_notes *notes, const struct lq_operation *request,
                          const char *key)
{
    uint64_t now_ms = lq_time_now_ms();
    bool is_unsent = lq_core_is_unsent(request);
    const char *queued = is_unsent || notes->cli->wait_ms == 0 ? NULL : key;

    notes->unsent_ms = is_unsent ? lq_earlier(notes->unsent_ms, now_ms) : LQ_NEVER;
    note_connect_failure(notes, request, now_ms - lq_earlier(notes->unsent_ms, now_ms));
    note_nesting(notes, queued, now_ms);
    if (notes->may_have_requeued) {
        lq_wait_display_follow(&notes->display, NULL);
        notes->may_have_requeued = false;
    }
    lq_wait_display_follow(&notes->display, queued);
}

void lq_wait_notes_await(struct lq_wait_notes *notes, int signal_fd, int alarm_fd)
{
    lq_wait_display_await(&notes->display, signal_fd, alarm_fd, notes->nested_ms);
}

void lq_wait_notes_end_request(struct lq_wait_notes *notes)
{
    notes->unsent_ms = LQ_NEVER;
    note_nesting(notes, NULL, 0);
    lq_wait_display_follow(&notes->display, NULL);
}

void lq_wait_notes_done(struct lq_wait_notes *notes, const struct lq_operation_outcome *outcome)
{
    lq_core_on_notice(notes->driver->cluster.core, NULL, NULL);
    if (outcome->result == LOQUET_ACQUIRED) {
        lq_wait_display_granted(&notes->display);
    }
}
