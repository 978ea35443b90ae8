/* `loquet force-release` fetches the lock, prompts for confirmation, and releases the grant.
 *
 * The request carries the token that was displayed. A newer grant is therefore never released,
 * however long the user takes.
 *
 * The request is retried only if it certainly had no effect. If a response is lost, the command
 * stops and reports an unknown outcome. A retry would not help: a "not held" response would not
 * show whether the first request had released the grant. */
#include "lq_check.h"
#include "lq_client_name.h"
#include "lq_format.h"
#include "lq_lock_query_output.h"
#include "lq_lock_tables.h"
#include "lq_output.h"
#include "lq_prompt.h"
#include "lq_reservation_format.h"
#include "lq_single_request.h"
#include "lq_status_parser.h"
#include "lq_time.h"

#include <inttypes.h>
#include <string.h>

/* How long to keep retrying if no node is ready. This is longer than an election takes. */
#define ELECTION_MS 4000
#define PAUSE_MS    200

/* The pause between two queries while a commit is under way. */
#define COMMIT_PAUSE_MS 20

#define HOLDERS_SHOWN 20

struct job {
    const struct lq_cli *cli;
    const char *key;
    uint64_t token; /* 0 until a grant is chosen */
    struct lq_sources sources;
    struct lq_source *source;
    struct lq_locks_json_lock lock; /* valid until the next request */
    struct lq_format who;           /* the holder of the grant */
    json_t *grant_fields;           /* key, token and holder for the JSON result */
};

/* ---- Fetching the lock. */

/* Fetches the lock from a ready node, retrying until `until_ms`. */
static enum lq_exit fetch_lock(struct job *job, uint64_t until_ms)
{
    struct lq_query query = lq_query_of(LQ_LOCKS_JSON_LOCK, job->key);

    lq_query_number(&query, "token", job->token);
    lq_query_number(&query, "limit", HOLDERS_SHOWN);
    do {
        job->source = lq_best_node_query_run(&job->sources, &query, LQ_BEST_NODE_QUERY_BEST);
        if (job->source == NULL) {
            struct lq_report_failure failure = lq_report_explain(&job->sources);
            return lq_out_fail(job->cli, failure.result, failure.code, "nothing was released: %s",
                               failure.message);
        }
        if (job->source->as_of.is_ready) {
            LQ_CHECK(lq_locks_json_lock(job->source->call.json, &job->lock));
            return LQ_EXIT_OK;
        }
    } while (lq_fetch_pause(until_ms, PAUSE_MS));
    return lq_out_fail(job->cli, "no_leader", LQ_EXIT_UNAVAILABLE,
                       "nothing was released: %s is not ready (%s). See: loquet status",
                       lq_format_node(&job->source->as_of).text,
                       lq_format_text(job->source->as_of.not_ready).text);
}

static bool lacks_grant(const struct job *job)
{
    return job->token == 0 ? job->lock.n_holding == 0
                           : lq_locks_json_holder_of(&job->lock, job->token) == NULL;
}

/* Returns the index of the node's last log entry, or 0 if it reports none. */
static uint64_t fetch_last_index(const struct job *job)
{
    json_t *status = lq_best_node_query_status(&job->sources, job->source, LQ_FETCH_MS);
    json_int_t index =
        json_integer_value(json_object_get(json_object_get(status, "log"), "last_index"));

    json_decref(status);
    return index > 0 ? (uint64_t)index : 0;
}

/* Fetches the lock. A follower may have granted it before this node has learned of the commit, so a
 * grant counts as missing only once the node has applied the entries that it has now. */
static enum lq_exit find_grant(struct job *job)
{
    enum lq_exit code = fetch_lock(job, lq_time_now_ms() + ELECTION_MS);
    uint64_t last_index = code == LQ_EXIT_OK && lacks_grant(job) ? fetch_last_index(job) : 0;
    uint64_t until_ms = lq_time_now_ms() + ELECTION_MS;

    while (code == LQ_EXIT_OK && lacks_grant(job) && job->source->as_of.index < last_index) {
        if (!lq_fetch_pause(until_ms, COMMIT_PAUSE_MS)) {
            return lq_out_fail(job->cli, "no_leader", LQ_EXIT_UNAVAILABLE,
                               "nothing was released: %s shows no such grant, but has yet to apply "
                               "some requests. Try again, or see: loquet status",
                               lq_format_node(&job->source->as_of).text);
        }
        code = fetch_lock(job, until_ms);
    }
    return code;
}

static void print_reservations(FILE *stream, const struct job *job,
                               struct lq_locks_json_reservations reservations)
{
    if (reservations.total > 0) {
        (void)fprintf(stream, "Reservations stay until loquet unreserve lifts them:\n");
        lq_reservation_format_print(stream, job->key, reservations);
    }
}

