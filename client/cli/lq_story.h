/* What became of a grant, in one sentence, from what the nodes know of its key. Pure. */
#ifndef LQ_STORY_H
#define LQ_STORY_H

#include "lq_seen.h"

#define LQ_STORY_MAX 4096 /* bytes of a sentence: a key, five names, a reason */

struct lq_story_facts {
    const char *key;
    uint64_t token;                  /* 0: none was named */
    const struct lq_seen_lock *lock; /* read before the histories */
    /* Of any nodes, narrowed in any way: the same event may be in several. */
    const struct lq_seen_history *histories;
    size_t n_histories;
    size_t n_unreached; /* nodes that told nothing */
};

enum lq_story_end {
    LQ_STORY_HELD,
    LQ_STORY_LEASE_OVER, /* but it is still in the table */
    LQ_STORY_RELEASED,
    LQ_STORY_EXPIRED,
    LQ_STORY_FORCED,
    LQ_STORY_UNKNOWN,
};

/* Its pointers point into the facts, and are NULL where nothing is known. */
struct lq_story {
    enum lq_story_end end;
    uint64_t token;                      /* of the grant that it is about; 0: none was found */
    const struct lq_seen_holder *holder; /* HELD, LEASE_OVER */
    const struct lq_seen_event *event;   /* RELEASED, EXPIRED, FORCED */
    const struct lq_seen_event *late;    /* the first renewal that was refused */
    const struct lq_seen_event *next;    /* the grant that followed */
    char sentence[LQ_STORY_MAX];         /* safe to print */
};

/* Without a token the story is of the latest grant that was lost: its lease is over, or it was
 * forced, or released by another. If none was, it is of the holder, else of the latest release. */
void lq_story_tell(const struct lq_story_facts *facts, struct lq_story *ret_story);

/* The end in one word, for machines. */
const char *lq_story_word(enum lq_story_end end);

#endif
