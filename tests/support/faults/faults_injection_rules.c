/* The rules that decide which operations fail or stall. They are in the file STATE/control, a page
 * of shared memory that a test writes (through lqfaults.py) while the process runs. The test fills
 * in a rule and sets its `armed` field last. Every intercepted operation is checked against all
 * rules. */
#include "faults.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <pthread.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define RULES        16
#define CONTROL_SIZE 4096

/* A rule as stored in the control page, in native byte order. */
struct rule {
    uint32_t armed;    /* 0 if unused; clearing it ends an indefinite stall */
    uint32_t ops;      /* mask of enum lq_faults_op */
    int32_t error;     /* errno to inject; 0 to stall only */
    uint32_t stall_ms; /* UINT32_MAX stalls until the rule is disarmed */
    int32_t skip;      /* number of matching operations to let through first */
    int32_t times;     /* number of times to trigger; -1 for unlimited */
    uint64_t hits;     /* number of times the rule has triggered */
    char pattern[96];  /* fnmatch() pattern for the path */
};

struct control {
    uint32_t skips_sync;
    uint32_t reserved[31];
    struct rule rules[RULES];
};
_Static_assert(sizeof(struct rule) == 128, "lqfaults.py depends on this layout");
_Static_assert(sizeof(struct control) <= CONTROL_SIZE, "the rules must fit in one page");

static struct control *control;
static pthread_once_t once = PTHREAD_ONCE_INIT;

static void init(void)
{
    int fd = (int)lq_faults_raw(SYS_openat, lq_faults_state_fd(), "control",
                                O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || lq_faults_raw(SYS_ftruncate, fd, CONTROL_SIZE) != 0) {
        lq_faults_abort("STATE/control: %s", strerror(errno));
    }
    void *page = (void *)lq_faults_raw(SYS_mmap, NULL, CONTROL_SIZE, PROT_READ | PROT_WRITE,
                                       MAP_SHARED, fd, 0);
    if (page == MAP_FAILED) {
        lq_faults_abort("STATE/control: %s", strerror(errno));
    }
    (void)lq_faults_raw(SYS_close, fd);
    control = page;
}

/* Decrements a positive counter and returns true. Returns false if the counter is 0. A negative
 * counter means unlimited and always gives true. */
static bool try_decrement(int32_t *counter)
{
    int32_t value = __atomic_load_n(counter, __ATOMIC_RELAXED);
    while (value > 0) {
        if (__atomic_compare_exchange_n(counter, &value, value - 1, false, __ATOMIC_ACQ_REL,
                                        __ATOMIC_RELAXED)) {
            return true;
        }
    }
    return value < 0;
}

static bool is_armed(const struct rule *rule)
{
    return __atomic_load_n(&rule->armed, __ATOMIC_ACQUIRE) != 0;
}

static void pause_ms(uint32_t ms)
{
    struct timespec time = {.tv_sec = ms / 1000, .tv_nsec = (long)(ms % 1000) * 1000000L};
    while (nanosleep(&time, &time) != 0 && errno == EINTR) {
    }
}

static void stall(const struct rule *rule)
{
    if (rule->stall_ms != UINT32_MAX) {
        pause_ms(rule->stall_ms);
        return;
    }
    while (is_armed(rule)) {
        pause_ms(1);
    }
}

static bool matches(const struct rule *rule, enum lq_faults_op op, const char *path, bool grows)
{
    return is_armed(rule) && (rule->ops & op) != 0 && (grows || rule->error != ENOSPC) &&
           fnmatch(rule->pattern, path, 0) == 0;
}

int lq_faults_inject(enum lq_faults_op op, const char *path, bool grows)
{
    int saved = errno;
    int error = 0;
    (void)pthread_once(&once, init);
    for (int i = 0; i < RULES && error == 0; i++) {
        struct rule *rule = &control->rules[i];
        if (!matches(rule, op, path, grows) || try_decrement(&rule->skip) ||
            !try_decrement(&rule->times)) {
            continue;
        }
        /* Read `rule->error` before stalling, because the test may change the rule during the
         * stall. */
        int wanted = rule->error;
        (void)__atomic_add_fetch(&rule->hits, 1, __ATOMIC_RELAXED);
        stall(rule);
        error = wanted;
    }
    errno = saved;
    return error;
}

bool lq_faults_skips_sync(void)
{
    (void)pthread_once(&once, init);
    return __atomic_load_n(&control->skips_sync, __ATOMIC_RELAXED) != 0;
}
