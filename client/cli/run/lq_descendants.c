/* One scan of /proc yields the parent of every process, and from that all descendants. A PID may be
 * reused between the scan and the signal. To prevent signaling the wrong process, each one is
 * pinned with a pidfd and its start time is read again. If the start time is unchanged, the pidfd
 * refers to the scanned process. */
#include "lq_descendants.h"

#include "lq_mem.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <unistd.h>

struct process {
    pid_t pid, parent, group;
    uint64_t started; /* clock ticks since boot */
    bool is_descendant;
};

struct table {
    struct process *items;
    size_t n, cap;
};

/* Field positions in /proc/PID/stat, counted from the state field, which is field 3 in proc(5). */
enum { PARENT = 1, GROUP = 2, STARTED = 19, FIELDS };

/* Parses the fields after the process name: the state letter, then numbers. */
static bool parse_fields(const char *at, struct process *process)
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
    process->started = fields[STARTED];
    /* A process in state Z may still have live threads and children, so it is included. Signaling a
     * true zombie is harmless. */
    return state != 'X';
}

/* Reads /proc/PID/stat. Returns false if the process no longer exists or is dead. */
static bool read_process(pid_t pid, struct process *ret_process)
{
    char path[32], text[512];
    const char *name_end;
    ssize_t n;
    int fd;

    (void)snprintf(path, sizeof path, "/proc/%d/stat", pid);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    n = read(fd, text, sizeof text - 1);
    (void)close(fd);
    text[n > 0 ? n : 0] = '\0';
    name_end = strrchr(text, ')'); /* the process name may itself contain ')' */
    *ret_process = (struct process){.pid = pid};
    return name_end != NULL && parse_fields(name_end + 1, ret_process);
}

static void add(struct table *table, const struct process *process)
{
    if (table->n == table->cap) {
        table->cap = table->cap == 0 ? 256 : 2 * table->cap;
        table->items = lq_realloc(table->items, table->cap, sizeof *table->items);
    }
    table->items[table->n++] = *process;
}

static struct table scan_processes(void)
{
    struct table table = {0};
    struct dirent *entry;
    DIR *folder = opendir("/proc");

    while (folder != NULL && (entry = readdir(folder)) != NULL) {
        char *end;
        long pid = strtol(entry->d_name, &end, 10);
        struct process process;
        if (pid > 0 && *end == '\0' && read_process((pid_t)pid, &process)) {
            add(&table, &process);
        }
    }
    if (folder != NULL) {
        (void)closedir(folder);
    }
    return table;
}

static int by_pid(const void *a, const void *b)
{
    const struct process *left = a, *right = b;
    return (left->pid > right->pid) - (left->pid < right->pid);
}

static bool has_descendant_parent(const struct table *table, const struct process *process,
                                  pid_t self)
{
    struct process key = {.pid = process->parent};
    const struct process *parent =
        bsearch(&key, table->items, table->n, sizeof *table->items, by_pid);

    return process->parent == self || (parent != NULL && parent->is_descendant);
}

/* Marks all descendants of this process. Each pass finds at least one more generation. */
static void mark_descendants(struct table *table)
{
    pid_t self = getpid();
    bool is_new = table->n > 0;

    if (is_new) {
        qsort(table->items, table->n, sizeof *table->items, by_pid);
    }
    while (is_new) {
        is_new = false;
        for (size_t i = 0; i < table->n; i++) {
            if (!table->items[i].is_descendant &&
                has_descendant_parent(table, &table->items[i], self)) {
                table->items[i].is_descendant = true;
                is_new = true;
            }
        }
    }
}

static void send_signal(const struct process *process, int number)
{
    int fd = pidfd_open(process->pid, 0);
    struct process now;

    if (fd < 0) {
        return;
    }
    if (read_process(process->pid, &now) && now.started == process->started) {
        (void)pidfd_send_signal(fd, number, NULL, 0);
    }
    (void)close(fd);
}

bool lq_descendants_exist(void)
{
    struct table table = scan_processes();
    bool exist = false;

    mark_descendants(&table);
    for (size_t i = 0; i < table.n; i++) {
        exist |= table.items[i].is_descendant;
    }
    lq_free(table.items);
    return exist;
}

void lq_descendants_signal(int number, pid_t skipped_group)
{
    struct table table = scan_processes();

    mark_descendants(&table);
    for (size_t i = 0; i < table.n; i++) {
        if (table.items[i].is_descendant &&
            (skipped_group == 0 || table.items[i].group != skipped_group)) {
            send_signal(&table.items[i], number);
        }
    }
    lq_free(table.items);
}
