#include "lq_revocation.h"

#include "lq_check.h"
#include "lq_key.h"
#include "lq_mem.h"

#include <string.h>

#define HEX_DIGITS "0123456789abcdef"
#define PREFIX_LEN (sizeof LQ_SUBJECT_DIGEST_PREFIX - 1)

/* ---- Subjects. */

static bool is_prefixed_hex(const char *text, const char *prefix)
{
    size_t len = strlen(prefix), n_digits = (size_t)2 * LQ_SUBJECT_DIGEST_BYTES;
    return strncmp(text, prefix, len) == 0 && strspn(text + len, HEX_DIGITS) == n_digits &&
           text[len + n_digits] == '\0';
}

static bool has_prefix_in_any_case(const char *text, const char *prefix)
{
    for (size_t i = 0; prefix[i] != '\0'; i++) {
        int lower = text[i] >= 'A' && text[i] <= 'Z' ? text[i] - 'A' + 'a' : text[i];
        if (lower != prefix[i]) {
            return false;
        }
    }
    return true;
}

bool lq_is_bearer_token(const char *text)
{
    return is_prefixed_hex(text, LQ_BEARER_PREFIX);
}

bool lq_has_most_of_bearer_token(const char *text)
{
    size_t n_digits = 0;
    while (*text != '\0' && !has_prefix_in_any_case(text, LQ_BEARER_PREFIX)) {
        text++;
    }
    for (; *text != '\0'; text++) {
        n_digits += strchr(HEX_DIGITS "ABCDEF", *text) != NULL;
    }
    return n_digits >= LQ_BEARER_DIGITS / 2;
}

const char *lq_subject_error(const char *subject)
{
    size_t len = strlen(subject);
    if (len == 0 || len > LQ_SUBJECT_MAX || !lq_key_is_utf8((const uint8_t *)subject, len)) {
        return "expected 1 to 255 bytes of UTF-8";
    }
    for (size_t i = 0; i < len; i++) {
        if ((uint8_t)subject[i] <= ' ' || subject[i] == 0x7f) {
            return "a name has no spaces or control characters; write a space as %20";
        }
    }
    if (subject[len - 1] == '*') {
        return "a revocation needs an exact name, not a prefix";
    }
    if (has_prefix_in_any_case(subject, LQ_SUBJECT_DIGEST_PREFIX) &&
        !is_prefixed_hex(subject, LQ_SUBJECT_DIGEST_PREFIX)) {
        return "expected sha256: and 64 hexadecimal digits, all in lowercase";
    }
    return lq_is_bearer_token(subject) ? "this is a bearer token: give its sha256:HEX instead"
                                       : NULL;
}

void lq_subject_of_digest(const uint8_t digest[LQ_SUBJECT_DIGEST_BYTES],
                          char ret_subject[LQ_SUBJECT_DIGEST_SIZE])
{
    char *at = ret_subject + PREFIX_LEN;
    memcpy(ret_subject, LQ_SUBJECT_DIGEST_PREFIX, sizeof LQ_SUBJECT_DIGEST_PREFIX);
    for (size_t i = 0; i < LQ_SUBJECT_DIGEST_BYTES; i++) {
        *at++ = HEX_DIGITS[digest[i] >> 4];
        *at++ = HEX_DIGITS[digest[i] & 15];
    }
    *at = '\0';
}

/* ---- Sets. */

void lq_revocations_done(struct lq_revocations *set)
{
    lq_free(set->items);
    *set = (struct lq_revocations){0};
}

void lq_revocations_assign(struct lq_revocations *set, const struct lq_revocations *other)
{
    LQ_CHECK(set != other);
    lq_revocations_done(set);
    if (other->n > 0) {
        set->items = lq_calloc(other->n, sizeof *set->items);
        set->n = other->n;
        memcpy(set->items, other->items, other->n * sizeof *set->items);
    }
}

