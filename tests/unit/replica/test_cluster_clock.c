/* Tests cluster time with a model of three nodes whose clocks drift. Logs follow Raft's rules,
 * messages are delayed, and leaders die, restart or do not notice that they were deposed. Real time
 * is in microseconds, to expose rounding errors. */
#include "lq_cluster_clock.h"
#include "lq_test.h"
#include "support/fast_assert.h"

#include <stdlib.h>
#include <string.h>

#define NODES        3
#define ENTRIES_MAX  300
#define MESSAGES_MAX 48

struct entry {
    uint64_t term, stamp_ms, at_us;
    int64_t least_lead; /* smallest result of lead_of() for this entry and all earlier ones */
};

struct log {
    size_t n;
    struct entry entries[ENTRIES_MAX];
};

struct node {
    struct lq_cluster_clock clock;
    struct log log;
    uint64_t term; /* the highest term seen */
    uint64_t rate_ppm, offset_us;
    bool is_leading;
    /* `heard_term` is the term of the leader from which this node has sampled the cluster time.
     * `ping_us` is the send time of this node's latest ping that the same leader has echoed. */
    uint64_t heard_term, ping_us;
    /* The latest cluster time received from the leader that created the log's last entry, and the
     * local time of its arrival. */
    uint64_t good_ms, good_own_ms;
};

struct message {
    bool is_used;
    size_t to;
    uint64_t arrival_us, term, cluster_ms, ping_us;
    struct log log; /* the prefix of the sender's log that is sent */
};

struct world {
    struct lq_rand rand;
    uint64_t now_us, term;
    struct node nodes[NODES];
    struct message messages[MESSAGES_MAX];
    uint64_t n_changes, n_stamps, n_ages;
};

static uint64_t below(struct world *world, uint64_t n)
{
    return lq_rand_below(&world->rand, n);
}

static uint64_t own_at(const struct node *node, uint64_t at_us)
{
    return (node->offset_us + at_us * node->rate_ppm / 1000000) / 1000;
}

static uint64_t own(const struct world *world, const struct node *node)
{
    return own_at(node, world->now_us);
}

/* Returns how far a timestamp is ahead of a reference clock, in units of 10 ns. The reference clock
 * runs 1% faster than real time. */
static int64_t lead_of(uint64_t stamp_ms, uint64_t at_us)
{
    return (int64_t)(stamp_ms * 100000) - (int64_t)(at_us * 101);
}

static struct entry *last_of(struct log *log)
{
    return &log->entries[log->n - 1];
}

/* ---- Invariants. */

/* Appends an entry, and checks two invariants. Timestamps never decrease along the log. Between any
 * two entries, cluster time advances no faster than real time, with a tolerance of 1% plus 2 ms. */
static void stamp(struct world *world, struct node *node)
{
    struct entry *last = last_of(&node->log);
    struct entry entry = {.term = node->term, .at_us = world->now_us};
    int64_t lead;
    if (node->log.n == ENTRIES_MAX) {
        return;
    }
    entry.stamp_ms = lq_cluster_clock_now(&node->clock, own(world, node));
    lead = lead_of(entry.stamp_ms, entry.at_us);
    LQ_FAST_ASSERT(entry.stamp_ms >= last->stamp_ms);
    LQ_FAST_ASSERT(lead - last->least_lead <= 2 * 100000);
    entry.least_lead = lead < last->least_lead ? lead : last->least_lead;
    node->log.entries[node->log.n++] = entry;
    lq_cluster_clock_observe(&node->clock, entry.term, entry.stamp_ms, own(world, node));
    world->n_stamps++;
}

/* Checks that cluster time does not fall far behind when the leader changes. Let T be the last
 * cluster time that the new leader received from the old leader. The new leader's clock must start
 * at no less than T plus 97% of the time since T arrived. The check applies only if the old leader
 * created the last log entry. */
static void check_loss(const struct world *world, const struct node *node)
{
    uint64_t silence_ms = own(world, node) - node->good_own_ms;
    uint64_t base_ms = lq_cluster_clock_now(&node->clock, own(world, node));
    LQ_FAST_ASSERT(node->good_ms == 0 || base_ms + 2 >= node->good_ms + silence_ms * 97 / 100);
}

/* Checks the ages that the node's clock reports for the current leader's entries. A reported age
 * must not be below the true age. It may be higher, but only by about as much as message delays
 * explain. The tolerance is 3 ms: both clocks are read in whole milliseconds, and a new leader's
 * clock pauses for 1 ms. */
