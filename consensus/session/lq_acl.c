/* Parses the access control list (ACL) file, and checks permissions against its rules. */
#include "lq_acl.h"

#include "lq_hash.h"
#include "lq_key.h"
#include "lq_mem.h"

#include <stdlib.h>
#include <string.h>
#include <unictype.h>
#include <unistr.h>

struct span {
    const uint8_t *bytes;
    size_t len;
};

struct pattern {
    struct span text; /* without the trailing `*` */
    bool is_prefix;
};

struct rule {
    enum lq_right right;
    bool is_backup; /* the rule allows backups, and `right` is LQ_RIGHT_SEE */
    struct pattern name, key;
};

struct lq_acl {
    struct rule *rules; /* first the rules for exact names, sorted; then those for wildcard names */
    size_t n, n_exact, cap;
    uint64_t digest;
    uint8_t text[];
};

const char *lq_right_name(enum lq_right right)
{
    static const char *const right_names[LQ_RIGHTS] = {"see", "lock", "admin"};
    return right_names[right];
}

static int compare(struct span a, struct span b)
{
    return a.len != b.len ? (a.len < b.len ? -1 : 1) : memcmp(a.bytes, b.bytes, a.len);
}

static bool begins_with(struct span text, struct span prefix)
{
    return text.len >= prefix.len && memcmp(text.bytes, prefix.bytes, prefix.len) == 0;
}

/* Returns the part of `rest` before the first `one` or `other` byte, and advances `rest` past that
 * delimiter. */
static struct span take_until(struct span *rest, uint8_t one, uint8_t other)
{
    struct span taken = {rest->bytes, 0};
    size_t used;
    while (taken.len < rest->len && rest->bytes[taken.len] != one &&
           rest->bytes[taken.len] != other) {
        taken.len++;
    }
    used = taken.len + (taken.len < rest->len);
    *rest = (struct span){rest->bytes + used, rest->len - used};
    return taken;
}

/* ---- Parsing. */

static bool is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t';
}

static struct span trimmed(struct span text)
{
    while (text.len > 0 && is_blank(text.bytes[0])) {
        text = (struct span){text.bytes + 1, text.len - 1};
    }
    while (text.len > 0 && is_blank(text.bytes[text.len - 1])) {
        text.len--;
    }
    return text;
}

static struct span take_word(struct span *line)
{
    struct span word = take_until(line, ' ', '\t');
    *line = trimmed(*line);
    return word;
}

static struct span take_line(struct span *rest)
{
    struct span line = take_until(rest, '\n', '\r');
    if (rest->len > 0 && line.bytes[line.len] == '\r' && rest->bytes[0] == '\n') {
        (void)take_until(rest, '\n', '\n');
    }
    return trimmed(line);
}

/* Returns true if `word` equals the lowercase `wanted`, ignoring case. */
static bool is_word(struct span word, const char *wanted)
{
    size_t at = 0;
    while (at < word.len && (word.bytes[at] | 0x20) == wanted[at]) {
        at++;
    }
    return at == word.len && wanted[at] == '\0';
}

static bool read_right(struct span word, enum lq_right *ret_right)
{
    for (enum lq_right right = LQ_RIGHT_SEE; right <= LQ_RIGHT_ADMIN; right++) {
        if (is_word(word, lq_right_name(right))) {
            *ret_right = right;
            return true;
        }
    }
    return false;
}

static struct pattern pattern_of(struct span text)
{
    bool is_prefix = text.bytes[text.len - 1] == '*';
    return (struct pattern){{text.bytes, text.len - is_prefix}, is_prefix};
}

static bool has_comment(struct span key)
{
    for (size_t i = 1; i < key.len; i++) {
        if (key.bytes[i] == '#' && is_blank(key.bytes[i - 1])) {
            return true;
        }
    }
    return false;
}

/* Joiners are invisible too, but some scripts and emoji need them. */
static bool is_hidden(ucs4_t character)
{
    return character != ' ' && character != '\t' && !uc_is_property_join_control(character) &&
           uc_is_general_category_withtable(character, UC_CATEGORY_MASK_Z | UC_CATEGORY_MASK_Cc |
                                                           UC_CATEGORY_MASK_Cf);
}

