/* `loquet cluster ACTION`: operations on the cluster as a whole. */
#include "lq_admin_target.h"
#include "lq_change_failure.h"
#include "lq_cluster_join.h"
#include "lq_output.h"
#include "lq_status_poll.h"
#include "lq_suggest.h"

#include <stdio.h>
#include <string.h>

/* A cluster-wide change that the leader performs. */
struct action {
    const char *name, *path;
    const char *done, *not_done, *unconfirmed; /* message prefix for each outcome */
};

static const struct action raise_level = {
    .name = "raise",
    .path = "/v1/cluster/raise",
    .done = "the cluster is at the highest feature level that its leader supports",
    .not_done = "the feature level was not raised",
    .unconfirmed =
        "the feature level may have been raised, but this is not confirmed: see loquet status"};

static const struct action end_quarantine = {
    .name = "end-quarantine",
    .path = "/v1/cluster/end-quarantine",
    .done = "the cluster is not in quarantine",
    .not_done = "the quarantine was not ended",
    .unconfirmed = "the quarantine may have ended, but this is not confirmed: see loquet status"};

static const struct action join = {
    .name = "join",
    .done = "all nodes are voters",
    .not_done = "not all nodes are voters",
    .unconfirmed = "the nodes may have joined, but this is not confirmed: see loquet status"};

static enum lq_exit print_success(const struct lq_cli *cli, const struct action *action,
                                  const struct lq_member_outcome *outcome)
{
    bool is_in_effect = outcome->end == LQ_MEMBER_IN_EFFECT;
    json_t *object;
    if (!cli->json) {
        (void)printf("%s: %s\n", is_in_effect ? "done" : "begun",
                     is_in_effect ? action->done
                                  : "run the command again to check whether it has finished");
        return lq_out_end();
    }
    object = lq_out_object(cli, is_in_effect ? "done" : "begun");
    lq_json_set_text(object, "action", action->name);
    if (outcome->leader != 0) {
        lq_json_set_number(object, "leader", outcome->leader);
    }
    return lq_out_end_json(object);
}

/* Returns true if the leader runs an older release than some other node. Asked to raise the feature
 * level, such a leader would report "done" at a lower level than the operator intends. */
static bool has_older_leader(const struct lq_endpoints *admins)
{
    struct lq_status_poll statuses;
    bool is_older;
    lq_status_poll_run(&statuses, admins);
    is_older = statuses.health.has_older_leader;
    lq_status_poll_done(&statuses);
    return is_older;
}

static enum lq_exit send_to_leader(const struct lq_cli *cli, const struct action *action)
{
    struct lq_endpoints admins;
    struct lq_member_outcome outcome;
    struct lq_member_change change = {.admins = &admins,
                                      .path = action->path,
                                      .body = cli->is_forced ? "{\"force\": true}" : "{}",
                                      .wait_ms = lq_member_wait_ms(cli)};
    if (!lq_admin_target_to_change(cli, &admins)) {
        return LQ_EXIT_USAGE;
    }
    if (action == &raise_level && has_older_leader(&admins)) {
        return lq_out_fail(
            cli, "refused", LQ_EXIT_REFUSED,
            "%s: the leader runs an earlier release: finish the upgrade, then try again",
            action->not_done);
    }
    if (action == &join) {
        lq_cluster_join(&admins, change.wait_ms, &outcome);
    } else {
        lq_member_change_run(&change, &outcome);
    }
    return outcome.end == LQ_MEMBER_IN_EFFECT || outcome.end == LQ_MEMBER_BEGUN
               ? print_success(cli, action, &outcome)
               : lq_change_failure_print(cli, &outcome, action->not_done, action->unconfirmed);
}

enum lq_exit lq_cmd_cluster(const struct lq_cli *cli)
{
    const char *name = cli->arguments[0];
    bool is_init = strcmp(name, "init") == 0, is_end = strcmp(name, end_quarantine.name) == 0;
    bool is_join = strcmp(name, join.name) == 0;
    if (!is_init && !is_end && !is_join && strcmp(name, raise_level.name) != 0) {
        return lq_suggest_fail_action(cli, cli->command, name);
    }
    if (!is_init && (cli->used & LQ_CLI_QUARANTINE) != 0) {
        return lq_out_fail(cli, "invalid", LQ_EXIT_USAGE, "--quarantine applies only to init");
    }
    if (!is_end && cli->is_forced) {
        return lq_out_fail(cli, "invalid", LQ_EXIT_USAGE, "--force applies only to end-quarantine");
    }
    if (is_join && lq_member_wait_ms(cli) == 0) {
        return lq_out_fail(cli, "invalid", LQ_EXIT_USAGE,
                           "join takes several steps, so it must wait");
    }
    return is_init ? lq_cmd_cluster_init(cli)
                   : send_to_leader(cli, is_join  ? &join
                                         : is_end ? &end_quarantine
                                                  : &raise_level);
}
