/* `loquet force-release` with --prefix, --holder or --all-keys previews the matching grants,
 * prompts for confirmation, and has a server release them in a series of requests.
 *
 * Every request carries the last token that had been issued at the preview. A later grant is
 * therefore never released, and any request may be repeated on any node. If a response is lost, the
 * command repeats the request. The end state is then certain, but the count is a lower bound. */
#include "lq_check.h"
#include "lq_client_name.h"
#include "lq_format.h"
#include "lq_kernel.h"
#include "lq_lock_query_output.h"
#include "lq_output.h"
#include "lq_prompt.h"
#include "lq_release_preview.h"
#include "lq_signals.h"
#include "lq_status_parser.h"
#include "lq_time.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

/* How long to keep retrying without progress. This is longer than an election takes. */
#define ELECTION_MS 5000
#define PAUSE_MS    200
#define PROGRESS_MS 2000

/* A cursor after all grants, for a query that costs the server nothing. */
#define END_CURSOR "18446744073709551615-0"

struct job {
    const struct lq_cli *cli;
    struct lq_sources sources;
    struct lq_source *source; /* NULL if a node must be selected */
    char scope[900];          /* the filter in words: " under 'a/' held by 'b'" */
    /* These two fields come from the first page of the preview. */
    char table_id[LQ_LOCKS_JSON_CURSOR_MAX + 1];
    uint64_t up_to;
    char after[LQ_LOCKS_JSON_CURSOR_MAX + 1];
    uint64_t give_up_ms;              /* LQ_NEVER unless the latest attempt made no progress */
    struct lq_report_failure failure; /* of the latest attempt */
    struct lq_release_preview preview;
    struct lq_format as_of;
    uint64_t released;
    size_t n_reserved; /* reservations under the prefix */
    bool is_uncertain; /* the outcome of some release was not reported */
    struct lq_signals signals;
    struct lq_interrupt interrupt;
    int signal, n_signals; /* the first signal received, and how many arrived */
};

enum attempt { DONE, ADVANCED, RETRY, FAILED };

static enum attempt fail(struct job *job, enum attempt attempt, const char *result,
                         enum lq_exit code, const char *reason)
{
    job->failure = (struct lq_report_failure){result, code, ""};
    lq_format_append(job->failure.message, sizeof job->failure.message, "%s: %s",
                     job->source->address, reason);
    job->source = NULL;
    return attempt;
}

/* ---- Sending requests until the cursor reaches the end. */

static struct lq_query with_filter(const struct job *job, struct lq_query query, const char *after)
{
    lq_query_text(&query, "prefix", job->cli->prefix);
    lq_query_text(&query, "holder", job->cli->holder);
    lq_query_number(&query, "up_to", job->up_to);
    lq_query_text(&query, "table_id", job->table_id);
    lq_query_text(&query, "after", after);
    return query;
}

/* Records why the latest query got no response. Retries are pointless before any server has
 * responded, and after a rejection. */
static enum attempt explain_query(struct job *job)
{
    job->source = NULL;
    job->failure = lq_report_explain(&job->sources);
    return job->failure.code == LQ_EXIT_UNAVAILABLE && job->table_id[0] != '\0' ? RETRY : FAILED;
}

/* Selects a ready node that accepts the filter, and so has the table of the preview. */
static enum attempt select_node(struct job *job)
{
    struct lq_query query = with_filter(job, lq_query_of(LQ_LOCKS_JSON_GRANTS, NULL), END_CURSOR);
    char reason[200];

    job->source = lq_best_node_query_run(&job->sources, &query, LQ_BEST_NODE_QUERY_BEST);
    if (job->source == NULL) {
        return explain_query(job);
    }
    if (!job->source->as_of.is_ready) {
        (void)snprintf(reason, sizeof reason, "not ready (%.100s). See: loquet status",
                       job->source->as_of.not_ready);
        return fail(job, RETRY, "no_leader", LQ_EXIT_UNAVAILABLE, reason);
    }
    return ADVANCED;
}

/* Stores the cursor of a response. `next` is "" at the end. */
static enum attempt advance(struct job *job, const char *next)
{
    if (next[0] != '\0' && strcmp(next, job->after) == 0) {
        return fail(job, RETRY, "no_leader", LQ_EXIT_UNAVAILABLE, "the server made no progress");
    }
    (void)snprintf(job->after, sizeof job->after, "%s", next);
    job->give_up_ms = LQ_NEVER;
    return next[0] == '\0' ? DONE : ADVANCED;
}

