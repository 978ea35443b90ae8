#include "lq_args.h"
#include "lq_help.h"
#include "lq_output.h"
#include "lq_settings.h"
#include "lq_signals.h"

#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#define SERVER    (LQ_CLI_COMMON | LQ_CLI_CONFIG | LQ_CLI_SERVER)
#define ADMIN     (LQ_CLI_COMMON | LQ_CLI_CONFIG | LQ_CLI_ADMIN)
#define INSPECTOR (SERVER | LQ_CLI_ADMIN)
#define HOLDER    (SERVER | LQ_CLI_NAME)
#define ACQUIRER  (HOLDER | LQ_CLI_WAIT | LQ_CLI_LEASE | LQ_CLI_SHARE | LQ_CLI_SHARED)

#define MEMBER_DETAILS                                                                             \
    "Actions:\n"                                                                                   \
    "  list                     the members, their addresses and roles\n"                          \
    "  add NODE ADDRESS         a new node, HOST:PORT of its peer port; standby at first\n"        \
    "  promote NODE             a standby becomes a voter, once it has caught up\n"                \
    "  demote NODE              a voter becomes a standby\n"                                       \
    "  remove NODE              a member leaves, and never comes back under this id\n"             \
    "  replace OLD NEW ADDRESS  a new node takes the place of another, step by step\n"             \
    "  transfer [NODE]          that voter leads, or the one whose log is furthest\n"              \
    "\n"                                                                                           \
    "Changes are made by the leader, so give the admin addresses of all nodes. They\n"             \
    "are safe to repeat. Unless --no-wait is given, loquet waits until the change is\n"            \
    "in effect.\n"

