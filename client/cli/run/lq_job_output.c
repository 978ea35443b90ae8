#include "lq_job_output.h"

#include "lq_process.h"
#include "lq_program.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* Bounds the walk through wrappers such as timeout, because PIDs may be reused during it. */
#define WRAPPERS_MAX 16

static bool is_same_file(const struct stat *one, const struct stat *other)
{
    return one->st_dev == other->st_dev && one->st_ino == other->st_ino;
}

static bool is_overwritten(int fd, const struct stat *file)
{
    return S_ISREG(file->st_mode) && (fcntl(fd, F_GETFL) & O_APPEND) == 0;
}

/* The process that has made a pipe is the first ancestor with another file at `fd`. A script that only
 * passes on its own output has made none. */
static bool is_pipe_of_calling_shell(int fd, const struct stat *pipe)
{
    struct lq_process caller = {.parent = getppid()};
    char path[48], program[PATH_MAX];
    struct stat theirs;

    for (int i = 0; i < WRAPPERS_MAX && lq_process_read(caller.parent, &caller); i++) {
        bool is_shell = lq_process_read_file(caller.pid, "cmdline", program, sizeof program) > 0 &&
                        lq_program_is_shell(program);

        (void)snprintf(path, sizeof path, "/proc/%d/fd/%d", caller.pid, fd);
        if (stat(path, &theirs) != 0) {
            return false;
        }
        if (!is_same_file(pipe, &theirs)) {
            return is_shell;
        }
        if (is_shell && !caller.is_fork) {
            return false;
        }
    }
    return false;
}

bool lq_job_output_is_result(void)
{
    struct stat output, errors;

    if (fstat(STDOUT_FILENO, &output) != 0 || fstat(STDERR_FILENO, &errors) != 0 ||
        is_same_file(&output, &errors)) {
        return false;
    }
    if (S_ISFIFO(output.st_mode)) {
        return is_pipe_of_calling_shell(STDOUT_FILENO, &output) &&
               !(S_ISFIFO(errors.st_mode) && is_pipe_of_calling_shell(STDERR_FILENO, &errors));
    }
    return is_overwritten(STDOUT_FILENO, &output) && !is_overwritten(STDERR_FILENO, &errors);
}
