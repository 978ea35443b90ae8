#include "lq_program.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- Files. */

static bool is_file(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISREG(status.st_mode);
}

static int check_path(const char *path)
{
    if (access(path, X_OK) != 0) {
        return errno == EACCES ? EACCES : ENOENT;
    }
    return is_file(path) ? 0 : EACCES;
}

int lq_program_find(const char *word)
{
    const char *folder = getenv("PATH");
    char path[PATH_MAX];
    int error = ENOENT;
    size_t len;

    if (word[0] == '\0' || strchr(word, '/') != NULL) {
        return check_path(word);
    }
    for (folder = folder != NULL ? folder : "/bin:/usr/bin";; folder += len + 1) {
        len = strcspn(folder, ":"); /* an empty entry is the working directory */
        bool fits = snprintf(path, sizeof path, "%.*s%s%s", (int)len, folder, len > 0 ? "/" : "",
                             word) < PATH_MAX;
        int found = fits ? check_path(path) : ENOENT;

        error = found == ENOENT ? error : found;
        if (error == 0 || folder[len] == '\0') {
            return error;
        }
    }
}

/* ---- Kinds of programs. */

/* Returns the program name without its directory or the leading dash of a login shell. */
static const char *base_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *name = slash != NULL && slash[1] != '\0' ? slash + 1 : path;
    return name[0] == '-' && name[1] != '\0' ? name + 1 : name;
}

static bool is_among(const char *name, const char *const *args)
{
    for (; *args != NULL; args++) {
        size_t len = strlen(*args);
        /* Allow a version suffix, as in python3.11. */
        if (strncmp(name, *args, len) == 0 &&
            name[len + strspn(name + len, "0123456789.")] == '\0') {
            return true;
        }
    }
    return false;
}

bool lq_program_is_shell(const char *word)
{
    static const char *const shells[] = {"sh",  "bash", "dash",    "ash",
                                         "ksh", "zsh",  "busybox", NULL};
    return is_among(base_name(word), shells);
}

static bool is_interpreter(const char *word)
{
    static const char *const names[] = {"python", "perl", "ruby", "node", "php", "java", NULL};
    return lq_program_is_shell(word) || is_among(base_name(word), names);
}

/* Returns true for a program whose arguments end with a command. */
static bool is_wrapper(const char *word)
{
    static const char *const names[] = {"env",   "nice", "ionice", "timeout", "stdbuf",
                                        "nohup", "sudo", "setsid", "chronic", NULL};
    return is_among(base_name(word), names);
}

/* Returns true for a wrapper whose command is certain, and has our user, directory and PATH. A program of
 * that name in another directory may be the user's own. */
static bool is_plain_wrapper(const char *word)
{
    static const char *const names[] = {"timeout", "nice", "nohup", NULL};
    const char *name = base_name(word);

    return is_among(name, names) &&
           (name == word || strncmp(word, "/bin/", 5) == 0 || strncmp(word, "/usr/bin/", 9) == 0);
}

/* ---- Looking past wrappers. */

/* Also returns true for any duration that timeout accepts, such as 1.5h, 1,5h or inf. */
static bool is_number(const char *word)
{
    size_t len = strspn(word, "0123456789.,");
    char *end;

    (void)strtod(word, &end);
    const char *unit = end > word + len ? end : word + len;
    return unit != word && strlen(unit) <= 1 && strchr("smhd", *unit) != NULL;
}

static bool is_setting(const char *word)
{
    return word[strcspn(word, "=/")] == '=';
}

/* Returns true if `word` is the value of an option before it, as in "-s INT" or "-u postgres". */
static bool is_value(const char *before, const char *word)
{
    bool is_option = before[0] == '-' && strcmp(before, "--") != 0 && !is_number(before);

    return strcmp(before, "-u") == 0 ||
           (is_option && strchr(word, '/') == NULL && lq_program_find(word) != 0);
}

/* Returns the index of the command of the wrapper at `at`, or 0 if it has none. */
static int find_wrapped(char *const *args, int at)
{
    for (int i = at + 1; args[i] != NULL; i++) {
        if (args[i][0] != '-' && !is_number(args[i]) && !is_setting(args[i]) &&
            !is_value(args[i - 1], args[i])) {
            return i;
        }
    }
    return 0;
}

struct lq_program_lookup lq_program_find_needed(char *const *args)
{
    int at = 0, next;

    while (is_plain_wrapper(args[at]) && lq_program_find(args[at]) == 0 &&
           (next = find_wrapped(args, at)) != 0) {
        at = next;
    }
    return (struct lq_program_lookup){.word = at, .error = lq_program_find(args[at])};
}

const char *lq_program_of_command(char *const *args)
{
    int at = 0, next;

    if (lq_program_find(args[0]) != 0) {
        return NULL;
    }
    while (is_wrapper(args[at]) && (next = find_wrapped(args, at)) != 0 &&
           lq_program_find(args[next]) == 0) {
        at = next;
    }
    return lq_program_of_process(args + at);
}

/* To avoid a wrong guess, an argument counts as the script only if both of these hold:
 * - It names an existing file.
 * - All earlier arguments are options or numbers, as in "nice -n 5". */
const char *lq_program_of_process(char *const *args)
{
    int i = 1;

    if (!is_interpreter(args[0]) && !is_wrapper(args[0])) {
        return base_name(args[0]);
    }
    while (args[i] != NULL && strchr("-0123456789", args[i][0]) != NULL && !is_file(args[i])) {
        i++;
    }
    return base_name(args[i] != NULL && is_file(args[i]) ? args[i] : args[0]);
}
