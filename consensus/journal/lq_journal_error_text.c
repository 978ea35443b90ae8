/* Error messages for journal corruption. */
#include "lq_journal.h"

const char *lq_journal_fault_text(enum lq_journal_fault fault)
{
    switch (fault) {
    case LQ_JOURNAL_OK:
        return "no fault";
    case LQ_JOURNAL_SEGMENT_MISSING:
        return "the segment is missing, but older and newer segments exist";
    case LQ_JOURNAL_NEWEST_MISSING:
        return "the segment is missing, but the previous segment's seal shows that it existed";
    case LQ_JOURNAL_OLDEST_MISSING:
        return "older segments are missing: there is a gap between the newest snapshot and the log";
    case LQ_JOURNAL_SIZE:
        return "the file size differs from the size that the segment was created with";
    case LQ_JOURNAL_HEADER:
        return "the segment header is damaged";
    case LQ_JOURNAL_VERSION:
        return "the segment's format version is not supported by this release";
    case LQ_JOURNAL_OTHER_CLUSTER:
        return "the segment belongs to another cluster (or to this one before a forced recovery)";
    case LQ_JOURNAL_OTHER_NODE:
        return "the segment belongs to another node";
    case LQ_JOURNAL_OTHER_SEGMENT:
        return "the segment number in the header does not match the file name";
    case LQ_JOURNAL_CHAIN:
        return "the segment does not continue the previous segment: one of the two is stale";
    case LQ_JOURNAL_SEAL:
        return "the seal at the end of the segment is damaged or does not match the segment";
    case LQ_JOURNAL_SEAL_MISSING:
        return "the segment is not sealed, but the next segment contains data";
    case LQ_JOURNAL_BATCH_HEAD:
        return "a batch header is damaged";
    case LQ_JOURNAL_BATCH_SEQ:
        return "a batch has an unexpected sequence number";
    case LQ_JOURNAL_BATCH_LENGTH:
        return "a batch has an invalid length";
    case LQ_JOURNAL_BATCH_CHECKSUM:
        return "a batch was written completely, but its checksum is wrong";
    case LQ_JOURNAL_STAMP:
        return "a sector does not belong to its batch (wrong sector stamp)";
    case LQ_JOURNAL_STRAY:
        return "unexpected data in an unwritten part of the segment";
    case LQ_JOURNAL_BATCH_LOST:
        return "a durable batch is missing or damaged at this offset";
    case LQ_JOURNAL_BAD_RECORD:
        return "a batch contains a malformed record";
    case LQ_JOURNAL_BAD_ENTRY_CHECKSUM:
        return "a log entry does not match the checksum that its leader computed";
    case LQ_JOURNAL_ENTRY_GAP:
        return "there is a gap in the log entry indexes";
    case LQ_JOURNAL_ENTRY_COVERED:
        return "a log entry overwrites an entry that a snapshot covers";
    case LQ_JOURNAL_ENTRY_TERM:
        return "a log entry's term is below the previous entry's term or above the current term";
    case LQ_JOURNAL_TERM_BACK:
        return "the term decreased";
    case LQ_JOURNAL_VOTE_CHANGED:
        return "the vote changed within a term";
    case LQ_JOURNAL_BOOT_BACK:
        return "the boot number did not increase";
    case LQ_JOURNAL_MARK_BACK:
        return "a snapshot record has a lower index than the previous one, or an invalid term";
    case LQ_JOURNAL_MARK_NOT_IN_LOG:
        return "the last entry of a snapshot is not in the log";
    }
    return "unknown journal error";
}
