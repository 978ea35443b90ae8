#include "lq_startup_recovery.h"

#include "lq_apply_entry.h"
#include "lq_check.h"
#include "lq_engine.h"
#include "lq_entry.h"
#include "lq_feature_level.h"
#include "lq_heap.h"
#include "lq_mem.h"
#include "lq_snapshot_load.h"
#include "lq_startup_recovery_impl.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static void on_record(void *context, const struct lq_journal_record *record,
                      const struct lq_journal_state *state);

struct lq_recovery *lq_recovery_new(uint64_t cluster, uint32_t node, const uint8_t secret[16])
{
    struct lq_recovery *recovery = lq_calloc(1, sizeof *recovery);
    recovery->cluster = cluster;
    recovery->node = node;
    recovery->level_max = LQ_LEVEL_MAX;
    memcpy(recovery->secret, secret, sizeof recovery->secret);
    lq_journal_scan_init(&recovery->scan, cluster, node, on_record, recovery);
    lq_raftlog_init(&recovery->log, (struct lq_raftlog_point){0, 0});
    return recovery;
}

void lq_recovery_limit(struct lq_recovery *recovery, uint8_t level_max)
{
    recovery->level_max = level_max;
}

void lq_recovery_free(struct lq_recovery *recovery)
{
    if (recovery == NULL) {
        return;
    }
    lq_journal_scan_done(&recovery->scan);
    lq_table_free(recovery->table);
    lq_raftlog_done(&recovery->log);
    lq_free(recovery);
}

__attribute__((format(printf, 2, 3))) static void set_text(struct lq_recovery *recovery,
                                                           const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(recovery->text, sizeof recovery->text, format, arguments);
    va_end(arguments);
}

/* ---- Reading the snapshot and the journal segments. */

bool lq_recovery_snapshot(struct lq_recovery *recovery, const uint8_t *bytes, size_t len)
{
    struct lq_snapshot_load *loaded = lq_snapshot_load_new(
        (struct lq_snapfile_input){.bytes = bytes, .len = len}, UINT64_MAX, recovery->secret);
    bool is_ours = loaded->fault == LQ_SNAPFILE_OK &&
                   (recovery->cluster == 0 || loaded->head.cluster == recovery->cluster);
    if (is_ours && loaded->level > recovery->level_max) {
        recovery->is_too_new = true;
    } else if (is_ours && loaded->table != NULL) {
        recovery->has_snapshot = true;
        recovery->table = loaded->table;
        loaded->table = NULL;
        recovery->snapshot = loaded->head;
        recovery->snapshot_total = len;
        recovery->snapshot_check = loaded->check;
    }
    lq_snapshot_load_free(loaded);
    return recovery->has_snapshot;
}

/* Returns the log position before `index`. Its term is 0 if the journal does not know it. */
static struct lq_raftlog_point point_before(const struct lq_journal_state *state, uint64_t index)
{
    struct lq_raftlog_point point = {.index = index - 1};
    for (size_t i = 0; i < state->n_runs && state->runs[i].index <= point.index; i++) {
        point.term = state->runs[i].term;
    }
    return point;
}

static void on_record(void *context, const struct lq_journal_record *record,
                      const struct lq_journal_state *state)
{
    struct lq_recovery *recovery = context;
    struct lq_raftlog *log = &recovery->log;
    lq_boot_history_read(&recovery->boots, &recovery->scan, record);
    if (record->kind == LQ_JOURNAL_RESTART) {
        lq_raftlog_restart(log, (struct lq_raftlog_point){record->index, record->term});
        recovery->has_log = true;
    } else if (record->kind == LQ_JOURNAL_ENTRY) {
        if (!recovery->has_log || record->index <= log->base.index) {
            lq_raftlog_restart(log, point_before(state, record->index));
            recovery->has_log = true;
        } else if (record->index <= lq_raftlog_last(log).index) {
            lq_raftlog_truncate(log, record->index);
        }
        lq_raftlog_append(log, record->term, record->type, record->check, record->bytes,
                          record->len);
    } else if (!recovery->has_log && state->tail.last.index > 0) {
        lq_raftlog_restart(
            log, (struct lq_raftlog_point){state->tail.last.index, state->tail.last.term});
        recovery->has_log = true;
    }
}

void lq_recovery_segment(struct lq_recovery *recovery, uint64_t number, const uint8_t *bytes,
                         size_t len)
{
    recovery->n_segments++;
    if (!recovery->is_refused) {
        recovery->is_refused = !lq_journal_scan_segment(&recovery->scan, number, bytes, len);
    }
}

