/* `loquet reserve` and `loquet unreserve` take a key or one item of its pool out of use, and return it.
 *
 * Any node accepts the request, also in quarantine. It is repeated only if it certainly had no effect. */
#include "lq_client_name.h"
#include "lq_format.h"
#include "lq_lock_query_output.h"
#include "lq_output.h"
#include "lq_reservation_format.h"
#include "lq_time.h"

#include <inttypes.h>
#include <string.h>

/* How long to keep retrying if no node is ready. This is longer than an election takes. */
#define ELECTION_MS 4000
#define PAUSE_MS    200

struct job {
    const struct lq_cli *cli;
    const char *key;
    const char *result; /* "reserved" or "unreserved" */
    char subject[1000]; /* the key or its item, in words */
    struct lq_best_node_query selector;
    struct lq_source *source;
    struct lq_locks_json_reserved response;
};

static bool is_reserving(const struct lq_cli *cli)
{
    return cli->command->run == lq_cmd_reserve;
}

/* ---- Success. */

static void print_holders(const struct job *job)
{
    const struct lq_locks_json_reserved *response = &job->response;

    for (size_t i = 0; i < response->n_holding; i++) {
        const struct lq_locks_json_holder *holder = &response->holding[i];
        struct lq_format slots = lq_format_slots(&holder->slots);
        lq_out_line("%s still holds %s, with token %" PRIu64 ", and may renew it",
                    lq_format_client_at(holder->name, holder->address, "a client").text,
                    holder->slots.n > 0 ? slots.text : "it", holder->token);
    }
    if (response->holders > response->n_holding) {
        lq_out_line("and %" PRIu64 " more", response->holders - response->n_holding);
    }
}

static enum lq_exit report_done(const struct job *job)
{
    static const char *const fields[] = {"changed", "standalone", "reservations", "reserved", NULL};
    static const char *const of_holders[] = {"holders", "holding", NULL};
    const struct lq_locks_json_reserved *response = &job->response;
    const struct lq_cli *cli = job->cli;
    uint64_t n_left = response->reservations.total;
    enum lq_exit code;

    if (cli->json) {
        json_t *object = lq_out_object(cli, job->result);
        lq_json_set_text(object, "key", job->key);
        lq_json_set(object, "item", cli->item != NULL ? json_string(cli->item) : json_null());
        lq_report_copy_fields(object, job->source->call.json, fields);
        if (is_reserving(cli)) {
            lq_report_copy_fields(object, job->source->call.json, of_holders);
        }
        return lq_report_end_json(object);
    }
    if (is_reserving(cli)) {
        lq_out_line(response->is_changed ? "reserved %s" : "%s was already reserved", job->subject);
        print_holders(job);
    } else {
        lq_out_line(response->is_changed ? "unreserved %s" : "%s was not reserved", job->subject);
        if (n_left > 0) {
            lq_out_line("%s of this key %s:", lq_format_count(n_left, "reservation").text,
                        n_left == 1 ? "remains" : "remain");
            lq_reservation_format_print(stdout, job->key, response->reservations);
        }
    }
    code = lq_out_end();
    if (is_reserving(cli) && response->is_standalone) {
        lq_out_warn("a standalone server loses this reservation when it restarts");
    }
    return code;
}

/* ---- Failure. */

static enum lq_exit fail(const struct job *job, const char *result, enum lq_exit code,
                         const char *reason)
{
    return lq_out_fail(job->cli, result, code, "nothing was %s: %s", job->result, reason);
}

static enum lq_exit report_refusal(const struct job *job)
{
    static const char *const results[] = {"no_item", "pool_mismatch", "too_many"};
    const struct lq_fetch_call *call = &job->source->call;

    if (lq_json_is_text(call->json, "error", "not_found")) {
        return lq_out_fail(job->cli, "unsupported", LQ_EXIT_UNAVAILABLE,
                           "nothing was %s: the server at %s runs a release before 0.5.0, which "
                           "has no reservations. Upgrade it",
                           job->result, job->source->address);
    }
    if (lq_json_is_text(call->json, "error", "no_list")) {
        return lq_out_fail(
            job->cli, "no_list", LQ_EXIT_REFUSED,
            "%s: %s. Check the key, or pass the jobs' list with --pool or --pool-file",
            job->subject, lq_fetch_why(call));
    }
    for (size_t i = 0; i < sizeof results / sizeof *results; i++) {
        if (lq_json_is_text(call->json, "error", results[i])) {
            return lq_out_fail(job->cli, results[i], LQ_EXIT_REFUSED, "%s: %s", job->subject,
                               lq_fetch_why(call));
        }
    }
    return fail(job, "refused", LQ_EXIT_REFUSED, lq_fetch_why(call));
}

