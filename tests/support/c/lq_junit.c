#include "lq_junit.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char path[PATH_MAX]; /* empty if no report is wanted */
static FILE *file; /* opened for the first result, so that forked tests do not inherit it */

static _Noreturn void give_up(void)
{
    (void)fprintf(stderr, "cannot write the report %s: %s\n", path, strerror(errno));
    exit(EXIT_FAILURE);
}

/* The file name is unique, because one test run may start a program several times. */
void lq_junit_start(void)
{
    const char *directory = getenv("LQ_REPORTS");
    int fd;

    if (directory == NULL || *directory == '\0') {
        return;
    }
    (void)snprintf(path, sizeof path, "%s/%s-XXXXXX.xml", directory, program_invocation_short_name);
    fd = mkstemps(path, sizeof ".xml" - 1);
    if (fd < 0 || close(fd) != 0) {
        give_up();
    }
}

/* A message may quote arbitrary bytes, which XML does not allow. */
static void write_escaped(const char *text)
{
    for (const char *c = text; *c != '\0'; c++) {
        if (strchr("<>&\"\n", *c) != NULL) {
            (void)fprintf(file, "&#%d;", *c);
        } else {
            (void)fputc(*c >= ' ' && *c <= '~' ? *c : '?', file);
        }
    }
}

void lq_junit_add(const char *name, const char *failure)
{
    if (path[0] == '\0') {
        return;
    }
    if (file == NULL) {
        file = fopen(path, "w");
        if (file == NULL) {
            give_up();
        }
        (void)fprintf(file, "<testsuite name=\"%s\">\n", program_invocation_short_name);
    }
    (void)fprintf(file, "<testcase classname=\"%s\" name=\"", program_invocation_short_name);
    write_escaped(name);
    if (failure != NULL) {
        (void)fputs("\"><failure message=\"", file);
        write_escaped(failure);
    }
    (void)fputs(failure != NULL ? "\"/></testcase>\n" : "\"/>\n", file);
}

void lq_junit_finish(void)
{
    if (file != NULL && (fputs("</testsuite>\n", file) < 0 || fclose(file) != 0)) {
        give_up();
    }
    file = NULL;
}
