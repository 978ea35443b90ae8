/* The entry point of `loquet`. */
#include "lq_args.h"
#include "lq_client_name.h"
#include "lq_config_defaults.h"
#include "lq_output.h"
#include "lq_safe_text.h"
#include "lq_signals.h"

#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

/* ---- Standard descriptors. If one is closed at startup, the next socket would get its number and
 * receive our messages. */

/* Opens /dev/null on the lowest free descriptor, or the root directory if there is no /dev. */
static int open_null(int flags)
{
    int fd = open("/dev/null", flags);
    return fd >= 0 ? fd : open("/", O_RDONLY);
}

/* Opens a placeholder for each standard descriptor that is closed. The placeholder for standard
 * output is read-only, so that printing a result fails with an error. Returns true if standard
 * output was closed. */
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

/* Replaces standard output with a writable /dev/null, for the child command. */
static void open_output(void)
{
    int fd = open_null(O_RDWR | O_CLOEXEC);
    if (fd >= 0) {
        (void)dup2(fd, STDOUT_FILENO);
        (void)close(fd);
    }
}

/* ---- Entry point. */

static enum lq_exit run(struct lq_cli *cli)
{
    enum lq_exit code = LQ_EXIT_OK;
    if ((cli->command->options & LQ_CLI_CONFIG) != 0) {
        code = lq_settings_fill(cli);
    }
    if (code != LQ_EXIT_OK) {
        return code;
    }
    for (size_t i = 0; cli->command->has_key && cli->n_arguments > 0 && i <= cli->n_also; i++) {
        const char *key = lq_cli_key(cli, i), *warning = lq_text_key_warning(key);
        if (warning != NULL) {
            lq_out_note(cli, "loquet: the key '%s' %s", key, warning);
        }
    }
    return cli->command->run(cli);
}

/* A shell takes an exit with 130 to mean that the program has handled Ctrl-C, and continues its script
 * or loop. It stops only if the program dies of the signal, which it reports as 130 too. Other callers
 * can tell the difference, so they get the exit code unless the terminal has interrupted them too. */
static int finish(enum lq_exit code)
{
    bool must_raise_signal = code == LQ_EXIT_SIGNAL + SIGINT && lq_signals_is_interrupted() &&
                             (lq_signals_is_interrupted_job() || lq_client_name_is_parent_shell());
    if (must_raise_signal) {
        lq_signals_die(SIGINT);
    }
    return (int)code;
}

int main(int argc, char **argv)
{
    struct lq_cli cli = {0};
    bool is_output_closed = fill_standard_descriptors();
    /* Ignore SIGPIPE, so that a closed pipe shows up as a write error. */
    void (*original_sigpipe)(int) = signal(SIGPIPE, SIG_IGN);

    lq_signals_begin();
    if (argc == 2 && strcmp(argv[1], "--version") == 0) {
        return (int)lq_cmd_version(&cli);
    }
    if (!lq_args_parse(&cli, argc, argv)) {
        return LQ_EXIT_USAGE;
    }
    if (cli.help) {
        return (int)lq_cmd_help_option(&cli);
    }
    if (cli.command->runs_command) {
        /* Restore the original SIGPIPE disposition, so that the child does not inherit SIG_IGN. */
        (void)signal(SIGPIPE, original_sigpipe);
        if (is_output_closed) {
            open_output();
        }
    }
    return finish(run(&cli));
}
