/* Fuzzes a data directory with arbitrary file contents. Opening, recovering and inspecting the
 * directory must either succeed or fail with an error message, and inspection must not modify it.
 * The journal and snapfile targets cover the contents of segments and snapshots.
 *
 * The input is a sequence of files. Each has one byte that selects its name, one byte with its
 * length in units of 8 bytes, and its contents. */
#include "lq_check.h"
#include "lq_datadir.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FILES_MAX 8

static const char *const names[] = {
    "identity",
    "segment-00000000000000000001",
    "segment-00000000000000000002",
    "segment-99999999999999999999",
    "snapshot-00000000000000000005-00000000000000000001",
    "snapshot-18446744073709551615-18446744073709551615",
    "snapshot-00000000000000000005-00000000000000000001.tmp",
    "segment-1",
    "lock",
    "notes.txt",
};

#define N_NAMES (sizeof names / sizeof names[0])

static char folder[64];

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static void remove_folder(void)
{
    (void)rmdir(folder);
}

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    (void)argc;
    (void)argv;
    (void)snprintf(folder, sizeof folder, "/dev/shm/lq-fuzz-datadir.XXXXXX");
    LQ_CHECK(mkdtemp(folder) != NULL);
    return atexit(remove_folder);
}

static void put_file(int dir_fd, const char *name, const uint8_t *bytes, size_t len)
{
    int fd = openat(dir_fd, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    LQ_CHECK(fd >= 0);
    LQ_CHECK(write(fd, bytes, len) == (ssize_t)len);
    (void)close(fd);
}

static void fill(int dir_fd, const uint8_t *bytes, size_t len)
{
    for (int i = 0; i < FILES_MAX && len >= 2; i++) {
        const char *name = names[bytes[0] % N_NAMES];
        size_t file_len = bytes[1] * (size_t)8;
        bytes += 2;
        len -= 2;
        file_len = file_len < len ? file_len : len;
        put_file(dir_fd, name, bytes, file_len);
        bytes += file_len;
        len -= file_len;
    }
}

static void check_text(const struct lq_datadir *dir)
{
    LQ_CHECK(dir->text[0] != '\0' && memchr(dir->text, '\0', sizeof dir->text) != NULL);
}

static void recover(struct lq_datadir *dir)
{
    static const uint8_t secret[16];
    enum lq_recovery_verdict verdict;
    struct lq_recovery *recovery = lq_datadir_recover(dir, secret, &verdict);
    if (recovery == NULL) {
        check_text(dir);
    }
    lq_recovery_free(recovery);
    lq_datadir_close(dir);
}

static size_t count(int dir_fd)
{
    size_t n = 0;
    for (size_t i = 0; i < N_NAMES; i++) {
        n += faccessat(dir_fd, names[i], F_OK, 0) == 0 ? 1 : 0;
    }
    return n;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    static struct lq_datadir dir;
    int dir_fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    size_t n_files;
    LQ_CHECK(dir_fd >= 0);
    fill(dir_fd, bytes, len);
    n_files = count(dir_fd);
    if (lq_datadir_open_read_only(&dir, folder)) {
        recover(&dir);
    } else {
        check_text(&dir);
    }
    LQ_CHECK(count(dir_fd) == n_files);
    if (lq_datadir_open(&dir, folder)) {
        LQ_CHECK(!dir.has_identity || (dir.cluster != 0 && dir.node != 0));
        recover(&dir);
    } else {
        check_text(&dir);
    }
    for (size_t i = 0; i < N_NAMES; i++) {
        (void)unlinkat(dir_fd, names[i], 0);
    }
    (void)close(dir_fd);
    return 0;
}