const struct lq_cli_command lq_cli_commands[] = {
    {.name = "acquire",
     .usage = "KEY",
     .summary = "Acquire a lock and print its token",
     .details = "It stays held, whatever becomes of this process, until it is released with its\n"
                "token or its lease ends. Hand the token to what the lock protects, and let that\n"
                "refuse lower tokens. If somebody else holds the lock, loquet says who, and exits\n"
                "with 75.\n",
     .options = ACQUIRER,
     .n_arguments = 1,
     .has_key = true,
     .run = lq_cmd_acquire},
    {.name = "release",
     .usage = "KEY TOKEN",
     .summary = "Release a lock",
     .details = "Exits with 76 when the token does not hold the key (any more).\n",
     .options = HOLDER,
     .n_arguments = 2,
     .has_key = true,
     .run = lq_cmd_release},
    {.name = "renew",
     .usage = "KEY TOKEN",
     .summary = "Let the lease of a lock count anew from now",
     .details = "Without --lease it is as long as it was before. Exits with 76 when the token\n"
                "does not hold the key (any more).\n",
     .options = HOLDER | LQ_CLI_LEASE,
     .n_arguments = 2,
     .has_key = true,
     .run = lq_cmd_renew},
    {.name = "run",
     .usage = "KEY [--] COMMAND [ARGUMENT]...",
     .summary = "Run a command while holding a lock",
     .details = "The command finds the key in LOQUET_KEY and the fencing token in LOQUET_TOKEN.\n"
                "The lock is released when the command has ended, and loquet exits with its\n"
                "status. If somebody else holds the lock, loquet says who, and exits with 75.\n"
                "\n"
                "The lease is renewed at a third of its length, and at least once a minute. If\n"
                "that fails, the command is ended, by TERM and then KILL, before the lease can\n"
                "end, and the exit code is 76. --on-lost says otherwise; with --no-renew the\n"
                "command has to be done within one lease.\n"
                "\n"
                "--keep-at-least is for a job that several hosts start at the same time: the lock\n"
                "stays held for so long from its beginning, also when the job has ended before,\n"
                "so a host whose clock is late does not do it again.\n"
                "\n"
                "The command runs in a process group of its own, which gets the terminal when\n"
                "loquet has it. TERM, INT, HUP, QUIT, USR1, USR2, TSTP and CONT are passed on to\n"
                "the group. The lock is released when no process is left of the group, nor of\n"
                "what left it for a session of its own: what the command leaves behind gets TERM\n"
                "after 1 s and KILL after 5 s more. While the command is stopped (Ctrl-Z) the\n"
                "lock stays held. If loquet is killed, its helper process, lq-keeper, ends the\n"
                "group and releases the lock.\n",
     .options = ACQUIRER | LQ_CLI_RUN,
     .n_arguments = 2,
     .has_key = true,
     .runs_command = true,
     .run = lq_cmd_run},
    {.name = "fence",
     .usage = "TOKEN [--] COMMAND [ARGUMENT]...",
     .summary = "Run a command unless a greater token was seen",
     .details = "Guards a resource against a holder whose lease has ended. Run it where the\n"
                "resource is; it asks no server. The file of --state, which must be given, keeps\n"
                "the greatest token. With a smaller one loquet exits with 76. Else the token is\n"
                "made durable, and loquet exits with the status of the command.\n"
                "\n"
                "The file is locked for as long as the command runs, so the next one waits.\n"
                "Readers say --shared: they run together, and their tokens are not kept.\n",
     .options = LQ_CLI_COMMON | LQ_CLI_STATE | LQ_CLI_WAIT | LQ_CLI_SHARED,
     .n_arguments = 2,
     .runs_command = true,
     .run = lq_cmd_fence},
    {.name = "who",
     .usage = "KEY",
     .summary = "Show who holds a lock, without trying to take it",
     .details = "The longest-standing holders come first; 20 are shown. Exits with 76 when nobody\n"
                "holds it.\n",
     .options = SERVER,
     .n_arguments = 1,
     .has_key = true,
     .run = lq_cmd_who},
    {.name = "locks",
     .usage = "[PREFIX]",
     .summary = "List the locks that are held, by whom, and how many wait",
     .details = "With PREFIX, only those whose keys begin with it. A page has 50 locks, and says\n"
                "how to go on. It is a picture of one moment, from the leader if that answers,\n"
                "else from another node; there is a warning if it may be outdated.\n",
     .options = INSPECTOR | LQ_CLI_LOCKS | LQ_CLI_ROWS,
     .n_optional = 1,
     .run = lq_cmd_locks},
    {.name = "show",
     .usage = "KEY",
     .summary = "Show the holders, the queue and the latest events of a lock",
     .details = "10 of each are shown. Exits with 0 also when the lock is free.\n",
     .options = INSPECTOR | LQ_CLI_ROWS | LQ_CLI_OFFSET,
     .n_arguments = 1,
     .has_key = true,
     .run = lq_cmd_show},
    {.name = "why",
     .usage = "KEY [TOKEN]",
     .summary = "Say why a lock was lost",
     .details = "Tells what became of the grant with this token; without one, of the latest grant\n"
                "that was lost. Each node keeps a history of its own, so give the admin addresses\n"
                "of all. Exits with 70 when none of them knows.\n",
     .options = INSPECTOR,
     .n_arguments = 1,
     .n_optional = 1,
     .has_key = true,
     .run = lq_cmd_why},
    {.name = "top",
     .usage = "",
     .summary = "Watch throughput, hottest keys, longest queues, oldest locks",
     .details = "Fills the terminal until q is pressed, and goes on when nodes fail. Without a\n"
                "terminal, or with --json, it measures for one interval and prints one picture.\n",
     .options = INSPECTOR | LQ_CLI_ROWS | LQ_CLI_TOP,
     .run = lq_cmd_top},
    {.name = "force-release",
     .usage = "KEY [TOKEN]",
     .summary = "Take a lock away from its holder",
     .details = "Shows the grant and asks back; without a terminal it needs --yes. It ends that\n"
                "grant and no newer one. If there are several holders, TOKEN says which one.\n"
                "The servers log user, host and reason.\n"
                "\n"
                "The holder is not stopped, and may work on until it next renews. Only a resource\n"
                "that checks fencing tokens is safe from it meanwhile.\n"
                "\n"
                "It refuses when the server at the admin address is not among the endpoints.\n",
     .options = INSPECTOR | LQ_CLI_FORCE,
     .n_arguments = 1,
     .n_optional = 1,
     .has_key = true,
     .run = lq_cmd_force_release},
    {.name = "ping",
     .usage = "",
     .summary = "Ask a server for a sign of life and print the round trip time",
     .details = "",
     .options = SERVER,
     .run = lq_cmd_ping},
    {.name = "status",
     .usage = "",
     .summary = "Show the nodes of a cluster, one per line, or a single server",
     .details = "Asks the admin address of each node that is given. Exits with 0 if all members\n"
                "answered, are of one cluster, ready, and led; with 77 after saying what is not\n"
                "so, and with 69 if none answered. With TLS it also tells when certificates end,\n"
                "who still takes plain connections, and who could not read its files again.\n",
     .options = ADMIN,
     .run = lq_cmd_status},
    {.name = "member",
     .usage = "ACTION [ARGUMENT]...",
     .summary = "Show or change the members of a cluster, or who leads it",
     .details = MEMBER_DETAILS,
     .options = ADMIN | LQ_CLI_WAIT | LQ_CLI_NO_WAIT,
     .n_arguments = 1,
     .n_optional = 3,
     .action = lq_cmd_member_action,
     .run = lq_cmd_member},
    {.name = "transfer",
     .usage = "[NODE]",
     .summary = "Hand leadership to another voter: short for member transfer",
     .details = "Without NODE, the one that is furthest leads next.\n",
     .options = ADMIN | LQ_CLI_WAIT | LQ_CLI_NO_WAIT,
     .n_optional = 1,
     .run = lq_cmd_transfer},
    {.name = "cluster",
     .usage = "ACTION",
     .summary = "Create a cluster, end its quarantine, or raise its feature level",
     .details = "Actions:\n"
                "  init            creates a cluster of the empty nodes of initial_cluster. It\n"
                "                  refuses if a node belongs to a cluster. Run it once, by hand:\n"
                "                  never from a unit or job, which would run it again after the\n"
                "                  loss of all disks, while clients still hold locks\n"
                "  end-quarantine  lets a new or restored cluster grant locks now. Safe only when\n"
                "                  no client can hold a lock of the earlier cluster any more\n"
                "  raise           after all nodes were upgraded, lets the cluster store what\n"
                "                  only the new release understands. There is no way back\n"
                "\n"
                "Give the admin addresses of all nodes. Each action is safe to repeat.\n",
     .options = ADMIN | LQ_CLI_WAIT | LQ_CLI_NO_WAIT | LQ_CLI_QUARANTINE | LQ_CLI_END,
     .n_arguments = 1,
     .action = lq_cmd_cluster_action,
     .run = lq_cmd_cluster},
    {.name = "snapshot",
     .usage = "ACTION FILE",
     .summary = "Save the state of a cluster as a backup, or check one",
     .details = "Actions:\n"
                "  save FILE             asks a node that is ready, while the cluster serves\n"
                "  save --keep N FOLDER  names the file by the time, and keeps the latest N\n"
                "  inspect FILE          checks every byte, and tells what it is of\n"
                "\n"
                "The file gets its name when it is checked and durable. Only its owner can read\n"
                "it, as it has all keys and tokens. loquetd --restore makes a new cluster of it.\n",
     .options = ADMIN | LQ_CLI_WAIT | LQ_CLI_KEEP,
     .n_arguments = 2,
     .has_file = true,
     .action = lq_cmd_snapshot_action,
     .run = lq_cmd_snapshot},
    {.name = "bench",
     .usage = "",
     .summary = "Measure how many locks are acquired and released in a second",
     .details =
         "Every connection acquires and releases a key of its own as fast as it can. Prints\n"
         "the pairs of acquire and release in a second, and how long each of them took:\n"
         "half of them at most p50, 99 of 100 at most p99. Ends early on TERM or INT.\n",
     .options = SERVER | LQ_CLI_LEASE | LQ_CLI_BENCH,
     .run = lq_cmd_bench},
    {.name = "version",
     .usage = "",
     .summary = "Print the version",
     .details = "",
     .options = LQ_CLI_COMMON,
     .run = lq_cmd_version},
    {.name = "completion",
     .usage = "bash|zsh",
     .summary = "Print a completion script for a shell",
     .details = "Normally it is installed already.\n",
     .options = LQ_CLI_COMMON,
     .n_arguments = 1,
     .is_hidden = true,
     .run = lq_cmd_completion},
    {.name = NULL},
};

