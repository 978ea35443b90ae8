/* Tokenizer for the test fixtures' script languages. Words are separated by spaces, and a semicolon
 * ends a command. A syntax error is a bug in the test, so it aborts. */
#ifndef WORD_PARSER_H
#define WORD_PARSER_H

#include "lq_claim.h"
#include "lq_run_step.h"

#include <stdint.h>

/* Returns the next word, which must exist, and advances `*at` past it. */
const char *lq_words_next(const char **at);

/* Parses the next word as a decimal number, and advances `*at` past it. */
uint64_t lq_words_number(const char **at);

/* Parses a claim, which is written as a letter and the attempt, such as "c2". The letter "_" stands
 * for an id of 0. */
struct lq_claim lq_words_claim(const char **at);

/* Parses the digest of a pool, such as "#7". Returns 0 if another word comes next. */
uint64_t lq_words_pool(const char **at);

/* Parses and encodes a step of a run: "begin LAUNCH", "take-over LAUNCH", "finish LAUNCH STATUS" or
 * "forget". LAUNCH is a Unix time in ms, and the window is the whole second that contains it.
 * "next TIME GRACE" may follow, which makes the step long. Returns its length. */
uint16_t lq_words_step(const char **at, uint8_t ret_bytes[LQ_RUN_LONG_STEP_BYTES]);

/* Returns the word for an enum lq_run_verdict. */
const char *lq_words_of_verdict(uint64_t verdict);

#endif
