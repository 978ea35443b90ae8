/* The backend's `submit` function applies a request to the lock table immediately, and queues the
 * results for the session hub to take. The backend retains a request only if it is an acquire that
 * has to wait. When a release, an expiry or a cancel ends the wait, the request is found by its
 * sequence number. */
#include "lq_in_memory_backend.h"

#include "lq_check.h"
#include "lq_feature_level.h"
#include "lq_frame.h"
#include "lq_limits.h"
#include "lq_mem.h"
#include "lq_token_pace.h"
#include "lq_watched_keys.h"

/* Requests per event loop iteration. This is less than an iteration may read, so that an overload
 * queues up in the scheduler, which is fair, rather than in the kernel's list of readable
 * sockets. */
#define BATCH_MAX (LQ_ITERATION_WORK / 2)

/* In in-memory mode, this process is the only origin (source of commands). */
static const struct lq_origin_id self = {.node = 1, .incarnation = 1};

struct lq_in_memory {
    struct lq_backend backend;
    struct lq_table *table;
    struct lq_monitor *monitor; /* may be NULL */
    struct lq_stamp stamp;
    struct lq_outcomes outcomes; /* outcomes of the command being applied */
    uint64_t last_seq;
    uint64_t instance;
    uint64_t revision; /* number of commands applied */
    struct lq_token_pace pace;
    struct lq_map by_seq; /* queued acquires, by sequence number */

    struct lq_answer *answers; /* FIFO queue; the first `n_taken` have been consumed */
    size_t n_answers, cap_answers, n_taken;

    uint64_t start_ms;
    uint64_t sweep_ms;
    uint64_t next_sweep_ms;
    bool is_sweeping; /* the sweep for expired locks continues in the next event loop iteration */
};

/* Queues a result for the session hub to take. */
static void answer_with(struct lq_in_memory *memory, struct lq_request *request,
                        enum lq_answer_kind kind, uint64_t token)
{
    if (memory->n_answers == memory->cap_answers) {
        memory->cap_answers = memory->cap_answers == 0 ? 64 : 2 * memory->cap_answers;
        memory->answers = lq_realloc(memory->answers, memory->cap_answers, sizeof *memory->answers);
    }
    memory->answers[memory->n_answers++] =
        (struct lq_answer){.request = request, .kind = kind, .token = token};
}

static struct lq_in_memory *in_memory_of(struct lq_backend *backend)
{
    return LQ_CONTAINER(backend, struct lq_in_memory, backend);
}

/* ---- Looking up queued acquires by sequence number. */

static uint64_t hash_request(const struct lq_map_node *node, const void *context)
{
    (void)context;
    return lq_map_hash_u64(LQ_CONTAINER(node, const struct lq_request, by_seq)->seq);
}

static struct lq_request *find_queued(struct lq_in_memory *memory, uint64_t seq)
{
    struct lq_map_node *node = lq_map_chain(&memory->by_seq, lq_map_hash_u64(seq));
    for (; node != NULL; node = node->next) {
        struct lq_request *request = LQ_CONTAINER(node, struct lq_request, by_seq);
        if (request->seq == seq) {
            return request;
        }
    }
    return NULL;
}

/* Returns the request that `outcome` belongs to: either `submitted` or a queued acquire, which is
 * removed from `by_seq`. */
static struct lq_request *request_for(struct lq_in_memory *memory, const struct lq_outcome *outcome,
                                      struct lq_request *submitted)
{
    struct lq_request *queued;
    if (submitted != NULL && outcome->seq == submitted->seq) {
        return submitted;
    }
    queued = find_queued(memory, outcome->seq);
    LQ_CHECK(queued != NULL);
    lq_map_remove(&memory->by_seq, &queued->by_seq);
    return queued;
}

/* ---- Applying commands. */

static void on_granted(struct lq_in_memory *memory, struct lq_request *request,
                       const struct lq_outcome *outcome)
{
    if (request->count > 0) {
        lq_request_set_slot(request, 0, outcome->slot);
    }
    answer_with(memory, request, LQ_ANSWER_GRANTED, outcome->token);
}

static void on_slot(struct lq_in_memory *memory, const struct lq_outcome *outcome,
                    struct lq_request *submitted)
{
    bool is_submitted = submitted != NULL && outcome->seq == submitted->seq;
    struct lq_request *request = is_submitted ? submitted : find_queued(memory, outcome->seq);
    LQ_CHECK(request != NULL);
    lq_request_set_slot(request, outcome->lease_ms, outcome->slot);
}