static enum lq_exit report_failure(const struct job *job, enum lq_reply_force reply)
{
    const struct lq_fetch_call *call = &job->source->call;

    if (call->is_denied) {
        return lq_cli_tls_deny(
            job->cli, is_reserving(job->cli) ? "nothing was reserved" : "nothing was unreserved",
            call->reason);
    }
    switch (reply) {
    case LQ_REPLY_FORCE_LEVEL:
        return fail(job, "unsupported", LQ_EXIT_UNAVAILABLE,
                    "reservations need feature level 5. Upgrade all nodes, then run: loquet "
                    "cluster raise");
    case LQ_REPLY_FORCE_UNAVAILABLE:
        return lq_out_fail(job->cli, "no_leader", LQ_EXIT_UNAVAILABLE,
                           "nothing was %s: %s: %s. See: loquet status", job->result,
                           job->source->address, call->reason);
    case LQ_REPLY_FORCE_REFUSED:
        return report_refusal(job);
    case LQ_REPLY_FORCE_RELEASED:
    case LQ_REPLY_FORCE_NOT_HELD:
    case LQ_REPLY_FORCE_UNKNOWN:
        break;
    }
    return lq_out_fail(job->cli, "unknown", LQ_EXIT_UNKNOWN,
                       "it is unknown whether %s was %s, or still will be (%s: %s). It is safe to "
                       "retry",
                       job->subject, job->result, job->source->address, call->reason);
}

/* ---- The request. */

/* Returns the pool as a size or an array of items, or NULL for none. */
static json_t *pool_field(const struct lq_pool_option *pool)
{
    json_t *items;

    if (pool == NULL || pool->items == NULL) {
        return pool == NULL ? NULL : json_integer((json_int_t)pool->size);
    }
    items = json_array();
    for (size_t i = 0; i < pool->size; i++) {
        (void)json_array_append_new(items, json_string(pool->items[i]));
    }
    return items;
}

static enum lq_reply_force post(struct job *job)
{
    const struct lq_cli *cli = job->cli;
    struct lq_query query = {.path = "/v1/lock/"};

    lq_format_append(query.path, sizeof query.path, "%s", cli->command->name);
    lq_query_text(&query, "key", job->key);
    return lq_best_node_query_post(&job->selector, job->source, query.path,
                                   json_pack("{ss ss* ss* so*}", "by", lq_client_name_user(),
                                             "reason", cli->reason, "item", cli->item, "pool",
                                             pool_field(cli->pool)));
}

static enum lq_exit change(struct job *job)
{
    struct lq_query query = lq_query_of(LQ_LOCKS_JSON_LOCK, job->key);
    uint64_t until_ms = lq_time_now_ms() + ELECTION_MS;
    enum lq_reply_force reply;

    lq_query_number(&query, "limit", 1);
    do {
        job->source = lq_best_node_query_query(&job->selector, &query, LQ_BEST_NODE_QUERY_BEST);
        if (job->source == NULL) {
            struct lq_report_failure failure = lq_report_explain(&job->selector);
            return fail(job, failure.result, failure.code, failure.message);
        }
        reply = post(job);
        if (job->source->call.status == 200 &&
            lq_locks_json_reserved(job->source->call.json, job->result, &job->response)) {
            return report_done(job);
        }
        lq_best_node_query_record_failure(job->source);
    } while (reply == LQ_REPLY_FORCE_UNAVAILABLE && lq_fetch_pause(until_ms, PAUSE_MS));
    return report_failure(job, reply);
}

static enum lq_exit run(const struct lq_cli *cli, const char *result)
{
    static struct job job;
    enum lq_exit code;

    if (!lq_best_node_query_init(&job.selector, cli)) {
        return LQ_EXIT_USAGE;
    }
    job.cli = cli;
    job.key = cli->arguments[0];
    job.result = result;
    job.selector.must_match_endpoints = true;
    lq_reservation_format_subject(job.subject, sizeof job.subject, job.key,
                                  cli->item != NULL ? cli->item : "");
    code = change(&job);
    lq_best_node_query_done(&job.selector);
    return code;
}

enum lq_exit lq_cmd_reserve(const struct lq_cli *cli)
{
    if (cli->reason == NULL || cli->reason[strspn(cli->reason, " \t\r\n")] == '\0') {
        return lq_out_fail(cli, "invalid", LQ_EXIT_USAGE,
                           "--reason TEXT is required: it tells refused jobs why");
    }
    if (cli->pool != NULL && cli->item == NULL) {
        return lq_out_fail(cli, "invalid", LQ_EXIT_USAGE,
                           "a pool only says where --item is. Name the item to reserve, or omit "
                           "the pool to reserve the whole key");
    }
    return run(cli, "reserved");
}

enum lq_exit lq_cmd_unreserve(const struct lq_cli *cli)
{
    return run(cli, "unreserved");
}