/* Reads pending signals. The first lets the current request finish, so that its outcome is known.
 * Returns false to abandon that request after a second signal. */
static bool handle_signals(void *context)
{
    struct job *job = context;
    int number;
    while (job->sources.interrupt != NULL && (number = lq_signals_read(&job->signals)) != 0) {
        job->signal = job->n_signals++ == 0 ? number : job->signal;
    }
    return job->n_signals < 2;
}

/* Calls `send` until it has covered the table. Returns false after a failure or a signal. */
static bool send_all(struct job *job, enum attempt (*send)(struct job *job))
{
    job->source = NULL;
    job->give_up_ms = LQ_NEVER;
    while (handle_signals(job) && job->signal == 0) {
        enum attempt attempt = job->source == NULL ? select_node(job) : send(job);
        if (attempt == DONE || attempt == FAILED) {
            return attempt == DONE;
        }
        if (attempt == RETRY) {
            job->give_up_ms = lq_earlier(job->give_up_ms, lq_time_now_ms() + ELECTION_MS);
            if (!lq_fetch_pause(job->give_up_ms, PAUSE_MS)) {
                return false;
            }
        }
    }
    return false;
}

/* ---- The preview. */

static enum attempt fetch_page(struct job *job)
{
    static struct lq_locks_json_grants page;
    struct lq_query query = with_filter(job, lq_query_of(LQ_LOCKS_JSON_GRANTS, NULL), job->after);
    const struct lq_source *source = job->source;
    enum attempt attempt;

    if (!lq_best_node_query_one(&job->sources, job->source, &query, LQ_FETCH_SLOW_MS)) {
        return explain_query(job);
    }
    LQ_CHECK(lq_locks_json_grants(source->call.json, &page));
    if (job->table_id[0] == '\0') {
        (void)snprintf(job->table_id, sizeof job->table_id, "%s", page.table_id);
        job->up_to = page.up_to;
        job->as_of = lq_format_as_of(&page.sample.as_of, source->address);
        lq_report_warnings(&job->sources, source);
    }
    attempt = advance(job, page.sample.next);
    if (attempt != RETRY) {
        lq_release_preview_add(&job->preview, source->call.json, &page);
    }
    return attempt;
}

/* Returns the fields that every JSON result has once the preview is complete. */
static json_t *result_fields(const struct job *job)
{
    const struct lq_release_preview *preview = &job->preview;
    json_t *object = json_pack("{ss? ss? so}", "prefix", job->cli->prefix, "holder",
                               job->cli->holder, "up_to", json_sprintf("%" PRIu64, job->up_to));
    lq_json_set_number(object, "grants", preview->grants);
    lq_json_set_number(object, "keys", preview->keys);
    lq_json_set_number(object, "waiters", preview->waiters);
    lq_report_set(object, "holders", preview->holders);
    lq_json_set_number(object, "released", job->released);
    lq_json_set_bool(object, "exact", !job->is_uncertain);
    if (job->n_reserved > 0) {
        lq_json_set_number(object, "reserved", job->n_reserved);
    }
    return object;
}

static enum lq_exit end_json(const struct job *job, const char *result)
{
    json_t *object = lq_out_object(job->cli, result);
    LQ_CHECK(json_object_update_new(object, result_fields(job)) == 0);
    lq_report_set(object, "sample", job->preview.sample);
    return lq_report_end_json(object);
}

static void print_preview(FILE *stream, const struct job *job, const char *verb)
{
    (void)fprintf(stream, "This %s %s of %s%s,\n%s:\n\n", verb,
                  lq_format_count(job->preview.grants, "grant").text,
                  lq_format_count(job->preview.keys, "key").text, job->scope, job->as_of.text);
    lq_release_preview_print(stream, &job->preview);
}

/* Returns a likely reason why nothing matches, or "". */
static const char *no_match_hint(const struct lq_cli *cli)
{
    if (cli->prefix != NULL && strpbrk(cli->prefix, "*?") != NULL) {
        return " (the prefix is not a glob pattern)";
    }
    return cli->holder == NULL ? "" : LQ_CLI_HOLDER_HINT;
}

