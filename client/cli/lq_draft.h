/* A file in the making. It lies beside its place, and gets its name when it is whole and durable. TERM,
 * INT, HUP and QUIT remove it; so a process has one at a time. Functions return 0 or the errno value. */
#ifndef LQ_DRAFT_H
#define LQ_DRAFT_H

#include <stddef.h>

/* Its name meanwhile: this, and six characters. */
#define LQ_DRAFT_PREFIX ".loquet-draft-"

struct lq_draft {
    const char *path; /* the caller's */
    int fd;
};

/* Makes an empty one, with mode 0600. If that succeeds, end with lq_draft_done. */
int lq_draft_init(struct lq_draft *draft, const char *path);

int lq_draft_add(const struct lq_draft *draft, const void *bytes, size_t len);
int lq_draft_clear(const struct lq_draft *draft);

/* Give it its name, durably. The first takes the place of a file that is there; the second fails with
 * EEXIST. */
int lq_draft_replace(const struct lq_draft *draft);
int lq_draft_create(const struct lq_draft *draft);

/* Closes it. If it has no name yet, it is gone. */
void lq_draft_done(struct lq_draft *draft);

/* Makes the name of any file or folder durable. */
int lq_draft_sync_name(const char *path);

#endif
