#include "lq_nearest.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#define BYTES_PER_EDIT   3
#define EDITS_MAX        3
#define ABBREVIATION_MIN 3

static int fold(char c)
{
    return c == '_' ? '-' : c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
}

static bool is_same(char a, char b)
{
    return fold(a) == fold(b);
}

static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* Returns the optimal string alignment distance (the restricted Damerau-Levenshtein distance). */
static size_t distance_of(const char *a, size_t a_len, const char *b, size_t b_len)
{
    /* edits[i][j] is the distance between the first i bytes of `a` and the first j of `b`. */
    uint8_t edits[LQ_NEAREST_BYTES_MAX + 1][LQ_NEAREST_BYTES_MAX + 1] = {{0}};

    for (size_t i = 0; i <= a_len; i++) {
        for (size_t j = 0; j <= b_len; j++) {
            size_t best = i + j;
            if (i > 0 && j > 0) {
                best = least(edits[i - 1][j], edits[i][j - 1]) + 1;
                best = least(best, edits[i - 1][j - 1] + (is_same(a[i - 1], b[j - 1]) ? 0U : 1U));
            }
            bool is_transposed =
                i > 1 && j > 1 && is_same(a[i - 1], b[j - 2]) && is_same(a[i - 2], b[j - 1]);
            if (is_transposed) {
                best = least(best, edits[i - 2][j - 2] + 1U);
            }
            edits[i][j] = (uint8_t)best;
        }
    }
    return edits[a_len][b_len];
}

static bool abbreviates(const struct lq_nearest *nearest, const char *name, size_t name_len)
{
    return nearest->len >= ABBREVIATION_MIN && nearest->len < name_len &&
           distance_of(nearest->word, nearest->len, name, nearest->len) == 0;
}

struct lq_nearest lq_nearest_start(const char *word, size_t len)
{
    return (struct lq_nearest){.word = word, .len = len, .distance = SIZE_MAX};
}

void lq_nearest_offer(struct lq_nearest *nearest, const char *name)
{
    size_t name_len = strlen(name), longer = name_len > nearest->len ? name_len : nearest->len;
    size_t distance;

    if (longer > LQ_NEAREST_BYTES_MAX) {
        return;
    }
    distance = distance_of(nearest->word, nearest->len, name, name_len);
    if (distance < nearest->distance && distance <= least(longer / BYTES_PER_EDIT, EDITS_MAX)) {
        nearest->name = name;
        nearest->distance = distance;
    } else if (nearest->distance == SIZE_MAX && abbreviates(nearest, name, name_len)) {
        if (nearest->abbreviated == NULL) {
            nearest->name = nearest->abbreviated = name;
        } else if (strcmp(nearest->abbreviated, name) != 0) {
            nearest->name = NULL;
        }
    }
}