/* Returns an error message if the line may not be what it looks like, and NULL otherwise. */
static const char *text_error(struct span line)
{
    if (memchr(line.bytes, '\0', line.len) != NULL) {
        return "unexpected NUL byte: save the file as UTF-8, not UTF-16";
    }
    for (size_t at = 0; at < line.len;) {
        ucs4_t character;
        int len = u8_mbtoucr(&character, line.bytes + at, line.len - at);
        if (len < 0) {
            return "the rule is not valid UTF-8: save the file in that encoding";
        }
        if (is_hidden(character)) {
            return "the rule has a no-break space or another invisible character, as pasted text "
                   "often does: type it again, with ordinary spaces";
        }
        at += (size_t)len;
    }
    return NULL;
}

static bool is_quoted(struct span text)
{
    ucs4_t first = 0;
    if (text.len > 0) {
        (void)u8_mbtouc(&first, text.bytes, text.len);
    }
    return first == '`' || uc_is_property_quotation_mark(first);
}

/* A common name such as "Doe,%20Jane" is one name. */
static bool is_list(struct span name)
{
    const struct span separator = {(const uint8_t *)",%20", 4};
    for (size_t i = 0; i < name.len; i++) {
        if ((name.bytes[i] == ',' || name.bytes[i] == ';') &&
            !begins_with((struct span){name.bytes + i, name.len - i}, separator)) {
            return true;
        }
    }
    return false;
}

/* Returns an error message if the rule is invalid, and NULL otherwise. Globs, quotes, lists of names
 * and trailing comments are invalid. If they were accepted, they would be read as part of the name
 * or key, and the rule would silently match nothing that clients use. */
static const char *rule_error(const struct rule *rule)
{
    struct span name = rule->name.text, key = rule->key.text;
    if (has_comment(key)) {
        return "a comment must be on its own line, because the key extends to the end of the line";
    }
    if (is_quoted(name) || is_quoted(key)) {
        return "names and keys must not be in quotes; write a space in a name as %20";
    }
    if (is_list(name)) {
        return "a rule has one name, not a list with commas or semicolons: write one rule for each "
               "name";
    }
    if (memchr(name.bytes, '*', name.len) != NULL || memchr(key.bytes, '*', key.len) != NULL) {
        return "the wildcard * is only allowed at the end of a name or key";
    }
    if (key.len > 0 && !lq_key_is_valid(key.bytes, key.len)) {
        return "invalid key: must be at most 1024 bytes";
    }
    if (rule->is_backup && key.len > 0) {
        return "the key of a backup rule must be *, because a backup contains all keys";
    }
    return NULL;
}

static const char *add_rule(struct lq_acl *acl, struct span line)
{
    struct span right, name;
    struct rule rule = {.right = LQ_RIGHT_SEE};
    const char *why = text_error(line);
    if (why != NULL) {
        return why;
    }
    right = take_word(&line);
    name = take_word(&line);
    rule.is_backup = is_word(right, "backup");
    if (!rule.is_backup && !read_right(right, &rule.right)) {
        return "a rule must start with backup, see, lock or admin, followed by a space";
    }
    if (line.len == 0) {
        return "incomplete rule: expected RIGHT NAME KEY, for example: lock worker jobs/*";
    }
    rule.name = pattern_of(name);
    rule.key = pattern_of(line);
    if (acl->n == acl->cap) {
        acl->cap *= 2;
        acl->rules = lq_realloc(acl->rules, acl->cap, sizeof rule);
    }
    acl->rules[acl->n++] = rule;
    acl->n_exact += !rule.name.is_prefix;
    return rule_error(&rule);
}

static int by_name(const void *one, const void *other)
{
    const struct pattern *a = &((const struct rule *)one)->name;
    const struct pattern *b = &((const struct rule *)other)->name;
    return a->is_prefix != b->is_prefix ? a->is_prefix - b->is_prefix : compare(a->text, b->text);
}

static uint64_t hash_pattern(struct pattern pattern, uint64_t seed)
{
    return lq_hash(pattern.text.bytes, pattern.text.len, 2 * seed + pattern.is_prefix);
}

static uint64_t digest_of(const struct lq_acl *acl)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < acl->n; i++) {
        const struct rule *rule = &acl->rules[i];
        uint64_t permission = rule->is_backup ? LQ_RIGHTS : rule->right;
        sum += hash_pattern(rule->key, hash_pattern(rule->name, permission));
    }
    return sum | 1;
}

