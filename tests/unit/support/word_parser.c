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

uint16_t lq_words_step(const char **at, uint8_t ret_bytes[LQ_RUN_LONG_STEP_BYTES])
{
    static const char *const kinds[] = {"", "begin", "take-over", "finish", "forget"};
    const char *word = lq_words_next(at);
    struct lq_run_step step = {0};
    while (strncmp(word, kinds[step.kind], (size_t)(*at - word)) != 0) {
        step.kind++;
        LQ_CHECK(step.kind <= LQ_STEP_FORGET);
    }
    if (step.kind != LQ_STEP_FORGET) {
        step.launched_ms = lq_words_number(at);
        step.from_ms = step.launched_ms - step.launched_ms % 1000;
        step.to_ms = step.from_ms + 1000;
    }
    if (step.kind == LQ_STEP_FINISH) {
        step.status = (uint8_t)lq_words_number(at);
    }
    step.is_long = strncmp(*at, " next ", 6) == 0;
    if (step.is_long) {
        (void)lq_words_next(at);
        step.schedule.next_ms = lq_words_number(at);
        step.schedule.grace_s = (uint32_t)lq_words_number(at);
        step.schedule.offset_s = LQ_RUN_NO_OFFSET;
    }
    return (uint16_t)lq_run_step_encode(&step, ret_bytes);
}

const char *lq_words_of_verdict(uint64_t verdict)
{
    static const char *const words[] = {"ok",         "succeeded",     "unfinished", "later run",
                                        "not holder", "clocks differ", "full",       "no record"};
    LQ_CHECK(verdict < sizeof words / sizeof *words);
    return words[verdict];
}
