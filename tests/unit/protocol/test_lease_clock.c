/* Tests of the lease clock on a simulated machine that slews its clocks, suspends, and preempts the
 * process between any two clock reads. */
#include "lq_lease_clock.h"
#include "lq_test.h"
#include "support/fast_assert.h"

#include <stdbool.h>
#include <stdlib.h>

#define US INT64_C(1000)
#define MS INT64_C(1000000)
#define S  INT64_C(1000000000)

/* Time that one clock read takes. */
#define READ_NS 40

struct machine {
    int64_t true_ns; /* real elapsed time, including suspends */
    int64_t raw_ns, corrected_ns, asleep_ns;
    int64_t slew_ppm;
    unsigned n_reads, pause_at; /* clock reads so far, and the read before which to pause */
    int64_t pause_ns;
    bool sleeps;         /* the pause suspends the whole machine */
    bool pauses_samples; /* pause during every sample of the suspended time */
    struct lq_lease_clock lease_clock;
    struct lq_rand *rand; /* if not NULL, also pause and suspend at random */
    int64_t paused_ns;    /* time paused during the current call */
};

static struct machine machine_new(int64_t slew_ppm)
{
    return (struct machine){.true_ns = 5000 * S,
                            .raw_ns = 5000 * S,
                            .corrected_ns = 5000 * S,
                            .slew_ppm = slew_ppm,
                            .pause_at = UINT32_MAX,
                            .lease_clock = LQ_LEASE_CLOCK_INIT};
}

static void run(struct machine *machine, int64_t ns)
{
    machine->true_ns += ns;
    machine->raw_ns += ns;
    machine->corrected_ns += ns + ns / 1000 * machine->slew_ppm / 1000;
}

/* Suspends the machine. Processes are frozen before the clocks stop, and thawed after they restart.
 */
static void sleep_for(struct machine *machine, int64_t ns)
{
    run(machine, MS);
    machine->true_ns += ns;
    machine->asleep_ns += ns;
    run(machine, MS);
    machine->paused_ns += 2 * MS;
}

static void pause_process(struct machine *machine, int64_t ns, bool sleeps)
{
    if (sleeps) {
        sleep_for(machine, ns);
    } else {
        run(machine, ns);
        machine->paused_ns += ns;
    }
}

static void draw_pause(struct machine *machine)
{
    if (lq_rand_below(machine->rand, 50) == 0) {
        int64_t ns = (int64_t)lq_rand_below(machine->rand, 1U << lq_rand_below(machine->rand, 32));
        pause_process(machine, ns, lq_rand_below(machine->rand, 4) == 0);
    }
}

static int64_t read_clock(void *context, enum lq_lease_clock_source clock)
{
    struct machine *machine = context;

    if (machine->rand != NULL) {
        draw_pause(machine);
    }
    if (machine->n_reads++ == machine->pause_at ||
        (machine->pauses_samples && clock == LQ_LEASE_CLOCK_MONOTONIC)) {
        pause_process(machine, machine->pause_ns, machine->sleeps);
    }
    run(machine, READ_NS);
    switch (clock) {
    case LQ_LEASE_CLOCK_RAW:
        return machine->raw_ns;
    case LQ_LEASE_CLOCK_MONOTONIC:
        return machine->corrected_ns;
    case LQ_LEASE_CLOCK_BOOTTIME:
        return machine->corrected_ns + machine->asleep_ns;
    }
    ck_abort_msg("no such clock");
}

static int64_t now_us(struct machine *machine)
{
    machine->paused_ns = 0;
    return (int64_t)lq_lease_clock_us(&machine->lease_clock, read_clock, machine);
}

LQ_LOOP_TEST(follows_the_raw_clock, 0, 5)
{
    static const int64_t slews[] = {0, 83333, -83333, 100000, -100000};
    struct machine machine = machine_new(slews[_i]);
    int64_t began_us = now_us(&machine), began_ns = machine.true_ns;

    for (int i = 0; i < 1000; i++) {
        run(&machine, S);
        ck_assert_int_le(labs(now_us(&machine) - began_us - (machine.true_ns - began_ns) / US), 1);
    }
}

LQ_TEST(advances_during_suspend)
{
    struct machine machine = machine_new(-83333);
    int64_t began_us = now_us(&machine), began_ns = machine.true_ns;

    for (int i = 0; i < 5; i++) {
        sleep_for(&machine, 3600 * S);
        ck_assert_int_le(labs(now_us(&machine) - began_us - (machine.true_ns - began_ns) / US), 1);
    }
}

/* Each case pauses the process, or suspends the machine, before a different system clock read
 * within one call. The returned time must be no earlier than the start of that call, and the next
 * call must be exact again. */
