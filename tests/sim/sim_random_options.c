#include "sim_random_options.h"

#include "lq_journal.h"
#include "lq_limits.h"
#include "sim_world.h"

#include <stdio.h>

#define EXTREME_PERCENT   15
#define MAX_LEASE_PERCENT 15
#define QUOTA_PERCENT     15

/* The lower of the two values for the max_lease option. Some simulated clients use only ACQUIRE and
 * RENEW frames, and this value exceeds every lease that those clients request. */
#define LOW_MAX_LEASE_MS 25000

static void draw_extreme_sizes(struct sim *sim, struct lq_replica_options *options)
{
    options->segment_bytes = sim_percent(sim, 70)
                                 ? LQ_JOURNAL_SEGMENT_MIN + LQ_SECTOR * sim_between(sim, 0, 1)
                                 : UINT64_C(64) << 10;
    options->entry_bytes = sim_percent(sim, 30) ? 1024 : UINT32_C(1) << 20;
    options->outbox_bytes = sim_percent(sim, 30) ? 4096 : UINT64_C(16) << 20;
    options->limits.waiters_per_key = sim_percent(sim, 20) ? 1 : LQ_WAITERS_PER_KEY_DEFAULT;
    options->limits.waiters = sim_percent(sim, 10) ? 1 : LQ_WAITERS_DEFAULT;
}

/* The size options get small values, so that nodes often start a new journal segment, take a
 * snapshot and compact their log. */
void sim_random_options_init(struct sim *sim)
{
    struct lq_replica_options *options = &sim->replica;
    lq_replica_defaults(options);
    options->segment_bytes = UINT64_C(16) * 1024 << sim_between(sim, 0, 5);
    if (sim_percent(sim, 85)) {
        options->snapshot_entries = UINT64_C(16) << sim_between(sim, 0, 5);
        options->trailing_entries = options->snapshot_entries << sim_between(sim, 0, 1);
    }
    if (sim_percent(sim, 20)) {
        options->outbox_bytes = UINT64_C(4096) << sim_between(sim, 0, 4);
    }
    options->limits.lease_ms = LQ_LEASE_DEFAULT_MS;
    sim->config.varies_max_lease = !sim->options.is_uniform && sim_percent(sim, MAX_LEASE_PERCENT);
    sim->config.is_extreme = !sim->options.is_uniform && sim_percent(sim, EXTREME_PERCENT);
    sim->config.has_quotas = !sim->options.is_uniform && sim_percent(sim, QUOTA_PERCENT);
    if (sim->config.is_extreme) {
        sim->config.is_mixed = sim_percent(sim, 50);
        draw_extreme_sizes(sim, options);
    }
    for (unsigned id = 1; id <= sim->n_initial; id++) {
        char address[32];
        (void)snprintf(address, sizeof address, "node%u:1", id);
        (void)lq_members_add(&options->initial_members, id, address, LQ_ROLE_VOTER);
    }
}

void sim_random_options_vary(struct sim *sim, struct lq_replica_options *options)
{
    if (sim->config.is_mixed) {
        draw_extreme_sizes(sim, options);
    }
    if (sim->config.varies_max_lease && sim_percent(sim, 50)) {
        options->limits.lease_ms = LOW_MAX_LEASE_MS;
    }
    if (sim->config.has_quotas) {
        /* sim_conn.c gives the clients the identities host0 to host3. */
        static const uint8_t overrides[] = "\5host0\0\0\0\1"  /* a quota of 1 */
                                           "\5host1\0\0\0\0"; /* no quota */
        uint32_t limit = (uint32_t)sim_between(sim, 0, 6);
        options->limits.lock_quota =
            (struct lq_quota){.limit = limit,
                              .overrides = overrides,
                              .overrides_len = sim_percent(sim, 80) ? SIM_OVERRIDES_BYTES : 0};
        _Static_assert(sizeof overrides - 1 == SIM_OVERRIDES_BYTES, "the size is correct");
    }
}

uint32_t sim_safe_lease_ms(const struct sim *sim)
{
    return sim->config.varies_max_lease ? LOW_MAX_LEASE_MS : LQ_LEASE_DEFAULT_MS;
}

bool sim_uses_longest_keys(const struct sim *sim)
{
    return sim->config.is_extreme;
}
