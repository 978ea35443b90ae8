/* Tests the text and JSON forms of a key's state. */
#include "lq_frame.h"
#include "lq_state_format.h"
#include "lq_test.h"

#include <stdlib.h>
#include <string.h>

LQ_TEST(a_reset_is_marked)
{
    const struct lq_key_state state = {.is_reset = true};
    char line[LQ_STATE_FORMAT_MAX];

    lq_state_format_line(line, &state);
    ck_assert_str_eq(line, "free reset=true");
}

LQ_TEST(the_longest_line_is_complete)
{
    struct lq_key_state state = {
        .holder = {.holders = UINT16_MAX}, .is_reset = true, .value_len = LOQUET_VALUE_MAX};
    char line[LQ_STATE_FORMAT_MAX];
    const char end[] = "\\x00\\x00' reset=true";

    state.holder.name_len = sizeof state.holder.name - 1;
    memset(state.holder.name, '\x1b', state.holder.name_len);
    memset(state.holder.remote_address, '\x1b', sizeof state.holder.remote_address - 1);
    lq_state_format_line(line, &state);
    ck_assert(!lq_text_needs_escape(line));
    ck_assert_str_eq(line + strlen(line) - strlen(end), end);
    lq_state_format_value(line, &state);
    ck_assert_uint_eq(strlen(line), 4 * LOQUET_VALUE_MAX);
}

LQ_TEST(json_keeps_all_bits)
{
    const struct lq_key_state state = {.holder = {.holders = 1, .held_ms = LQ_HELD_UNKNOWN},
                                       .instance = 0xab,
                                       .revision = UINT64_MAX,
                                       .value_len = 2,
                                       .value = {0xff, 0}};
    json_t *object = json_object();
    char *text;

    lq_state_format_set(object, &state);
    text = json_dumps(object, JSON_COMPACT);
    ck_assert_str_eq(text, "{\"holders\":1,\"holder\":{"
                           "\"value_base64\":\"/wA=\"},\"instance\":\"00000000000000ab\","
                           "\"revision\":\"18446744073709551615\",\"reset\":false}");
    free(text);
    json_decref(object);
}
