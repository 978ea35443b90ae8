#include "lq_number.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define BLANKS " \t\r\n"
#define DIGITS "0123456789"

/* Returns true if only whitespace remains. */
static bool is_end(const char *at)
{
    return at[strspn(at, BLANKS)] == '\0';
}

bool lq_number_read(const char *text, uint64_t max, uint64_t *ret_value)
{
    const char *at = text + strspn(text, BLANKS);
    uint64_t value = 0;
    size_t len;

    at += *at == '+';
    len = strspn(at, DIGITS);
    for (size_t i = 0; i < len && value <= max; i++) {
        value = value * 10 + (uint64_t)(at[i] - '0');
    }
    at += len;
    at += *at == '.' ? 1 + strspn(at + 1, "0") : 0;
    if (len == 0 || !is_end(at) || value > max) {
        return false;
    }
    *ret_value = value;
    return true;
}

/* ---- Parsing fencing tokens. */

/* Returns an error message that guesses how an invalid token was mangled. */
static const char *explain_token(const char *at)
{
    const char *digits = strncasecmp(at, "0x", 2) == 0 ? at + 2 : at;
    if (*at != '\0' && is_end(digits + strspn(digits, DIGITS "abcdefABCDEF"))) {
        return "it looks hexadecimal; a token is the decimal number that acquire printed";
    }
    if (strpbrk(at, DIGITS) == at && is_end(at + strspn(at, DIGITS "+-.eE"))) {
        return "it looks like a floating-point number, which may be rounded; store tokens as text";
    }
    return "a token is the decimal number that acquire printed";
}

static const char *read_token(const char *digits, uint64_t *ret_token)
{
    unsigned long long token;

    errno = 0;
    token = strtoull(digits, NULL, 10);
    if (errno != 0) {
        return "it does not fit in 64 bits";
    }
    *ret_token = token;
    return NULL;
}

const char *lq_number_token(const char *text, uint64_t *ret_token)
{
    const char *at = text + strspn(text, BLANKS);
    size_t len = strspn(at, DIGITS);

    return len > 0 && is_end(at + len) ? read_token(at, ret_token) : explain_token(at);
}

const char *lq_number_grant(const char *text, uint64_t *ret_token)
{
    const char *at = text + strspn(text, BLANKS);
    size_t len = strspn(at, DIGITS);

    if (len > 0 && !is_end(at + strcspn(at, "\r\n"))) {
        return "it has several lines; pass only the one that acquire printed for this lock";
    }
    /* Up to three digits before further digits are more likely a group of thousands. */
    if (len == 0 || at[len] != ' ' || (len <= 3 && strspn(at + len + 1, DIGITS) > 0)) {
        return lq_number_token(text, ret_token);
    }
    return read_token(at, ret_token);
}

bool lq_number_is_word(const char *text, const char *word)
{
    size_t len = strlen(word);

    text += strspn(text, BLANKS);
    return strncasecmp(text, word, len) == 0 && is_end(text + len);
}