static enum lq_exit report_not_held(const struct job *job)
{
    enum lq_exit code =
        lq_out_fail(job->cli, "not_held", LQ_EXIT_NOT_HELD,
                    "nothing was released: token %" PRIu64 " does not hold %s, or no longer does",
                    job->token, lq_format_key(job->key).text);
    lq_out_note_why(job->cli, job->key, job->token);
    return code;
}

static enum lq_exit report_free(const struct job *job)
{
    bool is_pattern = strchr(job->key, '*') != NULL || job->key[strlen(job->key) - 1] == '/';
    json_t *more = json_object();

    lq_report_set_reservations(more, job->lock.reservations);
    (void)lq_out_fail_more(job->cli, "free", LQ_EXIT_NOT_HELD, more,
                           "nothing was released: %s is not held%s", lq_format_key(job->key).text,
                           is_pattern ? ". A key is not a pattern: to release all keys that start "
                                        "with some text, use --prefix TEXT, without a *"
                                      : "");
    if (!job->cli->json) {
        print_reservations(stderr, job, job->lock.reservations);
    }
    return LQ_EXIT_NOT_HELD;
}

static enum lq_exit report_multiple_holders(const struct job *job)
{
    static const char *const fields[] = {"holders", "holding", NULL};
    json_t *more = json_object();
    enum lq_exit code;

    lq_report_copy_fields(more, job->source->call.json, fields);
    code = lq_out_fail_more(job->cli, "several_holders", LQ_EXIT_USAGE, more,
                            "nothing was released: %s has %" PRIu64
                            " holders. Pass the token of one of them after the key%s",
                            lq_format_key(job->key).text, job->lock.holders,
                            job->lock.holders > job->lock.n_holding ? "; loquet show lists them all"
                                                                    : "");
    if (!job->cli->json) {
        lq_lock_tables_holders(stderr, job->lock.holding, job->lock.n_holding);
    }
    return code;
}

/* ---- Asking the user for confirmation. */

static void print_plan(FILE *stream, const struct job *job, const char *verb)
{
    const struct lq_locks_json_lock *lock = &job->lock;

    (void)fprintf(stream,
                  "This %s a grant of %s, %s:\n"
                  "\n",
                  verb, lq_format_key(job->key).text,
                  lq_format_as_of(&lock->as_of, job->source->address).text);
    lq_lock_tables_holders(stream, lq_locks_json_holder_of(lock, job->token), 1);
    (void)fputc('\n', stream);
    if (lock->holders > 1) {
        (void)fprintf(stream, "The lock stays held by %s.\n",
                      lq_format_count(lock->holders - 1, "other holder").text);
    }
    if (lock->n_queue > 0) {
        (void)fprintf(
            stream, "It has %s; next is %s.\n", lq_format_count(lock->waiters, "waiter").text,
            lq_format_client_at(lock->queue[0].name, lock->queue[0].address, "an unnamed client")
                .text);
    } else {
        (void)fprintf(stream, "It has no waiters.\n");
    }
    print_reservations(stream, job, lock->reservations);
    (void)fprintf(stream, "The holder is not stopped and may keep working until it notices.\n");
}

static enum lq_exit report_dry_run(const struct job *job)
{
    json_t *object;
    if (!job->cli->json) {
        print_plan(stdout, job, "would release");
        lq_out_line("Nothing was released.");
        return lq_out_end();
    }
    object = lq_out_object(job->cli, "preview");
    lq_report_set_reservations(object, job->lock.reservations);
    LQ_CHECK(json_object_update(object, job->grant_fields) == 0);
    return lq_report_end_json(object);
}

static enum lq_exit confirm(const struct job *job)
{
    if (!lq_prompt_is_possible()) {
        return lq_out_fail_more(job->cli, "unconfirmed", LQ_EXIT_USAGE,
                                json_incref(job->grant_fields),
                                "nothing was released: cannot prompt for confirmation without a "
                                "terminal. Pass --yes to take %s from %s, token %" PRIu64,
                                lq_format_key(job->key).text, job->who.text, job->token);
    }
    print_plan(stderr, job, "releases");
    return lq_prompt_confirm("Release it by force?")
               ? LQ_EXIT_OK
               : lq_out_fail(job->cli, "declined", LQ_EXIT_REFUSED,
                             "nothing was released: the answer was not y or yes");
}

/* Chooses the grant to release, and gets confirmation unless --yes or --dry-run was given. */
static enum lq_exit choose(struct job *job)
{
    const struct lq_locks_json_lock *lock = &job->lock;
    const json_t *holding = json_object_get(job->source->call.json, "holding");
    const struct lq_locks_json_holder *holder;

