#include "lq_process.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* Field positions in /proc/PID/stat, counted from the state field, which is field 3 in proc(5). */
enum {
    PARENT = 1,
    GROUP = 2,
    FLAGS = 6,
    THREADS = 17,
    STARTED = 19,
    BLOCKED = 29,
    IGNORED,
    CAUGHT,
    FIELDS
};

/* From linux/sched.h. */
#define PF_FORKNOEXEC 0x40

/* The last signal in the masks of /proc/PID/stat. */
#define SIGNAL_MAX 31

/* Bounds the walk, because PIDs may be reused during it. */
#define ANCESTORS_MAX 64

/* Parses the fields after the process name: the state letter, then numbers. */
static bool parse_fields(const char *at, struct lq_process *process)
{
    unsigned long long fields[FIELDS] = {0};
    char state = at[0] == ' ' ? at[1] : 'X';

    at += 2;
    for (int i = 1; i < FIELDS; i++) {
        char *end;
        fields[i] = strtoull(at, &end, 10); /* the fields that can be negative are not used */
        if (end == at) {
            return false;
        }
        at = end;
    }
    process->parent = (pid_t)fields[PARENT];
    process->group = (pid_t)fields[GROUP];
    process->is_fork = (fields[FLAGS] & PF_FORKNOEXEC) != 0;
    process->started = fields[STARTED];
    process->ignored = fields[IGNORED];
    process->handled = fields[BLOCKED] | fields[CAUGHT];
    /* A process in state Z may still have live threads and children, so it is included. Signaling a
     * true zombie is harmless. */
    process->has_exited = state == 'Z' && fields[THREADS] <= 1;
    process->is_stopped = state == 'T' || state == 't';
    return state != 'X';
}

bool lq_process_has_proc(void)
{
    static bool is_confirmed;
    char self[16] = "";

    is_confirmed = is_confirmed || (readlink("/proc/self", self, sizeof self - 1) > 0 &&
                                    strtol(self, NULL, 10) == getpid());
    return is_confirmed;
}

size_t lq_process_read_file(pid_t pid, const char *name, char *ret_text, size_t cap)
{
    char path[48];
    ssize_t len = -1;
    int fd;

    (void)snprintf(path, sizeof path, "/proc/%d/%s", pid, name);
    fd = lq_process_has_proc() ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd >= 0) {
        len = read(fd, ret_text, cap - 1);
        (void)close(fd);
    }
    ret_text[len > 0 ? len : 0] = '\0';
    return len > 0 ? (size_t)len : 0;
}

bool lq_process_read(pid_t pid, struct lq_process *ret_process)
{
    struct lq_process process = {.pid = pid};
    char text[1024];
    const char *name, *name_end;

    (void)lq_process_read_file(pid, "stat", text, sizeof text);
    name = strchr(text, '(');
    name_end = strrchr(text, ')'); /* the process name may itself contain ')' */
    if (name == NULL || name_end == NULL || !parse_fields(name_end + 1, &process)) {
        return false;
    }
    (void)snprintf(process.name, sizeof process.name, "%.*s", (int)(name_end - name - 1), name + 1);
    *ret_process = process;
    return true;
}

uint64_t lq_process_now_ticks(void)
{
    uint64_t per_second = (uint64_t)sysconf(_SC_CLK_TCK);
    struct timespec now = {0};

    (void)clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * per_second + (uint64_t)now.tv_nsec * per_second / 1000000000;
}

static bool has(uint64_t mask, int number)
{
    return (mask >> (number - 1) & 1) != 0;
}

bool lq_process_is_ended_by(const struct lq_process *process, int number)
{
    return number <= SIGNAL_MAX && !has(process->ignored | process->handled, number);
}

bool lq_process_survives(pid_t pid, int number)
{
    struct lq_process process;
    return lq_process_read(pid, &process) && !lq_process_is_ended_by(&process, number);
}

bool lq_process_controls_jobs(pid_t pid)
{
    struct lq_process process, self;

    /* In a command substitution, all processes inherit these dispositions. */
    return lq_process_read(pid, &process) && has(process.ignored, SIGTSTP) &&
           has(process.ignored, SIGTTOU) && lq_process_read(getpid(), &self) &&
           !has(self.ignored, SIGTTOU);
}

bool lq_process_is_ancestor(pid_t pid)
{
    struct lq_process process = {.parent = getppid()};

    for (int i = 0; i < ANCESTORS_MAX && pid > 1 && process.parent != pid; i++) {
        if (!lq_process_read(process.parent, &process)) {
            return false;
        }
    }
    return pid <= 1 || process.parent == pid;
}
