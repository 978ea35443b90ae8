/* One scan of /proc yields the parent of every process, and from that all descendants. A PID may be
 * reused between the scan and the signal. To prevent signaling the wrong process, each one is
 * pinned with a pidfd and its start time is read again. If the start time is unchanged, the pidfd
 * refers to the scanned process. Without pidfds, kill(2) follows the second reading at once, so
 * the kernel would have to reuse the PID between those two calls.
 *
 * With hidepid, /proc omits even the user's own processes if they are not dumpable, like ssh-agent.
 * In the /proc of an enclosing PID namespace, the scan finds none.
 * Our list of children still names them, and each becomes our child once its ancestors are gone. */
#include "lq_descendants.h"

#include "lq_kernel.h"
#include "lq_libc.h"
#include "lq_mem.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

struct process {
    struct lq_process stat;
    bool is_descendant;
    bool is_hidden_child; /* its PID stays valid until we reap it */
};

struct table {
    struct process *items;
    size_t n, cap;
};

static void add(struct table *table, const struct process *process)
{
    if (table->n == table->cap) {
        table->cap = table->cap == 0 ? 256 : 2 * table->cap;
        table->items = lq_realloc(table->items, table->cap, sizeof *table->items);
    }
    table->items[table->n++] = *process;
}

/* Children beyond the size of the buffer are found by a later scan, once others have been reaped. */
static void add_hidden_children(struct table *table)
{
    pid_t self = getpid(), children[LQ_PROCESS_CHILDREN_MAX];
    size_t n = lq_process_list_children(children);

    for (size_t i = 0; i < n; i++) {
        pid_t pid = children[i];
        struct process child = {
            .stat = {.pid = pid, .parent = self, .handled = UINT64_MAX, .name = "?"},
            .is_hidden_child = true};

        if (!lq_process_read(pid, &child.stat)) {
            child.stat.group = getpgid(pid);
            add(table, &child);
        }
    }
}

static struct table scan_processes(void)
{
    struct table table = {0};
    struct dirent *entry;
    DIR *folder = opendir("/proc");

    while (folder != NULL && (entry = readdir(folder)) != NULL) {
        char *end;
        long pid = strtol(entry->d_name, &end, 10);
        struct process process = {0};
        if (pid > 0 && *end == '\0' && lq_process_read((pid_t)pid, &process.stat)) {
            add(&table, &process);
        }
    }
    if (folder != NULL) {
        (void)closedir(folder);
    }
    add_hidden_children(&table);
    return table;
}

static int by_pid(const void *a, const void *b)
{
    const struct process *left = a, *right = b;
    return (left->stat.pid > right->stat.pid) - (left->stat.pid < right->stat.pid);
}

static bool has_descendant_parent(const struct table *table, const struct process *process,
                                  pid_t self)
{
    struct process key = {.stat.pid = process->stat.parent};
    const struct process *parent =
        bsearch(&key, table->items, table->n, sizeof *table->items, by_pid);

    return process->stat.parent == self || (parent != NULL && parent->is_descendant);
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

/* Returns true if the process has received the signal. Makes the system calls directly, because
 * their wrappers need glibc 2.36. */
static bool send_signal(const struct process *process, int number)
{
    pid_t pid = process->stat.pid;
    int fd = (int)syscall(SYS_pidfd_open, pid, 0);
    struct lq_process now;
    bool is_sent = false;
    bool is_same_process = process->is_hidden_child ||
                           (lq_process_read(pid, &now) && now.started == process->stat.started);

    if (is_same_process) {
        is_sent = fd >= 0 && syscall(SYS_pidfd_send_signal, fd, number, NULL, 0) == 0;
        if (!is_sent && (fd < 0 || errno != ESRCH)) {
            is_sent = kill(pid, number) == 0;
        }
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    return is_sent;
}

static bool is_selected(const struct lq_process *process,
                        const struct lq_descendants_filter *filter)
{
    bool is_skipped = filter->skipped_until != 0 && process->started <= filter->skipped_until &&
                      (filter->skipped_group == 0 || process->group == filter->skipped_group);

    return !is_skipped && process->pid != filter->skipped_pid &&
           (filter->group == 0 || process->group == filter->group) &&
           (filter->ended_by == 0 || lq_process_is_ended_by(process, filter->ended_by));
}

static void add_to_list(struct lq_descendants_list *list, const struct lq_process *process)
{
    if (list->n < LQ_DESCENDANTS_LISTED) {
        list->items[list->n].pid = process->pid;
        memcpy(list->items[list->n].name, process->name, sizeof process->name);
    }
    list->n++;
}

const char *lq_descendants_adopt(void)
{
    struct lq_process process;
    bool lists_children = lq_process_can_list_children();
    DIR *folder;

    if (prctl(PR_SET_CHILD_SUBREAPER, 1) != 0) {
        return lq_kernel_explain(LQ_KERNEL_SUBREAPER, errno);
    }
    folder = opendir("/proc");
    if (folder == NULL && (errno == EMFILE || errno == ENFILE)) {
        return "out of file descriptors";
    }
    if (folder == NULL || closedir(folder) != 0 ||
        !(lists_children || lq_process_read(getpid(), &process))) {
        return "/proc is missing, unreadable or from another PID namespace. Mount it";
    }
    if (!lists_children && !lq_process_read(1, &process)) {
        return "/proc hides processes, and lists no children. Mount it without hidepid";
    }
    return NULL;
}

bool lq_descendants_exist(void)
{
    siginfo_t child;
    return waitid(P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT) == 0;
}

void lq_descendants_signal(int number, const struct lq_descendants_filter *filter,
                           struct lq_descendants_list *list)
{
    struct table table = scan_processes();

    mark_descendants(&table);
    for (size_t i = 0; i < table.n; i++) {
        const struct lq_process *process = &table.items[i].stat;
        bool is_target = table.items[i].is_descendant && is_selected(process, filter);
        if (is_target && send_signal(&table.items[i], number) && list != NULL &&
            !process->has_exited) {
            add_to_list(list, process);
        }
    }
    lq_free(table.items);
}
