#include "server_process.h"

#include <check.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* Reads the server's log up to the line that contains its listen address. */
static void read_address(struct server *server)
{
    static const char prefix[] = "msg=listening address=";
    char log[4096], *address;
    size_t len = 0;

    for (;;) {
        ssize_t n = read(server->log_fd, log + len, sizeof log - 1 - len);
        ck_assert_msg(n > 0, "loquetd ended: %.*s", (int)len, log);
        len += (size_t)n;
        log[len] = '\0';
        address = strstr(log, prefix);
        if (address != NULL && strchr(address, '\n') != NULL) {
            address += strlen(prefix);
            (void)snprintf(server->endpoint, sizeof server->endpoint, "%.*s",
                           (int)strcspn(address, " \n"), address);
            return;
        }
    }
}

static void start_as(struct server *server, bool is_node)
{
    const char *program = getenv("LOQUETD");
    const char *listen = server->endpoint[0] != '\0' ? server->endpoint : "127.0.0.1:0";
    int fds[2];

    ck_assert_msg(program != NULL, "set LOQUETD to the path of loquetd");
    ck_assert_int_eq(pipe2(fds, O_CLOEXEC), 0);
    server->pid = fork();
    if (server->pid == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        (void)dup2(fds[1], STDERR_FILENO);
        char **variables = server->is_bare ? (char *[]){NULL} : environ;
        if (server->data_dir[0] == '\0') {
            (void)execle(program, program, "--in-memory", "--listen", listen, (char *)NULL,
                         variables);
        } else if (!is_node) {
            (void)execle(program, program, "--data-dir", server->data_dir, "--listen", listen,
                         "--admin=", (char *)NULL, variables);
        } else {
            (void)execle(program, program, "--data-dir", server->data_dir, "--listen", listen,
                         "--admin=", "--node-id=1", "--peer=127.0.0.1:1",
                         "--peer-listen=127.0.0.1:0", (char *)NULL, variables);
        }
        _exit(127);
    }
    ck_assert_int_gt(server->pid, 0);
    (void)close(fds[1]);
    server->log_fd = fds[0];
    read_address(server);
}

void server_start(struct server *server)
{
    start_as(server, true);
}

static void send_signal(const struct server *server, int number)
{
    ck_assert_int_eq(kill(server->pid, number), 0);
}

static void end_process(struct server *server)
{
    send_signal(server, SIGKILL);
    ck_assert_int_eq(waitpid(server->pid, NULL, 0), server->pid);
    (void)close(server->log_fd);
    server->pid = 0;
}

/* The node begins as a single server, because that needs no init. */
void server_start_node(struct server *server)
{
    (void)snprintf(server->data_dir, sizeof server->data_dir, "/tmp/loquet-node-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(server->data_dir));
    start_as(server, false);
    end_process(server);
    server_start(server);
}

void server_freeze(struct server *server)
{
    int status;

    send_signal(server, SIGSTOP);
    ck_assert_int_eq(waitpid(server->pid, &status, WUNTRACED), server->pid);
    ck_assert(WIFSTOPPED(status));
}

void server_thaw(struct server *server)
{
    send_signal(server, SIGCONT);
}

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *at)
{
    (void)status;
    (void)type;
    (void)at;
    return remove(path);
}

void server_kill(struct server *server)
{
    if (server->pid > 0) {
        end_process(server);
    }
    if (server->data_dir[0] != '\0') {
        ck_assert_int_eq(nftw(server->data_dir, remove_entry, 4, FTW_DEPTH | FTW_PHYS), 0);
        server->data_dir[0] = '\0';
    }
}
