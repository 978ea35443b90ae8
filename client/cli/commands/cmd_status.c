/* `loquet status` prints the status of each node and the health of the cluster. */
#include "lq_admin_target.h"
#include "lq_columns.h"
#include "lq_limit_report.h"
#include "lq_output.h"
#include "lq_security_report.h"
#include "lq_status_poll.h"

#include <inttypes.h>

enum column {
    ADMIN,
    NODE,
    NAME,
    ROLE,
    TERM,
    LEADER,
    READY,
    COMMIT,
    APPLIED,
    MEMBERS,
    KEYS,
    WAITERS,
    CONNECTIONS,
    N_COLUMNS,
};

static const struct lq_column columns[N_COLUMNS] = {
    [ADMIN] = {"ADMIN", false},
    [NODE] = {"NODE", true},
    [NAME] = {"NAME", false},
    [ROLE] = {"ROLE", false},
    [TERM] = {"TERM", true},
    [LEADER] = {"LEADER", true},
    [READY] = {"READY", false},
    [COMMIT] = {"COMMIT", true},
    [APPLIED] = {"APPLIED", true},
    [MEMBERS] = {"MEMBERS", true},
    [KEYS] = {"KEYS", true},
    [WAITERS] = {"WAITERS", true},
    [CONNECTIONS] = {"CONNECTIONS", true},
};

/* The columns that do not apply to an in-memory server. */
static const enum column cluster_only_columns[] = {NODE, TERM, LEADER, COMMIT, APPLIED, MEMBERS};

static enum lq_exit code_of(const struct lq_status_poll *view)
{
    const struct lq_health *health = &view->health;
    if (health->n_answered == 0) {
        return view->is_denied ? LQ_EXIT_DENIED : LQ_EXIT_UNAVAILABLE;
    }
    return json_array_size(health->problems) == 0 ? LQ_EXIT_OK : LQ_EXIT_DEGRADED;
}

/* ---- Text output. */

static void fill_row(const struct lq_health_node *node, struct lq_row *row)
{
    const struct lq_reply_status *status = &node->status;
    lq_columns_set(row->cells[ADMIN], "%s", node->admin);
    if (node->json == NULL) {
        lq_columns_set(row->note, "%s", node->reason);
        return;
    }
    lq_columns_set(row->cells[NODE], "%" PRIu32, status->node);
    lq_columns_set(row->cells[NAME], "%s", status->name);
    lq_columns_set(row->cells[ROLE], "%s", status->role);
    lq_columns_set(row->cells[TERM], "%" PRIu64, status->term);
    lq_columns_set(row->cells[LEADER], "-");
    if (status->leader != 0) {
        lq_columns_set(row->cells[LEADER], "%" PRIu32, status->leader);
    }
    lq_columns_set(row->cells[READY], "%s", status->is_ready ? "yes" : "no");
    lq_columns_set(row->cells[COMMIT], "%" PRIu64, status->commit_index);
    lq_columns_set(row->cells[APPLIED], "%" PRIu64, status->applied_index);
    lq_columns_set(row->cells[MEMBERS], "%zu", status->n_members);
    lq_columns_set(row->cells[KEYS], "%" PRIu64, status->keys);
    lq_columns_set(row->cells[WAITERS], "%" PRIu64, status->waiters);
    lq_columns_set(row->cells[CONNECTIONS], "%" PRIu64, status->connections);
    for (size_t i = 0;
         status->is_in_memory && i < sizeof cluster_only_columns / sizeof *cluster_only_columns;
         i++) {
        lq_columns_set(row->cells[cluster_only_columns[i]], "-");
    }
}

static void print_lines(const json_t *lines, size_t from)
{
    for (size_t i = from; i < json_array_size(lines); i++) {
        lq_out_line("%s", json_string_value(json_array_get(lines, i)));
    }
}

static void print_cluster(const struct lq_health *health)
{
    if (health->instance_id != NULL) {
        lq_out_line("instance %s", health->instance_id);
    }
    if (health->level == 0) {
        lq_out_line("cluster %s", health->cluster_id);
    } else {
        lq_out_line("cluster %s, level %u", health->cluster_id, health->level);
    }
}

