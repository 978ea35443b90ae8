/* A file in the making. It lies beside its place, and gets its name when it is whole and durable. TERM,
 * INT, HUP and QUIT remove it; so a process has one at a time. Functions return 0 or the errno value. */
#ifndef LQ_TEMP_FILE_H
#define LQ_TEMP_FILE_H

#include <stddef.h>

/* Its name meanwhile: this, and six characters. */
#define LQ_TEMP_FILE_PREFIX ".loquet-draft-"

struct lq_temp_file {
    const char *path; /* the caller's */
    int fd;
};

/* Makes an empty one, with mode 0600. If that succeeds, end with lq_temp_file_done. */
int lq_temp_file_init(struct lq_temp_file *temp, const char *path);

int lq_temp_file_add(const struct lq_temp_file *temp, const void *bytes, size_t len);
int lq_temp_file_clear(const struct lq_temp_file *temp);

/* Give it its name, durably. The first takes the place of a file that is there; the second fails with
 * EEXIST. */
int lq_temp_file_replace(const struct lq_temp_file *temp);
int lq_temp_file_create(const struct lq_temp_file *temp);

/* Closes it. If it has no name yet, it is gone. */
void lq_temp_file_done(struct lq_temp_file *temp);

/* Makes the name of any file or folder durable. */
int lq_temp_file_sync_name(const char *path);

#endif
