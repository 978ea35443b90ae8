/* An LD_PRELOAD library that makes the third block of the file LQ_BAD_BLOCK_FILE unreadable. Name a
 * hard link, so that a new file at the original path is not affected. */
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define BAD_START 8192
#define BAD_END   12288

/* Shortens a read that runs into the bad block, and fails one that starts in it. An `offset` of -1
 * means the file's position. */
static ssize_t read_around(int fd, struct iovec piece, off_t offset)
{
    const char *path = getenv("LQ_BAD_BLOCK_FILE");
    struct stat bad, file;
    if (path != NULL && stat(path, &bad) == 0 && fstat(fd, &file) == 0 &&
        file.st_dev == bad.st_dev && file.st_ino == bad.st_ino) {
        off_t start = offset < 0 ? lseek(fd, 0, SEEK_CUR) : offset;
        if (start >= BAD_START && start < BAD_END) {
            errno = EIO;
            return -1;
        }
        if (start < BAD_START && piece.iov_len > (size_t)(BAD_START - start)) {
            piece.iov_len = (size_t)(BAD_START - start);
        }
    }
    return offset < 0 ? readv(fd, &piece, 1) : preadv(fd, &piece, 1, offset);
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name) */
ssize_t read(int fd, void *ret_bytes, size_t len)
{
    return read_around(fd, (struct iovec){ret_bytes, len}, -1);
}

ssize_t pread(int fd, void *ret_bytes, size_t len, off_t offset)
{
    return read_around(fd, (struct iovec){ret_bytes, len}, offset);
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
