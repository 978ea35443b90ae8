/* Names of clients, as locks carry them and people read them. The first word is what the server knows
 * by itself: an address. Behind a blank stands what the client says of itself, which may be anything.
 *
 * A name is made when a client gives it, once, so that whoever shows it has no more to do than with
 * any text: valid UTF-8 in NFC, one line, at most LQ_NAME_MAX bytes, no character that a terminal
 * obeys or that hides or reorders others. Pure. */
#ifndef LQ_NAME_H
#define LQ_NAME_H

#include "lq_limits.h"

#include <stddef.h>
#include <stdint.h>

/* Makes a name and returns its length: 0 if neither part has a character that shows. Nothing is
 * refused. What is too long is cut at the end of a character, blanks in a row become one, and U+FFFD
 * stands for what can't be shown. */
size_t lq_name_make(const uint8_t *known, size_t known_len, const uint8_t *claim, size_t claim_len,
                    uint8_t ret_name[LQ_NAME_MAX]);

/* The same for a remark of somebody's, such as why a lock is released by force. */
size_t lq_name_remark(const uint8_t *text, size_t len, uint8_t ret_text[LQ_NAME_MAX]);

/* The length of its first word. */
size_t lq_name_known_len(const uint8_t *name, size_t len);

#endif
