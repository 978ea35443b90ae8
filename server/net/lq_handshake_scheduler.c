#include "lq_handshake_scheduler.h"

#include "lq_check.h"
#include "lq_limits.h"

/* Limits the handshakes that jump the queue, so that a burst resumes in its original order. */
#define JUMPED_MAX (LQ_STALLED_HANDSHAKES_MAX - LQ_SHARED_HANDSHAKES_MAX)

/* Shedding leaves this many connections queued. A long backlog would otherwise replace the whole
 * queue at once, including the connections of addresses that have only one. */
#define QUEUED_MIN 4

static struct lq_scheduled *in_stage(struct lq_evictable *member)
{
    return LQ_CONTAINER(member, struct lq_scheduled, in_stage);
}

void lq_handshake_scheduler_init(struct lq_handshake_scheduler *scheduler, uint64_t seed)
{
    *scheduler = (struct lq_handshake_scheduler){.queue_since_ms = LQ_NEVER};
    lq_eviction_init(&scheduler->all, LQ_GRACE_MS, seed);
    for (int stage = 0; stage < LQ_STAGES; stage++) {
        lq_eviction_init(&scheduler->stages[stage], LQ_GRACE_MS, seed);
    }
}

void lq_handshake_scheduler_done(struct lq_handshake_scheduler *scheduler)
{
    lq_eviction_done(&scheduler->all);
    for (int stage = 0; stage < LQ_STAGES; stage++) {
        lq_eviction_done(&scheduler->stages[stage]);
    }
}

/* ---- Overload. */

static size_t count_queued(const struct lq_handshake_scheduler *scheduler)
{
    return scheduler->stages[LQ_STAGE_QUEUED].count + scheduler->stages[LQ_STAGE_LATE].count;
}

static uint64_t elapsed_ms(uint64_t since_ms, uint64_t now_ms)
{
    return now_ms - lq_earlier(since_ms, now_ms);
}

struct lq_handshake_load lq_handshake_scheduler_load(const struct lq_handshake_scheduler *scheduler,
                                                     uint64_t now_ms)
{
    const struct lq_evictable *victim = lq_eviction_victim(&scheduler->all);
    return (struct lq_handshake_load){.busy_ms = elapsed_ms(scheduler->queue_since_ms, now_ms),
                                      .n_queued = count_queued(scheduler),
                                      .n_active = scheduler->stages[LQ_STAGE_STARTED].count +
                                                  scheduler->stages[LQ_STAGE_ANSWERED].count,
                                      .largest_address =
                                          victim == NULL ? "" : lq_eviction_address(victim)};
}

/* Notes when the queue begins and ends. Returns when to check again, or LQ_NEVER. */
static uint64_t track_queue(struct lq_handshake_scheduler *scheduler, uint64_t now_ms)
{
    if (count_queued(scheduler) > 0) {
        scheduler->queue_since_ms = lq_earlier(scheduler->queue_since_ms, now_ms);
    } else if (now_ms < scheduler->full_until_ms) {
        return scheduler->full_until_ms;
    } else {
        scheduler->queue_since_ms = LQ_NEVER;
        scheduler->is_shedding = false;
    }
    return LQ_NEVER;
}

/* A connection that leaves well before its turn proves nothing: a client that has dialed several
 * times closes its later connections when the first one is served. */
void lq_handshake_scheduler_abandoned(struct lq_handshake_scheduler *scheduler,
                                      struct lq_scheduled *conn, uint64_t now_ms)
{
    bool is_behind_others =
        lq_handshake_scheduler_is_queued(conn) &&
        lq_eviction_nth(&scheduler->stages[conn->stage], lq_eviction_address(&conn->in_all), 0) !=
            &conn->in_stage;
    if (!is_behind_others &&
        elapsed_ms(scheduler->queue_since_ms, now_ms) >= LQ_HANDSHAKE_BUSY_MS &&
        elapsed_ms(conn->in_all.since_ms, now_ms) >= scheduler->latest_wait_ms) {
        scheduler->is_shedding = true;
    }
    lq_handshake_scheduler_remove(scheduler, conn);
}

static void record_turn(struct lq_handshake_scheduler *scheduler, const struct lq_scheduled *conn,
                        uint64_t now_ms)
{
    uint64_t hash = lq_eviction_hash(&conn->in_all);
    scheduler->turns[hash % LQ_HANDSHAKE_TURNS] = (struct lq_handshake_turn){hash, now_ms};
    scheduler->latest_wait_ms = elapsed_ms(conn->in_all.since_ms, now_ms);
}