LQ_LOOP_TEST(recovers_from_a_pause_between_reads, 0, 12)
{
    for (int slew_ppm = -100000; slew_ppm <= 100000; slew_ppm += 100000) {
        struct machine machine = machine_new(slew_ppm);
        int64_t first_us = now_us(&machine), first_ns = machine.true_ns, before_ns, us;

        sleep_for(&machine, 60 * S);
        machine.pause_at = machine.n_reads + (unsigned)_i / 2;
        machine.pause_ns = 7 * S;
        machine.sleeps = _i % 2 == 1;
        before_ns = machine.true_ns;
        us = now_us(&machine) - first_us;
        ck_assert_int_ge(us, (before_ns - first_ns) / US - 1);
        ck_assert_int_le(us, (machine.true_ns - first_ns) / US + 1);
        us = now_us(&machine) - first_us;
        ck_assert_int_le(labs(us - (machine.true_ns - first_ns) / US), 1);
    }
}

/* The lease clock measures how long the machine has been suspended. If the process is paused in the
 * middle of a measurement, the clock must discard that measurement. This test interrupts many
 * measurements in a row. */
LQ_TEST(an_interrupted_sample_is_retaken)
{
    struct machine machine = machine_new(100000);
    int64_t first_us = now_us(&machine), first_ns = machine.true_ns;

    machine.pauses_samples = true;
    machine.pause_ns = 50 * MS;
    for (int i = 0; i < 20; i++) {
        int64_t before_ns;
        sleep_for(&machine, S);
        before_ns = machine.true_ns;
        ck_assert_int_ge(now_us(&machine) - first_us, (before_ns - first_ns) / US - 5 * MS / US);
    }
    machine.pauses_samples = false;
    ck_assert_int_le(labs(now_us(&machine) - first_us - (machine.true_ns - first_ns) / US), 1);
}

/* Reads the time in a tight loop. The process is paused whenever the clock measures how long the
 * machine has been suspended. Each pause is just short enough that the clock still accepts the
 * measurement. */
LQ_LOOP_TEST(never_goes_back, 0, 2)
{
    struct machine machine = machine_new(_i == 0 ? 100000 : -100000);
    int64_t last_us = now_us(&machine);

    machine.pauses_samples = true;
    machine.pause_ns = 900 * US;
    for (int i = 0; i < 1000000; i++) {
        int64_t us = now_us(&machine);
        LQ_FAST_ASSERT(us >= last_us);
        last_us = us;
    }
}

/* When the lease clock is called frequently, most calls read only one system clock. It measures the
 * suspended time only once per millisecond. */
LQ_TEST(samples_once_per_millisecond)
{
    struct machine machine = machine_new(0);
    unsigned n_before;

    (void)now_us(&machine);
    n_before = machine.n_reads;
    for (int i = 0; i < 10000; i++) {
        run(&machine, US);
        (void)now_us(&machine);
    }
    ck_assert_uint_le(machine.n_reads - n_before, 10000 + 11 * 3);
}

/* The lease clock must be positive even in a Linux time namespace whose clocks start at zero, on a
 * machine whose clock has been slewed for years. */
LQ_TEST(starts_above_zero)
{
    struct machine machine = machine_new(0);
    int64_t first_us;

    machine.raw_ns -= 4000 * S;
    machine.asleep_ns = -5000 * S;
    first_us = now_us(&machine);
    ck_assert_int_gt(first_us, 0);
    sleep_for(&machine, S);
    ck_assert_int_ge(now_us(&machine) - first_us, S / US);
}

/* Under random pauses and suspends, the clock never goes backward and never runs ahead. Its lag is
 * at most the sum of:
 * - the duration of the call;
 * - the precision with which suspended time is measured (1 ms, or 1.1 ms on a slewed clock);
 * - the slew that accumulates during a pause. */
LQ_LOOP_TEST(error_is_bounded_under_random_pauses, 0, 50)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), (uint64_t)_i);
    struct machine machine = machine_new((int64_t)lq_rand_below(&rand, 200001) - 100000);
    int64_t first_us = now_us(&machine), first_ns = machine.true_ns, last_us = first_us;

    machine.rand = &rand;
    for (int i = 0; i < 20000; i++) {
        int64_t before_ns = machine.true_ns, us = now_us(&machine);
        int64_t behind_us =
            (LQ_LEASE_CLOCK_SAMPLE_NS + LQ_LEASE_CLOCK_SAMPLE_NS / 10 + machine.paused_ns / 10) /
                US +
            2;
        LQ_FAST_ASSERT(us >= last_us);
        LQ_FAST_ASSERT(us - first_us <= (machine.true_ns - first_ns) / US + 1);
        LQ_FAST_ASSERT(us - first_us >= (before_ns - first_ns) / US - behind_us);
        last_us = us;
    }
}

LQ_TEST(slew_is_computed)
{
    ck_assert_int_eq(lq_lease_clock_slew_ppm(600 * S, 650 * S), 83333);
    ck_assert_int_eq(lq_lease_clock_slew_ppm(600 * S, 550 * S), -83333);
    ck_assert_int_eq(lq_lease_clock_slew_ppm(600 * S, 600 * S + 600 * US), 1);
    ck_assert_int_eq(lq_lease_clock_slew_ppm(MS, MS), 0);
}
