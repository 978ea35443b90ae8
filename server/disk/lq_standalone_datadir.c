#include "lq_standalone_datadir.h"

#include "lq_datadir_impl.h"
#include "lq_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

/* An unreadable file must not be treated as missing, or tokens could be issued twice. */
static bool read_tokens(struct lq_datadir *dir, struct lq_tokens *ret_tokens)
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
                           "the file: tokens then continue from the clock",
                           dir->path);
}

bool lq_standalone_datadir_open(struct lq_datadir *dir, const char *path,
                                struct lq_tokens *ret_tokens)
{
    if (!lq_datadir_open_standalone(dir, path)) {
        return false;
    }
    if (!read_tokens(dir, ret_tokens)) {
        lq_datadir_close(dir);
        return false;
    }
    return true;
}

bool lq_standalone_datadir_write(struct lq_datadir *dir, const struct lq_tokens *tokens)
{
    char text[LQ_TOKENS_TEXT_SIZE];
    lq_tokens_format(tokens, text);
    return lq_datadir_write(dir, LQ_DATADIR_TOKENS, text);
}