static void answer_with_cause(struct lq_in_memory *memory, struct lq_request *request,
                              enum lq_answer_kind kind, const struct lq_outcome *outcome)
{
    if (lq_request_needs_mismatch(request, outcome)) {
        lq_request_fill_mismatch(request, memory->table);
    }
    answer_with(memory, request, kind, outcome->cause);
}

static void on_looked(struct lq_in_memory *memory, struct lq_request *request)
{
    LQ_CHECK(request != NULL);
    if (request->has_invalid_lease) {
        answer_with(memory, request, LQ_ANSWER_TOO_LONG, 0);
        return;
    }
    lq_request_fill_holder(request, memory->table);
    answer_with(memory, request, LQ_ANSWER_FOUND, 0);
}

static void on_outcome(struct lq_in_memory *memory, const struct lq_outcome *outcome,
                       struct lq_request *submitted)
{
    switch ((enum lq_outcome_kind)outcome->kind) {
    case LQ_OUTCOME_GRANTED:
        on_granted(memory, request_for(memory, outcome, submitted), outcome);
        break;
    case LQ_OUTCOME_SLOT:
        on_slot(memory, outcome, submitted);
        break;
    case LQ_OUTCOME_QUEUED:
        LQ_CHECK(submitted != NULL);
        lq_request_drop_list(submitted);
        submitted->was_queued = true;
        lq_map_insert(&memory->by_seq, &submitted->by_seq, lq_map_hash_u64(submitted->seq));
        answer_with(memory, submitted, LQ_ANSWER_OPEN, 0);
        break;
    case LQ_OUTCOME_TIMEOUT:
        answer_with(memory, submitted, LQ_ANSWER_TIMEOUT, 0);
        break;
    case LQ_OUTCOME_BUSY:
        answer_with_cause(memory, submitted, LQ_ANSWER_BUSY, outcome);
        break;
    case LQ_OUTCOME_RESERVATION:
        answer_with_cause(memory, submitted, LQ_ANSWER_RESERVATION, outcome);
        break;
    case LQ_OUTCOME_RUN:
        lq_request_fill_run(submitted, memory->table, outcome);
        answer_with(memory, submitted, LQ_ANSWER_FOUND, 0);
        break;
    case LQ_OUTCOME_RELEASED:
        answer_with(memory, submitted, LQ_ANSWER_RELEASED, 0);
        break;
    case LQ_OUTCOME_NOT_HELD:
        answer_with(memory, submitted, LQ_ANSWER_NOT_HELD, 0);
        break;
    case LQ_OUTCOME_RENEWED:
        answer_with(memory, submitted, LQ_ANSWER_RENEWED, 0);
        break;
    case LQ_OUTCOME_UNCHANGED:
        answer_with(memory, submitted, LQ_ANSWER_UNCHANGED, 0);
        break;
    case LQ_OUTCOME_CANCELLED:
        answer_with(memory, request_for(memory, outcome, NULL), LQ_ANSWER_CANCELLED, 0);
        break;
    case LQ_OUTCOME_SUPERSEDED:
        answer_with(memory, request_for(memory, outcome, submitted), LQ_ANSWER_SUPERSEDED, 0);
        break;
    case LQ_OUTCOME_ABANDONED:
        answer_with(memory, submitted, LQ_ANSWER_ABANDONED, 0);
        break;
    case LQ_OUTCOME_WHO:
        on_looked(memory, submitted);
        break;
    case LQ_OUTCOME_TOO_LONG:
        answer_with(memory, submitted, LQ_ANSWER_TOO_LONG, 0);
        break;
    case LQ_OUTCOME_NOT_QUEUED: /* the cancel came too late; the acquire already got its grant */
    case LQ_OUTCOME_EXPIRED:
    case LQ_OUTCOME_STALE:
    case LQ_OUTCOME_OPENED:
    case LQ_OUTCOME_ADMITTED:
        break;
    case LQ_OUTCOME_SKIPPED:
    case LQ_OUTCOME_REFUSED:
    case LQ_OUTCOME_CLOSED:
    case LQ_OUTCOME_QUARANTINED:
        LQ_BUG("outcome is impossible in in-memory mode");
    }
}

/* Applies `command` to the lock table. `submitted` is the client request that produced the command,
 * or NULL if there is none. Returns the number of outcomes, which callers use as a measure of the
 * work done. */
static size_t apply(struct lq_in_memory *memory, const struct lq_command *command,
                    struct lq_request *submitted)
{
    size_t n;
    memory->stamp.time_ms = memory->backend.now_ms;
    memory->revision++;
    if (memory->monitor != NULL) {
        memory->monitor->index++;
    }
    lq_table_apply(memory->table, command, &memory->stamp, &memory->outcomes);
    for (size_t i = 0; i < memory->outcomes.count; i++) {
        on_outcome(memory, &memory->outcomes.items[i], submitted);
    }
    n = memory->outcomes.count;
    memory->outcomes.count = 0;
    return n;
}