/* Returns whether `conn` is alone from its address in its queue, and the address had no recent turn.
 * A flood from one address fails one test or the other, however soon it closes its connections. */
static bool is_newcomer(const struct lq_handshake_scheduler *scheduler,
                        const struct lq_scheduled *conn)
{
    uint64_t hash = lq_eviction_hash(&conn->in_all);
    const struct lq_handshake_turn *turn = &scheduler->turns[hash % LQ_HANDSHAKE_TURNS];
    return lq_eviction_nth(&scheduler->stages[conn->stage], lq_eviction_address(&conn->in_all),
                           1) == NULL &&
           (turn->address_hash != hash ||
            elapsed_ms(turn->at_ms, conn->in_all.since_ms) >= LQ_HANDSHAKE_BUSY_MS);
}

/* ---- Moving connections between stages. */

static void move(struct lq_handshake_scheduler *scheduler, struct lq_scheduled *conn,
                 enum lq_handshake_stage stage)
{
    lq_eviction_remove(&scheduler->stages[conn->stage], &conn->in_stage);
    conn->stage = stage;
    lq_eviction_add(&scheduler->stages[stage], &conn->in_stage, lq_eviction_address(&conn->in_all),
                    conn->in_all.since_ms);
}

/* Returns the time from which the address of `member` counts as stalled, which is when its full
 * share of answered handshakes has waited for a grace period. Returns LQ_NEVER if the address has
 * less than its share. */
static uint64_t stalled_at_ms(const struct lq_handshake_scheduler *scheduler,
                              const struct lq_evictable *member)
{
    const struct lq_evictable *last = lq_eviction_nth(
        &scheduler->stages[LQ_STAGE_ANSWERED], lq_eviction_address(member), LQ_HANDSHAKE_SHARE - 1);
    return last == NULL ? LQ_NEVER : last->since_ms + LQ_GRACE_MS;
}

void lq_handshake_scheduler_add(struct lq_handshake_scheduler *scheduler, struct lq_scheduled *conn,
                                const char *address, uint64_t arrived_ms)
{
    lq_eviction_add(&scheduler->all, &conn->in_all, address, arrived_ms);
    move(scheduler, conn, LQ_STAGE_SILENT);
}

void lq_handshake_scheduler_enqueue(struct lq_handshake_scheduler *scheduler,
                                    struct lq_scheduled *conn)
{
    uint64_t arrived_ms = conn->in_all.since_ms;
    bool is_late = arrived_ms >= stalled_at_ms(scheduler, &conn->in_all) ||
                   lq_eviction_is_flooded(&scheduler->stages[LQ_STAGE_ANSWERED], arrived_ms);
    LQ_CHECK(conn->stage == LQ_STAGE_SILENT);
    move(scheduler, conn, is_late ? LQ_STAGE_LATE : LQ_STAGE_QUEUED);
    if (scheduler->is_shedding && is_newcomer(scheduler, conn)) {
        lq_eviction_make_next(&scheduler->stages[conn->stage], &conn->in_stage);
    }
}

void lq_handshake_scheduler_answered(struct lq_handshake_scheduler *scheduler,
                                     struct lq_scheduled *conn, uint64_t now_ms)
{
    if (conn->stage == LQ_STAGE_STARTED) {
        lq_eviction_restart(&scheduler->all, &conn->in_all, now_ms);
        move(scheduler, conn, LQ_STAGE_ANSWERED);
    }
}

void lq_handshake_scheduler_remove(struct lq_handshake_scheduler *scheduler,
                                   struct lq_scheduled *conn)
{
    scheduler->n_jumped -= conn->jumped_queue;
    conn->jumped_queue = false;
    lq_eviction_remove(&scheduler->all, &conn->in_all);
    lq_eviction_remove(&scheduler->stages[conn->stage], &conn->in_stage);
}

void lq_handshake_scheduler_authenticated(struct lq_handshake_scheduler *scheduler,
                                          struct lq_scheduled *conn)
{
    lq_eviction_authenticated(&scheduler->all, &conn->in_all);
    lq_handshake_scheduler_remove(scheduler, conn);
}

/* ---- Eviction. */

