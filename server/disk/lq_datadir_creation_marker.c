/* The `creation` file: one line that records an empty node's progress in creating a cluster
 * (lq_cluster_creation.h). Releases before 0.3.0 ignore it. The line says either that the node was
 * told to create the cluster, or that it must never create one:
 *
 *   initialized MEMBERS_HASH QUARANTINE_MS   kept until the first feature level entry is applied
 *   forbidden                                kept until the directory is emptied */
#include "lq_datadir.h"
#include "lq_datadir_impl.h"
#include "lq_file.h"
#include "lq_limits.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TEXT_MAX    64
#define INITIALIZED "initialized "
#define FORBIDDEN   "forbidden\n"

static void format(const struct lq_datadir_creation *creation, char ret_text[TEXT_MAX])
{
    if (creation->record == LQ_CREATION_WAS_FORBIDDEN) {
        (void)snprintf(ret_text, TEXT_MAX, FORBIDDEN);
    } else {
        (void)snprintf(ret_text, TEXT_MAX, INITIALIZED "%016" PRIx64 " %" PRIu64 "\n",
                       creation->members_hash, creation->quarantine_ms);
    }
}

/* Parses strictly: formatting the parsed values must reproduce the text. */
static bool parse(const char *text, struct lq_datadir_creation *ret_creation)
{
    struct lq_datadir_creation creation = {.record = LQ_CREATION_WAS_FORBIDDEN};
    char again[TEXT_MAX], *end;
    if (strncmp(text, INITIALIZED, strlen(INITIALIZED)) == 0) {
        creation.record = LQ_CREATION_WAS_INITIALIZED;
        creation.members_hash = strtoull(text + strlen(INITIALIZED), &end, 16);
        creation.quarantine_ms = strtoull(end, NULL, 10);
    }
    format(&creation, again);
    if (strcmp(text, again) != 0 || creation.quarantine_ms > LQ_QUARANTINE_MAX_MS) {
        return false;
    }
    *ret_creation = creation;
    return true;
}

bool lq_datadir_read_creation(struct lq_datadir *dir, struct lq_datadir_creation *ret_creation)
{
    char text[TEXT_MAX] = "";
    size_t len = 0;
    int error = lq_datadir_read_text(dir, LQ_DATADIR_CREATION, text, sizeof text, &len);
    if (error == ENOENT) {
        *ret_creation = (struct lq_datadir_creation){.record = LQ_CREATION_UNRECORDED};
        return true;
    }
    if (error != 0) {
        return lq_datadir_fail_file(dir, LQ_DATADIR_CREATION, "read", error);
    }
    return parse(text, ret_creation) ||
           lq_datadir_fail(
               dir,
               "%s/" LQ_DATADIR_CREATION
               ": the file is damaged. Empty the directory and add the node again under a new id",
               dir->path);
}

bool lq_datadir_write_creation(struct lq_datadir *dir, const struct lq_datadir_creation *creation)
{
    char text[TEXT_MAX];
    int error;
    if (creation->record != LQ_CREATION_UNRECORDED) {
        format(creation, text);
        return lq_datadir_write(dir, LQ_DATADIR_CREATION, text);
    }
    error = lq_file_remove(dir->fd, LQ_DATADIR_CREATION);
    return error == 0 || error == ENOENT ||
           lq_datadir_fail_file(dir, LQ_DATADIR_CREATION, "remove", error);
}
