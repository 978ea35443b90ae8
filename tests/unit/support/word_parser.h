/* Tokenizer for the test fixtures' script languages. Words are separated by spaces, and a semicolon
 * ends a command. A syntax error is a bug in the test, so it aborts. */
#ifndef WORD_PARSER_H
#define WORD_PARSER_H

#include "lq_claim.h"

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

#endif
