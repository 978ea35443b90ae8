/* Escapes untrusted text for terminal output, and detects misleading characters. */
#include "lq_safe_text.h"

#include "lq_check.h"
#include "lq_mem.h"

#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unictype.h>
#include <uniname.h>
#include <uninorm.h>
#include <unistr.h>
#include <uniwidth.h>

/* Returns true if a terminal would interpret the character, or if it could mislead the reader. */
static bool needs_escape(ucs4_t character)
{
    return uc_is_cntrl(character) || uc_is_property_bidi_control(character) ||
           character == 0x2028 || character == 0x2029; /* line and paragraph separators */
}

/* Decodes the character at `at`. Returns its length in bytes, 0 at the end, or -1 for invalid
 * UTF-8. */
static int next(const char *at, ucs4_t *ret_character)
{
    const uint8_t *bytes = (const uint8_t *)at;
    return *at == '\0' ? 0 : u8_mbtoucr(ret_character, bytes, strnlen(at, 4));
}

/* Returns the length of the printable ASCII at the start of `text`. It needs no escape, and takes a
 * column per byte. Long listings are nearly all such text, and decoding it would dominate them. */
static size_t plain_len(const char *text)
{
    size_t len = 0;
    while (text[len] >= ' ' && text[len] <= '~') {
        len++;
    }
    return len;
}

void lq_text_escape(char *ret_text, size_t cap, const char *text)
{
    size_t n_plain = plain_len(text);
    char *to, *end = ret_text + cap;
    ucs4_t character;
    int len;

    n_plain = n_plain < cap ? n_plain : cap - 1;
    memmove(ret_text, text, n_plain); /* a caller may pass text that is already in `ret_text` */
    to = ret_text + n_plain;
    text += n_plain;
    while ((len = next(text, &character)) != 0) {
        char shown[LQ_TEXT_ESCAPED_MAX + 1];
        if (len < 0) {
            (void)snprintf(shown, sizeof shown, "\\x%02x", (uint8_t)*text);
        } else if (needs_escape(character)) {
            (void)snprintf(shown, sizeof shown,
                           character < 0x100 ? "\\x%02" PRIx32 : "\\u%04" PRIx32, character);
        } else {
            *stpncpy(shown, text, (size_t)len) = '\0';
        }
        if (strlen(shown) >= (size_t)(end - to)) {
            break;
        }
        to = stpcpy(to, shown);
        text += len < 0 ? 1 : len;
    }
    *to = '\0';
}

void lq_text_format(char *ret_text, size_t cap, const char *format, va_list arguments)
{
    char text[2048];
    (void)vsnprintf(text, sizeof text, format, arguments);
    lq_text_escape(ret_text, cap, text);
}

bool lq_text_needs_escape(const char *text)
{
    ucs4_t character;
    int len;
    while ((len = next(text, &character)) > 0 && !needs_escape(character)) {
        text += len;
    }
    return len != 0;
}

size_t lq_text_width(const char *text)
{
    size_t n_plain = plain_len(text);
    int width = u8_strwidth((const uint8_t *)text + n_plain, "UTF-8");
    return n_plain + (width < 0 ? 0 : (size_t)width);
}

size_t lq_text_fit(const char *text, size_t width)
{
    size_t at = 0, used = 0;
    ucs4_t character;
    int len;
    while ((len = next(text + at, &character)) > 0) {
        int columns = uc_width(character, "UTF-8");
        used += columns < 0 ? 0 : (size_t)columns;
        if (used > width) {
            break;
        }
        at += (size_t)len;
    }
    return at;
}

void lq_text_shorten(char *text, size_t width)
{
    size_t whole = lq_text_width(text), end_width = (width - 3) / 2;
    char *dots, *end;

    LQ_CHECK(width >= 3);
    if (whole <= width) {
        return;
    }
    dots = text + lq_text_fit(text, width - 3 - end_width);
    end = text + lq_text_fit(text, whole - end_width);
    if (lq_text_width(end) > end_width) { /* the cut falls inside a wide character */
        end += lq_text_fit(end, 2);
    }
    memmove(dots + 3, end, strlen(end) + 1); /* more than 3 bytes are removed, so the dots fit */
    memset(dots, '.', 3);
}

/* The quoting that a character needs in a shell word. */
enum quoting { PLAIN, QUOTED, ESCAPED };

static enum quoting quoting_of(const char *bytes, size_t len, size_t *ret_len)
{
    ucs4_t character;
    int used = u8_mbtoucr(&character, (const uint8_t *)bytes, len);

