/* The snapshots worker. At most two snapshots are being written at a time, each under a temporary
 * name: one of this node's own state, and one received from the leader. One finished snapshot may
 * also be open for reading.
 *
 * A WRITE at offset 0 starts a partial file, and further WRITEs fill it. FINISH syncs and renames
 * the file, and DROP removes it. If the disk is full, the file is removed and
 * LQ_DISK_SNAPSHOT_FAILED is reported once. WRITE and FINISH are then ignored until the next WRITE
 * at offset 0. The same happens if another program has deleted the partial file. */
#include "lq_check.h"
#include "lq_datadir_impl.h"
#include "lq_disk_impl.h"
#include "lq_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

/* ---- Snapshot file names. */

static void part_name(const struct lq_snapshot_name *name, char ret_name[LQ_DATADIR_NAME])
{
    size_t len;
    lq_datadir_snapshot_name(name->index, name->term, ret_name);
    len = strlen(ret_name);
    (void)snprintf(ret_name + len, LQ_DATADIR_NAME - len, "%s" LQ_DATADIR_TMP,
                   name->is_incoming ? ".in" : ".own");
}

static bool is_same(const struct lq_snapshot_name *a, const struct lq_snapshot_name *b)
{
    return a->index == b->index && a->term == b->term;
}

/* ---- Partial files. */

/* Handles a failed operation. A full disk or a deleted file fails only this snapshot, and any other
 * error is fatal. */
static void report_error(struct lq_disk *disk, struct lq_disk_op *op, const char *what, int error)
{
    struct lq_disk_part *part = &disk->parts[op->effect.snapshot.is_incoming];
    char name[LQ_DATADIR_NAME];
    part_name(&op->effect.snapshot, name);
    if (!lq_file_is_no_space(error) && !lq_disk_can_recreate(disk, error)) {
        lq_disk_fail(disk, name, what, error);
        return;
    }
    lq_file_close(&part->fd);
    (void)lq_file_remove(disk->dir->fd, name);
    part->is_abandoned = true;
    lq_disk_set_result(op, LQ_DISK_SNAPSHOT_FAILED);
}

/* Starts a new partial file. Removes any previous one with a different name, which would never be
 * finished. */
static int begin(struct lq_disk *disk, struct lq_disk_part *part,
                 const struct lq_snapshot_name *snapshot)
{
    char name[LQ_DATADIR_NAME];
    if (part->fd >= 0 && !is_same(&part->name, snapshot)) {
        part_name(&part->name, name);
        (void)lq_file_remove(disk->dir->fd, name);
    }
    lq_file_close(&part->fd);
    *part = (struct lq_disk_part){.fd = -1, .name = *snapshot};
    part_name(snapshot, name);
    return lq_file_open(disk->dir->fd, name, O_RDWR | O_CREAT | O_TRUNC, &part->fd);
}

/* Syncs after every LQ_DISK_CHUNK bytes, so that one large sync at the end does not stall the
 * journal. An incoming snapshot needs no such care, because no entries arrive until it is
 * installed, and slow syncs would limit its transfer. */
static int sync_often(struct lq_disk_part *part, size_t len)
{
    part->n_unsynced += len;
    if (part->name.is_incoming || part->n_unsynced < LQ_DISK_CHUNK) {
        return 0;
    }
    part->n_unsynced = 0;
    return lq_file_sync_data(part->fd);
}

static void write_part(struct lq_disk *disk, struct lq_disk_op *op)
{
    const struct lq_effect *effect = &op->effect;
    struct lq_disk_part *part = &disk->parts[effect->snapshot.is_incoming];
    int error = effect->offset == 0 ? begin(disk, part, &effect->snapshot) : 0;
    if (part->is_abandoned) {
        return;
    }
    if (error == 0) {
        LQ_CHECK(part->fd >= 0 && is_same(&part->name, &effect->snapshot));
        error = lq_file_write(part->fd, op->bytes, op->capacity, effect->offset);
        part->len = effect->offset + op->capacity;
    }
    if (error == 0) {
        error = sync_often(part, op->capacity);
    }
    if (error != 0) {
        report_error(disk, op, "write", error);
    }
}

static void forget_reading(struct lq_disk *disk, const struct lq_snapshot_name *name)
{
    if (is_same(&disk->reading.name, name)) {
        lq_file_close(&disk->reading.fd);
    }
}

static void finish_part(struct lq_disk *disk, struct lq_disk_op *op)
{
    const struct lq_snapshot_name *snapshot = &op->effect.snapshot;
    struct lq_disk_part *part = &disk->parts[snapshot->is_incoming];
    char from[LQ_DATADIR_NAME], to[LQ_DATADIR_NAME];
    int error;
    if (part->is_abandoned) {
        return;
    }
    LQ_CHECK(part->fd >= 0 && is_same(&part->name, snapshot));
    part_name(snapshot, from);
    lq_datadir_snapshot_name(snapshot->index, snapshot->term, to);
    forget_reading(disk, snapshot);
    error = lq_file_sync(part->fd);
    if (error == 0) {
        error = lq_file_rename(disk->dir->fd, from, to);
    }
    if (error == 0) {
        error = lq_file_sync(disk->dir->fd);
    }
    if (error != 0) {
        report_error(disk, op, "sync or rename", error);
        return;
    }
    lq_file_close(&part->fd);
    lq_disk_set_result(op, LQ_DISK_SNAPSHOT_FINISHED);
}

