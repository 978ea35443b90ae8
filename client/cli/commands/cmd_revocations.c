/* `loquet revocations` lists the revocations that an administrator has made. */
#include "lq_columns.h"
#include "lq_format.h"
#include "lq_lock_query_output.h"
#include "lq_output.h"

/* A subject can be as wide as the terminal, so this prints no table. */
static void print_revocation(const json_t *revocation, uint64_t wall_ms)
{
    uint64_t at_ms = lq_json_number(revocation, "at_ms");
    const char *reason = lq_json_text(revocation, "reason");
    bool covers_peers = lq_json_is_true(revocation, "covers_peers");
    char text[3 * sizeof(struct lq_format)] = "";
    lq_out_line("%s", lq_json_text(revocation, "subject"));
    lq_format_append(text, sizeof text, "revoked %s ago by %s%s%s%s",
                     lq_format_duration(wall_ms > at_ms ? wall_ms - at_ms : 0).text,
                     lq_format_client(lq_json_text(revocation, "by"), "an unknown client").text,
                     covers_peers ? "" : ", except on the peer port", reason[0] == '\0' ? "" : ": ",
                     reason);
    lq_columns_print_wrapped(stdout, 4, text);
}

static enum lq_exit list(const struct lq_cli *cli, struct lq_sources *sources)
{
    struct lq_query query = lq_query_of(LQ_LOCKS_JSON_REVOCATIONS, NULL);
    const struct lq_source *source =
        lq_best_node_query_run(sources, &query, LQ_BEST_NODE_QUERY_BEST);
    const json_t *revocations;
    uint64_t wall_ms;
    if (source == NULL) {
        return lq_report_fail(sources);
    }
    revocations = json_object_get(source->call.json, "revocations");
    wall_ms = lq_json_number(json_object_get(source->call.json, "as_of"), "wall_ms");
    if (cli->json) {
        json_t *object = lq_report_object(cli, "ok", source);
        lq_report_set(object, "revocations", revocations);
        return lq_report_end_json(object);
    }
    for (size_t i = 0; i < json_array_size(revocations); i++) {
        print_revocation(json_array_get(revocations, i), wall_ms);
    }
    lq_out_line("%s, %s", lq_format_count(json_array_size(revocations), "revocation").text,
                lq_format_as_of(&source->as_of, source->address).text);
    lq_report_warnings(sources, source);
    return lq_out_end();
}

enum lq_exit lq_cmd_revocations(const struct lq_cli *cli)
{
    static struct lq_sources sources;
    enum lq_exit code;
    if (!lq_sources_init(&sources, cli)) {
        return LQ_EXIT_USAGE;
    }
    code = list(cli, &sources);
    lq_sources_done(&sources);
    return code;
}