static enum lq_exit report_dry_run(const struct job *job)
{
    if (job->cli->json) {
        return end_json(job, "preview");
    }
    if (job->preview.grants == 0) {
        lq_out_line("there is no grant%s%s", job->scope, no_match_hint(job->cli));
    } else {
        print_preview(stdout, job, "would release");
        lq_out_line("Nothing was released. To release only these grants, replace --dry-run with");
        lq_out_line("--up-to %" PRIu64, job->up_to);
    }
    return lq_out_end();
}

static enum lq_exit confirm(const struct job *job)
{
    if (!lq_prompt_is_possible()) {
        return lq_out_fail_more(job->cli, "unconfirmed", LQ_EXIT_USAGE, result_fields(job),
                                "nothing was released: cannot prompt for confirmation without a "
                                "terminal. Pass --yes to release %s%s, or --dry-run for a preview",
                                lq_format_count(job->preview.grants, "grant").text, job->scope);
    }
    print_preview(stderr, job, "releases");
    return lq_prompt_confirm("Release by force?")
               ? LQ_EXIT_OK
               : lq_out_fail_more(job->cli, "declined", LQ_EXIT_REFUSED, result_fields(job),
                                  "nothing was released: the answer was not y or yes");
}

/* ---- The release. */

static enum lq_reply_force post(struct job *job)
{
    struct lq_query query =
        with_filter(job, (struct lq_query){.path = "/v1/grants/release"}, job->after);
    json_t *fields = json_pack("{ss ss*}", "by", lq_client_name_user(), "reason", job->cli->reason);

    lq_query_text(&query, "all", job->cli->is_all_keys ? "true" : NULL);
    return lq_best_node_query_post(&job->sources, job->source, query.path, fields);
}

/* Handles a request that returned no counts. */
static enum attempt explain_post(struct job *job, enum lq_reply_force reply)
{
    const struct lq_fetch_call *call = &job->source->call;

    lq_source_record_failure(job->source);
    if (call->is_denied) {
        return fail(job, FAILED, "denied", LQ_EXIT_DENIED, call->reason);
    }
    switch (reply) {
    case LQ_REPLY_FORCE_UNSUPPORTED:
        return fail(job, FAILED, "unsupported", LQ_EXIT_UNAVAILABLE, LQ_REPLY_UNSUPPORTED);
    case LQ_REPLY_FORCE_REFUSED:
        return fail(job, FAILED, "refused", LQ_EXIT_REFUSED, call->reason);
    case LQ_REPLY_FORCE_UNAVAILABLE:
        break;
    case LQ_REPLY_FORCE_RELEASED:
    case LQ_REPLY_FORCE_NOT_HELD:
    case LQ_REPLY_FORCE_UNKNOWN:
        job->is_uncertain = true;
        break;
    }
    return fail(job, RETRY, "no_leader", LQ_EXIT_UNAVAILABLE, call->reason);
}

static enum attempt release_some(struct job *job)
{
    static uint64_t noted_ms;
    const struct lq_fetch_call *call = &job->source->call;
    struct lq_locks_json_released page;
    enum lq_reply_force reply;
    enum attempt attempt;

    noted_ms = noted_ms == 0 ? lq_time_now_ms() : noted_ms;
    reply = post(job);
    if (call->status != 200 || !lq_locks_json_released(call->json, &page)) {
        return explain_post(job, reply);
    }
    job->released += page.released;
    job->is_uncertain = job->is_uncertain || page.unknown > 0;
    if (page.problem[0] != '\0') {
        job->give_up_ms = page.released > 0 ? LQ_NEVER : job->give_up_ms;
        (void)snprintf(job->after, sizeof job->after, "%s", page.next);
        return fail(job, RETRY, "no_leader", LQ_EXIT_UNAVAILABLE, page.problem);
    }
    attempt = advance(job, page.next);
    if (attempt == ADVANCED && lq_time_now_ms() >= noted_ms + PROGRESS_MS) {
        noted_ms = lq_time_now_ms();
        lq_out_note(job->cli, "loquet: released %" PRIu64 " of %" PRIu64 " so far", job->released,
                    job->preview.grants);
    }
    return attempt;
}

static enum lq_exit report_released(const struct job *job)
{
    uint64_t grants = job->preview.grants;