/* Ends all overdue holders of the request's key, so that an acquire or a query never sees an expired
 * holder. */
static void expire_key(struct lq_in_memory *memory, const struct lq_request *request)
{
    struct lq_command expire;
    if (lq_table_key_due(memory->table, request->key, request->key_len, memory->backend.now_ms,
                         &expire)) {
        (void)apply(memory, &expire, NULL);
    }
}

static void in_memory_submit(struct lq_backend *backend, struct lq_request *request)
{
    struct lq_in_memory *memory = in_memory_of(backend);
    struct lq_command command = lq_request_command(request);
    if (!lq_request_is_change(request)) {
        expire_key(memory, request);
    }
    command.origin = self;
    request->seq = command.seq = ++memory->last_seq;
    (void)apply(memory, &command, request);
}

/* ---- Expiry. */

/* Ends one batch of grants whose leases have expired. Each expiry may pass the lock to several
 * waiters. Returns true if more expired grants may remain. */
static bool expire_due(struct lq_in_memory *memory, enum lq_lease_filter which)
{
    struct lq_command expire;
    size_t n = 0;
    while (n < LQ_ITERATION_EXPIRES) {
        size_t n_outcomes;
        if (!lq_table_due(memory->table, which, memory->backend.now_ms, &expire)) {
            return false;
        }
        n_outcomes = apply(memory, &expire, NULL);
        n += n_outcomes > 2 ? n_outcomes - 1 : 1;
    }
    return true;
}

/* Like expire_due, for the keys that clients watch. */
static void expire_watched(struct lq_in_memory *memory)
{
    uint64_t now_ms = memory->backend.now_ms;
    struct lq_command expire;
    size_t n = 0;
    while (n < LQ_ITERATION_EXPIRES && lq_table_watched_deadline(memory->table) <= now_ms) {
        n +=
            lq_table_watched_due(memory->table, now_ms, &expire) ? apply(memory, &expire, NULL) : 1;
    }
}

/* Grants locks to waiters that can now hold them, one batch per call. Batching matters because
 * 10,000 readers may be waiting for one writer. */
static void admit(struct lq_in_memory *memory)
{
    struct lq_command admit;
    size_t n = 0;
    while (n < LQ_ITERATION_ADMITS && lq_table_admit(memory->table, &admit)) {
        n += apply(memory, &admit, NULL);
    }
}

/* Returns the time of the next sweep, which removes expired leases. Sweeps are periodic, but shared
 * holders that have already ended are removed without delay, so that the history reports their expiry
 * close to the grant that replaced them. */
static uint64_t sweep_at_ms(const struct lq_in_memory *memory)
{
    return lq_table_counts(memory->table).ended > 0 ? 0 : memory->next_sweep_ms;
}

static void sweep(struct lq_in_memory *memory)
{
    uint64_t now_ms = memory->backend.now_ms;
    if (!memory->is_sweeping && now_ms < sweep_at_ms(memory)) {
        return;
    }
    if (!memory->is_sweeping) {
        memory->next_sweep_ms =
            now_ms + memory->sweep_ms - (now_ms - memory->start_ms) % memory->sweep_ms;
    }
    memory->is_sweeping = expire_due(memory, LQ_LEASES_ALL);
}

/* ---- Backend operations. */

static void update_pace(struct lq_in_memory *memory)
{
    lq_token_pace_update(&memory->pace, lq_table_counts(memory->table).last_token,
                         memory->backend.now_ms);
}

static void in_memory_begin(struct lq_backend *backend, uint64_t now_ms)
{
    struct lq_in_memory *memory = in_memory_of(backend);
    backend->now_ms = now_ms;
    /* The result can be ignored. If more leases have expired, the backend's `deadline` function
     * requests another event loop iteration. */
    (void)expire_due(memory, LQ_LEASES_CONTENDED);
    expire_watched(memory);
    if (lq_quota_is_set(&memory->stamp.limits.lock_quota)) {
        /* Expired locks count toward the quota until they are removed, so do not await the sweep. */
        memory->is_sweeping = expire_due(memory, LQ_LEASES_ALL);
    }
    admit(memory);
    update_pace(memory);
}

static int64_t in_memory_room(const struct lq_backend *backend)
{
    return lq_token_pace_credit(&LQ_CONTAINER(backend, const struct lq_in_memory, backend)->pace);
}

