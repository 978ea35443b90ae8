#include "idle_threads.h"

#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The maximum number of checks. They are at least 1 ms apart. */
#define MAX_CHECKS 15000

/* Ends the process. Check's assertions are not usable here, because the caller may be a child of
 * the test's process. */
_Noreturn static void fail(const char *problem)
{
    (void)fprintf(stderr, "await_idle_threads: %s\n", problem);
    abort();
}

/* Returns the number of threads that are not asleep, including the calling thread. */
static int count_awake_threads(void)
{
    glob_t threads;
    int n = 0;

    if (glob("/proc/self/task/*/stat", 0, NULL, &threads) != 0) {
        fail("cannot list /proc/self/task");
    }
    for (size_t i = 0; i < threads.gl_pathc; i++) {
        FILE *file = fopen(threads.gl_pathv[i], "re");
        char line[100];
        if (file != NULL) {
            n += fgets(line, sizeof line, file) != NULL && strstr(line, ") S ") == NULL;
            (void)fclose(file);
        }
    }
    globfree(&threads);
    return n;
}

void await_idle_threads(void)
{
    for (int i = 0; i < MAX_CHECKS; i++) {
        if (count_awake_threads() <= 1) {
            return;
        }
        (void)usleep(1000);
    }
    fail("another thread is still running");
}
