/* Replaces the newest snapshot if its file has gone bad since it was written. The lock table in
 * memory is intact, but without the file a leader can bring no node up to date.
 *
 * A failed transfer is only a reason for suspicion, because a follower with a full disk refuses a
 * snapshot too. So the leader reads its own file, one chunk at a time. If a read fails or the
 * checksum is wrong, lq_snapshotter.c takes a new snapshot, and the next transfer sends that. */
#include "lq_check.h"
#include "lq_cursor.h"
#include "lq_replica_impl.h"
#include "lq_snapshot_format.h"

#include <xxhash.h>

/* The minimum time between two verifications. It limits the work that is caused by a follower that
 * keeps refusing, or by a disk that damages every file. */
#define VERIFY_INTERVAL_MS 60000

void lq_repair_suspect(struct lq_replica *replica, uint64_t index)
{
    struct lq_snapshot_repair *repair = &replica->snapshots.repair;
    if (index != replica->snapshots.newest.name.index || repair->hash != NULL ||
        replica->now_ms < repair->again_ms) {
        return;
    }
    *repair = (struct lq_snapshot_repair){.index = index, .hash = XXH3_createState()};
    LQ_CHECK(repair->hash != NULL && XXH3_64bits_reset(repair->hash) == XXH_OK);
}

void lq_replica_backup_failed(struct lq_replica *replica)
{
    if (replica->snapshots.newest.name.index != 0) {
        lq_repair_suspect(replica, replica->snapshots.newest.name.index);
    }
}

void lq_repair_done(struct lq_replica *replica)
{
    XXH3_freeState(replica->snapshots.repair.hash);
    replica->snapshots.repair.hash = NULL;
}

bool lq_repair_is_needed(const struct lq_replica *replica)
{
    const struct lq_snapshotter *snapshots = &replica->snapshots;
    return snapshots->repair.is_damaged && snapshots->repair.index == snapshots->newest.name.index;
}

bool lq_repair_blocks_transfers(const struct lq_replica *replica)
{
    return lq_repair_is_needed(replica) && replica->now_ms < replica->snapshots.repair.again_ms;
}

/* Returns how many bytes remain before the checksum at the end of the file. */
static uint64_t unhashed_bytes(const struct lq_snapshotter *snapshots)
{
    return snapshots->newest.total - LQ_SNAPFILE_CHECKSUM_LEN - snapshots->repair.offset;
}

static size_t next_len(const struct lq_snapshotter *snapshots)
{
    uint64_t left = unhashed_bytes(snapshots);
    return left == 0 ? LQ_SNAPFILE_CHECKSUM_LEN : (size_t)lq_earlier(left, LQ_CHUNK_BYTES);
}

static bool can_read(const struct lq_snapshotter *snapshots)
{
    return snapshots->repair.hash != NULL && !snapshots->is_reading;
}

uint64_t lq_repair_deadline(const struct lq_replica *replica)
{
    return can_read(&replica->snapshots) ? replica->now_ms : LQ_NEVER;
}

void lq_repair_iterate(struct lq_replica *replica)
{
    struct lq_snapshotter *snapshots = &replica->snapshots;
    /* The new snapshot needs a higher index, and an idle cluster appends no entries. */
    if (lq_repair_is_needed(replica) && replica->lead.is_leading &&
        lq_raftlog_last(&replica->log).index == snapshots->repair.index) {
        lq_lead_propose_empty(replica);
    }
    if (!can_read(snapshots)) {
        return;
    }
    if (snapshots->repair.index != snapshots->newest.name.index) {
        lq_repair_done(replica);
        return;
    }
    snapshots->is_reading = true;
    snapshots->reading_for = 0;
    lq_effects_put(&replica->effects, &(struct lq_effect){.kind = LQ_EFFECT_SNAPSHOT_READ,
                                                          .snapshot = snapshots->newest.name,
                                                          .offset = snapshots->repair.offset,
                                                          .len = next_len(snapshots)});
}

void lq_repair_read(struct lq_replica *replica, const uint8_t *bytes, size_t len)
{
    struct lq_snapshotter *snapshots = &replica->snapshots;
    struct lq_snapshot_repair *repair = &snapshots->repair;
    struct lq_reader reader = lq_reader_of(bytes, len);
    if (repair->hash == NULL || repair->index != snapshots->newest.name.index) {
        return;
    }
    bool is_read = len == next_len(snapshots);
    if (is_read && unhashed_bytes(snapshots) > 0) {
        XXH3_64bits_update(repair->hash, bytes, len);
        repair->offset += len;
        return;
    }
    repair->is_damaged = !is_read || lq_read_u64(&reader) != snapshots->newest.check ||
                         XXH3_64bits_digest(repair->hash) != snapshots->newest.check;
    repair->again_ms = replica->now_ms + VERIFY_INTERVAL_MS;
    lq_repair_done(replica);
    if (repair->is_damaged) {
        lq_effects_log_event(&replica->effects, LQ_NOTE_SNAPSHOT_DAMAGED, repair->index, is_read);
    }
}
