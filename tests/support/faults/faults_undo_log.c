/* The undo log of changes that are not yet durable. It is a shared mapping of the file STATE/book,
 * so the kernel owns the pages and every store survives a kill.
 *
 *   header (one page) | arena 0 | arena 1
 *
 * Records are stored consecutively in the active arena. `used` advances past a new record only when
 * the record is complete. Retired records are skipped. When all records are retired, the arena is
 * reset. When many are retired or the arena is full, the live records are copied to the other
 * arena, which then becomes active with a single store.
 *
 * A restarted process continues the existing log, because changes that were not durable before the
 * restart are still not durable. Only one process may use the log at a time. */
#include "faults.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define MAGIC       "lqfault1"
#define HEAD_BYTES  4096u
#define ARENA_BYTES (UINT64_C(128) << 20)
/* the log is compacted once more than this many records have nothing left to undo */
#define COMPACT_THRESHOLD 4096u

struct head {
    char magic[8];
    uint64_t arena_bytes;
    uint64_t active; /* index of the arena that holds the records: 0 or 1 */
    uint64_t used[2];
    uint64_t next_seq;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct head *head; /* NULL until the log is mapped */
static bool has_lost;     /* a sync has failed, so `record->lost` may be nonzero in some record */

static void *arena(uint64_t which)
{
    return (char *)head + HEAD_BYTES + which * ARENA_BYTES;
}

static struct lq_faults_record *first(void)
{
    return arena(head->active);
}

static struct lq_faults_record *next(struct lq_faults_record *record)
{
    return (struct lq_faults_record *)(void *)((char *)record + record->bytes);
}

static struct lq_faults_record *end(void)
{
    return (struct lq_faults_record *)(void *)((char *)arena(head->active) +
                                               head->used[head->active]);
}

static void attach(void)
{
    struct stat st;
    struct stat dir;
    size_t bytes = HEAD_BYTES + 2 * ARENA_BYTES;
    int at = lq_faults_state_fd();
    int fd = (int)lq_faults_raw(SYS_openat, at, "book", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || lq_faults_fstat(fd, &st) != 0 || flock(fd, LOCK_EX | LOCK_NB) != 0) {
        lq_faults_abort("cannot open and lock the undo log: %s", strerror(errno));
    }
    if (lq_faults_fstat(lq_faults_dir_fd(), &dir) != 0 || dir.st_dev != st.st_dev) {
        lq_faults_abort("LQ_FAULTS_DIR and LQ_FAULTS_STATE must be on the same file system");
    }
    if (lq_faults_raw(SYS_ftruncate, fd, bytes) != 0 ||
        (lq_faults_raw(SYS_mkdirat, at, "graves", 0700) != 0 && errno != EEXIST)) {
        lq_faults_abort("cannot set up the state directory: %s", strerror(errno));
    }
    head = (struct head *)lq_faults_raw(SYS_mmap, NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED,
                                        fd, 0);
    if (head == MAP_FAILED) {
        lq_faults_abort("cannot map the undo log: %s", strerror(errno));
    }
    if (st.st_size == 0) {
        head->arena_bytes = ARENA_BYTES;
        head->next_seq = 1;
        memcpy(head->magic, MAGIC, sizeof head->magic);
    } else if (memcmp(head->magic, MAGIC, sizeof head->magic) != 0 ||
               head->arena_bytes != ARENA_BYTES) {
        lq_faults_abort("unsupported undo log version");
    }
    for (struct lq_faults_record *r = first(); r != end(); r = next(r)) {
        has_lost = has_lost || (r->live & r->lost) != 0;
    }
}

void lq_faults_lock(void)
{
    int saved = errno;
    (void)pthread_mutex_lock(&mutex);
    if (head == NULL) {
        attach();
    }
    errno = saved;
}

void lq_faults_unlock(void)
{
    (void)pthread_mutex_unlock(&mutex);
}

/* Stores `value` with release ordering. If this process is killed, a reader of the log then never
 * sees this store without the earlier ones. */
static void store(uint64_t *where, uint64_t value)
{
    __atomic_store_n(where, value, __ATOMIC_RELEASE);
}

/* Copies the records that can still be undone to the log's other half (arena), and makes that half
 * active. */
static void compact(void)
{
    uint64_t other = 1 - head->active;
    char *to = arena(other);
    uint64_t used = 0;
    for (struct lq_faults_record *r = first(); r != end(); r = next(r)) {
        if (r->live != 0) {
            memcpy(to + used, r, r->bytes);
            used += r->bytes;
        }
    }
    store(&head->used[other], used);
    store(&head->active, other);
}

struct lq_faults_record *lq_faults_append(enum lq_faults_kind kind, uint64_t ino, size_t extra)
{
    size_t bytes = sizeof(struct lq_faults_record) + (extra + 7) / 8 * 8;
    if (head->used[head->active] + bytes > ARENA_BYTES) {
        compact();
        if (head->used[head->active] + bytes > ARENA_BYTES / 2) {
            lq_faults_abort("the undo log is full: too much unsynced data");
        }
    }
    struct lq_faults_record *record = end();
    memset(record, 0, bytes);
    record->bytes = (uint32_t)bytes;
    record->kind = kind;
    record->ino = ino;
    record->seq = head->next_seq;
    store(&head->next_seq, head->next_seq + 1);
    return record;
}

void lq_faults_publish(struct lq_faults_record *record)
{
    store(&head->used[head->active], head->used[head->active] + record->bytes);
}

uint64_t lq_faults_next_seq(void)
{
    return head->next_seq;
}

/* ---- Updating the undo log when the process syncs its changes to disk. */

/* Returns the mask of a DATA record's sectors that are within `scope`. */
static uint64_t bits_within(const struct lq_faults_record *record,
                            const struct lq_faults_scope *scope)
{
    uint64_t bits = ~UINT64_C(0);
    if (scope->first > record->at) {
        uint64_t skip = scope->first - record->at;
        bits = skip >= LQ_FAULTS_PER_RECORD ? 0 : bits << skip;
    }
    if (scope->end <= record->at) {
        bits = 0;
    } else if (scope->end - record->at < LQ_FAULTS_PER_RECORD) {
        bits &= (UINT64_C(1) << (scope->end - record->at)) - 1;
    }
    return bits;
}

static bool is_child_of(const char *path, const char *dir)
{
    const char *slash = strrchr(path, '/');
    if (slash == NULL) {
        return strcmp(dir, ".") == 0;
    }
    return strlen(dir) == (size_t)(slash - path) && strncmp(path, dir, strlen(dir)) == 0;
}

static uint64_t names_within(const struct lq_faults_record *record, const char *dir)
{
    const char *name = (const char *)(record + 1);
    uint64_t bits = is_child_of(name, dir) ? 1 : 0;
    if (record->kind == LQ_FAULTS_RENAME && is_child_of(name + strlen(name) + 1, dir)) {
        bits |= 2;
    }
    return bits;
}

/* Returns which parts of the change in `record` are covered by a sync of `scope`. The result is a
 * bit mask with the same layout as `record->live`. */
static uint64_t covers(const struct lq_faults_scope *scope, const struct lq_faults_record *record)
{
    if (record->seq >= scope->mark) {
        return 0;
    }
    if (scope->everything) {
        return ~UINT64_C(0);
    }
    switch ((enum lq_faults_kind)record->kind) {
    case LQ_FAULTS_DATA:
        return record->ino == scope->ino ? bits_within(record, scope) : 0;
    case LQ_FAULTS_SIZE:
        return record->ino == scope->ino ? 1 : 0;
    case LQ_FAULTS_CREATE:
    case LQ_FAULTS_UNLINK:
    case LQ_FAULTS_RENAME:
    case LQ_FAULTS_MKDIR:
    case LQ_FAULTS_LINK:
        return scope->dir != NULL ? names_within(record, scope->dir) : 0;
    }
    lq_faults_abort("the undo log is corrupt");
}

static void settle_one(struct lq_faults_record *record, uint64_t bits,
                       enum lq_faults_outcome outcome)
{
    switch (outcome) {
    case LQ_FAULTS_DURABLE:
        store(&record->live, record->live & ~(bits & ~record->lost));
        if (record->live == 0 && record->backup != 0) {
            lq_faults_drop_backup(record->backup);
        }
        break;
    case LQ_FAULTS_LOST:
        store(&record->lost, record->lost | (record->live & bits));
        has_lost = true;
        break;
    case LQ_FAULTS_DIRTY:
        store(&record->lost, record->lost & ~bits);
        break;
    }
}

void lq_faults_set_outcome(const struct lq_faults_scope *scope, enum lq_faults_outcome outcome)
{
    uint64_t dead = 0;
    bool is_empty = true;
    if (outcome == LQ_FAULTS_DIRTY && !has_lost) {
        return;
    }
    for (struct lq_faults_record *r = first(); r != end(); r = next(r)) {
        uint64_t bits = r->live == 0 ? 0 : covers(scope, r);
        if ((bits & r->live) != 0) {
            settle_one(r, bits, outcome);
        }
        dead += r->live == 0;
        is_empty = is_empty && r->live == 0;
    }
    if (is_empty) {
        store(&head->used[head->active], 0);
        has_lost = false;
    } else if (dead > COMPACT_THRESHOLD) {
        compact();
    }
}

void lq_faults_drop_file(uint64_t ino)
{
    for (struct lq_faults_record *r = first(); r != end(); r = next(r)) {
        if (r->ino == ino && (r->kind == LQ_FAULTS_DATA || r->kind == LQ_FAULTS_SIZE)) {
            store(&r->live, 0);
        }
    }
}