    *ret_len = used < 0 ? 1 : (size_t)used;
    if (used < 0 || needs_escape(character) || character == '\'') {
        return ESCAPED;
    }
    if (character < 0x80) {
        return uc_is_alnum(character) || strchr("%+,-./:@_", (int)character) != NULL ? PLAIN
                                                                                     : QUOTED;
    }
    return uc_is_property_white_space(character) ||
                   uc_is_property_default_ignorable_code_point(character)
               ? ESCAPED
               : PLAIN;
}

void lq_text_quote(char ret_text[LQ_TEXT_QUOTED_MAX], const char *bytes, size_t len)
{
    static const char *const opening[] = {[PLAIN] = "", [QUOTED] = "'", [ESCAPED] = "$'"};
    enum quoting whole = PLAIN;
    size_t used;
    char *to;

    LQ_CHECK(len <= LQ_KEY_MAX);
    for (size_t at = 0; at < len; at += used) {
        enum quoting quoting = quoting_of(bytes + at, len - at, &used);
        whole = quoting > whole ? quoting : whole;
    }
    to = stpcpy(ret_text, opening[whole]);
    for (size_t at = 0; at < len; at += used) {
        enum quoting quoting = quoting_of(bytes + at, len - at, &used);
        if (whole == ESCAPED && (bytes[at] == '\'' || bytes[at] == '\\')) {
            *to++ = '\\';
            *to++ = bytes[at];
        } else if (quoting != ESCAPED) {
            to = mempcpy(to, bytes + at, used);
        } else {
            for (size_t i = 0; i < used; i++) {
                to += snprintf(to, sizeof "\\x00", "\\x%02x", (uint8_t)bytes[at + i]);
            }
        }
    }
    (void)stpcpy(to, whole == PLAIN ? "" : "'");
}

void lq_text_non_ascii_hint(char *ret_text, size_t cap, const char *text)
{
    ucs4_t character;
    int len;
    ret_text[0] = '\0';
    while ((len = next(text, &character)) > 0) {
        char name[UNINAME_MAX];
        if (character < ' ' || character > '~') {
            (void)snprintf(ret_text, cap, " (contains a %s, U+%04" PRIX32 ")",
                           unicode_character_name(character, name) == NULL ? "control character"
                                                                           : name,
                           character);
            return;
        }
        text += len;
    }
    if (len < 0) {
        (void)snprintf(ret_text, cap, " (not valid UTF-8)");
    }
}

void lq_text_non_ascii_hint_for_line(char *ret_text, size_t cap, const char *text, int line)
{
    char *copy;
    for (; line > 1 && strchr(text, '\n') != NULL; line--) {
        text = strchr(text, '\n') + 1;
    }
    copy = lq_malloc(strcspn(text, "\r\n") + 1);
    *stpncpy(copy, text, strcspn(text, "\r\n")) = '\0';
    lq_text_non_ascii_hint(ret_text, cap, copy);
    lq_free(copy);
}

bool lq_text_has_unicode_dash(const char *text)
{
    ucs4_t character;
    return next(text, &character) > 1 && uc_is_property_dash(character);
}

bool lq_text_has_blank(const char *text)
{
    ucs4_t character;
    int len;
    while ((len = next(text, &character)) > 0) {
        if (uc_is_property_white_space(character) || uc_is_property_zero_width(character)) {
            return true;
        }
        text += len;
    }
    return false;
}

/* Returns true if `text` is in NFC, the form that most keyboards produce, or is not valid UTF-8. */
static bool is_composed(const char *text)
{
    const uint8_t *bytes = (const uint8_t *)text;
    size_t len = strlen(text), composed_len;
    uint8_t *composed = u8_check(bytes, len) != NULL
                            ? NULL
                            : u8_normalize(UNINORM_NFC, bytes, len, NULL, &composed_len);
    bool is_same = composed == NULL || (composed_len == len && memcmp(composed, text, len) == 0);
    free(composed);
    return is_same;
}

static bool is_blank(char byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r';
}

const char *lq_text_key_warning(const char *key)
{
    size_t len = strlen(key);
    if (len > 0 && key[len - 1] == '\r') {
        return "ends with a carriage return, as in Windows line endings";
    }
    if (len > 0 && (is_blank(key[0]) || is_blank(key[len - 1]))) {
        return "starts or ends with whitespace";
    }
    if (lq_text_has_unicode_dash(key)) {
        return "starts with a Unicode dash, not the ASCII hyphen that options use";
    }
    if (!is_composed(key)) {
        return "is not in Unicode NFC form: the same text typed elsewhere may be a different key";
    }
    return NULL;
}
