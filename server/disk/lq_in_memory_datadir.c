#include "lq_in_memory_datadir.h"

#include "lq_datadir_impl.h"
#include "lq_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <xxhash.h>

/* An unreadable file must not be treated as missing, or tokens could be issued twice. */
bool lq_in_memory_datadir_read(struct lq_datadir *dir, struct lq_tokens *ret_tokens)
{
    char text[LQ_TOKENS_TEXT_SIZE] = "";
    size_t len = 0;
    int error = lq_datadir_read_text(dir, LQ_DATADIR_TOKENS, text, sizeof text, &len);
    *ret_tokens = (struct lq_tokens){0};
    if (error == ENOENT) {
        return true;
    }
    if (error != 0) {
        return lq_datadir_fail_file(dir, LQ_DATADIR_TOKENS, "read", error);
    }
    return (strlen(text) == len && lq_tokens_parse(text, ret_tokens)) ||
           lq_datadir_fail(dir,
                           "%s/" LQ_DATADIR_TOKENS
                           ": the file is damaged or from a later version of Loquet, so the last "
                           "issued token is unknown. If this machine's clock is correct, remove "
                           "the file: tokens then continue from the clock. If loquetd did not "
                           "write it, move it elsewhere",
                           dir->path);
}

bool lq_in_memory_datadir_write(struct lq_datadir *dir, const struct lq_tokens *tokens)
{
    char text[LQ_TOKENS_TEXT_SIZE];
    lq_tokens_format(tokens, text);
    return lq_datadir_write(dir, LQ_DATADIR_TOKENS, text);
}

/* ---- Revocations. */

#define FILE_MAX (UINT64_C(1) << 20)

static bool decode(const struct lq_buffer *bytes, struct lq_revocations *set)
{
    struct lq_reader reader = lq_reader_of(bytes->bytes, bytes->len);
    return bytes->len > sizeof(uint64_t) && lq_revocations_read(&reader, set) &&
           reader.left == sizeof(uint64_t) &&
           lq_read_u64(&reader) == XXH3_64bits(bytes->bytes, bytes->len - sizeof(uint64_t));
}

int lq_in_memory_revocations_read(const char *data_dir, struct lq_revocations *set)
{
    struct lq_buffer bytes = {0};
    int fd = -1, error, dir_fd = open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir_fd < 0) {
        return errno;
    }
    error = lq_file_open(dir_fd, LQ_IN_MEMORY_REVOCATIONS, O_RDONLY | O_NONBLOCK, &fd);
    if (error == 0) {
        error = lq_file_read_all(fd, FILE_MAX, &bytes);
    }
    if (error == 0 && !decode(&bytes, set)) {
        error = EBADMSG;
    }
    lq_buffer_done(&bytes);
    lq_file_close(&fd);
    lq_file_close(&dir_fd);
    return error == ENOENT ? 0 : error;
}
