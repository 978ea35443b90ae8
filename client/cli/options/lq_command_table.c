/* The table of commands, with their help texts. */
#include "lq_cli.h"

#include <string.h>

#define SERVER    (LQ_CLI_COMMON | LQ_CLI_CONFIG | LQ_CLI_SERVER)
#define ADMIN     (LQ_CLI_COMMON | LQ_CLI_CONFIG | LQ_CLI_ADMIN)
#define INSPECTOR (SERVER | LQ_CLI_ADMIN)
#define HOLDER    (SERVER | LQ_CLI_NAME)
#define ACQUIRER                                                                                   \
    (HOLDER | LQ_CLI_WAIT | LQ_CLI_LEASE | LQ_CLI_LIMIT_QUIET | LQ_CLI_SHARED | LQ_CLI_VALUE |     \
     LQ_CLI_POOL | LQ_CLI_COUNT)

#define WAIT_FOR_LOCK                                                                              \
    {                                                                                              \
        "wait", "how long to wait for the lock, in seconds or as 30s, 10m, 2h (default: one "      \
                "attempt); forever also retries through outages"                                   \
    }
#define WAIT_FOR_CHANGE                                                                            \
    {                                                                                              \
        "wait", "how long to wait for the change to take effect (default 60)"                      \
    }
#define COUNT_OF_ITEMS                                                                             \
    {                                                                                              \
        "count", "take N items of the pool together, up to 64 (default 1)"                         \
    }