/* ---- Validation. */

static enum lq_recovery_verdict check_journal(struct lq_recovery *recovery)
{
    struct lq_journal_finding finding = {0};
    switch (lq_journal_scan_end(&recovery->scan, &finding)) {
    case LQ_JOURNAL_BLANK:
        return LQ_RECOVERY_BLANK;
    case LQ_JOURNAL_CLEAN:
        return LQ_RECOVERY_GOOD;
    case LQ_JOURNAL_TORN:
        recovery->fault_segment = finding.number;
        set_text(recovery,
                 "the last batch of journal segment %" PRIu64 " at offset %" PRIu64
                 " is torn: either its write was interrupted, or the disk has lost data that may "
                 "have been acknowledged; continuing without it",
                 finding.number, finding.offset);
        return LQ_RECOVERY_TORN;
    case LQ_JOURNAL_CORRUPT:
        break;
    }
    recovery->fault_segment = finding.number;
    set_text(recovery, "journal segment %" PRIu64 ", offset %" PRIu64 ": %s", finding.number,
             finding.offset, lq_journal_fault_text(finding.fault));
    return LQ_RECOVERY_CORRUPT;
}

static enum lq_recovery_verdict refuse(struct lq_recovery *recovery, const char *why)
{
    set_text(recovery, "%s", why);
    return LQ_RECOVERY_CORRUPT;
}

static enum lq_recovery_verdict refuse_too_new(struct lq_recovery *recovery, const char *what)
{
    set_text(recovery,
             "%s was written by a later release of loquetd: this release cannot read it; nothing "
             "was changed",
             what);
    return LQ_RECOVERY_TOO_NEW;
}

/* Checks that the log agrees with the snapshot and continues from it without a gap. */
static enum lq_recovery_verdict check_snapshot(struct lq_recovery *recovery,
                                               enum lq_recovery_verdict verdict)
{
    const struct lq_journal_state *state = &recovery->scan.state;
    struct lq_raftlog *log = &recovery->log;
    struct lq_raftlog_point at = {recovery->snapshot.index, recovery->snapshot.term};
    if (!recovery->has_snapshot) {
        bool is_needed = state->tail.mark.index > 0 || log->base.index > 0;
        return is_needed ? refuse(recovery, "no valid snapshot was found, and the log requires one")
                         : verdict;
    }
    if (at.index < state->tail.mark.index && log->base.index > at.index) {
        return refuse(
            recovery,
            "the newest snapshot is invalid, and the log does not reach back to an older one");
    }
    if (lq_raftlog_term_of(log, at.index) != at.term &&
        !(lq_journal_state_has(state, at.index, at.term) && log->base.index <= at.index)) {
        if (state->tail.mark.index > at.index) {
            return refuse(recovery, "the newest snapshot is missing");
        }
        recovery->needs_restart = true;
        lq_raftlog_restart(log, at);
    } else if (log->base.term == 0 && log->base.index > 0) {
        /* The term of the entry that precedes the log is unknown. Compact the log up to the
         * snapshot's last entry, whose term is known. */
        lq_raftlog_compact(log, at.index);
    }
    return verdict;
}

/* Checks that the replica and libraft can process every entry. */
static enum lq_recovery_verdict check_entries(struct lq_recovery *recovery,
                                              enum lq_recovery_verdict verdict)
{
    const struct lq_raftlog *log = &recovery->log;
    for (uint64_t index = log->base.index + 1; index <= lq_raftlog_last(log).index; index++) {
        const struct lq_raftlog_entry *entry = lq_raftlog_at(log, index);
        enum lq_entry_verdict entry_verdict =
            lq_engine_check_entry(entry->type, entry->bytes, entry->len, recovery->level_max);
        if (entry_verdict == LQ_ENTRY_TOO_NEW) {
            char what[48];
            (void)snprintf(what, sizeof what, "log entry %" PRIu64, index);
            return refuse_too_new(recovery, what);
        }
        bool lacks_first_members = index == 1 && entry->type != LQ_ENTRY_MEMBERS;
        if (entry_verdict == LQ_ENTRY_INVALID || lacks_first_members) {
            return refuse(recovery, "the log contains an invalid entry");
        }
    }
    return verdict;
}