static void check_ages(struct world *world, struct node *node)
{
    uint64_t own_ms = own(world, node);
    for (size_t i = node->log.n; i > 0 && node->log.n - i < 5; i--) {
        const struct entry *entry = &node->log.entries[i - 1];
        uint64_t age_us = world->now_us - entry->at_us, age_ms;
        if (entry->term != (node->is_leading ? node->term : node->heard_term)) {
            break;
        }
        age_ms = lq_cluster_clock_age(&node->clock, entry->stamp_ms, own_ms);
        if (node->ping_us == 0 && !node->is_leading) {
            LQ_FAST_ASSERT(age_ms == LQ_AGE_UNKNOWN);
            continue;
        }
        LQ_FAST_ASSERT(age_ms * 1000 + 3100 >= age_us / 100 * 99);
        age_us += node->is_leading ? 0 : world->now_us - node->ping_us;
        LQ_FAST_ASSERT(age_ms * 1000 <= age_us + age_us / 20 + 5000);
        world->n_ages++;
    }
}

/* ---- Random events: messages, elections and restarts. */

static uint64_t draw_delay(struct world *world)
{
    switch (below(world, 8)) {
    case 0:
        return below(world, 2000000);
    case 1:
        return 0;
    default:
        return 100 + below(world, 3000);
    }
}

static void send(struct world *world, struct node *from, size_t to)
{
    struct message *message = &world->messages[below(world, MESSAGES_MAX)];
    uint64_t echoed_us = below(world, 300000);
    if (message->is_used) {
        return;
    }
    *message = (struct message){.is_used = true, .to = to, .term = from->term, .log = from->log};
    message->arrival_us = world->now_us + draw_delay(world);
    message->cluster_ms = lq_cluster_clock_now(&from->clock, own(world, from));
    message->ping_us =
        below(world, 4) == 0 || echoed_us >= world->now_us ? 0 : world->now_us - echoed_us;
    if (below(world, 4) == 0) {
        message->log.n = 1 + below(world, from->log.n);
    }
}

/* Appends entries as Raft does: matching entries stay, and a conflict truncates the log. */
static void take_entries(struct log *log, const struct log *sent)
{
    for (size_t i = 0; i < sent->n; i++) {
        if (i >= log->n || log->entries[i].term != sent->entries[i].term) {
            log->n = i + 1;
            log->entries[i] = sent->entries[i];
        }
    }
}

static void raise_term(struct world *world, struct node *node, uint64_t term)
{
    if (term <= node->term) {
        return;
    }
    node->term = term;
    /* A leader steps down. One time in four, its cluster clock is deliberately not told. */
    if (node->is_leading && below(world, 4) != 0) {
        lq_cluster_clock_follow(&node->clock, own(world, node));
    }
    node->is_leading = false;
    lq_cluster_clock_forget_leader(&node->clock);
    node->heard_term = node->ping_us = 0;
}

static void take_time(struct world *world, struct node *node, const struct message *message)
{
    uint64_t own_ms = own(world, node), echo_ms = own_at(node, message->ping_us);
    if (last_of(&node->log)->term == message->term) {
        lq_cluster_clock_observe(&node->clock, message->term, message->cluster_ms, own_ms);
    }
    lq_cluster_clock_sample_leader(&node->clock, message->cluster_ms,
                                   message->ping_us == 0 ? 0 : echo_ms);
    node->heard_term = message->term;
    node->ping_us = message->ping_us == 0 ? node->ping_us : message->ping_us;
}

static void receive(struct world *world, struct message *message)
{
    struct node *node = &world->nodes[message->to];
    message->is_used = false;
    if (message->term < node->term) {
        return;
    }
    raise_term(world, node, message->term);
    take_entries(&node->log, &message->log);
    take_time(world, node, message);
    node->good_ms = 0; /* disables check_loss, unless the time is set again below */
    if (last_of(&node->log)->term == message->term) {
        node->good_ms = message->cluster_ms;
        node->good_own_ms = own(world, node);
    }
}

static bool is_behind(struct log *a, struct log *b)
{
    return last_of(a)->term != last_of(b)->term ? last_of(a)->term < last_of(b)->term : a->n < b->n;
}

/* Elects a node with the vote of one other node. The old leader may find out much later. */
static void elect(struct world *world, size_t who)
{
    struct node *node = &world->nodes[who];
    struct node *voter = &world->nodes[(who + 1 + below(world, NODES - 1)) % NODES];
    const struct entry *last = last_of(&node->log);
    if (is_behind(&node->log, &voter->log)) {
        return;
    }
    world->term++;
    raise_term(world, node, world->term);
    raise_term(world, voter, world->term);
    lq_cluster_clock_observe(&node->clock, last->term, last->stamp_ms, own(world, node));
    lq_cluster_clock_lead(&node->clock, world->term, own(world, node));
    check_loss(world, node);
    node->is_leading = true;
    node->good_ms = 0;
    stamp(world, node);
    world->n_changes++;
}

