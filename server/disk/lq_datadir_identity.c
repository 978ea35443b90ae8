/* The `identity` file: three lines of text in exactly this format.
 *
 *   loquet-data 1
 *   cluster 0123456789abcdef
 *   node 1 */
#include "lq_check.h"
#include "lq_datadir.h"
#include "lq_datadir_impl.h"
#include "lq_file.h"
#include "lq_repair_advice.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define IDENTITY_TEXT 128 /* buffer size for the file's text, including the NUL */
#define MAGIC         "loquet-data "

/* install-node.sh and reset-node.sh in deploy/setup parse this text too. */
static void format(char ret_text[IDENTITY_TEXT], uint64_t cluster, uint32_t node)
{
    (void)snprintf(ret_text, IDENTITY_TEXT, MAGIC "%d\ncluster %016" PRIx64 "\nnode %" PRIu32 "\n",
                   LQ_DATADIR_VERSION, cluster, node);
}

/* ---- Reading. */

/* Returns the layout version from the first line, or 0 if that line is malformed. */
static unsigned long version_of(const char *text)
{
    char *end;
    unsigned long version;
    if (strncmp(text, MAGIC, strlen(MAGIC)) != 0 || text[strlen(MAGIC)] < '1' ||
        text[strlen(MAGIC)] > '9') {
        return 0;
    }
    version = strtoul(text + strlen(MAGIC), &end, 10);
    return *end == '\n' ? version : 0;
}

static bool parse(struct lq_datadir *dir, const char *text)
{
    char again[IDENTITY_TEXT];
    const char *cluster = strstr(text, "\ncluster "), *node = strstr(text, "\nnode ");
    unsigned long version = version_of(text), long_node;
    if (version > LQ_DATADIR_VERSION) {
        return lq_datadir_fail(
            dir,
            "%s: the directory has layout version %lu, but this program "
            "supports only up to %d: use a newer version of Loquet. If none has ever used the "
            "directory, its identity file is damaged: make the first line '" MAGIC "%d'",
            dir->path, version, LQ_DATADIR_VERSION, LQ_DATADIR_VERSION);
    }
    dir->cluster = cluster == NULL ? 0 : strtoull(cluster + strlen("\ncluster "), NULL, 16);
    long_node = node == NULL ? 0 : strtoul(node + strlen("\nnode "), NULL, 10);
    dir->node = long_node > UINT32_MAX ? 0 : (uint32_t)long_node;
    /* Validate the text by formatting the parsed values again and comparing the result. */
    format(again, dir->cluster, dir->node);
    dir->has_identity = dir->cluster != 0 && dir->node != 0 && strcmp(text, again) == 0;
    dir->is_damaged = !dir->has_identity;
    return dir->has_identity ||
           lq_datadir_fail(dir,
                           "%s/" LQ_DATADIR_IDENTITY
                           ": the file is damaged. Restore its three lines ('" MAGIC
                           "%d', 'cluster ID' with 16 hexadecimal digits, and 'node ID'), or "
                           "repair the node. " LQ_ADVICE_REPAIR,
                           dir->path, LQ_DATADIR_VERSION);
}

bool lq_datadir_read_identity(struct lq_datadir *dir)
{
    char text[IDENTITY_TEXT] = "";
    size_t len = 0;
    int error = lq_datadir_read_text(dir, LQ_DATADIR_IDENTITY, text, sizeof text, &len);
    if (error == ENOENT) {
        return true;
    }
    if (error != 0) {
        return lq_datadir_fail_file(dir, LQ_DATADIR_IDENTITY, "read", error);
    }
    if (strlen(text) != len) {
        text[0] = '\0'; /* an embedded NUL means that the file is damaged */
    }
    return parse(dir, text);
}

/* ---- Writing. */

bool lq_datadir_write_identity(struct lq_datadir *dir, uint64_t cluster, uint32_t node)
{
    char text[IDENTITY_TEXT];
    LQ_CHECK(!dir->has_identity && cluster != 0 && node != 0);
    format(text, cluster, node);
    if (!lq_datadir_write(dir, LQ_DATADIR_IDENTITY, text)) {
        return false;
    }
    dir->has_identity = true;
    dir->cluster = cluster;
    dir->node = node;
    return true;
}