static void in_memory_cancel(struct lq_backend *backend, struct lq_request *request)
{
    struct lq_in_memory *memory = in_memory_of(backend);
    struct lq_command cancel = lq_request_cancel_command(request);
    cancel.origin = self;
    cancel.seq = ++memory->last_seq;
    (void)apply(memory, &cancel, NULL);
}

static bool in_memory_has_waiter_behind(struct lq_backend *backend,
                                        const struct lq_request *request)
{
    return lq_table_has_waiter_behind(in_memory_of(backend)->table, self, request->seq);
}

static void in_memory_end(struct lq_backend *backend)
{
    sweep(in_memory_of(backend));
    update_pace(in_memory_of(backend));
}

static bool in_memory_take(struct lq_backend *backend, struct lq_answer *ret_answer)
{
    struct lq_in_memory *memory = in_memory_of(backend);
    if (memory->n_taken == memory->n_answers) {
        memory->n_taken = memory->n_answers = 0;
        return false;
    }
    *ret_answer = memory->answers[memory->n_taken++];
    return true;
}

static uint64_t in_memory_deadline(const struct lq_backend *backend)
{
    const struct lq_in_memory *memory = LQ_CONTAINER(backend, const struct lq_in_memory, backend);
    uint64_t deadline = lq_earlier(lq_table_next_deadline(memory->table, LQ_LEASES_CONTENDED),
                                   lq_table_watched_deadline(memory->table));
    struct lq_command admit;
    if (memory->is_sweeping || lq_table_admit(memory->table, &admit)) {
        return 0;
    }
    if (lq_table_next_deadline(memory->table, LQ_LEASES_ALL) != LQ_NEVER) {
        deadline = lq_earlier(deadline, sweep_at_ms(memory));
    }
    if (in_memory_room(backend) <= 0) {
        deadline = lq_earlier(deadline, backend->now_ms + 1);
    }
    return deadline;
}

static struct lq_applied in_memory_applied(const struct lq_backend *backend)
{
    const struct lq_in_memory *memory = LQ_CONTAINER(backend, const struct lq_in_memory, backend);
    return (struct lq_applied){
        .table = memory->table, .instance = memory->instance, .revision = memory->revision};
}

static const struct lq_backend_ops in_memory_ops = {
    .begin = in_memory_begin,
    .room = in_memory_room,
    .submit = in_memory_submit,
    .cancel = in_memory_cancel,
    .has_waiter_behind = in_memory_has_waiter_behind,
    .end = in_memory_end,
    .take = in_memory_take,
    .deadline = in_memory_deadline,
    .applied = in_memory_applied,
};

struct lq_backend *lq_in_memory_new(const struct lq_in_memory_options *options, uint64_t now_ms)
{
    struct lq_in_memory *memory = lq_calloc(1, sizeof *memory);
    LQ_CHECK(options->sweep_ms >= 1);
    memory->backend = (struct lq_backend){
        .ops = &in_memory_ops, .level = LQ_LEVEL_MAX, .batch_max = BATCH_MAX, .is_ready = true};
    memory->table = lq_table_new_in_memory(options->secret, options->first_token);
    memory->backend.now_ms = now_ms;
    memory->instance = options->instance;
    memory->stamp = (struct lq_stamp){.limits = options->limits};
    lq_token_pace_init(&memory->pace, options->grants_per_ms, options->first_token - 1, now_ms);
    lq_outcomes_init(&memory->outcomes);
    lq_map_init(&memory->by_seq, hash_request, NULL);
    memory->start_ms = now_ms;
    memory->sweep_ms = options->sweep_ms;
    memory->next_sweep_ms = now_ms + options->sweep_ms;
    (void)apply(memory, &(struct lq_command){.type = LQ_COMMAND_ORIGIN_OPEN, .origin = self}, NULL);
    memory->monitor = options->monitor;
    if (memory->monitor != NULL) {
        lq_monitor_attach(memory->monitor, memory->table,
                          (struct lq_gap){.kind = LQ_GAP_START, .time_ms = now_ms});
    }
    return &memory->backend;
}

void lq_in_memory_free(struct lq_backend *backend)
{
    struct lq_in_memory *memory;
    if (backend == NULL) {
        return;
    }
    memory = in_memory_of(backend);
    lq_table_free(memory->table);
    lq_outcomes_done(&memory->outcomes);
    lq_map_done(&memory->by_seq);
    lq_free(memory->answers);
    lq_free(memory);
}

struct lq_table *lq_in_memory_table(const struct lq_backend *backend)
{
    return LQ_CONTAINER(backend, const struct lq_in_memory, backend)->table;
}