static enum lq_exit print_text(const struct lq_status_poll *view)
{
    static struct lq_row rows[LQ_ENDPOINTS_MAX];
    const struct lq_health *health = &view->health;
    for (size_t i = 0; i < view->n; i++) {
        fill_row(&view->nodes[i], &rows[i]);
    }
    lq_columns_print(stdout, columns, N_COLUMNS, rows, view->n);
    lq_limit_report_print(stdout, view->nodes, view->n);
    /* The list of problems starts with the nodes that returned no status. Skip those entries,
     * because the table already shows these nodes. */
    print_lines(health->problems, view->n - health->n_answered);
    print_lines(health->notes, 0);
    if (health->cluster_id != NULL) {
        print_cluster(health);
    }
    if (health->leader != 0) {
        lq_out_line("node %" PRIu32 " leads in term %" PRIu64 "; %zu of %zu answered",
                    health->leader, health->term, health->n_answered, view->n);
    } else if (health->n_in_memory > 0 && health->n_in_memory == health->n_answered) {
        lq_out_line("%s, no cluster; %zu of %zu answered",
                    health->n_in_memory == 1 ? "an in-memory server" : "in-memory servers",
                    health->n_answered, view->n);
    } else {
        lq_out_line("no leader is known; %zu of %zu answered", health->n_answered, view->n);
    }
    if (view->has_expired) {
        lq_out_line("if the clocks are right, renew the expired certificates, for example "
                    "with " LQ_RENEW_COMMAND
                    "; see docs/operate/certificates.md#if-the-certificates-have-expired");
    } else if (code_of(view) == LQ_EXIT_DENIED) {
        lq_out_line("set the trusted CAs with --ca, and the client certificate with --cert and "
                    "--key; see loquet status --help");
    } else if (health->n_answered == 0) {
        lq_out_line("check --admin or LOQUET_ADMIN, and that loquetd is running; its admin port is "
                    "7313 by default");
    }
    return lq_out_end();
}

/* ---- JSON output. */

static json_t *nodes_of(const struct lq_status_poll *view)
{
    json_t *nodes = json_array();
    for (size_t i = 0; i < view->n; i++) {
        json_t *node = json_object();
        lq_json_set_text(node, "admin", view->nodes[i].admin);
        if (view->nodes[i].json != NULL) {
            (void)json_object_set(node, "status", view->calls[i].json);
        } else {
            lq_json_set_text(node, "reason", view->nodes[i].reason);
        }
        (void)json_array_append_new(nodes, node);
    }
    return nodes;
}

static enum lq_exit print_json(const struct lq_cli *cli, const struct lq_status_poll *view,
                               enum lq_exit code)
{
    const struct lq_health *health = &view->health;
    json_t *object = lq_out_object(cli, code == LQ_EXIT_OK         ? "ok"
                                        : code == LQ_EXIT_DEGRADED ? "degraded"
                                        : code == LQ_EXIT_DENIED   ? "denied"
                                        : code == LQ_EXIT_REFUSED  ? "other_server"
                                                                   : "unavailable");
    lq_json_set(object, "leader", health->leader == 0 ? json_null() : json_integer(health->leader));
    lq_json_set_number(object, "answered", health->n_answered);
    lq_json_set_number(object, "exit", (uint64_t)code);
    (void)json_object_set(object, "problems", health->problems);
    (void)json_object_set(object, "notes", health->notes);
    lq_json_set(object, "nodes", nodes_of(view));
    return lq_out_end_json(object);
}

/* Reports that no admin port was found. The JSON has the fields of any other status. */
static enum lq_exit fail(const struct lq_cli *cli, const struct lq_report_failure *failure,
                         const struct lq_endpoints *tried)
{
    static struct lq_status_poll view;
    if (!cli->json) {
        return lq_out_fail(cli, failure->result, failure->code, "%s", failure->message);
    }
    view.n = tried->n;
    for (size_t i = 0; i < view.n; i++) {
        lq_endpoints_text(tried, i, view.admins[i], sizeof view.admins[i]);
        view.nodes[i] = (struct lq_health_node){
            .admin = view.admins[i], .reason = "not confirmed to belong to the endpoints"};
    }
    view.health = lq_health_of(view.nodes, view.n);
    lq_health_add(view.health.problems, "%s", failure->message);
    (void)print_json(cli, &view, failure->code);
    lq_status_poll_done(&view);
    return failure->code;
}

enum lq_exit lq_cmd_status(const struct lq_cli *cli)
{
    static struct lq_status_poll view;
    static struct lq_endpoints admins;
    enum lq_exit code, written;
    struct lq_report_failure failure = lq_admin_target_find(cli, LQ_FOR_STATUS, 0, &admins);
    if (failure.code != LQ_EXIT_OK) {
        return failure.result == NULL ? failure.code : fail(cli, &failure, &admins);
    }
    lq_status_poll_run(&view, &admins);
    lq_limit_report_add(&view.health, view.nodes, view.n);
    if (cli->json && failure.message[0] != '\0') {
        lq_health_add(view.health.notes, "%s", failure.message);
    }
    code = code_of(&view);
    written = cli->json ? print_json(cli, &view, code) : print_text(&view);
    lq_status_poll_done(&view);
    return code == LQ_EXIT_OK ? written : code;
}
