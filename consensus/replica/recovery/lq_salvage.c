/* Consecutive indexes do not prove that entries belong to one log, because a new leader overwrites
 * uncommitted ones. If the batch in brackets is lost, 7 must not be appended to the old 6:
 *
 *     index   5  6  [6]  7
 *     term    1  1  [2]  2
 *
 * So after a gap, an entry continues the log only if it has the term of its predecessor (Raft 3.5),
 * or if that predecessor cannot have been overwritten. */
#include "lq_salvage.h"

#include "lq_engine.h"
#include "lq_startup_recovery_impl.h"

#include <stdio.h>

static bool continues_log(const struct lq_salvage *salvage, const struct lq_journal_record *entry)
{
    const struct lq_raftlog *log = &salvage->recovery->log;
    struct lq_raftlog_point last = lq_raftlog_last(log);
    if (entry->index != last.index + 1 || entry->term < last.term) {
        return false;
    }
    if (entry->term == last.term) {
        return true;
    }
    return log->count == 0 ? !salvage->is_forked : !salvage->follows_gap || salvage->is_alone;
}

static void take_entry(struct lq_salvage *salvage, const struct lq_journal_record *entry)
{
    struct lq_recovery *recovery = salvage->recovery;
    struct lq_members members;
    enum lq_entry_verdict verdict =
        lq_engine_check_entry(entry->type, entry->bytes, entry->len, recovery->level_max);
    recovery->is_too_new |= verdict == LQ_ENTRY_TOO_NEW;
    lq_raftlog_truncate(&recovery->log, entry->index);
    salvage->follows_gap = verdict != LQ_ENTRY_VALID || !continues_log(salvage, entry);
    if (salvage->follows_gap) {
        return;
    }
    lq_raftlog_append(&recovery->log, entry->term, entry->type, entry->check, entry->bytes,
                      entry->len);
    if (entry->type == LQ_ENTRY_MEMBERS && lq_members_decode(&members, entry->bytes, entry->len)) {
        salvage->is_alone = members.n == 1;
    }
}

static void on_record(void *context, const struct lq_journal_record *record)
{
    struct lq_salvage *salvage = context;
    struct lq_raftlog *log = &salvage->recovery->log;
    bool is_entry = record != NULL && record->kind == LQ_JOURNAL_ENTRY;
    bool is_restart = record != NULL && record->kind == LQ_JOURNAL_RESTART;
    if (is_entry && record->index > log->base.index) {
        take_entry(salvage, record);
    } else if (is_entry || (is_restart && salvage->is_forked && record->index == log->base.index)) {
        lq_raftlog_restart(log, log->base);
        salvage->is_forked = record->index == log->base.index && record->term != log->base.term;
    } else if (is_restart || record == NULL) {
        salvage->follows_gap = true;
    }
}

void lq_salvage_begin(struct lq_salvage *salvage, struct lq_recovery *recovery)
{
    const struct lq_snapfile_head *head = &recovery->snapshot;
    *salvage = (struct lq_salvage){
        .journal = {.on_record = on_record,
                    .context = salvage,
                    .cluster = recovery->has_snapshot ? head->cluster : recovery->cluster,
                    .node = recovery->node},
        .recovery = recovery,
        .is_alone = head->members.n == 1};
    if (head->members_index != head->index) { /* a cluster's first snapshot has no entry */
        salvage->journal.anchor.index = head->index;
        salvage->journal.anchor.term = head->term;
    }
    lq_raftlog_restart(&recovery->log, (struct lq_raftlog_point){head->index, head->term});
}

enum lq_recovery_verdict lq_salvage_end(struct lq_salvage *salvage)
{
    struct lq_recovery *recovery = salvage->recovery;
    recovery->is_salvaged = true;
    recovery->scan.header.cluster = salvage->journal.cluster;
    recovery->scan.header.node = salvage->journal.node;
    recovery->verdict =
        lq_raftlog_last(&recovery->log).index > 0 ? LQ_RECOVERY_GOOD : LQ_RECOVERY_BLANK;
    if (recovery->is_too_new || salvage->journal.is_too_new) {
        recovery->verdict = LQ_RECOVERY_TOO_NEW;
        (void)snprintf(
            recovery->text, sizeof recovery->text,
            "the data was written by a later release of loquetd: recover it with that release");
    }
    return recovery->verdict;
}