/* Returns the index of the first item whose subject is not below `subject`. */
static size_t place_of(const struct lq_revocations *set, const char *subject, size_t len)
{
    size_t low = 0, high = set->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strncmp(set->items[middle].subject, subject, len) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const struct lq_revocation *lq_revocations_find(const struct lq_revocations *set,
                                                const char *subject, size_t len)
{
    size_t at = set == NULL ? 0 : place_of(set, subject, len);
    return set != NULL && at < set->n && strlen(set->items[at].subject) == len &&
                   memcmp(set->items[at].subject, subject, len) == 0
               ? &set->items[at]
               : NULL;
}

static const struct lq_revocation *find_changed(const struct lq_revocations *set,
                                                const struct lq_revocation_change *change)
{
    return lq_revocations_find(set, change->revocation.subject, strlen(change->revocation.subject));
}

bool lq_revocations_include(const struct lq_revocations *set,
                            const struct lq_revocation_change *change)
{
    const struct lq_revocation *found = find_changed(set, change);
    if (change->action == LQ_REVOCATION_LIFT) {
        return found == NULL;
    }
    return found != NULL && (found->covers_peers || !change->revocation.covers_peers);
}

bool lq_revocations_lack_room(const struct lq_revocations *set,
                              const struct lq_revocation_change *change)
{
    return change->action == LQ_REVOCATION_ADD && set->n == LQ_REVOCATIONS_MAX &&
           find_changed(set, change) == NULL;
}

void lq_revocations_apply(struct lq_revocations *set, const struct lq_revocation_change *change)
{
    const char *subject = change->revocation.subject;
    size_t at = place_of(set, subject, strlen(subject));
    if (lq_revocations_include(set, change) || lq_revocations_lack_room(set, change)) {
        return;
    }
    if (change->action == LQ_REVOCATION_LIFT) {
        set->n--;
        memmove(&set->items[at], &set->items[at + 1], (set->n - at) * sizeof *set->items);
    } else if (find_changed(set, change) != NULL) {
        set->items[at].covers_peers = true;
    } else {
        set->items = lq_realloc(set->items, set->n + 1, sizeof *set->items);
        memmove(&set->items[at + 1], &set->items[at], (set->n - at) * sizeof *set->items);
        set->items[at] = change->revocation;
        set->n++;
    }
}

/* ---- Encoding. */

static void put_text(struct lq_buffer *out, const char *text)
{
    uint8_t len = (uint8_t)strlen(text);
    lq_buffer_add(out, &len, 1);
    lq_buffer_add(out, text, len);
}

static void put_revocation(struct lq_buffer *out, const struct lq_revocation *revocation)
{
    size_t len = sizeof revocation->at_ms + 1;
    struct lq_writer writer = lq_writer_of(lq_buffer_extend(out, len), len);
    lq_write_u64(&writer, revocation->at_ms);
    lq_write_u8(&writer, revocation->covers_peers ? 1 : 0);
    put_text(out, revocation->subject);
    put_text(out, revocation->by);
    put_text(out, revocation->reason);
}

static bool read_text(struct lq_reader *reader, char *ret_text, size_t cap)
{
    size_t len = lq_read_u8(reader);
    const uint8_t *bytes = lq_read_bytes(reader, len);
    if (reader->failed || len >= cap || memchr(bytes, 0, len) != NULL ||
        !lq_key_is_utf8(bytes, len)) {
        return false;
    }
    memcpy(ret_text, bytes, len);
    ret_text[len] = '\0';
    return true;
}

static bool read_revocation(struct lq_reader *reader, struct lq_revocation *revocation)
{
    uint8_t covers_peers;
    revocation->at_ms = lq_read_u64(reader);
    covers_peers = lq_read_u8(reader);
    revocation->covers_peers = covers_peers == 1;
    return covers_peers <= 1 &&
           read_text(reader, revocation->subject, sizeof revocation->subject) &&
           read_text(reader, revocation->by, sizeof revocation->by) &&
           read_text(reader, revocation->reason, sizeof revocation->reason) &&
           lq_subject_error(revocation->subject) == NULL;
}

void lq_revocation_change_put(struct lq_buffer *out, const struct lq_revocation_change *change)
{
    uint8_t action = (uint8_t)change->action;
    LQ_CHECK(lq_subject_error(change->revocation.subject) == NULL);
    lq_buffer_add(out, &action, 1);
    put_revocation(out, &change->revocation);
}

bool lq_revocation_change_decode(const uint8_t *bytes, size_t len,
                                 struct lq_revocation_change *ret_change)
{
    struct lq_reader reader = lq_reader_of(bytes, len);
    uint8_t action = lq_read_u8(&reader);
    struct lq_revocation_change change = {.action = (enum lq_revocation_action)action};
    if ((action != LQ_REVOCATION_ADD && action != LQ_REVOCATION_LIFT) ||
        !read_revocation(&reader, &change.revocation) || reader.left != 0) {
        return false;
    }
    *ret_change = change;
    return true;
}

void lq_revocations_put(struct lq_buffer *out, const struct lq_revocations *set)
{
    struct lq_writer writer =
        lq_writer_of(lq_buffer_extend(out, sizeof(uint16_t)), sizeof(uint16_t));
    lq_write_u16(&writer, (uint16_t)set->n);
    for (size_t i = 0; i < set->n; i++) {
        put_revocation(out, &set->items[i]);
    }
}

bool lq_revocations_read(struct lq_reader *reader, struct lq_revocations *set)
{
    size_t n = lq_read_u16(reader);
    LQ_CHECK(set->items == NULL);
    if (reader->failed || n > LQ_REVOCATIONS_MAX) {
        return false;
    }
    set->items = n == 0 ? NULL : lq_calloc(n, sizeof *set->items);
    for (; set->n < n; set->n++) {
        struct lq_revocation *next = &set->items[set->n];
        if (!read_revocation(reader, next) ||
            (set->n > 0 && strcmp(next[-1].subject, next->subject) >= 0)) {
            return false;
        }
    }
    return true;
}
