/* What a node that cannot continue tells its operator. The procedures leave its configuration
 * as it is, because loquet-install-node refuses a node whose `node_id` was changed by hand. */
#ifndef LQ_REPAIR_ADVICE_H
#define LQ_REPAIR_ADVICE_H

#define LQ_ADVICE_SALVAGE "(--recover --salvage accepts damage; docs/operate/disaster-recovery.md)"

/* For a member whose data cannot be trusted. That includes its ID and its list of voters, so the
 * sentence depends on neither. */
#define LQ_ADVICE_REPAIR                                                                           \
    "If the other voters have a quorum, restart the node on an empty data directory and run "      \
    "`loquet member replace ID`, with its ID from `loquet member list`; if they have lost it for " \
    "good, or it is the only voter, keep the directory and recover or restore the "                \
    "cluster " LQ_ADVICE_SALVAGE

/* Replaces LQ_ADVICE_REPAIR on a durable server, which would serve on an empty directory. */
#define LQ_ADVICE_REPAIR_DURABLE                                                                   \
    "Keep the directory, and recover or restore the server "                                       \
    "(docs/operate/disaster-recovery.md). To keep all that is intact, run `loquet-reset-node "     \
    "--recover "                                                                                   \
    "--salvage`, or without the packages `loquetd --recover DIR --salvage --to NEW`"

/* Replaces LQ_ADVICE_REPAIR on a node that has only itself in `initial_cluster`. That list may
 * predate the cluster's growth, and a recovery would then create a second cluster. */
#define LQ_ADVICE_REPAIR_ALONE                                                                     \
    "Keep the directory. If this node is still the only voter, recover or restore the "            \
    "cluster " LQ_ADVICE_SALVAGE "; if the cluster has grown, see "                                \
    "docs/operate/nodes.md#replace-a-dead-node"

/* For a node that was removed from the cluster. */
#define LQ_ADVICE_REJOIN                                                                           \
    "to bring it back, restart it on an empty data directory and run `loquet cluster join`"

#endif
