/* `loquet cluster init` creates a cluster from empty nodes, in three steps:
 *
 *   check   fetch all statuses: no node may belong to a cluster, and all initial members must
 *           respond
 *   assign  give each initial member the same random cluster ID, lowest node ID first, so that
 *           only one of two concurrent commands gets past that node
 *   await   wait for the members to connect and elect a leader
 *
 * An interrupted command leaves some nodes with the ID but no cluster. Running it again resumes
 * with that ID. */
#include "lq_admin_target.h"
#include "lq_init_preflight.h"
#include "lq_kernel.h"
#include "lq_member_change.h"
#include "lq_output.h"
#include "lq_status_poll.h"
#include "lq_time.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>

#define POLL_MS 50

#define NOT_CREATED "no cluster was created"

struct init {
    const struct lq_cli *cli;
    struct lq_endpoints admins;
    struct lq_status_poll statuses;
    struct lq_init_plan plan;
    uint64_t until_ms;
};

/* ---- Step 1: check that the nodes are empty and reachable. */

static enum lq_exit report_denied(const struct init *init)
{
    size_t at = 0;
    while (!init->statuses.calls[at].is_denied) {
        at++;
    }
    return lq_cli_tls_deny(init->cli, NOT_CREATED, init->statuses.calls[at].reason);
}

static void warn_of_unresponsive(const struct lq_status_poll *statuses)
{
    for (size_t i = 0; i < statuses->n; i++) {
        if (statuses->nodes[i].json == NULL) {
            lq_out_warn("%s returned no status (%s). If it is a node of an earlier cluster, keep "
                        "it stopped",
                        statuses->nodes[i].admin, statuses->nodes[i].reason);
        }
    }
}

static enum lq_exit check(struct init *init)
{
    struct lq_init_plan *plan = &init->plan;
    enum lq_exit code = LQ_EXIT_OK;
    for (;;) {
        lq_status_poll_run(&init->statuses, &init->admins);
        lq_init_plan(init->statuses.nodes, init->statuses.n, init->cli->quarantine_ms, plan);
        if (plan->verdict != LQ_INIT_WAIT || init->statuses.is_denied ||
            !lq_fetch_pause(init->until_ms, POLL_MS)) {
            break;
        }
        lq_status_poll_done(&init->statuses);
    }
    if (plan->verdict == LQ_INIT_REFUSE) {
        code = lq_out_fail(init->cli, "refused", LQ_EXIT_REFUSED, NOT_CREATED ": %s", plan->why);
    } else if (init->statuses.is_denied) {
        code = report_denied(init);
    } else if (plan->verdict == LQ_INIT_WAIT) {
        code = lq_out_fail(init->cli, "unreachable", LQ_EXIT_UNAVAILABLE, NOT_CREATED ": %s",
                           plan->why);
    } else {
        warn_of_unresponsive(&init->statuses);
    }
    lq_status_poll_done(&init->statuses);
    return code;
}

/* ---- Step 2: assign the cluster ID. */

/* Returns false and sets errno on failure. */
static bool generate_id(char ret_id[17])
{
    uint64_t id = 0;
    while (id == 0) {
        if (getrandom(&id, sizeof id, 0) < 0) {
            return false;
        }
    }
    (void)snprintf(ret_id, 17, "%016" PRIx64, id);
    return true;
}

static enum lq_exit report_incomplete(const struct init *init, const char *admin, const char *why)
{
    return lq_out_fail(init->cli, "unknown", LQ_EXIT_UNKNOWN,
                       "cluster %s is not confirmed to have formed: %s: %s. Fix this, then check "
                       "loquet status; if a node is still waiting for init, run this command again",
                       init->plan.cluster_id, admin, why);
}

/* A node syncs two files and their directory before it responds, which is slow on a slow disk. */
#define ASSIGN_MS 20000