static void remove_file(struct lq_disk *disk, const char *name)
{
    int error = lq_disk_worker_remove(&disk->snapshots_worker, name);
    if (error != 0) {
        lq_disk_fail(disk, name, "remove", error);
    }
}

static void drop_part(struct lq_disk *disk, struct lq_disk_op *op)
{
    struct lq_disk_part *part = &disk->parts[op->effect.snapshot.is_incoming];
    char name[LQ_DATADIR_NAME];
    if (is_same(&part->name, &op->effect.snapshot)) {
        lq_file_close(&part->fd);
    }
    part_name(&op->effect.snapshot, name);
    remove_file(disk, name);
}

/* ---- Complete snapshot files. */

/* The removal need not be durable. If the file reappears after a crash, startup removes it. */
static void delete_finished(struct lq_disk *disk, struct lq_disk_op *op)
{
    const struct lq_snapshot_name *snapshot = &op->effect.snapshot;
    char name[LQ_DATADIR_NAME];
    forget_reading(disk, snapshot);
    lq_datadir_snapshot_name(snapshot->index, snapshot->term, name);
    remove_file(disk, name);
}

/* A read from the start opens the file again, or its deletion would go unnoticed. */
static int open_finished(struct lq_disk *disk, const struct lq_snapshot_name *snapshot,
                         uint64_t offset)
{
    char name[LQ_DATADIR_NAME];
    if (offset > 0 && disk->reading.fd >= 0 && is_same(&disk->reading.name, snapshot)) {
        return 0;
    }
    lq_file_close(&disk->reading.fd);
    disk->reading.name = *snapshot;
    lq_datadir_snapshot_name(snapshot->index, snapshot->term, name);
    return lq_file_open(disk->dir->fd, name, O_RDONLY, &disk->reading.fd);
}

/* Reads part of a finished snapshot, for sending to a peer. A failed read returns 0 bytes. The node
 * then sends that peer another snapshot, or tries this one again later. */
static void read_finished(struct lq_disk *disk, struct lq_disk_op *op)
{
    size_t len = 0;
    int error = open_finished(disk, &op->effect.snapshot, op->effect.offset);
    if (error == 0) {
        error = lq_file_read(disk->reading.fd, op->bytes, op->capacity, op->effect.offset, &len);
    }
    lq_disk_set_result(op, LQ_DISK_SNAPSHOT_READ);
    op->result.offset = op->effect.offset;
    op->result.bytes = op->bytes;
    op->result.len = error == 0 ? len : 0;
}

static const uint8_t *read_piece(void *context, uint64_t offset, size_t len)
{
    struct lq_disk_part *part = context;
    size_t got = 0;
    return lq_file_read(part->fd, part->piece, len, offset, &got) == 0 && got == len ? part->piece
                                                                                     : NULL;
}

/* Verifies and decodes a partial file on this thread. A missing file counts as empty. */
static void load_part(struct lq_disk *disk, struct lq_disk_op *op)
{
    struct lq_disk_part *part = &disk->parts[op->effect.snapshot.is_incoming];
    bool is_there = part->fd >= 0 && is_same(&part->name, &op->effect.snapshot);
    struct lq_snapfile_input input = {
        .len = is_there ? part->len : 0, .read = read_piece, .context = part};
    lq_disk_set_result(op, LQ_DISK_SNAPSHOT_LOADED);
    part->piece = op->bytes = lq_malloc(LQ_SNAPFILE_PIECE);
    op->result.restored = lq_snapshot_load_new(input, op->effect.state_max, op->effect.secret);
}

void lq_disk_snapshots_execute(struct lq_disk *disk, struct lq_disk_op *op)
{
    static void (*const actions[])(struct lq_disk *, struct lq_disk_op *) = {
        [LQ_EFFECT_SNAPSHOT_WRITE] = write_part, [LQ_EFFECT_SNAPSHOT_FINISH] = finish_part,
        [LQ_EFFECT_SNAPSHOT_DROP] = drop_part,   [LQ_EFFECT_SNAPSHOT_DELETE] = delete_finished,
        [LQ_EFFECT_SNAPSHOT_LOAD] = load_part,   [LQ_EFFECT_SNAPSHOT_READ] = read_finished,
    };
    size_t kind = (size_t)op->effect.kind;
    LQ_CHECK(kind < sizeof actions / sizeof actions[0] && actions[kind] != NULL);
    actions[kind](disk, op);
}
