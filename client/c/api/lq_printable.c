#include "lq_printable.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unictype.h>
#include <unistr.h>

#define PEM_LINE_LEN 64
#define PASTED_CHARS " \t\r\n\\\"'" /* what copying and quoting add to a text */

/* Returns whether a terminal would interpret the character, or it could mislead the reader. */
static bool is_unsafe(ucs4_t character)
{
    return uc_is_cntrl(character) || uc_is_property_bidi_control(character) ||
           character == 0x2028 || character == 0x2029; /* line and paragraph separators */
}

void lq_printable_copy(char *ret_text, size_t cap, const void *text, size_t len)
{
    const uint8_t *bytes = text;
    size_t n = 0;

    while (len > 0) {
        ucs4_t character;
        int size = u8_mbtoucr(&character, bytes, len);
        bool bad = size <= 0 || is_unsafe(character);
        size_t used = size <= 0 ? 1 : (size_t)size, more = bad ? 1 : used;
        if (n + more >= cap) {
            break;
        }
        memcpy(ret_text + n, bad ? (const uint8_t *)"?" : bytes, more);
        n += more;
        bytes += used;
        len -= used;
    }
    ret_text[n] = '\0';
}

void lq_printable_key(char ret_text[LQ_KEY_QUOTED_MAX], const void *key, size_t key_len)
{
    char shown[LQ_KEY_SHOWN_MAX + 1];

    lq_printable_copy(shown, sizeof shown, key, key_len);
    (void)snprintf(ret_text, LQ_KEY_QUOTED_MAX, "'%s%s'", shown,
                   key_len > LQ_KEY_SHOWN_MAX ? "..." : "");
}

bool lq_printable_looks_like_pem(const char *text)
{
    static const char body_chars[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=" PASTED_CHARS;
    const char *body = text + strspn(text, PASTED_CHARS);
    size_t len = strlen(body);

    /* In base64, three dashes are "LS0t", and a DER key starts with "M". */
    return strstr(text, "-----") != NULL || strstr(text, "LS0t") != NULL ||
           (body[0] == 'M' && len >= PEM_LINE_LEN && strspn(body, body_chars) == len);
}
