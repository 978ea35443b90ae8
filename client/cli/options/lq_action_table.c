/* The actions (subcommands) of `member`, `cluster` and `snapshot`, with their help texts. */
#include "lq_cli.h"

#include <string.h>

const struct lq_cli_action lq_cli_member_actions[] = {
    {.name = "list",
     .usage = "",
     .summary = "List the members, their addresses and roles",
     .example = "loquet member list",
     .unused_options = LQ_CLI_WAIT | LQ_CLI_NO_WAIT},
    {.name = "add",
     .usage = "NODE ADDRESS",
     .summary = "Add a standby node; ADDRESS is its peer HOST:PORT",
     .example = "loquet member add 4 node4:7312",
     .unused_options = LQ_CLI_SERVER},
    {.name = "promote",
     .usage = "NODE",
     .summary = "Make a standby a voter once it has caught up",
     .example = "loquet member promote --wait 10m 4",
     .unused_options = LQ_CLI_SERVER},
    {.name = "demote",
     .usage = "NODE",
     .summary = "Make a voter a standby",
     .example = "loquet member demote 2",
     .unused_options = LQ_CLI_SERVER},
    {.name = "remove",
     .usage = "NODE",
     .summary = "Remove a member; its ID can never be used again",
     .example = "loquet member remove 2",
     .unused_options = LQ_CLI_SERVER},
    {.name = "update",
     .usage = "NODE ADDRESS",
     .summary = "Change a member's peer address",
     .example = "loquet member update 3 node3.example.org:7312",
     .unused_options = LQ_CLI_SERVER},
    {.name = "replace",
     .usage = "OLD",
     .summary = "Let a node that restarted on an empty disk rejoin",
     .example = "loquet member replace 3",
     .unused_options = LQ_CLI_SERVER},
    {.name = "replace",
     .usage = "OLD NEW ADDRESS",
     .summary = "Replace a member with a new node, step by step",
     .example = "loquet member replace 3 5 node5:7312",
     .unused_options = LQ_CLI_SERVER},
    {.name = "transfer",
     .usage = "[NODE]",
     .summary = "Make NODE, or the most up-to-date voter, the leader",
     .example = "loquet member transfer 1",
     .unused_options = LQ_CLI_SERVER},
    {.name = NULL},
};

const struct lq_cli_action lq_cli_cluster_actions[] = {
    {.name = "init",
     .usage = "",
     .summary = "Create a cluster from the empty nodes in initial_cluster. It fails if a node "
                "already belongs to a cluster. Run it once, by hand. A unit or job would run it "
                "again after the loss of all disks, while clients still hold locks",
     .example = "loquet cluster init",
     .unused_options = LQ_CLI_END_QUARANTINE},
    {.name = "join",
     .usage = "",
     .summary = "Make voters of the empty nodes, as after a restore. They keep their IDs unless "
                "those are taken. Standbys "
                "among the given nodes become voters too",
     .example = "loquet cluster join --wait 10m",
     .unused_options = LQ_CLI_QUARANTINE | LQ_CLI_END_QUARANTINE | LQ_CLI_NO_WAIT},
    {.name = "end-quarantine",
     .usage = "",
     .summary = "Let a new or restored cluster grant locks now. Safe only if no client can still "
                "hold a lock from the earlier cluster",
     .example = "loquet cluster end-quarantine",
     .unused_options = LQ_CLI_QUARANTINE},
    {.name = "raise",
     .usage = "",
     .summary = "Raise the feature level after all nodes have been upgraded, so the cluster can "
                "store data that only the new release understands. This cannot be undone",
     .example = "loquet cluster raise",
     .unused_options = LQ_CLI_QUARANTINE | LQ_CLI_END_QUARANTINE},
    {.name = NULL},
};

const struct lq_cli_action lq_cli_snapshot_actions[] = {
    {.name = "save",
     .usage = "FILE",
     .summary = "Download a snapshot from a ready node, without downtime",
     .example = "loquet snapshot save loquet.snap"},
    {.name = "save",
     .usage = "--keep N DIR",
     .summary = "Save under a timestamped name and keep the newest N",
     .example = "loquet snapshot save --keep 7 backups"},
    {.name = "inspect",
     .usage = "FILE",
     .summary = "Verify every byte and print a summary",
     .example = "loquet snapshot inspect loquet.snap",
     .unused_options = LQ_CLI_KEEP | LQ_CLI_WAIT | LQ_CLI_ADMIN | LQ_CLI_SERVER},
    {.name = NULL},
};

const struct lq_cli_action *lq_cli_find_action(const struct lq_cli_command *command,
                                               const char *name)
{
    if (command->actions == NULL || name == NULL) {
        return NULL;
    }
    for (const struct lq_cli_action *row = command->actions; row->name != NULL; row++) {
        if (strcmp(row->name, name) == 0) {
            return row;
        }
    }
    return NULL;
}
