/* Finds the name that a mistyped word most likely stands for. Offer each valid name, then read the
 * result. Case is ignored, and `_` equals `-`, so a flag also matches its variable or key. */
#ifndef LQ_NEAREST_H
#define LQ_NEAREST_H

#include <stddef.h>

/* Longer words and names never match. */
#define LQ_NEAREST_BYTES_MAX 64

struct lq_nearest {
    const char *word; /* need not be NUL-terminated */
    size_t len;
    const char *name;        /* the best name so far, or NULL if none is near; not owned */
    size_t distance;         /* from `word` to `name`; SIZE_MAX if `word` only abbreviates it */
    const char *abbreviated; /* the first name that `word` abbreviates, or NULL */
};

/* Starts a search for the first `len` bytes of `word`, which must outlive it. */
struct lq_nearest lq_nearest_start(const char *word, size_t len);

/* Keeps `name` if it is near the word, and nearer than every name before it. A name is near if it
 * takes at most one edit for every three bytes and three in all. An edit inserts, deletes or
 * replaces a byte, or swaps two neighbors. If no name is near, a word of at least three bytes stands
 * for the only name that it abbreviates. */
void lq_nearest_offer(struct lq_nearest *nearest, const char *name);

#endif