const struct lq_cli_command lq_cli_commands[] = {
    {.name = "acquire",
     .usage = "KEY",
     .summary = "Acquire a lock and print its fencing token",
     .details = "The lock outlives this process: it is held until it is released with its token\n"
                "or its lease (TTL) expires. Pass the token to the protected resource, which\n"
                "should reject lower tokens. If the lock is already held, loquet names the holder\n"
                "and exits with 75.\n"
                "\n"
                "With --pool, the token is followed by a space and the item, or for a size by the\n"
                "number of the slot. Several are joined by commas. Every command that takes a\n"
                "token accepts this whole line.\n",
     .examples = {"token=$(loquet acquire --wait 1m --lease 10m deploy)"},
     .wordings = {WAIT_FOR_LOCK, COUNT_OF_ITEMS},
     .group = LQ_CLI_LOCKING,
     .options = ACQUIRER,
     .n_arguments = 1,
     .has_key = true,
     .run = lq_cmd_acquire},
    {.name = "release",
     .usage = "KEY TOKEN",
     .summary = "Release a lock",
     .details = "Exits with 76 if the token does not hold the lock, or no longer does.\n",
     .examples = {"loquet release deploy \"$token\""},
     .group = LQ_CLI_LOCKING,
     .options = HOLDER,
     .n_arguments = 2,
     .has_key = true,
     .takes_grant = true,
     .run = lq_cmd_release},
    {.name = "renew",
     .usage = "KEY TOKEN",
     .summary = "Renew the lease of a lock, starting from now",
     .details = "Without --lease, the lease keeps its previous length. Exits with 76 if the token\n"
                "does not hold the lock, or no longer does.\n",
     .examples = {"loquet renew --lease 10m deploy \"$token\""},
     .group = LQ_CLI_LOCKING,
     .options = HOLDER | LQ_CLI_LEASE,
     .n_arguments = 2,
     .has_key = true,
     .takes_grant = true,
     .run = lq_cmd_renew},
    {.name = "check",
     .usage = "KEY TOKEN",
     .summary = "Ask the cluster whether a token still holds a lock",
     .details = "Exits with 0 if the token holds the lock, and with 76 if it does not. Any other\n"
                "code means that this is unknown, such as 69 during an outage. The check is\n"
                "linearizable, and does not renew the lease. The lock can end right after it, so\n"
                "prefer loquet fence where the resource can store a token.\n",
     .examples = {"loquet check deploy \"$token\" && ./publish.sh"},
     .group = LQ_CLI_LOCKING,
     .options = SERVER,
     .n_arguments = 2,
     .has_key = true,
     .takes_grant = true,
     .run = lq_cmd_check},
    {.name = "run",
     .usage = "KEY [--] COMMAND [ARGUMENT]...",
     .summary = "Run a command while holding a lock",
     .details = "The command gets the key in LOQUET_KEY and the fencing token in LOQUET_TOKEN.\n"
                "When it exits, loquet releases the lock and exits with the same status. If the\n"
                "lock is already held, loquet names the holder and exits with 75. A wait shows\n"
                "the holder and the position in the queue, on a terminal or with --verbose.\n"
                "\n"
                "As in flock, -c is --command, -E is --conflict-exit-code, -w is --wait, -n is\n"
                "--wait 0, -s is --shared, and -o and --close are --leave-daemons.\n"
                "\n"
                "The lease is renewed after a third of its length, and at least once a minute. If\n"
                "renewal fails, the command gets TERM and then KILL before the lease can expire,\n"
                "and the exit code is 76. --on-lost changes this. With --no-renew, the command\n"
                "must finish within one lease. A forced release is noticed at once if the lock\n"
                "has been held for a second and the servers have feature level 3.\n"
                "\n"
                "To run for leader, pass --wait forever, and the address of this host as --value.\n"
                "Others find it with loquet leader and loquet watch.\n"
                "\n"
                "With --also, the command runs once all keys are held, and the loss of any key\n"
                "ends it. Keys are acquired in sorted order, so that callers cannot deadlock.\n"
                "LOQUET_KEY_1 and LOQUET_TOKEN_1 describe KEY, LOQUET_KEY_2 and LOQUET_TOKEN_2\n"
                "the first --also, and so on up to LOQUET_KEY_COUNT.\n"
                "\n"
                "With --pool, each holder gets the first free item in LOQUET_ITEM, and its\n"
                "position, from 0, in LOQUET_SLOT. For a size, both are the slot's number. With\n"
                "--count, several are joined by commas, and LOQUET_ITEMS has one item per line. A\n"
                "list may grow at its end; if callers' lists differ otherwise, the exit code is\n"
                "78. A key or item that is reserved counts as held.\n"
                "\n"
                "--keep-at-least is for a job that several hosts start at the same time. The lock\n"
                "is held for at least that long after the grant, even if the job finishes sooner,\n"
                "so a host with a slow clock does not run the job again. Add a short --wait, so\n"
                "that the job also runs if a server fails at that moment. Without a wait, loquet\n"
                "makes exactly one attempt, and exits with 70 if its outcome is unknown.\n"
                "\n"
                "The command runs in its own process group, which gets the terminal if loquet has\n"
                "it. Ctrl-C also reaches the calling script. TERM, INT, HUP, QUIT, USR1, USR2,\n"
                "TSTP and CONT are forwarded to the group, unless a service manager has sent them\n"
                "to all processes. The lock is released only after all descendants have exited,\n"
                "including those that started their own session. Processes that the command\n"
                "leaves behind get TERM after 1 s and KILL 5 s later, and loquet names them. The\n"
                "lock stays held while the command is stopped (Ctrl-Z). If loquet is killed, its\n"
                "supervisor process, lq-keeper, terminates the group and releases the lock.\n",
     .examples = {"loquet run --wait 10m nightly -- ./backup.sh",
                  "loquet run --pool gpu0,gpu1 gpus -c './train --device \"$LOQUET_ITEM\"'",
                  "loquet run --wait forever --value web-3:8080 scheduler -- ./scheduler"},
     .wordings = {WAIT_FOR_LOCK, COUNT_OF_ITEMS},
     .group = LQ_CLI_LOCKING,
     .options = ACQUIRER | LQ_CLI_RUN,
     .n_arguments = 2,
     .has_key = true,
     .runs_command = true,
     .run = lq_cmd_run},
    {.name = "fence",
     .usage = "TOKEN [--] COMMAND [ARGUMENT]...",
     .summary = "Run a command unless a higher fencing token has been seen",
     .details = "Protects a resource from a holder whose lease has expired. Run it on the host of\n"
                "the resource; it contacts no server. The --state file (required) stores the\n"
                "highest token seen. If TOKEN is lower, loquet exits with 76. Otherwise it syncs\n"
                "the token to disk, runs the command and exits with its status.\n"
                "\n"
                "The file is locked while the command runs, so the next command waits. Readers\n"
                "pass --shared: they run concurrently, and their tokens are not stored.\n",
     .examples = {"loquet fence --state report.fence \"$token\" -- touch report.done"},
     .wordings = {{"wait", "how long to wait for the state file (default: no limit)"},
                  {"shared", "run concurrently with other readers, and do not store the token"}},
     .group = LQ_CLI_LOCKING,
     .options = LQ_CLI_COMMON | LQ_CLI_STATE | LQ_CLI_WAIT | LQ_CLI_SHARED,
     .n_arguments = 2,
     .runs_command = true,
     .run = lq_cmd_fence},
    {.name = "who",
     .usage = "KEY",
     .summary = "Show who holds a lock, without trying to acquire it",
     .details = "Shows up to 20 holders with their items, oldest first, the value of the oldest,\n"
                "and up to 20 reservations. Exits with 76 if there are none of either.\n",
     .examples = {"loquet who nightly"},
     .group = LQ_CLI_INSPECTION,
     .options = SERVER,
     .n_arguments = 1,
     .has_key = true,
     .run = lq_cmd_who},
    {.name = "leader",
     .usage = "KEY",
     .summary = "Print the value of the leader elected on a key",
     .details = "The leader is the oldest holder of the lock. Control characters in its value are\n"
                "escaped; --json has the exact bytes. Exits with 76 if there is no leader.\n",
     .examples = {"loquet leader scheduler"},
     .group = LQ_CLI_INSPECTION,
     .options = SERVER,
     .n_arguments = 1,
     .has_key = true,
     .run = lq_cmd_leader},
    {.name = "watch",
     .usage = "KEY",
     .summary = "Print a line whenever the holders of a lock change",
     .details = "The first line is the current state. Each line has the number of holders and the\n"
                "name and value of the oldest; with --json, it is one object. States that pass\n"
                "quickly may be skipped. The watch resumes after an outage, which it reports on\n"
                "standard error. It runs until it is interrupted or its output is closed.\n",
     .examples = {"loquet watch --json scheduler"},
     .group = LQ_CLI_INSPECTION,
     .options = SERVER,
     .n_arguments = 1,
     .has_key = true,
     .run = lq_cmd_watch},
    {.name = "locks",
     .usage = "[PREFIX]",
     .summary = "List held locks with their holders and number of waiters",
     .details = "With PREFIX, lists only keys that start with it. A page has 50 locks and ends\n"
                "with a cursor for the next page. Each page is a point-in-time view from the\n"
                "leader, or from another node if the leader does not respond. loquet warns if the\n"
                "data may be stale. Reservations follow the first page.\n",
     .examples = {"loquet locks --all import/", "loquet locks --sort waiters"},
     .group = LQ_CLI_INSPECTION,
     .options = INSPECTOR | LQ_CLI_LOCKS | LQ_CLI_ROWS | LQ_CLI_HOLDER,
     .n_optional = 1,
     .run = lq_cmd_locks},
    {.name = "show",
     .usage = "KEY",
     .summary = "Show the holders, wait queue and recent events of a lock",
     .details =
         "Shows up to 10 of each, and the reservations. Exits with 0 even for a free lock.\n",
     .examples = {"loquet show --rows 50 nightly"},
     .group = LQ_CLI_INSPECTION,
     .options = INSPECTOR | LQ_CLI_ROWS | LQ_CLI_OFFSET,
     .n_arguments = 1,
     .has_key = true,
     .run = lq_cmd_show},
    {.name = "why",
     .usage = "KEY [TOKEN]",
     .summary = "Explain why a lock was lost",
     .details = "Explains what happened to the grant with TOKEN or, without TOKEN, to the most\n"
                "recently lost grant. Each node keeps its own history, so pass the admin\n"
                "addresses of all nodes. Exits with 70 if no node has a record of the grant.\n",
     .examples = {"loquet why deploy \"$token\""},
     .group = LQ_CLI_INSPECTION,
     .options = INSPECTOR,
     .n_arguments = 1,
     .n_optional = 1,
     .has_key = true,
     .run = lq_cmd_why},
    {.name = "top",
     .usage = "",
     .summary = "Watch throughput, hottest keys, longest queues, oldest locks",
     .details = "Runs full screen until you press q, and keeps running if nodes fail. Without a\n"
                "terminal, or with --json, it measures for one interval and prints one report.\n",
     .examples = {"loquet top --interval 5"},
     .wordings = {{"count", "print N reports, then exit"}},
     .group = LQ_CLI_INSPECTION,
     .options = INSPECTOR | LQ_CLI_ROWS | LQ_CLI_TOP | LQ_CLI_COUNT,
     .run = lq_cmd_top},
    {.name = "force-release",
     .usage = "KEY [TOKEN]",
     .summary = "Forcibly release a lock that another client holds",
     .details = "Shows the grant and prompts for confirmation; without a terminal, --yes is\n"
                "required. Only that grant is released, never a newer one. If there are several\n"
                "holders, TOKEN selects one. The servers log the user, host and reason.\n"
                "\n"
                "In place of KEY, --prefix, --holder or both select many grants, and --all-keys\n"
                "selects all. loquet shows a preview, and releases only grants that existed then.\n"
                "Waiters stay queued, even those of the same holder, so stop that client first.\n"
                "Exits with 76 if nothing matches. Reservations stay: see unreserve.\n"
                "\n"
                "The holder is not stopped and may keep working until it notices. Until then,\n"
                "only a resource that checks fencing tokens is protected from it.\n"
                "\n"
                "The command refuses if the server at the admin address is not one of the\n"
                "endpoints.\n",
     .examples = {"loquet force-release --reason 'web-3 hangs' nightly",
                  "loquet force-release --dry-run --prefix import/"},
     .group = LQ_CLI_OPERATION,
     .options = INSPECTOR | LQ_CLI_FORCE | LQ_CLI_REASON | LQ_CLI_HOLDER,
     .n_arguments = 1,
     .n_optional = 1,
     .has_key = true,
     .run = lq_cmd_force_release},
    {.name = "reserve",
     .usage = "KEY",
     .summary = "Take a key, or one item of its pool, out of use until unreserve",
     .details = "From now on, nobody is granted the key, or with --item that item. Jobs wait or\n"
                "fail as if it were held, and learn the user and the --reason, which is required.\n"
                "A current holder keeps its lock and may renew it; loquet names it.\n"
                "\n"
                "If the server does not know the key's items, pass the jobs' --pool or\n"
                "--pool-file too. A standalone server loses reservations when it restarts.\n"
                "\n"
                "The command is idempotent, and needs the permission of force-release.\n",
     .examples = {"loquet reserve --item gpu1 --reason 'fan failed' gpus"},
     .wordings = {{"pool", "the items or the size of the key's pool, as its jobs pass them"}},
     .group = LQ_CLI_OPERATION,
     .options = INSPECTOR | LQ_CLI_REASON | LQ_CLI_ITEM | LQ_CLI_POOL,
     .n_arguments = 1,
     .has_key = true,
     .run = lq_cmd_reserve},
    {.name = "unreserve",
     .usage = "KEY",
     .summary = "Lift the reservation of a key, or of one item",
     .details = "Without --item, reserved items stay reserved, and loquet lists them. The command\n"
                "is idempotent.\n",
     .examples = {"loquet unreserve --item gpu1 gpus"},
     .group = LQ_CLI_OPERATION,
     .options = INSPECTOR | LQ_CLI_ITEM,
     .n_arguments = 1,
     .has_key = true,
     .run = lq_cmd_unreserve},
    {.name = "ping",
     .usage = "",
     .summary = "Ping a server and print the round-trip time",
     .details = "",
     .examples = {"loquet ping --endpoints node1:7311"},
     .group = LQ_CLI_CLUSTER,
     .options = SERVER,
     .run = lq_cmd_ping},
    {.name = "status",
     .usage = "",
     .summary = "Show the status of each cluster node, or of a standalone server",
     .details = "Queries each admin address. Exits with 0 if these nodes are ready, belong to one\n"
                "cluster, have a leader, and find all other members reachable and healthy.\n"
                "Otherwise it lists the problems and exits with 77, or with 69 if no node\n"
                "responded. With TLS it also reports certificate expiry, nodes that still accept\n"
                "plaintext, and failed certificate or ACL reloads.\n"
                "\n"
                "It also shows how full each limit and quota is, and the largest users. A limit\n"
                "that is 80% full gets a warning, which does not change the exit code.\n",
     .examples = {"loquet status --admin node1,node2,node3"},
     .group = LQ_CLI_CLUSTER,
     .options = ADMIN,
     .run = lq_cmd_status},
    {.name = "member",
     .usage = "ACTION [ARGUMENT]...",
     .summary = "List or change cluster members, or transfer leadership",
     .details = "The Raft leader makes all changes, so pass the admin addresses of all nodes.\n"
                "Every action is idempotent. One that makes a change waits for it to take\n"
                "effect, unless --no-wait is given.\n",
     .wordings = {WAIT_FOR_CHANGE},
     .group = LQ_CLI_CLUSTER,
     .options = ADMIN | LQ_CLI_WAIT | LQ_CLI_NO_WAIT,
     .n_arguments = 1,
     .n_optional = 3,
     .actions = lq_cli_member_actions,
     .run = lq_cmd_member},
    {.name = "transfer",
     .usage = "[NODE]",
     .summary = "Transfer Raft leadership (short for member transfer)",
     .details = "Without NODE, the voter with the most up-to-date log becomes the leader.\n",
     .examples = {"loquet transfer 2"},
     .wordings = {WAIT_FOR_CHANGE},
     .group = LQ_CLI_CLUSTER,
     .options = ADMIN | LQ_CLI_WAIT | LQ_CLI_NO_WAIT,
     .n_optional = 1,
     .run = lq_cmd_transfer},
    {.name = "cluster",
     .usage = "ACTION",
     .summary = "Create a cluster, end its quarantine or raise its feature level",
     .details = "Pass the admin addresses of all nodes. Every action is idempotent.\n",
     .wordings = {WAIT_FOR_CHANGE},
     .group = LQ_CLI_CLUSTER,
     .options = ADMIN | LQ_CLI_WAIT | LQ_CLI_NO_WAIT | LQ_CLI_QUARANTINE | LQ_CLI_END_QUARANTINE,
     .n_arguments = 1,
     .actions = lq_cli_cluster_actions,
     .run = lq_cmd_cluster},
    {.name = "snapshot",
     .usage = "ACTION FILE",
     .summary = "Back up the state of a cluster, or verify a backup",
     .details = "FILE can be - for standard output or input. Nothing is written to a pipe until\n"
                "the whole snapshot has been verified.\n"
                "\n"
                "A saved file appears under its name only after it has been verified and synced.\n"
                "Only its owner can read it, because it contains all keys and tokens. Use\n"
                "loquetd --restore to create a new cluster from it.\n",
     .wordings = {{"wait",
                   "how long to wait for a node that is busy (default 60), not ready or silent"}},
     .group = LQ_CLI_CLUSTER,
     .options = ADMIN | LQ_CLI_WAIT | LQ_CLI_KEEP,
     .n_arguments = 2,
     .has_file = true,
     .actions = lq_cli_snapshot_actions,
     .run = lq_cmd_snapshot},
    {.name = "token",
     .usage = "NAME",
     .summary = "Create a bearer token for the HTTP lock API",
     .details = "Prints a random secret for the client, then its line for the http_tokens file\n"
                "of every server. The line has NAME, which the ACL and quotas use, and a hash of\n"
                "the secret. loquet stores nothing and contacts no server.\n",
     .examples = {"loquet token ci"},
     .group = LQ_CLI_OPERATION,
     .options = LQ_CLI_COMMON,
     .n_arguments = 1,
     .run = lq_cmd_token},
    {.name = "revoke",
     .usage = "[SUBJECT]",
     .summary = "Refuse a client's name, certificate or bearer token",
     .details = "SUBJECT is a name, which covers all present and future certificates and bearer\n"
                "tokens that carry it. It can also be one token from loquet token, or its\n"
                "sha256:HEX from http_tokens. --certificate selects a certificate's key instead.\n"
                "\n"
                "Open connections close, and a node that is down learns of the revocation before\n"
                "it serves again. Locks stay until their leases end: see force-release --holder.\n"
                "You cannot revoke a member or your own certificate.\n"
                "\n"
                "Pass the admin addresses of all nodes. The command is idempotent.\n",
     .examples = {"loquet revoke --reason 'laptop stolen' alice"},
     .wordings = {WAIT_FOR_CHANGE},
     .group = LQ_CLI_OPERATION,
     .options = ADMIN | LQ_CLI_WAIT | LQ_CLI_REASON | LQ_CLI_CERTIFICATE,
     .n_optional = 1,
     .run = lq_cmd_revoke},
    {.name = "unrevoke",
     .usage = "[SUBJECT]",
     .summary = "Lift a revocation",
     .details = "SUBJECT is a name or sha256:HEX, as loquet revocations lists it. Certificates in\n"
                "the servers' revocation files stay revoked. The command is idempotent.\n",
     .examples = {"loquet unrevoke alice"},
     .wordings = {WAIT_FOR_CHANGE},
     .group = LQ_CLI_OPERATION,
     .options = ADMIN | LQ_CLI_WAIT | LQ_CLI_REASON | LQ_CLI_CERTIFICATE,
     .n_optional = 1,
     .run = lq_cmd_unrevoke},
    {.name = "revocations",
     .usage = "",
     .summary = "List what loquet revoke has revoked",
     .details = "The servers' revocation files are not included.\n",
     .examples = {"loquet revocations --json"},
     .group = LQ_CLI_OPERATION,
     .options = INSPECTOR,
     .run = lq_cmd_revocations},
    {.name = "bench",
     .usage = "",
     .summary = "Measure acquire and release throughput and latency",
     .details = "Each connection acquires and releases its own key as fast as it can. Prints the\n"
                "acquire/release pairs per second, and the median (p50) and 99th percentile (p99)\n"
                "latency of each operation. TERM or INT ends the run early.\n",
     .examples = {"loquet bench --seconds 10 --connections 8"},
     .group = LQ_CLI_CLUSTER,
     .options = SERVER | LQ_CLI_LEASE | LQ_CLI_BENCH,
     .run = lq_cmd_bench},
    {.name = "version",
     .usage = "",
     .summary = "Print the version",
     .details = "",
     .examples = {"loquet version --json"},
     .group = LQ_CLI_CLUSTER,
     .options = LQ_CLI_COMMON,
     .run = lq_cmd_version},
    {.name = "help",
     .usage = "[COMMAND [ACTION] | TOPIC]",
     .summary = "Explain a command, an action or a topic",
     .details = "Without arguments, lists the commands.\n",
     .examples = {"loquet help member add", "loquet help exit-codes"},
     .options = LQ_CLI_COMMON | LQ_CLI_SERVER | LQ_CLI_ADMIN, /* an alias may pass the addresses */
     .n_optional = 2,
     .run = lq_cmd_help},
    {.name = "completion",
     .usage = "bash|zsh",
     .summary = "Print a completion script for a shell",
     .details = "The script is normally installed with loquet.\n",
     .examples = {"source <(loquet completion bash)"},
     .options = LQ_CLI_COMMON,
     .n_arguments = 1,
     .is_hidden = true,
     .run = lq_cmd_completion},
    {.name = NULL},
};

const struct lq_cli_command *lq_cli_find_command(const char *name)
{
    for (const struct lq_cli_command *row = lq_cli_commands; name != NULL && row->name != NULL;
         row++) {
        if (strcmp(row->name, name) == 0) {
            return row;
        }
    }
    return NULL;
}
