/* Helpers for the golden vector runners: loading files, decoding hex and counting results. */
#ifndef GOLDEN_HELPERS_H
#define GOLDEN_HELPERS_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

/* Large enough for the longest test input, a stream of a few frames with long keys. */
#define GOLDEN_BYTES_MAX 10000

struct golden_bytes {
    uint8_t at[GOLDEN_BYTES_MAX];
    size_t len;
};

/* Reports a malformed vector file and exits. check_golden.py or check_messages.py would also reject
 * such a file. */
__attribute__((noreturn)) void golden_die(const char *name, const char *what);

/* Parses a JSON file, or exits on error. The caller owns the result. */
json_t *golden_load(const char *path);

/* Decodes a hex string and appends the result to `bytes`. */
void golden_append_hex(struct golden_bytes *bytes, const char *name, const json_t *hex);

/* Counts one vector's result. `fault` is NULL if the vector passed, and is printed otherwise. */
void golden_count(const char *kind, const char *name, const char *fault);

/* Runs each file on the command line, reports the results, and returns the exit status. */
int golden_main(int argc, char **argv, void (*run_file)(const char *path));

#endif
