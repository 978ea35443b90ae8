/* Fuzzes the CLI's parsing of user input and its escaping of server text. Parsed numbers must be
 * within their limits, and no control sequence may reach the terminal. */
#include "lq_check.h"
#include "lq_duration.h"
#include "lq_holder_name.h"
#include "lq_job_name.h"
#include "lq_mem.h"
#include "lq_number.h"
#include "lq_pool_option.h"
#include "lq_safe_text.h"

#include <stdlib.h>
#include <string.h>
#include <uninorm.h>
#include <unistr.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

#define MAX 86400000

static void check_shown(const char *text, size_t cap)
{
    char *shown = lq_malloc(cap), *again = lq_malloc(cap);
    size_t len;
    lq_text_escape(shown, cap, text);
    len = strlen(shown);
    LQ_CHECK(len < cap && u8_check((const uint8_t *)shown, len) == NULL);
    for (size_t i = 0; i < len; i++) {
        LQ_CHECK((uint8_t)shown[i] >= ' ' && shown[i] != 0x7F);
    }
    lq_text_escape(again, cap, shown);
    LQ_CHECK(strcmp(shown, again) == 0);
    (void)lq_text_width(shown);
    lq_free(shown);
    lq_free(again);
}

static void check_numbers(const char *text)
{
    uint64_t value = 0, token;
    LQ_CHECK(!lq_number_read(text, MAX, &value) || value <= MAX);
    (void)lq_number_token(text, &token);
    (void)lq_number_grant(text, &token);
}

/* Checks that a parsed duration is within its limit and survives a round trip through text. */
static void check_times(const char *text)
{
    char again[LQ_DURATION_TEXT_MAX];
    uint64_t ms = 0, read_ms;
    if (!lq_duration_parse(text, MAX, &ms)) {
        return;
    }
    LQ_CHECK(ms <= MAX);
    lq_duration_text(again, sizeof again, ms);
    LQ_CHECK(lq_duration_parse(again, MAX, &read_ms) && read_ms == ms);
    lq_duration_approx(again, sizeof again, ms);
    LQ_CHECK(lq_duration_parse(again, ms, &read_ms));
}

static void check_pool(const char *text)
{
    struct lq_pool_option pool;

    if (lq_pool_option_parse(text, &pool) == NULL) {
        LQ_CHECK(pool.size >= 1 && pool.size <= UINT16_MAX && pool.digest != 0);
        LQ_CHECK(lq_pool_option_join(pool.items, &(uint16_t){(uint16_t)(pool.size - 1)}, 1,
                                     ',')[0] != '\0');
        lq_free(pool.items);
    }
}

static void check_pool_file(const uint8_t *bytes, size_t len)
{
    struct lq_pool_option pool;

    if (lq_pool_option_parse_file(bytes, len, &pool) == NULL) {
        LQ_CHECK(pool.items != NULL && pool.size >= 1 && pool.size <= UINT16_MAX);
        lq_free(pool.items);
    }
}

/* Every node refuses a log entry whose reason is not UTF-8. */
static void check_reason(const uint8_t *text, size_t len)
{
    uint8_t reason[LQ_NAME_MAX];
    LQ_CHECK(u8_check(reason, lq_name_sanitize_reason(text, len, reason)) == NULL);
}

/* However a server cuts a name, it stays in NFC, and keeps its identity and its address. */
static void check_holder_name(const uint8_t *claim, size_t claim_len)
{
    uint8_t known[LQ_NAME_MAX - 20], name[LQ_NAME_MAX], *composed;
    size_t known_len = claim_len == 0 ? 1 : 1 + claim[0] % sizeof known, len, n;
    memset(known, 'k', sizeof known);
    len = lq_name_make(known, known_len, claim, claim_len, name);
    LQ_CHECK(lq_name_len_without_address(name, len) == len);
    len = lq_name_add_address(name, len, (const uint8_t *)"::1", 3);
    LQ_CHECK(len <= LQ_NAME_MAX && lq_name_known_len(name, len) == known_len);
    LQ_CHECK(lq_name_len_without_address(name, len) == len - 5);
    composed = u8_normalize(UNINORM_NFC, name, len, NULL, &n);
    LQ_CHECK(u8_check(name, len) == NULL && n == len && memcmp(composed, name, len) == 0);
    free(composed);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    char odd[LQ_TEXT_HINT_MAX], *text = lq_malloc(len + 1);

    memcpy(text, bytes, len);
    text[len] = '\0';
    check_shown(text, 1 + len * LQ_TEXT_ESCAPED_MAX);
    check_shown(text, 1 + len / 2);
    check_numbers(text);
    check_times(text);
    check_pool(text);
    check_pool_file(bytes, len);
    check_holder_name(bytes, len);
    check_reason(bytes, len);
    lq_text_non_ascii_hint(odd, sizeof odd, text);
    lq_text_non_ascii_hint_for_line(odd, sizeof odd, text, 2);
    LQ_CHECK(memchr(odd, '\0', sizeof odd) != NULL);
    (void)lq_job_name_parse_recorded(text);
    (void)lq_text_key_warning(text);
    (void)lq_text_has_blank(text);
    lq_free(text);
    return 0;
}
