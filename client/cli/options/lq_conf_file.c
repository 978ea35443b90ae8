/* Locates and reads the CLI's configuration files. */
#include "lq_conf_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define USER_FILE "loquet/loquet.conf" /* relative to the user's configuration directory */

/* Formats the error for a file that cannot be opened or read. Always returns false. */
static bool fail(char *ret_why, size_t cap, const char *path, const char *what, int error)
{
    (void)snprintf(ret_why, cap,
                   "%s cannot be %s: %s. Fix this, or choose another file with --config", path,
                   what, strerrordesc_np(error));
    return false;
}

bool lq_conf_file_read(const char *path, bool is_required, char *ret_text, char *ret_why,
                       size_t cap)
{
    FILE *stream = fopen(path, "re");
    size_t len;
    int error = errno;
    ret_text[0] = '\0';
    if (stream == NULL) {
        return (!is_required && (error == ENOENT || error == ENOTDIR)) ||
               fail(ret_why, cap, path, "opened", error);
    }
    errno = 0;
    len = fread(ret_text, 1, LQ_CONF_FILE_MAX + 1, stream);
    error = ferror(stream) != 0 ? errno : 0;
    (void)fclose(stream);
    if (error != 0) {
        return fail(ret_why, cap, path, "read", error);
    }
    if (len >= 2 &&
        (memcmp(ret_text, "\xff\xfe", 2) == 0 || memcmp(ret_text, "\xfe\xff", 2) == 0)) {
        (void)snprintf(ret_why, cap, "%s is encoded in UTF-16: save it as UTF-8", path);
        return false;
    }
    if (len > LQ_CONF_FILE_MAX || memchr(ret_text, '\0', len) != NULL) {
        (void)snprintf(ret_why, cap,
                       "%s is not a configuration file: expected text of at most %d bytes", path,
                       LQ_CONF_FILE_MAX);
        return false;
    }
    ret_text[len] = '\0';
    return true;
}

bool lq_conf_file_of_user(char *ret_path, size_t cap)
{
    const char *folder = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");
    int len;
    if (folder != NULL && *folder == '/') {
        len = snprintf(ret_path, cap, "%s/" USER_FILE, folder);
    } else if (home != NULL && *home == '/') {
        len = snprintf(ret_path, cap, "%s/.config/" USER_FILE, home);
    } else {
        return false;
    }
    return len > 0 && (size_t)len < cap;
}
