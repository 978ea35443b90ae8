#include "lq_secret.h"

#include <string.h>

/* Anything shorter reveals too little to matter, and may be an ordinary name. */
#define SECRET_MIN_BYTES 16
_Static_assert(sizeof LQ_REDACTED <= SECRET_MIN_BYTES, "redaction does not lengthen a text");

#define HEX "0123456789abcdef"
/* Line breaks may have become blanks or escapes. */
#define PEM "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=- \t\r\n\\"

static const struct form {
    const char *start;    /* `?` matches any byte */
    const char *alphabet; /* of the bytes that follow */
} forms[] = {
    {"lqt_", HEX}, /* LQ_BEARER_PREFIX */
    {"PRIVATE KEY-----", PEM},
    /* "PRIVATE KEY" in base64, at each of the three alignments */
    {"UFJJVkFURSBLRV", PEM},
    {"BSSVZBVEUgS0VZ", PEM},
    {"QUklWQVRFIEtFW", PEM},
    /* the DER header in base64: PKCS #8 and SEC 1 by the size of their length field, and PKCS #1 */
    {"M??CAQAw", PEM},
    {"MI??AgEAM", PEM},
    {"MII???IBAD", PEM},
    {"M??CAQEE", PEM},
    {"MI??AgEBB", PEM},
    {"MII???IBAAK", PEM},
};

static size_t match(const struct form *form, const char *text, size_t len)
{
    size_t n = 0;
    for (; form->start[n] != '\0'; n++) {
        if (n == len || (form->start[n] != '?' && form->start[n] != text[n])) {
            return 0;
        }
    }
    while (n < len && text[n] != '\0' && strchr(form->alphabet, text[n]) != NULL) {
        n++;
    }
    while (n > 0 && text[n - 1] == '\\') { /* it may escape the quote that follows */
        n--;
    }
    return n;
}

/* Returns the length of the secret that starts at `text`, or 0. */
static size_t secret_len(const char *text, size_t len)
{
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        size_t n = match(&forms[i], text, len);
        if (n >= SECRET_MIN_BYTES) {
            return n;
        }
    }
    return 0;
}

bool lq_secret_is_in(const char *text)
{
    size_t at = 0, len = strlen(text);
    while (at < len && secret_len(text + at, len - at) == 0) {
        at++;
    }
    return at < len;
}

size_t lq_secret_redact(char *text, size_t len)
{
    size_t kept = 0;
    for (size_t at = 0; at < len;) {
        size_t n = secret_len(text + at, len - at);
        if (n == 0) {
            text[kept++] = text[at++];
        } else {
            memcpy(text + kept, LQ_REDACTED, sizeof LQ_REDACTED - 1);
            kept += sizeof LQ_REDACTED - 1;
            at += n;
        }
    }
    return kept;
}