enum lq_recovery_verdict lq_recovery_end(struct lq_recovery *recovery)
{
    enum lq_recovery_verdict verdict = check_journal(recovery);
    const struct lq_journal_point *last = &recovery->scan.state.tail.last;
    if (verdict != LQ_RECOVERY_CORRUPT && !recovery->has_log && last->index > 0) {
        /* The only segment has no records, so the log position comes from its header. */
        lq_raftlog_restart(&recovery->log, (struct lq_raftlog_point){last->index, last->term});
    }
    if (recovery->is_too_new) {
        recovery->verdict = refuse_too_new(recovery, "a snapshot");
        return recovery->verdict;
    }
    if (verdict == LQ_RECOVERY_BLANK && recovery->has_snapshot) {
        verdict = refuse(recovery, "there is a snapshot but no journal");
    } else if (verdict != LQ_RECOVERY_CORRUPT && verdict != LQ_RECOVERY_BLANK) {
        verdict = check_snapshot(recovery, verdict);
    }
    if (verdict != LQ_RECOVERY_CORRUPT) {
        verdict = check_entries(recovery, verdict);
    }
    lq_boot_history_end(&recovery->boots, &recovery->scan);
    recovery->verdict = verdict;
    return verdict;
}

/* Tracks the highest max_lease in the log. The leader records its limit in every command entry. */
static void record_max_lease(struct lq_recovery *recovery, const struct lq_raftlog_entry *entry)
{
    struct lq_commands commands;
    if (entry->type == LQ_ENTRY_COMMANDS && lq_entry_open(&commands, entry->bytes, entry->len) &&
        commands.stamp.limits.lease_ms > recovery->lease_ms) {
        recovery->lease_ms = commands.stamp.limits.lease_ms;
    }
}

bool lq_recovery_replay(struct lq_recovery *recovery, struct lq_members *ret_members,
                        struct lq_table_counts *ret_counts)
{
    uint64_t index = recovery->has_snapshot ? recovery->snapshot.index : 0;
    uint64_t last = lq_raftlog_last(&recovery->log).index;
    enum lq_replay_fault fault = LQ_REPLAY_OK;
    struct lq_replay replay;
    LQ_CHECK(!lq_recovery_is_refused(recovery->verdict));
    if (recovery->table == NULL) {
        recovery->table = lq_table_new(recovery->secret, 1);
    }
    lq_replay_init(&replay, recovery->table, &recovery->snapshot.members,
                   recovery->snapshot.members_index);
    while (fault == LQ_REPLAY_OK && index < last) {
        const struct lq_raftlog_entry *entry = lq_raftlog_at(&recovery->log, ++index);
        LQ_CHECK(entry != NULL); /* lq_recovery_end checked that there is no gap */
        record_max_lease(recovery, entry);
        fault = lq_replay_entry(&replay, index, entry);
    }
    if (fault == LQ_REPLAY_OK) {
        *ret_members = replay.members;
        *ret_counts = lq_table_counts(recovery->table);
    } else {
        set_text(recovery, "log entry %" PRIu64 " %s", index, lq_replay_fault_text(fault));
    }
    lq_replay_done(&replay);
    return fault == LQ_REPLAY_OK;
}

uint8_t lq_recovery_level(const struct lq_recovery *recovery)
{
    return lq_table_level(recovery->table);
}

const char *lq_recovery_text(const struct lq_recovery *recovery)
{
    return recovery->text;
}

uint64_t lq_recovery_fault_segment(const struct lq_recovery *recovery)
{
    return recovery->fault_segment;
}

struct lq_recovery_summary lq_recovery_summary(const struct lq_recovery *recovery)
{
    const struct lq_journal_tail *tail = &recovery->scan.state.tail;
    const struct lq_raftlog *log = &recovery->log;
    struct lq_recovery_summary summary = {.term = tail->term,
                                          .vote = tail->vote,
                                          .boot = tail->boot,
                                          .first_index = log->base.index + 1,
                                          .last_index = lq_raftlog_last(log).index,
                                          .last_term = lq_raftlog_last(log).term};
    if (recovery->has_snapshot) {
        summary.snapshot_index = recovery->snapshot.index;
        summary.snapshot_term = recovery->snapshot.term;
        summary.members = recovery->snapshot.members;
    }
    for (size_t i = 0; i < log->count; i++) {
        const struct lq_raftlog_entry *entry = lq_raftlog_at(log, log->base.index + 1 + i);
        if (entry->type == LQ_ENTRY_MEMBERS &&
            log->base.index + 1 + i > recovery->snapshot.members_index) {
            (void)lq_members_decode(&summary.members, entry->bytes, entry->len);
        }
    }
    return summary;
}
