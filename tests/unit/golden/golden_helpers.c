#include "golden_helpers.h"

#include "lq_junit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int passed, failed;

void golden_die(const char *name, const char *what)
{
    (void)fprintf(stderr, "%s: %s\n", name, what);
    exit(EXIT_FAILURE);
}

json_t *golden_load(const char *path)
{
    json_error_t problem;
    json_t *root = json_load_file(path, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, &problem);
    if (root == NULL) {
        golden_die(path, problem.text);
    }
    return root;
}

void golden_append_hex(struct golden_bytes *bytes, const char *name, const json_t *hex)
{
    const char *text = json_string_value(hex);
    size_t digits = text == NULL ? 1 : strlen(text);

    if (digits % 2 != 0 || digits / 2 > sizeof bytes->at - bytes->len) {
        golden_die(name, "hex string is missing, odd in length or too long");
    }
    for (; digits > 0; digits -= 2, text += 2) {
        char pair[3] = {text[0], text[1], '\0'}, *end;
        bytes->at[bytes->len++] = (uint8_t)strtoul(pair, &end, 16);
        if (*end != '\0') {
            golden_die(name, "invalid hex digit");
        }
    }
}

void golden_count(const char *kind, const char *name, const char *fault)
{
    char full_name[256];

    (void)snprintf(full_name, sizeof full_name, "%s %s", kind, name);
    lq_junit_add(full_name, fault);
    if (fault == NULL) {
        passed++;
        return;
    }
    failed++;
    (void)printf("%s: %s\n", full_name, fault);
}

int golden_main(int argc, char **argv, void (*run_file)(const char *path))
{
    lq_junit_start();
    for (int i = 1; i < argc; i++) {
        run_file(argv[i]);
    }
    lq_junit_finish();
    (void)printf("%d passed, %d failed\n", passed, failed);
    return passed > 0 && failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
