/* The files in which the settings stand: where they are, and their bytes. */
#ifndef LQ_CONF_FILE_H
#define LQ_CONF_FILE_H

#include <stdbool.h>
#include <stddef.h>

/* The most bytes of one. */
#define LQ_CONF_FILE_MAX 65536

/* Reads one into `ret_text`, which has LQ_CONF_FILE_MAX + 2 bytes, and ends it with a 0. A missing
 * file counts as empty, unless the user asked for it. False after writing to `ret_why` what is
 * wrong. */
bool lq_conf_file_read(const char *path, bool is_required, char *ret_text, char *ret_why,
                       size_t cap);

/* Writes the path of the user's file; false when there can be none. */
bool lq_conf_file_of_user(char *ret_path, size_t cap);

#endif
