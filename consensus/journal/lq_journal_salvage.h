/* Reads the records that remain in a damaged journal. Unlike the scan at startup, this continues
 * after damage, and does not check that the records are consistent with each other. */
#ifndef LQ_JOURNAL_SALVAGE_H
#define LQ_JOURNAL_SALVAGE_H

#include "lq_journal.h"

/* Set the first five fields, and zero the others. There is nothing to free. */
struct lq_journal_salvage {
    /* Called in the order of writing, and with NULL where records may be missing. Only an ENTRY
     * is verified: the fields of other records may be damaged. */
    void (*on_record)(void *context, const struct lq_journal_record *record);
    void *context;
    uint64_t cluster, node; /* segments with other ids are skipped; 0 adopts the first id found */
    struct {
        uint64_t index, term;
    } anchor;        /* the last entry of the snapshot, or zeros if the journal cannot have it */
    bool has_header; /* some segment has an intact header with these ids */
    bool is_too_new; /* some segment has an unknown format version */
    uint64_t last_index; /* the end of the log, according to the latest header or entry */
    bool has_clean_end;  /* nothing after `last_index` is visibly damaged or missing */
    /* The rest is private. */
    uint64_t seq; /* of the latest batch that was read */
    struct {
        uint64_t number, salt;
    } successor; /* according to the latest seal */
};

/* Reads segment `number`. Pass the segments in ascending order, with zeros for unreadable parts.
 * The input is untrusted, and time and memory are linear in `len`. */
void lq_journal_salvage_segment(struct lq_journal_salvage *salvage, uint64_t number,
                                const uint8_t *bytes, size_t len);

#endif
