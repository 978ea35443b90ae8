/* Entries are sorted and compared by a salted hash of their digest. A client cannot predict that
 * hash, so the duration of an ordinary comparison tells it nothing. */
#include "lq_bearer_tokens.h"

#include "lq_buffer.h"
#include "lq_key.h"
#include "lq_limits.h"
#include "lq_mem.h"

#include <sodium/crypto_hash_sha256.h>
#include <sodium/utils.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define BOM    "\xef\xbb\xbf"
#define PREFIX "sha256:"

struct entry {
    struct lq_bearer_digest salted;
    size_t line;
    char name[LQ_BEARER_NAME_MAX + 1];
};

struct lq_bearer_tokens {
    struct lq_bearer_digest salt;
    struct lq_buffer entries;
    uint64_t digest;
};

struct word {
    const char *text;
    size_t len;
};

struct lq_bearer_digest lq_bearer_digest_of(const char *token, size_t len)
{
    struct lq_bearer_digest digest;
    (void)crypto_hash_sha256(digest.bytes, (const unsigned char *)token, len);
    return digest;
}

static struct lq_bearer_digest salted(const struct lq_bearer_tokens *tokens,
                                      const struct lq_bearer_digest *digest)
{
    const struct lq_bearer_digest both[] = {tokens->salt, *digest};
    return lq_bearer_digest_of((const char *)both, sizeof both);
}

static int compare(const void *one, const void *other)
{
    return memcmp(one, other, sizeof(struct lq_bearer_digest));
}

/* ---- Parsing. */

static bool is_blank(char byte)
{
    return byte == ' ' || byte == '\t';
}

/* Removes the next word from `line`. The word is empty at the end of the line and at a comment. */
static struct word take_word(struct word *line)
{
    struct word word;
    while (line->len > 0 && is_blank(*line->text)) {
        *line = (struct word){line->text + 1, line->len - 1};
    }
    word = (struct word){line->text, 0};
    while (word.len < line->len && word.text[0] != '#' && !is_blank(word.text[word.len])) {
        word.len++;
    }
    *line = (struct word){line->text + word.len, line->len - word.len};
    return word;
}

static bool is_name(struct word name)
{
    for (size_t i = 0; i < name.len; i++) {
        if ((uint8_t)name.text[i] < ' ' || name.text[i] == '\x7f') {
            return false;
        }
    }
    return name.len <= LQ_BEARER_NAME_MAX && lq_key_is_utf8((const uint8_t *)name.text, name.len);
}

bool lq_bearer_digest_parse(const char *text, size_t len, struct lq_bearer_digest *ret_digest)
{
    size_t skip = strlen(PREFIX);
    return len == skip + 2 * sizeof ret_digest->bytes && strncasecmp(text, PREFIX, skip) == 0 &&
           sodium_hex2bin(ret_digest->bytes, sizeof ret_digest->bytes, text + skip, len - skip,
                          NULL, NULL, NULL) == 0;
}

/* A script with an unset variable produces these digests. */
static bool is_of_nothing(const struct lq_bearer_digest *digest)
{
    struct lq_bearer_digest empty = lq_bearer_digest_of("", 0), line = lq_bearer_digest_of("\n", 1);
    return compare(digest, &empty) == 0 || compare(digest, &line) == 0;
}

/* Returns a line's share of the digest of the set. It has no salt, so that nodes can compare it. */
static uint64_t digest_of_line(struct word name, const struct lq_bearer_digest *digest)
{
    const struct lq_bearer_digest both[] = {lq_bearer_digest_of(name.text, name.len), *digest};
    struct lq_bearer_digest hash = lq_bearer_digest_of((const char *)both, sizeof both);
    uint64_t share;
    memcpy(&share, hash.bytes, sizeof share);
    return share;
}

