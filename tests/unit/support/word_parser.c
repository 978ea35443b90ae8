#include "word_parser.h"

#include "lq_check.h"

#include <stdlib.h>
#include <string.h>

const char *lq_words_next(const char **at)
{
    const char *start = *at + strspn(*at, " ");
    *at = start + strcspn(start, " ;");
    LQ_CHECK(*at > start);
    return start;
}

uint64_t lq_words_number(const char **at)
{
    char *end = NULL;
    uint64_t value = strtoull(lq_words_next(at), &end, 10);
    LQ_CHECK(end == *at);
    return value;
}

struct lq_claim lq_words_claim(const char **at)
{
    const char *word = lq_words_next(at);
    return (struct lq_claim){.id = {*word == '_' ? 0 : (uint8_t)*word},
                             .attempt = (uint32_t)strtoul(word + 1, NULL, 10)};
}

uint64_t lq_words_pool(const char **at)
{
    if (strncmp(*at, " #", 2) != 0) {
        return 0;
    }
    *at += 2;
    return lq_words_number(at);
}
