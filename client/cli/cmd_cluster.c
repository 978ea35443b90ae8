/* `loquet cluster ACTION`: what concerns the cluster as a whole. */
#include "lq_member.h"
#include "lq_out.h"
#include "lq_trust.h"
#include "lq_where.h"

#include <stdio.h>
#include <string.h>

static enum lq_exit print_success(const struct lq_cli *cli, const struct lq_member_outcome *outcome)
{
    bool is_in_effect = outcome->end == LQ_MEMBER_IN_EFFECT;
    json_t *object;
    if (!cli->json) {
        (void)printf("%s\n", is_in_effect
                                 ? "done: the cluster has the highest level that its leader knows"
                                 : "begun: repeat the command to see whether it is done");
        return lq_out_end();
    }
    object = lq_out_object(cli, is_in_effect ? "done" : "begun");
    lq_out_set_text(object, "action", "raise");
    if (outcome->leader != 0) {
        lq_out_set_number(object, "leader", outcome->leader);
    }
    return lq_out_end_json(object);
}

/* Release 0.1.0 knows no such request, and answers that there is no such path. */
static const char *why_refused(const struct lq_member_outcome *outcome)
{
    return strncmp(outcome->message, "there is no '", strlen("there is no '")) == 0
               ? "the node that leads runs an earlier release"
               : outcome->message;
}

static enum lq_exit print_outcome(const struct lq_cli *cli, const struct lq_member_outcome *outcome)
{
    switch (outcome->end) {
    case LQ_MEMBER_IN_EFFECT:
    case LQ_MEMBER_BEGUN:
        return print_success(cli, outcome);
    case LQ_MEMBER_BUSY:
        return lq_out_fail(cli, "busy", LQ_EXIT_NOT_ACQUIRED, "the level was not raised: %s",
                           outcome->message);
    case LQ_MEMBER_REFUSED:
        return lq_out_fail(cli, "refused", LQ_EXIT_REFUSED, "the level was not raised: %s",
                           why_refused(outcome));
    case LQ_MEMBER_DENIED:
        return lq_trust_deny(cli, "the level was not raised", outcome->message);
    case LQ_MEMBER_NO_LEADER:
        return lq_out_fail(cli, "no_leader", LQ_EXIT_UNAVAILABLE, "the level was not raised: %s",
                           outcome->message);
    case LQ_MEMBER_UNREACHABLE:
        return lq_out_fail(cli, "unreachable", LQ_EXIT_UNAVAILABLE,
                           "the level was not raised: no node answered. --admin or LOQUET_ADMIN "
                           "says where to look. The last one: %s",
                           outcome->message);
    case LQ_MEMBER_UNKNOWN:
        break;
    }
    return lq_out_fail(cli, "unknown", LQ_EXIT_UNKNOWN,
                       "the level may have been raised, but was not seen to be: see loquet status. "
                       "It is safe to repeat this%s%s",
                       outcome->message[0] == '\0' ? "" : ". Last: ", outcome->message);
}

static enum lq_exit raise_level(const struct lq_cli *cli)
{
    struct lq_endpoints admins;
    struct lq_member_outcome outcome;
    struct lq_member_change change = {.admins = &admins,
                                      .path = "/v1/cluster/raise",
                                      .body = "{}",
                                      .wait_ms = lq_member_wait_ms(cli)};
    if (!lq_where_admins(cli, &admins)) {
        return LQ_EXIT_USAGE;
    }
    lq_member_make(&change, &outcome);
    return print_outcome(cli, &outcome);
}

const char *lq_cmd_cluster_action(size_t i)
{
    return i == 0 ? "raise" : NULL;
}

enum lq_exit lq_cmd_cluster(const struct lq_cli *cli)
{
    if (strcmp(cli->arguments[0], "raise") != 0) {
        return lq_out_fail(cli, "invalid", LQ_EXIT_USAGE,
                           "unknown action '%.100s'. Try: loquet cluster --help",
                           cli->arguments[0]);
    }
    return raise_level(cli);
}