/* Returns NULL, or why the line is invalid. */
static const char *add_line(struct lq_bearer_tokens *tokens, struct word line, size_t number)
{
    struct word name = take_word(&line), hash = take_word(&line), rest = take_word(&line);
    struct entry entry = {.line = number};
    struct lq_bearer_digest digest;
    if (name.len == 0) {
        return NULL;
    }
    if (rest.len == 1 && rest.text[0] == '-') { /* sha256sum ends its output with it */
        rest = take_word(&line);
    }
    if (!lq_bearer_digest_parse(hash.text, hash.len, &digest) || rest.len > 0) {
        return "expected a name and sha256: with 64 hexadecimal digits; `loquet token NAME` "
               "creates a line";
    }
    if (!is_name(name)) {
        return "the name must be at most 150 bytes of UTF-8 without control characters";
    }
    if (is_of_nothing(&digest)) {
        return "this is the hash of an empty token";
    }
    tokens->digest += digest_of_line(name, &digest);
    entry.salted = salted(tokens, &digest);
    memcpy(entry.name, name.text, name.len);
    lq_buffer_add(&tokens->entries, &entry, sizeof entry);
    return NULL;
}

static struct lq_acl_fault sort(struct lq_bearer_tokens *tokens)
{
    struct entry *entries = (struct entry *)tokens->entries.bytes;
    size_t n = lq_bearer_tokens_count(tokens);
    if (n > 0) {
        qsort(entries, n, sizeof *entries, compare);
    }
    for (size_t i = 1; i < n; i++) {
        if (compare(&entries[i - 1], &entries[i]) == 0) {
            return (struct lq_acl_fault){
                entries[i].line > entries[i - 1].line ? entries[i].line : entries[i - 1].line,
                "an earlier line has the same hash"};
        }
    }
    return (struct lq_acl_fault){0};
}

struct lq_bearer_tokens *lq_bearer_tokens_new(const char *text, size_t len,
                                              const struct lq_bearer_digest *salt,
                                              struct lq_acl_fault *ret_fault)
{
    struct lq_bearer_tokens *tokens = lq_calloc(1, sizeof *tokens);
    struct lq_acl_fault fault = {0};
    size_t at = len >= strlen(BOM) && memcmp(text, BOM, strlen(BOM)) == 0 ? strlen(BOM) : 0;
    tokens->salt = *salt;
    while (at < len && fault.why == NULL) {
        struct word line = {text + at, 0};
        for (; at < len && text[at] != '\n' && text[at] != '\r'; at++) {
            line.len++;
        }
        fault.why = add_line(tokens, line, ++fault.line);
        at += len - at >= 2 && memcmp(text + at, "\r\n", 2) == 0 ? 2 : 1;
    }
    if (fault.why == NULL) {
        fault = sort(tokens);
    }
    if (fault.why != NULL) {
        *ret_fault = fault;
        lq_bearer_tokens_free(tokens);
        return NULL;
    }
    return tokens;
}

/* ---- Using a set. */

struct lq_bearer_tokens *lq_bearer_tokens_copy(const struct lq_bearer_tokens *tokens)
{
    struct lq_bearer_tokens *copy = lq_calloc(1, sizeof *copy);
    copy->salt = tokens->salt;
    copy->digest = tokens->digest;
    lq_buffer_add(&copy->entries, tokens->entries.bytes, tokens->entries.len);
    return copy;
}

void lq_bearer_tokens_free(struct lq_bearer_tokens *tokens)
{
    if (tokens != NULL) {
        lq_buffer_done(&tokens->entries);
        lq_free(tokens);
    }
}

size_t lq_bearer_tokens_count(const struct lq_bearer_tokens *tokens)
{
    return tokens->entries.len / sizeof(struct entry);
}

uint64_t lq_bearer_tokens_digest(const struct lq_bearer_tokens *tokens)
{
    return tokens == NULL ? 0 : tokens->digest;
}

bool lq_bearer_tokens_have_name(const struct lq_bearer_tokens *tokens, const char *name)
{
    const struct entry *entries = (const void *)tokens->entries.bytes;
    for (size_t i = 0; i < lq_bearer_tokens_count(tokens); i++) {
        if (strcmp(entries[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

const char *lq_bearer_tokens_find(const struct lq_bearer_tokens *tokens,
                                  const struct lq_bearer_digest *digest)
{
    struct lq_bearer_digest wanted = salted(tokens, digest);
    size_t n = lq_bearer_tokens_count(tokens);
    const struct entry *entry =
        n == 0 ? NULL : bsearch(&wanted, tokens->entries.bytes, n, sizeof *entry, compare);
    return entry == NULL ? NULL : entry->name;
}
