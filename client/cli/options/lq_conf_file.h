/* Locates and reads configuration files. */
#ifndef LQ_CONF_FILE_H
#define LQ_CONF_FILE_H

#include <stdbool.h>
#include <stddef.h>

/* Maximum file size in bytes. */
#define LQ_CONF_FILE_MAX 65536

/* Reads a file into `ret_text`, which must hold LQ_CONF_FILE_MAX + 2 bytes, and NUL-terminates it.
 * A missing file counts as empty unless `is_required` is set. On failure, writes the error to
 * `ret_why` and returns false. */
bool lq_conf_file_read(const char *path, bool is_required, char *ret_text, char *ret_why,
                       size_t cap);

/* Writes the path of the user's configuration file. Returns false if it cannot be determined. */
bool lq_conf_file_of_user(char *ret_path, size_t cap);

#endif