    lq_report_warnings(&job->sources, job->source);
    if (job->token == 0 && lock->holders > 1) {
        return report_multiple_holders(job);
    }
    if (job->token == 0 && lock->n_holding == 0) {
        return report_free(job);
    }
    holder = job->token == 0 ? &lock->holding[0] : lq_locks_json_holder_of(lock, job->token);
    if (holder == NULL) {
        return report_not_held(job);
    }
    job->token = holder->token;
    job->who = lq_format_client_at(holder->name, holder->address, "its holder");
    lq_json_set_text(job->grant_fields, "key", job->key);
    lq_out_set_token(job->grant_fields, job->token);
    lq_report_set(job->grant_fields, "holder",
                  json_array_get(holding, (size_t)(holder - lock->holding)));
    return job->cli->yes || job->cli->is_dry_run ? LQ_EXIT_OK : confirm(job);
}

/* ---- Sending the release request. */

static enum lq_reply_force post(struct job *job)
{
    struct lq_query query = {.path = "/v1/lock/release"};
    json_t *fields = json_pack("{so ss ss*}", "token", json_sprintf("%" PRIu64, job->token), "by",
                               lq_client_name_user(), "reason", job->cli->reason);
    enum lq_reply_force reply;

    lq_query_text(&query, "key", job->key);
    reply = lq_best_node_query_post(&job->sources, job->source, query.path, fields);
    if (reply != LQ_REPLY_FORCE_RELEASED) {
        lq_source_record_failure(job->source);
    }
    return reply;
}

static enum lq_exit report_released(const struct job *job)
{
    struct lq_locks_json_reservations reservations;
    json_t *object;

    (void)lq_locks_json_reservations(job->source->call.json, &reservations);
    if (!job->cli->json) {
        lq_out_line("released %s by force from %s, token %" PRIu64, lq_format_key(job->key).text,
                    job->who.text, job->token);
        print_reservations(stdout, job, reservations);
        return lq_out_end();
    }
    object = lq_out_object(job->cli, "released");
    lq_report_set_reservations(object, reservations);
    LQ_CHECK(json_object_update(object, job->grant_fields) == 0);
    return lq_report_end_json(object);
}

static enum lq_exit report_outcome(const struct job *job, enum lq_reply_force reply)
{
    const char *address = job->source->address, *reason = job->source->call.reason;
    if (job->source->call.is_denied) {
        return lq_cli_tls_deny(job->cli, "nothing was released", reason);
    }
    switch (reply) {
    case LQ_REPLY_FORCE_RELEASED:
        return report_released(job);
    case LQ_REPLY_FORCE_NOT_HELD:
        return report_not_held(job);
    case LQ_REPLY_FORCE_UNSUPPORTED:
        return lq_out_fail(job->cli, "unsupported", LQ_EXIT_UNAVAILABLE,
                           "nothing was released: " LQ_REPLY_UNSUPPORTED);
    case LQ_REPLY_FORCE_UNAVAILABLE:
        return lq_out_fail(job->cli, "no_leader", LQ_EXIT_UNAVAILABLE,
                           "nothing was released: %s: %s", address, reason);
    case LQ_REPLY_FORCE_REFUSED:
        return lq_out_fail(job->cli, "refused", LQ_EXIT_REFUSED,
                           "nothing was released: %s refused: %s", address, reason);
    case LQ_REPLY_FORCE_UNKNOWN:
        break;
    }
    return lq_out_fail_more(job->cli, "unknown", LQ_EXIT_UNKNOWN, json_incref(job->grant_fields),
                            "it is unknown whether %s was released, or still will be (%s: %s). It "
                            "is safe to retry with the token %" PRIu64 " after the key",
                            lq_format_key(job->key).text, address, reason, job->token);
}

static enum lq_exit release(struct job *job)
{
    uint64_t until_ms = lq_time_now_ms() + ELECTION_MS;
    enum lq_reply_force reply;

    do {
        /* The node used earlier may have failed while the user was being prompted. Fetch the lock
         * again, which also selects a ready node. */
        enum lq_exit code = fetch_lock(job, until_ms);
        if (code != LQ_EXIT_OK) {
            return code;
        }
        reply = post(job);
    } while (reply == LQ_REPLY_FORCE_UNAVAILABLE && lq_fetch_pause(until_ms, PAUSE_MS));
    return report_outcome(job, reply);
}

enum lq_exit lq_cmd_force_release(const struct lq_cli *cli)
{
    static struct job job;
    enum lq_exit code;

    if (lq_cli_is_bulk(cli)) {
        return lq_cmd_force_release_bulk(cli);
    }
    if (!lq_single_request_parse_token(cli, &job.token) || !lq_sources_init(&job.sources, cli)) {
        return LQ_EXIT_USAGE;
    }
    job.cli = cli;
    job.key = cli->arguments[0];
    job.grant_fields = json_object();
    job.sources.must_match_endpoints = true;
    code = find_grant(&job);
    if (code == LQ_EXIT_OK) {
        code = choose(&job);
    }
    if (code == LQ_EXIT_OK) {
        code = cli->is_dry_run ? report_dry_run(&job) : release(&job);
    }
    json_decref(job.grant_fields);
    lq_sources_done(&job.sources);
    return code;
}
