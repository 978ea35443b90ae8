/* `loquet runs` lists the latest run of each scheduled job. There are few records, so it fetches all of
 * them before it prints any. */
#include "lq_check.h"
#include "lq_format.h"
#include "lq_lock_query_output.h"
#include "lq_output.h"
#include "lq_run_tables.h"

#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* Ends the listing of a server whose pages never do. A full table of the longest keys has 128. */
#define PAGES_MAX 1024

/* Adds the runs of all pages to `runs`. Returns the node that sent them, or NULL after a failure. */
static struct lq_source *fetch(struct lq_sources *sources, const char *prefix, json_t *runs)
{
    struct lq_source *source = NULL;
    const char *after = "";

    for (size_t i = 0; i < PAGES_MAX; i++) {
        struct lq_query query = lq_query_of(LQ_LOCKS_JSON_RUNS, NULL);
        lq_query_text(&query, "prefix", prefix);
        lq_query_number(&query, "limit", LQ_LOCKS_JSON_ROWS_MAX);
        lq_query_text(&query, "after", after);
        if (source == NULL) {
            source = lq_best_node_query_run(sources, &query, LQ_BEST_NODE_QUERY_BEST);
        } else if (!lq_best_node_query_one(sources, source, &query, LQ_FETCH_MS)) {
            source = NULL;
        }
        if (source == NULL) {
            return NULL;
        }
        LQ_CHECK(lq_locks_json_runs(source->call.json, &after));
        (void)json_array_extend(runs, json_object_get(source->call.json, "runs"));
        if (after[0] == '\0') {
            return source;
        }
    }
    lq_source_set_state(source, LQ_SOURCE_FAILED, "its list of runs does not end");
    return NULL;
}

/* A pipe or a file gets one line for each job, however long. */
static size_t line_width(void)
{
    struct winsize size = {0};

    (void)ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
    return size.ws_col > 0 ? size.ws_col : SIZE_MAX;
}

static enum lq_exit print(const struct lq_sources *sources, const struct lq_source *source,
                          const char *prefix, const json_t *runs)
{
    if (sources->cli->json) {
        json_t *object = lq_report_object(sources->cli, "ok", source);
        lq_report_set(object, "runs", runs);
        return lq_report_end_json(object);
    }
    if (json_array_size(runs) > 0) {
        lq_run_tables_jobs(stdout, runs, line_width());
    } else if (prefix[0] != '\0') {
        lq_out_line("no key that starts with %s has a run%s", lq_format_key(prefix).text,
                    strpbrk(prefix, "*?") != NULL ? " (the prefix is not a glob pattern)" : "");
    } else {
        lq_out_line(
            "no key has a run: only scheduled jobs record one, as with loquet run --once-per");
    }
    lq_out_line("%s", lq_format_as_of(&source->as_of, source->address).text);
    lq_report_warnings(sources, source);
    return lq_out_end();
}

enum lq_exit lq_cmd_runs(const struct lq_cli *cli)
{
    static struct lq_sources sources;
    const char *prefix = lq_report_check_prefix(cli);
    const struct lq_source *source;
    enum lq_exit code;
    json_t *runs;

    if (prefix == NULL || !lq_sources_init(&sources, cli)) {
        return LQ_EXIT_USAGE;
    }
    runs = json_array();
    source = fetch(&sources, prefix, runs);
    if (source == NULL && json_array_size(runs) > 0) { /* another node may still respond */
        (void)json_array_clear(runs);
        source = fetch(&sources, prefix, runs);
    }
    code = source == NULL ? lq_report_fail(&sources) : print(&sources, source, prefix, runs);
    json_decref(runs);
    lq_sources_done(&sources);
    return code;
}
