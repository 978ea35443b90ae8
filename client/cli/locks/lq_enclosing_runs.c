#include "lq_enclosing_runs.h"

#include "loquet.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define OUTER_KEYS "LOQUET_OUTER_KEYS"

#define HASH_LEN 17 /* 16 digits and a comma */

/* Four levels with the most keys each. The outermost keys are dropped beyond that. */
#define HASHES_MAX (4 * LOQUET_KEYS_MAX)

static void format_hash(const char *key, char ret_text[HASH_LEN + 1])
{
    (void)snprintf(ret_text, HASH_LEN + 1, "%016" PRIx64 ",", XXH3_64bits(key, strlen(key)));
}

/* Writes the hashes of the keys of all enclosing runs, innermost first. */
static void list_hashes(char ret_text[HASHES_MAX * HASH_LEN + 1])
{
    const char *outer = getenv(OUTER_KEYS);
    size_t len = 0;

    for (int i = 1; i <= LOQUET_KEYS_MAX; i++) {
        char name[32];
        const char *key;
        (void)snprintf(name, sizeof name, "LOQUET_KEY_%d", i);
        key = getenv(name);
        if (key != NULL) {
            format_hash(key, ret_text + len);
            len += HASH_LEN;
        }
    }
    (void)snprintf(ret_text + len, HASHES_MAX * HASH_LEN + 1 - len, "%s",
                   outer == NULL ? "" : outer);
}

bool lq_enclosing_runs_hold(const char *key)
{
    char hashes[HASHES_MAX * HASH_LEN + 1], hash[HASH_LEN + 1];

    list_hashes(hashes);
    format_hash(key, hash);
    return strstr(hashes, hash) != NULL;
}

bool lq_enclosing_runs_export(void)
{
    char hashes[HASHES_MAX * HASH_LEN + 1];

    list_hashes(hashes);
    return hashes[0] == '\0' || setenv(OUTER_KEYS, hashes, 1) == 0;
}
