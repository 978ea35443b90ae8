/* The small files that mark a data directory as being in a special state. */
#include "lq_datadir.h"
#include "lq_datadir_impl.h"
#include "lq_file.h"
#include "lq_limits.h"
#include "lq_repair_advice.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- Cluster creation. */

/* The `creation` file: one line that records an empty node's progress in creating a cluster
 * (lq_cluster_creation.h). The line says either that the node was told to create the cluster, or
 * that it must never create one:
 *
 *   initialized MEMBERS_HASH QUARANTINE_MS   kept until the first feature level entry is applied
 *   forbidden                                kept until the directory is emptied */

#define CREATION_TEXT_MAX 64
#define INITIALIZED       "initialized "
#define FORBIDDEN         "forbidden\n"

static void format_creation(const struct lq_datadir_creation *creation,
                            char ret_text[CREATION_TEXT_MAX])
{
    if (creation->record == LQ_CREATION_WAS_FORBIDDEN) {
        (void)snprintf(ret_text, CREATION_TEXT_MAX, FORBIDDEN);
    } else {
        (void)snprintf(ret_text, CREATION_TEXT_MAX, INITIALIZED "%016" PRIx64 " %" PRIu64 "\n",
                       creation->members_hash, creation->quarantine_ms);
    }
}

/* Parses strictly: formatting the parsed values must reproduce the text. */
static bool parse_creation(const char *text, struct lq_datadir_creation *ret_creation)
{
    struct lq_datadir_creation creation = {.record = LQ_CREATION_WAS_FORBIDDEN};
    char again[CREATION_TEXT_MAX], *end;
    if (strncmp(text, INITIALIZED, strlen(INITIALIZED)) == 0) {
        creation.record = LQ_CREATION_WAS_INITIALIZED;
        creation.members_hash = strtoull(text + strlen(INITIALIZED), &end, 16);
        creation.quarantine_ms = strtoull(end, NULL, 10);
    }
    format_creation(&creation, again);
    if (strcmp(text, again) != 0 || creation.quarantine_ms > LQ_QUARANTINE_MAX_MS) {
        return false;
    }
    *ret_creation = creation;
    return true;
}

bool lq_datadir_read_creation(struct lq_datadir *dir, struct lq_datadir_creation *ret_creation)
{
    char text[CREATION_TEXT_MAX] = "";
    size_t len = 0;
    int error = lq_datadir_read_text(dir, LQ_DATADIR_CREATION, text, sizeof text, &len);
    if (error == ENOENT) {
        *ret_creation = (struct lq_datadir_creation){.record = LQ_CREATION_UNRECORDED};
        return true;
    }
    if (error != 0) {
        return lq_datadir_fail_file(dir, LQ_DATADIR_CREATION, "read", error);
    }
    return parse_creation(text, ret_creation) ||
           lq_datadir_fail_damaged(dir, LQ_DATADIR_CREATION, "the file is damaged");
}

bool lq_datadir_write_creation(struct lq_datadir *dir, const struct lq_datadir_creation *creation)
{
    char text[CREATION_TEXT_MAX];
    struct lq_datadir_creation before;
    int error;
    if (!lq_datadir_read_creation(dir, &before)) {
        return false; /* the file may be someone else's */
    }
    if (creation->record != LQ_CREATION_UNRECORDED) {
        format_creation(creation, text);
        return lq_datadir_write(dir, LQ_DATADIR_CREATION, text);
    }
    error = lq_file_remove(dir->fd, LQ_DATADIR_CREATION);
    return error == 0 || error == ENOENT ||
           lq_datadir_fail_file(dir, LQ_DATADIR_CREATION, "remove", error);
}

/* ---- Rejoining under a new id. */

/* The `rejoin` file: one line with the id that `loquet member replace` assigned to this directory.
 *
 *   node 4 configured 2 replaces 2 cluster 0123456789abcdef */

#define REJOIN_TEXT_MAX 128

/* deploy/setup/install-node.sh parses this text too. */
static void format_rejoin(const struct lq_datadir_rejoin *rejoin, char ret_text[REJOIN_TEXT_MAX])
{
    (void)snprintf(ret_text, REJOIN_TEXT_MAX,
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
    char text[REJOIN_TEXT_MAX] = "", again[REJOIN_TEXT_MAX];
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
    format_rejoin(&rejoin, again);
    if (error == 0 && (strcmp(text, again) != 0 || rejoin.node == 0 || rejoin.cluster == 0)) {
        return lq_datadir_fail_damaged(dir, LQ_DATADIR_REJOIN, "the file is damaged");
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
    char text[REJOIN_TEXT_MAX];
    struct lq_datadir_rejoin before;
    if (!lq_datadir_read_rejoin(dir, &before)) {
        return false; /* the file may be someone else's */
    }
    format_rejoin(rejoin, text);
    return rejoin->node == 0 ? remove_file(dir, LQ_DATADIR_REJOIN)
                             : lq_datadir_write(dir, LQ_DATADIR_REJOIN, text);
}

bool lq_datadir_remove_durably(struct lq_datadir *dir, const char *name)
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
        is_good = lq_datadir_remove_durably(dir, files.items[i - 1].name);
    }
    lq_datadir_files_done(&files);
    if (!is_good || !lq_datadir_remove_durably(dir, LQ_DATADIR_IDENTITY)) {
        return false;
    }
    dir->has_identity = false;
    dir->cluster = dir->node = 0;
    return lq_datadir_remove_durably(dir, LQ_DATADIR_CREATION);
}

/* ---- Disk rollback. */

/* A node stops when it learns that its data directory was rolled back to an old copy. The
 * `old-copy` file records this and prevents the node from starting again. Without the file, a
 * service manager would restart the node, which might then reach only peers that cannot detect the
 * rollback. Only the file's presence matters. */

bool lq_datadir_mark_rolled_back(struct lq_datadir *dir, const char *reason)
{
    char line[LQ_DATADIR_TEXT];
    (void)snprintf(line, sizeof line, "%s\n", reason);
    return lq_datadir_write(dir, LQ_DATADIR_ROLLBACK_MARKER, line);
}

bool lq_datadir_is_lost(const struct lq_datadir *dir)
{
    char path[sizeof dir->path + sizeof "/" LQ_DATADIR_IDENTITY];
    struct stat now;
    (void)snprintf(path, sizeof path, "%s/" LQ_DATADIR_IDENTITY, dir->path);
    bool is_replaced = stat(dir->path, &now) == 0 &&
                       (now.st_dev != dir->opened.st_dev || now.st_ino != dir->opened.st_ino);
    return is_replaced || (access(path, F_OK) != 0 && errno == ENOENT);
}

bool lq_datadir_is_rolled_back(struct lq_datadir *dir)
{
    struct stat status;
    if (fstatat(dir->fd, LQ_DATADIR_ROLLBACK_MARKER, &status, AT_SYMLINK_NOFOLLOW) != 0) {
        return false;
    }
    dir->is_damaged = true;
    (void)lq_datadir_fail(dir,
                          "the data directory of this node is an old copy, as an earlier start "
                          "recorded in %s/" LQ_DATADIR_ROLLBACK_MARKER ". " LQ_ADVICE_REPAIR,
                          dir->path);
    return true;
}
