/* `loquet fence` runs a command unless a higher token has been seen (docs/programs/protect-data.md):
 *
 *   lock the state file -> compare tokens -> sync the token -> run the command -> exit
 *
 * Both this process and the command hold the locked descriptor. The file therefore stays locked if
 * this process is killed, and also if the command closes inherited descriptors, as ssh and sudo do.
 */
#include "lq_check.h"
#include "lq_fence_file.h"
#include "lq_kernel.h"
#include "lq_libc.h"
#include "lq_number.h"
#include "lq_output.h"
#include "lq_safe_text.h"
#include "lq_signals.h"
#include "lq_time.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

/* ---- Running the user's command. */

_Noreturn static void become_command(const struct lq_cli *cli, const struct lq_signals *signals)
{
    int error;

    lq_signals_restore(signals);
    (void)execvp(cli->arguments[1], &cli->arguments[1]);
    error = errno;
    _exit((int)lq_out_fail(cli, error == ENOENT ? "not_found" : "not_executable",
                           error == ENOENT ? LQ_EXIT_NOT_FOUND : LQ_EXIT_NOT_EXECUTABLE,
                           "cannot run '%.1000s': %s", cli->arguments[1],
                           lq_libc_error_text(error)));
}

/* Waits for the command and returns its exit code. Forwards signals to the command, except those
 * typed on the keyboard, which the terminal already delivers to it. */
static enum lq_exit await(pid_t child, sigset_t set)
{
    int status = 0;

    LQ_CHECK(sigaddset(&set, SIGCHLD) == 0 && sigprocmask(SIG_BLOCK, &set, NULL) == 0);
    while (waitpid(child, &status, WNOHANG) == 0) {
        siginfo_t info;
        int number = sigwaitinfo(&set, &info);
        bool is_typed = (number == SIGINT || number == SIGQUIT) && info.si_code == SI_KERNEL;
        if (number > 0 && number != SIGCHLD && !is_typed) {
            (void)kill(child, number);
        }
    }
    return (enum lq_exit)(WIFSIGNALED(status) ? LQ_EXIT_SIGNAL + WTERMSIG(status)
                                              : WEXITSTATUS(status));
}

static enum lq_exit run(const struct lq_cli *cli)
{
    struct lq_signals signals;
    pid_t child;

    if (!lq_signals_init(&signals)) {
        return lq_out_fail(cli, "system", LQ_EXIT_SYSTEM, "cannot start a process: %s",
                           lq_kernel_explain(LQ_KERNEL_SIGNALFD, errno));
    }
    child = fork();
    if (child == 0) {
        become_command(cli, &signals);
    }
    if (child < 0) {
        return lq_out_fail(cli, "system", LQ_EXIT_SYSTEM, "cannot start a process: %s",
                           lq_libc_error_text(errno));
    }
    return await(child, signals.ours);
}

/* ---- The state file. */

static enum lq_exit fail_state(const struct lq_cli *cli, int error)
{
    if (error == EBADMSG) {
        return lq_out_fail(
            cli, "damaged", LQ_EXIT_DAMAGED,
            "not run: '%.1000s' is damaged or is not a loquet fence state file. If it is a state "
            "file, stop all earlier holders of the lock, then remove it",
            cli->state);
    }
    if (error == EWOULDBLOCK) {
        return lq_out_fail(cli, "timeout", LQ_EXIT_NOT_ACQUIRED,
                           "not run: another command, or a process that it left behind, still has "
                           "'%.1000s' locked",
                           cli->state);
    }
    return lq_out_fail(cli, "file", LQ_EXIT_FILE, "not run: cannot use '%.1000s': %s", cli->state,
                       lq_libc_error_text(error));
}

static int lock_state(const struct lq_cli *cli, int *ret_fd)
{
    uint64_t until_ms = (cli->used & LQ_CLI_WAIT) != 0 ? cli->began_ms + cli->wait_ms : LQ_NEVER;
    int how = cli->is_shared ? LOCK_SH : LOCK_EX;
    int error = lq_fence_open(cli->state, how, 0, ret_fd);

    if (error == EWOULDBLOCK && until_ms > cli->began_ms) {
        lq_out_note(cli, "loquet: waiting for another command to unlock '%s'", cli->state);
        error = lq_fence_open(cli->state, how, until_ms, ret_fd);
    }
    return error;
}

static enum lq_exit check_and_run(const struct lq_cli *cli, int fd, uint64_t token)
{
    uint64_t greatest = 0;
    int error = lq_fence_read(fd, &greatest);

    if (error == 0 && token < greatest) {
        return lq_out_fail(cli, "stale", LQ_EXIT_NOT_HELD,
                           "not run: token %" PRIu64 " is older than %" PRIu64
                           ", which is recorded in '%.1000s': the lock has had a later holder",
                           token, greatest, cli->state);
    }
    /* Write the token even if it equals the stored one, because the process that stored it may have
     * died before syncing. */
    if (error == 0 && !cli->is_shared) {
        error = lq_fence_write(fd, cli->state, token);
    }
    return error == 0 ? run(cli) : fail_state(cli, error);
}

enum lq_exit lq_cmd_fence(const struct lq_cli *cli)
{
    uint64_t token = 0;
    const char *text = cli->arguments[0], *problem = lq_number_grant(text, &token);
    char hint[LQ_TEXT_HINT_MAX];
    enum lq_exit code;
    int fd = -1, error;

    if (cli->state == NULL) {
        return lq_out_fail(cli, "invalid", LQ_EXIT_USAGE,
                           "--state FILE is required: it stores the highest token seen");
    }
    if (problem != NULL || token == 0) {
        lq_text_non_ascii_hint(hint, sizeof hint, text);
        return lq_out_fail(cli, "invalid", LQ_EXIT_USAGE, "invalid token '%.100s': %s%s", text,
                           problem == NULL ? "tokens are never 0" : problem, hint);
    }
    error = lock_state(cli, &fd);
    if (error != 0) {
        return fail_state(cli, error);
    }
    code = check_and_run(cli, fd, token);
    (void)close(fd);
    return code;
}