struct lq_acl *lq_acl_new(const uint8_t *text, size_t len, struct lq_acl_fault *ret_fault)
{
    static const uint8_t byte_order_mark[] = {0xef, 0xbb, 0xbf};
    struct lq_acl *acl = lq_calloc(1, sizeof *acl + len);
    struct span rest = {memcpy(acl->text, text, len), len};
    acl->cap = 16;
    acl->rules = lq_calloc(acl->cap, sizeof *acl->rules);
    if (begins_with(rest, (struct span){byte_order_mark, sizeof byte_order_mark})) {
        rest = (struct span){rest.bytes + sizeof byte_order_mark, len - sizeof byte_order_mark};
    }
    for (size_t number = 1; rest.len > 0; number++) {
        struct span line = take_line(&rest);
        const char *why = line.len == 0 || line.bytes[0] == '#' ? NULL : add_rule(acl, line);
        if (why != NULL) {
            *ret_fault = (struct lq_acl_fault){number, why};
            lq_acl_free(acl);
            return NULL;
        }
    }
    qsort(acl->rules, acl->n, sizeof *acl->rules, by_name);
    acl->digest = digest_of(acl);
    return acl;
}

void lq_acl_free(struct lq_acl *acl)
{
    if (acl != NULL) {
        lq_free(acl->rules);
        lq_free(acl);
    }
}

size_t lq_acl_count(const struct lq_acl *acl)
{
    return acl->n;
}

uint64_t lq_acl_digest(const struct lq_acl *acl)
{
    return acl == NULL ? 0 : acl->digest;
}

/* ---- Permission checks. */

static bool satisfies(const struct rule *rule, const struct lq_need *need)
{
    struct span key = {need->key, need->key_len};
    if (need->kind == LQ_NEED_BACKUP) {
        return rule->is_backup;
    }
    if (rule->right < need->right) {
        return false;
    }
    if (need->kind == LQ_NEED_ANY_KEY) {
        return true;
    }
    return rule->key.is_prefix ? begins_with(key, rule->key.text)
                               : need->kind == LQ_NEED_KEY && compare(key, rule->key.text) == 0;
}

static size_t lower_bound(const struct lq_acl *acl, struct span name)
{
    size_t low = 0, high = acl->n_exact;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare(acl->rules[middle].name.text, name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static bool allows_name(const struct lq_acl *acl, struct span name, const struct lq_need *need)
{
    const struct rule *rules = acl->rules;
    for (size_t i = lower_bound(acl, name);
         i < acl->n_exact && compare(rules[i].name.text, name) == 0; i++) {
        if (satisfies(&rules[i], need)) {
            return true;
        }
    }
    for (size_t i = acl->n_exact; i < acl->n; i++) {
        if (begins_with(name, rules[i].name.text) && satisfies(&rules[i], need)) {
            return true;
        }
    }
    return false;
}

bool lq_acl_allow(const struct lq_acl *acl, const char *names, const struct lq_need *need)
{
    struct span rest = {(const uint8_t *)names, strlen(names)};
    while (rest.len > 0) {
        if (allows_name(acl, take_until(&rest, ' ', ' '), need)) {
            return true;
        }
    }
    return false;
}

static bool matches_any(struct pattern pattern, const char *names)
{
    struct span rest = {(const uint8_t *)names, strlen(names)};
    while (rest.len > 0) {
        struct span name = take_until(&rest, ' ', ' ');
        if (pattern.is_prefix ? begins_with(name, pattern.text)
                              : compare(name, pattern.text) == 0) {
            return true;
        }
    }
    return false;
}

bool lq_acl_has_name(const struct lq_acl *acl, const char *name)
{
    for (size_t i = 0; i < acl->n; i++) {
        if (acl->rules[i].name.text.len > 0 && matches_any(acl->rules[i].name, name)) {
            return true;
        }
    }
    return false;
}

size_t lq_acl_permissions(const struct lq_acl *acl, const char *names,
                          struct lq_acl_permission *ret_permissions, size_t max)
{
    size_t n = 0;
    for (size_t i = 0; i < acl->n && n < max; i++) {
        const struct rule *rule = &acl->rules[i];
        if (matches_any(rule->name, names)) {
            ret_permissions[n++] = (struct lq_acl_permission){.right = rule->right,
                                                              .key = rule->key.text.bytes,
                                                              .key_len = rule->key.text.len,
                                                              .is_prefix = rule->key.is_prefix};
        }
    }
    return n;
}