/* Sends the cluster ID to one node. `is_untouched` means that no node has the ID yet. */
static enum lq_exit assign_one(const struct init *init, size_t at, bool is_untouched)
{
    char body[96];
    struct lq_fetch_call call = {.body = body, .timeout_ms = ASSIGN_MS};
    enum lq_exit code = LQ_EXIT_OK;
    (void)snprintf(body, sizeof body, "{\"cluster_id\": \"%s\", \"quarantine_ms\": %" PRIu64 "}",
                   init->plan.cluster_id, init->plan.quarantine_ms);
    lq_fetch_perform(&init->admins, at, "/v1/cluster/init", &call, 1);
    if (is_untouched && call.is_denied) {
        code = lq_cli_tls_deny(init->cli, NOT_CREATED, call.reason);
    } else if (is_untouched && call.status >= 400 && call.status <= 499) {
        code = lq_out_fail(init->cli, "refused", LQ_EXIT_REFUSED, NOT_CREATED ": %s",
                           lq_fetch_why(&call));
    } else if (lq_reply_change(call.status, call.json).kind != LQ_REPLY_DONE) {
        code = report_incomplete(init, init->statuses.admins[at], lq_fetch_why(&call));
    }
    lq_fetch_done(&call);
    return code;
}

static enum lq_exit assign(struct init *init)
{
    bool is_new = init->plan.cluster_id[0] == '\0';
    enum lq_exit code = LQ_EXIT_OK;
    if (is_new && !generate_id(init->plan.cluster_id)) {
        return lq_out_fail(init->cli, "system", LQ_EXIT_SYSTEM, NOT_CREATED ": %s",
                           lq_kernel_explain(LQ_KERNEL_GETRANDOM, errno));
    }
    for (size_t i = 0; i < init->plan.n_members && code == LQ_EXIT_OK; i++) {
        code = assign_one(init, init->plan.members[i], is_new && i == 0);
    }
    return code;
}

/* ---- Step 3: wait for the cluster to form. */

static const struct lq_health_node *first_not_running(const struct init *init)
{
    for (size_t i = 0; i < init->plan.n_members; i++) {
        const struct lq_health_node *node = &init->statuses.nodes[init->plan.members[i]];
        if (!lq_init_is_running(node, init->plan.cluster_id)) {
            return node;
        }
    }
    return NULL;
}

static enum lq_exit await(struct init *init)
{
    const struct lq_health_node *late;
    enum lq_exit code = LQ_EXIT_OK;
    for (;;) {
        lq_status_poll_run(&init->statuses, &init->admins);
        late = first_not_running(init);
        if (late == NULL || !lq_fetch_pause(init->until_ms, POLL_MS)) {
            break;
        }
        lq_status_poll_done(&init->statuses);
    }
    if (late != NULL) {
        code = report_incomplete(init, late->admin,
                                 late->json == NULL ? late->reason : late->status.not_ready);
    }
    lq_status_poll_done(&init->statuses);
    return code;
}

static enum lq_exit report_created(const struct init *init)
{
    const struct lq_init_plan *plan = &init->plan;
    json_t *object;
    if (init->cli->json) {
        object = lq_out_object(init->cli, init->cli->no_wait ? "begun" : "done");
        lq_json_set_text(object, "action", "init");
        lq_json_set_text(object, "cluster_id", plan->cluster_id);
        lq_json_set_number(object, "members", plan->n_members);
        lq_json_set_number(object, "quarantine_ms", plan->quarantine_ms);
        return lq_out_end_json(object);
    }
    lq_out_line("%s cluster %s with %zu node%s",
                init->cli->no_wait ? "begun: creating" : "done: created", plan->cluster_id,
                plan->n_members, plan->n_members == 1 ? "" : "s");
    if (plan->quarantine_ms > 0) {
        lq_out_line("the cluster grants no locks for %" PRIu64 " s (quarantine)",
                    (plan->quarantine_ms + 999) / 1000);
    }
    return lq_out_end();
}

enum lq_exit lq_cmd_cluster_init(const struct lq_cli *cli)
{
    static struct init init;
    enum lq_exit code;
    init.cli = cli;
    if (!lq_admin_target_to_change(cli, &init.admins)) {
        return LQ_EXIT_USAGE;
    }
    init.until_ms = lq_time_now_ms() + lq_member_wait_ms(cli);
    code = check(&init);
    code = code == LQ_EXIT_OK ? assign(&init) : code;
    code = code == LQ_EXIT_OK && !cli->no_wait ? await(&init) : code;
    return code == LQ_EXIT_OK ? report_created(&init) : code;
}
