/* Reads a finished snapshot file from the event loop of a running node. */
#include "lq_snapshot_reader.h"

#include "lq_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

int lq_snapshot_reader_open(struct lq_snapshot_reader *ret_reader, const struct lq_datadir *dir,
                            uint64_t index, uint64_t term)
{
    char name[LQ_DATADIR_NAME];
    struct stat status;
    int fd = -1, error;
    lq_datadir_snapshot_name(index, term, name);
    error = lq_file_open(dir->fd, name, O_RDONLY, &fd);
    if (error != 0) {
        return error;
    }
    if (fstat(fd, &status) != 0) {
        error = errno;
        lq_file_close(&fd);
        return error;
    }
    *ret_reader =
        (struct lq_snapshot_reader){.fd = fd, .index = index, .len = (uint64_t)status.st_size};
    return 0;
}

int lq_snapshot_reader_read(const struct lq_snapshot_reader *reader, uint64_t offset,
                            void *ret_bytes, size_t cap, size_t *ret_len)
{
    struct iovec piece = {.iov_base = ret_bytes, .iov_len = cap};
    ssize_t len = preadv2(reader->fd, &piece, 1, (off_t)offset, RWF_NOWAIT);
    int error;
    if (len > 0) {
        *ret_len = (size_t)len;
        return 0;
    }
    if (len < 0 && errno == EAGAIN &&
        posix_fadvise(reader->fd, (off_t)offset, (off_t)cap, POSIX_FADV_WILLNEED) == 0) {
        return EAGAIN;
    }
    error = lq_file_read(reader->fd, ret_bytes, cap, offset, ret_len);
    return error == 0 && *ret_len == 0 ? ENODATA : error;
}

void lq_snapshot_reader_close(struct lq_snapshot_reader *reader)
{
    lq_file_close(&reader->fd);
}
