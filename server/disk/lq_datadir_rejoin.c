/* The `rejoin` file: one line with the id that `loquet member replace` assigned to this directory.
 * Releases before 0.3.0 ignore it.
 *
 *   node 4 configured 2 replaces 2 cluster 0123456789abcdef */
#include "lq_datadir.h"
#include "lq_datadir_impl.h"
#include "lq_file.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TEXT_MAX 128

static void format(const struct lq_datadir_rejoin *rejoin, char ret_text[TEXT_MAX])
{
    (void)snprintf(ret_text, TEXT_MAX,
                   "node %" PRIu32 " configured %" PRIu32 " replaces %" PRIu32
                   " cluster %016" PRIx64 "\n",
                   rejoin->node, rejoin->configured, rejoin->replaces, rejoin->cluster);
}

static uint64_t number_after(const char *text, const char *label, int base)
{
    const char *at = strstr(text, label);
    return at == NULL ? 0 : strtoull(at + strlen(label), NULL, base);
}

bool lq_datadir_read_rejoin(struct lq_datadir *dir, struct lq_datadir_rejoin *ret_rejoin)
{
    char text[TEXT_MAX] = "", again[TEXT_MAX];
    size_t len = 0;
    int error = lq_datadir_read_text(dir, LQ_DATADIR_REJOIN, text, sizeof text, &len);
    const struct lq_datadir_rejoin rejoin = {
        .node = (uint32_t)number_after(text, "node ", 10),
        .configured = (uint32_t)number_after(text, "configured ", 10),
        .replaces = (uint32_t)number_after(text, "replaces ", 10),
        .cluster = number_after(text, "cluster ", 16)};
    if (error != 0 && error != ENOENT) {
        return lq_datadir_fail_file(dir, LQ_DATADIR_REJOIN, "read", error);
    }
    format(&rejoin, again);
    if (error == 0 && (strcmp(text, again) != 0 || rejoin.node == 0 || rejoin.cluster == 0)) {
        return lq_datadir_fail(dir,
                               "%s/" LQ_DATADIR_REJOIN ": the file is damaged. Remove it, and set "
                               "node_id to the ID in the file " LQ_DATADIR_IDENTITY,
                               dir->path);
    }
    *ret_rejoin = rejoin;
    return true;
}

static bool remove_file(struct lq_datadir *dir, const char *name)
{
    int error = lq_file_remove(dir->fd, name);
    return error == 0 || lq_datadir_fail_file(dir, name, "remove", error);
}

bool lq_datadir_write_rejoin(struct lq_datadir *dir, const struct lq_datadir_rejoin *rejoin)
{
    char text[TEXT_MAX];
    format(rejoin, text);
    return rejoin->node == 0 ? remove_file(dir, LQ_DATADIR_REJOIN)
                             : lq_datadir_write(dir, LQ_DATADIR_REJOIN, text);
}

static bool remove_durably(struct lq_datadir *dir, const char *name)
{
    int error;
    if (!remove_file(dir, name)) {
        return false;
    }
    error = lq_file_sync(dir->fd);
    return error == 0 || lq_datadir_fail_file(dir, "", "sync", error);
}

/* The newest segment is removed first and the identity last, so that the directory is valid after a
 * crash at any point. */
bool lq_datadir_discard_identity(struct lq_datadir *dir)
{
    struct lq_datadir_files files;
    bool is_good = lq_datadir_list(dir, &files);
    for (size_t i = files.n_segments; i > 0 && is_good; i--) {
        is_good = remove_durably(dir, files.items[i - 1].name);
    }
    lq_datadir_files_done(&files);
    if (!is_good || !remove_durably(dir, LQ_DATADIR_IDENTITY)) {
        return false;
    }
    dir->has_identity = false;
    dir->cluster = dir->node = 0;
    return remove_durably(dir, LQ_DATADIR_CREATION);
}
