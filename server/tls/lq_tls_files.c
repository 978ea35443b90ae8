#include "lq_tls_files.h"

#include "lq_libc.h"
#include "lq_mem.h"
#include "lq_option_parse.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_MAX (16 << 20)

/* Linux follows at most this many symbolic links in one path. */
#define LINKS_MAX 40

const char *lq_tls_file_option(enum lq_tls_file_kind kind)
{
    static const char *const options[LQ_TLS_FILES] = {"cert",    "key",    "ca",         "peer-ca",
                                                      "revoked", "rights", "http-tokens"};
    return options[kind];
}

const char *lq_tls_file_path(const struct lq_config *config, enum lq_tls_file_kind kind)
{
    const char *paths[LQ_TLS_FILES] = {config->cert,       config->key,     config->ca,
                                       config->peer_ca,    config->revoked, config->rights,
                                       config->http_tokens};
    return paths[kind];
}

void lq_tls_file_done(struct lq_tls_file *file)
{
    explicit_bzero(file->text.data, file->text.size);
    lq_free(file->text.data);
}

/* Returns NULL, or the reason for the failure. */
static const char *read_fd(int fd, struct lq_tls_file *ret_file)
{
    struct stat status;
    struct lq_tls_file file;
    const char *why;
    ssize_t len;
    if (fstat(fd, &status) != 0 || !S_ISREG(status.st_mode)) {
        return "not a regular file";
    }
    if (status.st_size > FILE_MAX) {
        return "the file is larger than 16 MiB";
    }
    file = (struct lq_tls_file){
        {lq_calloc(1, (size_t)status.st_size + 1), (unsigned)status.st_size}, status.st_mtime};
    len = read(fd, file.text.data, (size_t)file.text.size + 1);
    if (len == status.st_size) {
        *ret_file = file;
        return NULL;
    }
    why = len < 0 ? lq_libc_error_text(errno) : NULL;
    lq_tls_file_done(&file);
    return why != NULL ? why : "the file changed while it was being read";
}

bool lq_tls_file_read(const struct lq_config *config, enum lq_tls_file_kind kind,
                      struct lq_tls_file *ret_file, struct lq_config_error *ret_error)
{
    const char *option = lq_tls_file_option(kind), *path = lq_tls_file_path(config, kind), *why;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        return lq_config_fail(ret_error, "--%s %s: %s (as user %u)", option, path,
                              lq_libc_error_text(errno), (unsigned)geteuid());
    }
    why = read_fd(fd, ret_file);
    (void)close(fd);
    return why == NULL || lq_config_fail(ret_error, "--%s %s: %s", option, path, why);
}

struct link {
    struct timespec created;
    bool is_of_kubelet;
};

/* Replaces the first symbolic link in `path` with its target. Returns false if there is none. */
static bool follow_first_link(char path[PATH_MAX], struct link *ret_link)
{
    for (size_t start = 0, end = 0; path[start] != '\0'; start = end + (path[end] == '/')) {
        char link[PATH_MAX] = "", target[PATH_MAX] = "", followed[PATH_MAX];
        struct stat status;
        end = start + strcspn(path + start, "/");
        memcpy(link, path, end);
        if (readlink(link, target, sizeof target - 1) > 0 && lstat(link, &status) == 0) {
            int len = snprintf(followed, sizeof followed, "%.*s%s%s",
                               target[0] == '/' ? 0 : (int)start, path, target, path + end);
            if (len >= PATH_MAX) {
                return false;
            }
            memcpy(path, followed, (size_t)len + 1);
            *ret_link = (struct link){status.st_mtim, strcmp(link + start, "..data") == 0};
            return true;
        }
    }
    return false;
}

bool lq_tls_file_is_complete(const struct lq_config *config, enum lq_tls_file_kind kind)
{
    char path[PATH_MAX];
    struct stat file;
    struct link link;
    (void)snprintf(path, sizeof path, "%s", lq_tls_file_path(config, kind));
    if (stat(path, &file) != 0) {
        return false;
    }
    for (int i = 0; i < LINKS_MAX && follow_first_link(path, &link); i++) {
        /* `cp -p` keeps an old mtime, so the ctime counts. In a pod, however, setting a volume's
         * group or SELinux label changes that too. */
        struct timespec changed = link.is_of_kubelet ? file.st_mtim : file.st_ctim;
        if (link.created.tv_sec != changed.tv_sec ? link.created.tv_sec > changed.tv_sec
                                                  : link.created.tv_nsec >= changed.tv_nsec) {
            return true;
        }
    }
    return false;
}

struct lq_cert_id lq_tls_files_stamp(const struct lq_config *config)
{
    int64_t stamps[LQ_TLS_FILES][7] = {0};
    for (enum lq_tls_file_kind kind = LQ_FILE_CERT; kind < LQ_TLS_FILES; kind++) {
        const char *path = lq_tls_file_path(config, kind);
        struct stat status;
        if (path[0] != '\0' && stat(path, &status) == 0) {
            const int64_t stamp[7] = {(int64_t)status.st_dev, (int64_t)status.st_ino,
                                      status.st_size,         status.st_mtim.tv_sec,
                                      status.st_mtim.tv_nsec, status.st_ctim.tv_sec,
                                      status.st_ctim.tv_nsec};
            memcpy(stamps[kind], stamp, sizeof stamp);
        }
    }
    return lq_cert_id_of(stamps, sizeof stamps);
}
