/* The entries that file systems, Git and file managers leave in an otherwise empty directory. */
#ifndef LQ_IGNORED_FILES_H
#define LQ_IGNORED_FILES_H

#include <stdbool.h>
#include <string.h>

/* Other hidden files do count, because they may show a wrong path, such as a home directory. */
static inline bool lq_is_ignored_file(const char *name)
{
    static const char *const names[] = {".",         "..",          "lost+found", ".snapshot",
                                        ".zfs",      ".gitkeep",    ".keep",      ".gitignore",
                                        ".DS_Store", "._.DS_Store", "Thumbs.db",  "desktop.ini"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(name, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

#endif