    if (job->cli->json) {
        return end_json(job, "released");
    }
    lq_out_line("released %s%s%s by force", job->is_uncertain ? "at least " : "",
                lq_format_count(job->released, "grant").text, job->scope);
    if (job->released < grants) {
        lq_out_line("the other %" PRIu64 " of the preview %s", grants - job->released,
                    job->is_uncertain ? "have also ended, but some responses were lost"
                                      : "had already ended");
    }
    return lq_out_end();
}

static enum lq_exit report_stopped(const struct job *job)
{
    const char *result = job->failure.result, *reason = job->failure.message;
    enum lq_exit code = job->failure.code;

    if (job->signal != 0) {
        result = reason = "interrupted";
        code = LQ_EXIT_SIGNAL + (enum lq_exit)job->signal;
    } else if (job->is_uncertain) {
        result = "unknown";
        code = LQ_EXIT_UNKNOWN;
    } else if (job->released > 0) {
        result = "incomplete";
    }
    if (job->released == 0 && !job->is_uncertain) {
        return lq_out_fail_more(job->cli, result, code, result_fields(job),
                                "nothing was released: %s", reason);
    }
    return lq_out_fail_more(
        job->cli, result, code, result_fields(job),
        "stopped after releasing %" PRIu64 " of %s (%.700s)%s. To finish, repeat the command with "
        "--up-to %" PRIu64,
        job->released, lq_format_count(job->preview.grants, "grant").text, reason,
        job->is_uncertain ? "; it is unknown whether more were released, or still will be" : "",
        job->up_to);
}

static enum lq_exit release(struct job *job)
{
    if (!lq_signals_init(&job->signals)) {
        return lq_out_fail(job->cli, "system", LQ_EXIT_SYSTEM, "nothing was released: %s",
                           lq_kernel_explain(LQ_KERNEL_SIGNALFD, errno));
    }
    job->interrupt = (struct lq_interrupt){
        .fds = {job->signals.fd, -1}, .handle_events = handle_signals, .context = job};
    job->sources.interrupt = &job->interrupt;
    return send_all(job, release_some) ? report_released(job) : report_stopped(job);
}

/* ---- Entry point. */

/* An operator who releases everything expects the keys to be usable afterward. */
static void note_reservations(struct job *job)
{
    json_t *list = lq_best_node_query_reservations(&job->sources, job->source, job->cli->prefix);

    job->n_reserved = json_array_size(list);
    json_decref(list);
    if (job->n_reserved > 0 && !job->cli->json) {
        lq_out_warn("%s will stay until loquet unreserve; loquet locks lists them",
                    lq_format_count(job->n_reserved, "reservation").text);
    }
}

static enum lq_exit run(struct job *job)
{
    const struct lq_cli *cli = job->cli;
    enum lq_exit code;

    if (!send_all(job, fetch_page)) {
        return lq_out_fail(cli, job->failure.result, job->failure.code, "nothing was released: %s",
                           job->failure.message);
    }
    if (cli->holder == NULL) {
        note_reservations(job);
    }
    if (cli->is_dry_run) {
        return report_dry_run(job);
    }
    if (job->preview.grants == 0) {
        return lq_out_fail_more(cli, "free", LQ_EXIT_NOT_HELD, result_fields(job),
                                "nothing was released: there is no grant%s%s", job->scope,
                                no_match_hint(cli));
    }
    code = cli->yes ? LQ_EXIT_OK : confirm(job);
    return code == LQ_EXIT_OK ? release(job) : code;
}

enum lq_exit lq_cmd_force_release_bulk(const struct lq_cli *cli)
{
    static struct job job;
    enum lq_exit code;

    if (!lq_sources_init(&job.sources, cli)) {
        return LQ_EXIT_USAGE;
    }
    job.cli = cli;
    job.up_to = cli->up_to;
    job.sources.must_match_endpoints = true;
    if (cli->prefix != NULL) {
        lq_format_append(job.scope, sizeof job.scope, " under %s", lq_format_key(cli->prefix).text);
    }
    if (cli->holder != NULL) {
        lq_format_append(job.scope, sizeof job.scope, " held by '%s'", cli->holder);
    }
    lq_release_preview_init(&job.preview);
    code = run(&job);
    lq_release_preview_done(&job.preview);
    lq_sources_done(&job.sources);
    return code;
}