/* Evicts `conn` if its grace period has ended. Otherwise reports when that period ends. */
static struct lq_schedule evict_if_due(struct lq_handshake_scheduler *scheduler,
                                       struct lq_scheduled *conn, uint64_t now_ms)
{
    uint64_t due_ms = lq_eviction_grace_end_ms(&scheduler->all, &conn->in_all, now_ms);
    if (due_ms > now_ms) {
        return (struct lq_schedule){.again_ms = due_ms};
    }
    lq_eviction_evict(&scheduler->all, &conn->in_all, now_ms);
    lq_eviction_evict(&scheduler->stages[conn->stage], &conn->in_stage, now_ms);
    lq_handshake_scheduler_remove(scheduler, conn);
    return (struct lq_schedule){.evict = conn, .again_ms = now_ms};
}

/* Frees a TLS session if all are in use. `again_ms` is `now_ms` if a session is now available. An
 * answered handshake is a candidate only if answered handshakes hold nearly all sessions. */
static struct lq_schedule free_session(struct lq_handshake_scheduler *scheduler, uint64_t now_ms)
{
    const struct lq_eviction_set *started = &scheduler->stages[LQ_STAGE_STARTED];
    const struct lq_eviction_set *answered = &scheduler->stages[LQ_STAGE_ANSWERED];
    struct lq_schedule first = {.again_ms = LQ_NEVER}, second;
    if (started->count + answered->count < LQ_ACTIVE_HANDSHAKES_MAX) {
        return (struct lq_schedule){.again_ms = now_ms};
    }
    if (started->count > 0) {
        first = evict_if_due(scheduler, in_stage(lq_eviction_victim(started)), now_ms);
    }
    if (first.evict != NULL || answered->count < LQ_STALLED_HANDSHAKES_MAX) {
        return first;
    }
    second = evict_if_due(scheduler, in_stage(lq_eviction_victim(answered)), now_ms);
    second.again_ms = lq_earlier(first.again_ms, second.again_ms);
    return second;
}

/* Returns the time from which clients, not the server, hold up the queue, or LQ_NEVER. */
static uint64_t queue_stalled_at_ms(const struct lq_handshake_scheduler *scheduler, uint64_t now_ms)
{
    const struct lq_eviction_set *answered = &scheduler->stages[LQ_STAGE_ANSWERED];
    if (lq_eviction_is_flooded(&scheduler->stages[LQ_STAGE_STARTED], now_ms) ||
        lq_eviction_is_flooded(answered, now_ms)) {
        return now_ms;
    }
    return answered->count < LQ_SHARED_HANDSHAKES_MAX ? LQ_NEVER
                                                      : lq_eviction_due_ms(answered, now_ms);
}

static struct lq_schedule evict_stalled(struct lq_handshake_scheduler *scheduler, uint64_t now_ms)
{
    struct lq_evictable *victim = lq_eviction_victim(&scheduler->all);
    struct lq_scheduled *conn;
    uint64_t from_ms;
    if (victim == NULL) {
        return (struct lq_schedule){.again_ms = LQ_NEVER};
    }
    conn = LQ_CONTAINER(victim, struct lq_scheduled, in_all);
    from_ms =
        lq_handshake_scheduler_is_queued(conn) ? queue_stalled_at_ms(scheduler, now_ms) : now_ms;
    return from_ms > now_ms ? (struct lq_schedule){.again_ms = from_ms}
                            : evict_if_due(scheduler, conn, now_ms);
}

/* Evicts from the longer queue, which must not be empty. The victim has not stalled, so the grace
 * period of the others stays as it is. */
static struct lq_schedule evict_queued(struct lq_handshake_scheduler *scheduler, uint64_t now_ms)
{
    const struct lq_eviction_set *queued = &scheduler->stages[LQ_STAGE_QUEUED];
    const struct lq_eviction_set *late = &scheduler->stages[LQ_STAGE_LATE];
    struct lq_scheduled *conn =
        in_stage(lq_eviction_victim(late->count > queued->count ? late : queued));
    uint64_t due_ms = conn->in_all.since_ms + LQ_EVICTION_GRACE_MIN_MS;
    if (due_ms > now_ms) {
        return (struct lq_schedule){.again_ms = due_ms};
    }
    lq_handshake_scheduler_remove(scheduler, conn);
    return (struct lq_schedule){.evict = conn, .again_ms = now_ms};
}

