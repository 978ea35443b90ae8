/* An LD_PRELOAD library that pauses a process of `loquet run` before a chosen call, as a busy machine
 * may do.
 *
 * A test creates the file ROLE-CALL, such as witness-send, in the directory LQ_PAUSE_DIR. The first
 * process to get there renames the file to paused-ROLE, and waits until the test removes it. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define PAUSE_LIMIT_MS 30000

static const char *directory;
static pid_t frontend;

__attribute__((constructor)) static void begin(void)
{
    directory =
        strcmp(program_invocation_short_name, "loquet") == 0 ? getenv("LQ_PAUSE_DIR") : NULL;
    frontend = getpid();
}

static const char *role(void)
{
    char name[16] = "";

    (void)prctl(PR_GET_NAME, name);
    if (strcmp(name, "lq-witness") == 0) {
        return "witness";
    }
    if (getpid() == frontend) {
        return "frontend";
    }
    return getppid() == frontend ? "supervisor" : "command";
}

static void pause_before(const char *call)
{
    char wanted[PATH_MAX], paused[PATH_MAX];
    int code = errno;

    if (directory == NULL) {
        return;
    }
    (void)snprintf(wanted, sizeof wanted, "%s/%s-%s", directory, role(), call);
    (void)snprintf(paused, sizeof paused, "%s/paused-%s", directory, role());
    if (rename(wanted, paused) == 0) {
        for (int i = 0; i < PAUSE_LIMIT_MS && access(paused, F_OK) == 0; i++) {
            (void)usleep(1000);
        }
    }
    errno = code;
}

/* Pauses only on the sockets between the processes. */
static void pause_before_message(const char *call, int fd)
{
    int type = 0;

    if (getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &(socklen_t){sizeof type}) == 0 &&
        type == SOCK_SEQPACKET) {
        pause_before(call);
    }
}

__attribute__((destructor)) static void end(void)
{
    pause_before("exit");
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name) */

int dup2(int from, int to)
{
    pause_before("dup2");
    return from == to ? to : dup3(from, to, 0);
}

ssize_t recv(int fd, void *ret_data, size_t cap, int flags)
{
    pause_before_message("recv", fd);
    return syscall(SYS_recvfrom, fd, ret_data, cap, flags, NULL, NULL);
}

ssize_t send(int fd, const void *data, size_t len, int flags)
{
    pause_before_message("send", fd);
    return syscall(SYS_sendto, fd, data, len, flags, NULL, 0);
}

int setpgid(pid_t pid, pid_t group)
{
    pause_before("setpgid");
    return (int)syscall(SYS_setpgid, pid, group);
}

int tcsetpgrp(int fd, pid_t group)
{
    pause_before("tcsetpgrp");
    return ioctl(fd, TIOCSPGRP, &group);
}

pid_t waitpid(pid_t pid, int *ret_status, int options)
{
    pause_before("waitpid");
    return wait4(pid, ret_status, options, NULL);
}

/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
