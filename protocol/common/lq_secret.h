/* Recognizes secrets that were given in place of something else, so that no message repeats them.
 * These are private keys (PEM text, its body alone, or base64 of the whole file) and the bearer
 * tokens of `loquet token`. */
#ifndef LQ_SECRET_H
#define LQ_SECRET_H

#include <stdbool.h>
#include <stddef.h>

#define LQ_REDACTED "[redacted]"

/* Returns true if the NUL-terminated `text` contains a secret, or the beginning of one. */
bool lq_secret_is_in(const char *text);

/* Replaces each secret in the `len` bytes at `text` with LQ_REDACTED. Returns the new length,
 * which is at most `len`, and writes no NUL. Quotes and their escapes are preserved. */
size_t lq_secret_redact(char *text, size_t len);

#endif