struct lq_schedule lq_handshake_scheduler_make_room(struct lq_handshake_scheduler *scheduler,
                                                    uint64_t now_ms)
{
    struct lq_schedule first = evict_stalled(scheduler, now_ms), second;
    if (first.evict != NULL || count_queued(scheduler) <= QUEUED_MIN) {
        return first;
    }
    scheduler->full_until_ms = now_ms + LQ_HANDSHAKE_BUSY_MS;
    if (!scheduler->is_shedding) {
        return first;
    }
    second = evict_queued(scheduler, now_ms);
    second.again_ms = lq_earlier(first.again_ms, second.again_ms);
    return second;
}

/* ---- Starting handshakes. */

/* Rotates stage QUEUED to the next address that may start a handshake. Returns `now_ms` if there is
 * such an address, and sets `ret_end`. Otherwise returns when there will be one, or LQ_NEVER. */
static uint64_t find_queued(struct lq_handshake_scheduler *scheduler, uint64_t now_ms,
                            enum lq_queue_end *ret_end)
{
    struct lq_eviction_set *queued = &scheduler->stages[LQ_STAGE_QUEUED];
    size_t n_answered = scheduler->stages[LQ_STAGE_ANSWERED].count;
    uint64_t again_ms = LQ_NEVER;
    /* Every skipped address has its full share, so this many steps reach any other address. */
    for (size_t i = 0; queued->count > 0 && i <= n_answered / LQ_HANDSHAKE_SHARE; i++) {
        uint64_t stalled_ms = stalled_at_ms(scheduler, lq_eviction_peek_next(queued));
        if (n_answered < LQ_SHARED_HANDSHAKES_MAX || stalled_ms == LQ_NEVER) {
            *ret_end = lq_eviction_is_flooded(&scheduler->stages[LQ_STAGE_STARTED], now_ms)
                           ? LQ_QUEUE_BOTH_ENDS
                           : LQ_QUEUE_OLDEST;
            return now_ms;
        }
        if (n_answered < LQ_STALLED_HANDSHAKES_MAX && scheduler->n_jumped < JUMPED_MAX) {
            if (stalled_ms <= now_ms) {
                *ret_end = LQ_QUEUE_NEWEST;
                return now_ms;
            }
            again_ms = lq_earlier(again_ms, stalled_ms);
        }
        lq_eviction_skip_next(queued);
    }
    return again_ms;
}

static struct lq_scheduled *take_next(struct lq_handshake_scheduler *scheduler,
                                      enum lq_handshake_stage stage, enum lq_queue_end end)
{
    return in_stage(lq_eviction_take_next(&scheduler->stages[stage],
                                          scheduler->is_shedding ? LQ_QUEUE_NEWEST : end));
}

/* Late connections are taken from both ends. A legitimate client thus rarely waits for all the
 * stalled connections from its own address, and newer connections cannot starve it. */
struct lq_schedule lq_handshake_scheduler_next(struct lq_handshake_scheduler *scheduler,
                                               uint64_t now_ms)
{
    struct lq_eviction_set *late = &scheduler->stages[LQ_STAGE_LATE];
    enum lq_queue_end end = LQ_QUEUE_OLDEST;
    uint64_t track_ms = track_queue(scheduler, now_ms);
    uint64_t queued_ms = find_queued(scheduler, now_ms, &end);
    struct lq_schedule schedule;
    if (queued_ms > now_ms && late->count == 0) {
        return (struct lq_schedule){.again_ms = lq_earlier(queued_ms, track_ms)};
    }
    schedule = free_session(scheduler, now_ms);
    if (schedule.again_ms > now_ms) {
        return schedule;
    }
    scheduler->started_late = late->count > 0 && (queued_ms > now_ms || !scheduler->started_late);
    schedule.start = scheduler->started_late
                         ? take_next(scheduler, LQ_STAGE_LATE, LQ_QUEUE_BOTH_ENDS)
                         : take_next(scheduler, LQ_STAGE_QUEUED, end);
    record_turn(scheduler, schedule.start, now_ms);
    schedule.start->jumped_queue = !scheduler->started_late && end == LQ_QUEUE_NEWEST;
    scheduler->n_jumped += schedule.start->jumped_queue;
    move(scheduler, schedule.start, LQ_STAGE_STARTED);
    return schedule;
}