static void restart(struct world *world, struct node *node)
{
    const struct entry *last = last_of(&node->log);
    lq_cluster_clock_init(&node->clock, last->term, last->stamp_ms, own(world, node));
    node->is_leading = false;
    node->heard_term = node->ping_us = node->good_ms = 0;
}

static void act(struct world *world, struct node *node)
{
    size_t who = (size_t)(node - world->nodes);
    uint64_t choice = below(world, 1000);
    if (choice < 4) {
        elect(world, who);
    } else if (choice < 6) {
        restart(world, node);
    } else if (node->is_leading && choice < 60) {
        stamp(world, node);
    } else if (node->is_leading) {
        send(world, node, (who + 1 + below(world, NODES - 1)) % NODES);
    }
    check_ages(world, node);
}

static void step(struct world *world)
{
    static const uint64_t spans_us[] = {50, 300, 2000, 20000};
    world->now_us += below(world, spans_us[below(world, 4)]);
    if (below(world, 2000) == 0) {
        world->now_us += below(world, 60000000); /* a long idle period */
    }
    for (size_t i = 0; i < MESSAGES_MAX; i++) {
        if (world->messages[i].is_used && world->messages[i].arrival_us <= world->now_us) {
            receive(world, &world->messages[i]);
        }
    }
    act(world, &world->nodes[below(world, NODES)]);
}

static void begin(struct world *world, uint64_t seed, uint64_t stream)
{
    static const uint64_t extremes[] = {990000, 1010000};
    *world = (struct world){.rand = lq_rand_of(seed, stream), .now_us = 1000000, .term = 1};
    for (size_t i = 0; i < NODES; i++) {
        struct node *node = &world->nodes[i];
        node->rate_ppm =
            below(world, 2) == 0 ? extremes[below(world, 2)] : 990000 + below(world, 20001);
        node->offset_us = below(world, 1000000000);
        node->term = 1;
        node->log.n = 1; /* all logs start with the same entry */
        node->log.entries[0] =
            (struct entry){.term = 1, .at_us = 1000000, .least_lead = lead_of(0, 1000000)};
        lq_cluster_clock_init(&node->clock, 1, 0, own(world, node));
    }
}

LQ_FIXTURE(.timeout_s = 60);

LQ_LOOP_TEST(time_never_runs_ahead_nor_back, 0, 20)
{
    struct world *world = malloc(sizeof *world);
    begin(world, lq_test_seed(), (uint64_t)_i);
    for (int i = 0; i < 12000; i++) {
        step(world);
    }
    ck_assert(world->n_changes > 3 && world->n_stamps > 50 && world->n_ages > 50);
    free(world);
}

LQ_TEST(an_estimate_advances_at_98_percent)
{
    struct lq_cluster_clock clock;
    lq_cluster_clock_init(&clock, 1, 5000, 100);
    ck_assert_uint_eq(lq_cluster_clock_now(&clock, 100), 5000);
    ck_assert_uint_eq(lq_cluster_clock_now(&clock, 101), 5000);
    ck_assert_uint_eq(lq_cluster_clock_now(&clock, 1100), 5980);
    lq_cluster_clock_observe(&clock, 1, 5979, 1100);
    ck_assert_uint_eq(lq_cluster_clock_now(&clock, 1200), 6078);
    lq_cluster_clock_observe(&clock, 1, 6100, 1200);
    ck_assert_uint_eq(lq_cluster_clock_now(&clock, 1300), 6198);
    lq_cluster_clock_lead(&clock, 2, 1300);
    ck_assert_uint_eq(lq_cluster_clock_now(&clock, 2300), 7198);
    ck_assert_uint_eq(lq_cluster_clock_age(&clock, 7000, 2300), 198);
    ck_assert_uint_eq(lq_cluster_clock_age(&clock, 8000, 2300), 0);
    lq_cluster_clock_observe(&clock, 2, 9999, 2300); /* does not affect a leader's clock */
    ck_assert_uint_eq(lq_cluster_clock_now(&clock, 2300), 7198);
    lq_cluster_clock_init(&clock, 1, 5000, 100);
    lq_cluster_clock_lead(&clock, 2, 200);
    lq_cluster_clock_follow(&clock, 1200);
    lq_cluster_clock_follow(&clock, 1200);
    ck_assert_uint_eq(lq_cluster_clock_now(&clock, 1200), 6098);
    ck_assert_uint_eq(lq_cluster_clock_now(&clock, 1300), 6196);
}

/* A node may have heard different cluster times from different leaders. Its clock follows the
 * leader that created the last log entry, even if another leader's time was further ahead. The
 * reason is that the leases in the log were started on the clock of that entry's leader. */