/* ---- Standard descriptors. If one is closed when we start, the next socket gets its number, and
 * our messages would go into that socket. */

/* Opens something harmless on the lowest free descriptor: a folder where there is no /dev. */
static int open_null(int flags)
{
    int fd = open("/dev/null", flags);
    return fd >= 0 ? fd : open("/", O_RDONLY);
}

/* Standard output that was closed gets a descriptor that can't be written, so that a lost result is
 * noticed. Returns whether it was closed. */
static bool fill_standard_descriptors(void)
{
    bool is_output_closed = false;
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0) {
            (void)open_null(fd == STDOUT_FILENO ? O_RDONLY : O_RDWR);
            is_output_closed = is_output_closed || fd == STDOUT_FILENO;
        }
    }
    return is_output_closed;
}

/* Gives the command of `run` a standard output that it can write to. */
static void open_output(void)
{
    int fd = open_null(O_RDWR | O_CLOEXEC);
    if (fd >= 0) {
        (void)dup2(fd, STDOUT_FILENO);
        (void)close(fd);
    }
}

/* ---- */

static enum lq_exit run(struct lq_cli *cli)
{
    enum lq_exit code = LQ_EXIT_OK;
    const char *warning = lq_out_key_warning(cli);
    if ((cli->command->options & LQ_CLI_CONFIG) != 0) {
        code = lq_settings_fill(cli);
    }
    if (code != LQ_EXIT_OK) {
        return code;
    }
    if (warning != NULL) {
        lq_out_note(cli, "loquet: the key '%s' %s", cli->arguments[0], warning);
    }
    return cli->command->run(cli);
}

int main(int argc, char **argv)
{
    struct lq_cli cli = {0};
    bool is_output_closed = fill_standard_descriptors();
    void (*on_pipe)(int) = signal(SIGPIPE, SIG_IGN); /* writing fails anyway */

    lq_signals_begin();
    if (argc == 2 && strcmp(argv[1], "--version") == 0) {
        return (int)lq_cmd_version(&cli);
    }
    if (!lq_args_parse(&cli, argc, argv)) {
        return LQ_EXIT_USAGE;
    }
    if (cli.help) {
        return (int)lq_help_print(cli.command);
    }
    if (cli.command->runs_command) {
        (void)signal(SIGPIPE, on_pipe); /* the command inherits it */
        if (is_output_closed) {
            open_output();
        }
    }
    return (int)run(&cli);
}
