#include "lq_distinguished_name.h"

#include "lq_buffer.h"
#include "lq_mem.h"

#include <stdlib.h>
#include <string.h>
#include <unicase.h>
#include <unistr.h>

#define UTF8_STRING 0x0c

/* Returns the bytes per character of a string type, or 0 if `tag` is not a string type. */
static size_t width_of(uint8_t tag)
{
    switch (tag) {
    case UTF8_STRING:
    case 0x13: /* PrintableString */
    case 0x14: /* TeletexString, which issuers fill with Latin-1 */
    case 0x16: /* IA5String */
    case 0x1a: /* VisibleString */
        return 1;
    case 0x1e: /* BMPString */
        return 2;
    case 0x1c: /* UniversalString */
        return 4;
    default:
        return 0;
    }
}

/* Decodes a string into `ret_chars`, which has room for `value.len` characters. Returns their
 * number. */
static size_t decode(uint8_t tag, struct lq_der value, uint32_t *ret_chars)
{
    size_t width = width_of(tag), n = 0;
    for (size_t at = 0; at + width <= value.len; n++) {
        ucs4_t code = 0;
        if (tag == UTF8_STRING) {
            at += (size_t)u8_mbtouc(&code, value.at + at, value.len - at);
        } else {
            for (size_t i = 0; i < width; i++) {
                code = code << 8 | value.at[at++];
            }
        }
        ret_chars[n] = code >= '\t' && code <= '\r' ? ' ' : code;
    }
    return n;
}

/* Appends a string in its canonical form: case-folded, with single spaces between the words. */
static void add_string(struct lq_buffer *out, uint8_t tag, struct lq_der value)
{
    uint32_t *chars = lq_calloc(value.len + 1, sizeof *chars);
    size_t n = 0, start = out->len;
    uint32_t *folded = u32_casefold(chars, decode(tag, value, chars), NULL, UNINORM_NFKC, NULL, &n);
    for (size_t i = 0; folded != NULL && i < n; i++) {
        bool is_kept = folded[i] != ' ' || (out->len > start && i + 1 < n && folded[i + 1] != ' ');
        if (is_kept) {
            lq_buffer_add(out, &folded[i], sizeof *folded);
        }
    }
    free(folded);
    lq_free(chars);
}

static struct lq_cert_id attribute_id(struct lq_der attribute)
{
    struct lq_der rest = attribute, type, value;
    struct lq_buffer text = {0};
    struct lq_cert_id id;
    uint8_t tag;
    if (!lq_der_take(&rest, LQ_DER_OID, &type) || !lq_der_next(&rest, &tag, &value) ||
        width_of(tag) == 0) {
        return lq_cert_id_of(attribute.at, attribute.len);
    }
    lq_buffer_add(&text, attribute.at, (size_t)(type.at + type.len - attribute.at));
    lq_buffer_add(&text, "", 1); /* no encoded value has the tag 0 */
    add_string(&text, tag, value);
    id = lq_cert_id_of(text.bytes, text.len);
    lq_buffer_done(&text);
    return id;
}

/* Consumes one component (RDN), which is an unordered set of attributes. */
static bool next_component(struct lq_der *components, struct lq_cert_id *ret_id)
{
    struct lq_der set, attribute;
    struct lq_buffer ids = {0};
    if (!lq_der_take(components, LQ_DER_SET, &set)) {
        return false;
    }
    while (lq_der_take(&set, LQ_DER_SEQUENCE, &attribute)) {
        struct lq_cert_id id = attribute_id(attribute);
        lq_buffer_add(&ids, &id, sizeof id);
    }
    if (ids.bytes != NULL) {
        qsort(ids.bytes, ids.len / sizeof *ret_id, sizeof *ret_id, lq_cert_id_compare);
    }
    *ret_id = lq_cert_id_of(ids.bytes, ids.len);
    lq_buffer_done(&ids);
    return true;
}

struct lq_cert_id lq_distinguished_name_id(struct lq_der name)
{
    struct lq_der components = {0};
    struct lq_cert_id ids[2] = {0};
    (void)lq_der_take(&name, LQ_DER_SEQUENCE, &components);
    while (next_component(&components, &ids[1])) {
        ids[0] = lq_cert_id_of(ids, sizeof ids);
    }
    return ids[0];
}

bool lq_distinguished_name_is_within(struct lq_der name, struct lq_der base)
{
    struct lq_der components, wanted;
    struct lq_cert_id one, other;
    if (!lq_der_take(&name, LQ_DER_SEQUENCE, &components) ||
        !lq_der_take(&base, LQ_DER_SEQUENCE, &wanted)) {
        return false;
    }
    while (next_component(&wanted, &one)) {
        if (!next_component(&components, &other) || lq_cert_id_compare(&one, &other) != 0) {
            return false;
        }
    }
    return wanted.len == 0;
}