LQ_TEST(clock_follows_the_leader_of_the_last_entry)
{
    struct lq_cluster_clock clock;
    lq_cluster_clock_init(&clock, 5, 100000, 0);
    lq_cluster_clock_observe(&clock, 6, 99000, 10);
    ck_assert_uint_eq(lq_cluster_clock_now(&clock, 10), 99000);
    lq_cluster_clock_lead(&clock, 7, 1010);
    ck_assert_uint_eq(lq_cluster_clock_now(&clock, 1010), 99980);
    /* a newer leader's time arrives while this clock still believes that its node leads */
    lq_cluster_clock_observe(&clock, 8, 50, 1020);
    lq_cluster_clock_follow(&clock, 1020);
    ck_assert_uint_eq(lq_cluster_clock_now(&clock, 1020), 50);
}

LQ_TEST(an_age_needs_an_echoed_ping)
{
    struct lq_cluster_clock clock;
    lq_cluster_clock_init(&clock, 1, 0, 1000);
    ck_assert_uint_eq(lq_cluster_clock_age(&clock, 0, 1000), LQ_AGE_UNKNOWN);
    lq_cluster_clock_sample_leader(&clock, 500, 0);
    ck_assert_uint_eq(lq_cluster_clock_age(&clock, 0, 1000), LQ_AGE_UNKNOWN);
    /* invalid sample: the echoed ping's send time (9000) is in the future */
    lq_cluster_clock_sample_leader(&clock, 100, 9000);
    ck_assert_uint_eq(lq_cluster_clock_age(&clock, 0, 1000), LQ_AGE_UNKNOWN);
    lq_cluster_clock_sample_leader(&clock, 500, 1000); /* a valid sample replaces the bogus one */
    ck_assert_uint_eq(lq_cluster_clock_age(&clock, 400, 1000), 100);
    ck_assert_uint_eq(lq_cluster_clock_age(&clock, 400, 1100), 203);
    ck_assert_uint_eq(lq_cluster_clock_age(&clock, 4000, 1100), 0);
    /* This sample was delayed in transit, so it does not improve the estimate. */
    lq_cluster_clock_sample_leader(&clock, 700, 1050);
    ck_assert_uint_eq(lq_cluster_clock_age(&clock, 400, 1100), 203);
    lq_cluster_clock_sample_leader(&clock, 550, 1050);
    ck_assert_uint_eq(lq_cluster_clock_age(&clock, 400, 1100), 202);
    lq_cluster_clock_forget_leader(&clock);
    ck_assert_uint_eq(lq_cluster_clock_age(&clock, 400, 1100), LQ_AGE_UNKNOWN);
}

/* Two nodes take turns as leader. Each change of leader happens just before the new leader's clock
 * advances to its next millisecond. */
LQ_TEST(rounding_errors_do_not_accumulate)
{
    struct lq_cluster_clock clocks[2];
    uint64_t now_us = 999, cluster_ms = 0;
    lq_cluster_clock_init(&clocks[0], 0, 0, 0);
    lq_cluster_clock_init(&clocks[1], 0, 0, 0);
    for (uint64_t turn = 0; turn < 1000; turn++) {
        struct lq_cluster_clock *clock = &clocks[turn % 2];
        uint64_t phase_us = turn % 2 * 500;
        uint64_t own_ms = (now_us + phase_us) / 1000, end_ms = (now_us + 500 + phase_us) / 1000;
        lq_cluster_clock_observe(clock, turn, cluster_ms, own_ms);
        lq_cluster_clock_lead(clock, turn + 1, own_ms);
        cluster_ms = lq_cluster_clock_now(clock, end_ms);
        lq_cluster_clock_follow(clock, end_ms);
        now_us += 500;
        LQ_FAST_ASSERT(cluster_ms <= now_us / 1000);
    }
}

/* Peers may send any value, and the arithmetic must not overflow. */
LQ_TEST(extreme_values_do_not_overflow)
{
    struct lq_cluster_clock clock;
    lq_cluster_clock_init(&clock, 1, UINT64_MAX - 1, 10);
    ck_assert_uint_eq(lq_cluster_clock_now(&clock, UINT64_MAX), UINT64_MAX);
    ck_assert_uint_eq(lq_cluster_clock_now(&clock, 0), UINT64_MAX - 1);
    lq_cluster_clock_lead(&clock, 2, 10);
    ck_assert_uint_eq(lq_cluster_clock_now(&clock, UINT64_MAX), UINT64_MAX);
    lq_cluster_clock_follow(&clock, 20);
    lq_cluster_clock_sample_leader(&clock, UINT64_MAX, 1);
    ck_assert_uint_eq(lq_cluster_clock_age(&clock, 0, UINT64_MAX), UINT64_MAX);
    lq_cluster_clock_sample_leader(&clock, 0, UINT64_MAX);
    ck_assert_uint_eq(lq_cluster_clock_age(&clock, UINT64_MAX, UINT64_MAX), 0);
}
