/* Tests the search for the name that a mistyped word stands for. */
#include "lq_nearest.h"
#include "lq_test.h"

#include <string.h>

/* Returns the nearest of some names, or "" if none is near. */
static const char *nearest_to(const char *word)
{
    static const char *const names[] = {"acquire",       "run",   "who",
                                        "why",           "ca",    "max-waiters",
                                        "leave-daemons", "lease", "max-waiters-per-key"};
    struct lq_nearest nearest = lq_nearest_start(word, strcspn(word, "="));

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        lq_nearest_offer(&nearest, names[i]);
    }
    return nearest.name == NULL ? "" : nearest.name;
}

LQ_TEST(each_kind_of_edit_counts_once)
{
    ck_assert_str_eq(nearest_to("rn"), "run");
    ck_assert_str_eq(nearest_to("runn"), "run");
    ck_assert_str_eq(nearest_to("xrun"), "run");
    ck_assert_str_eq(nearest_to("ran"), "run");
    ck_assert_str_eq(nearest_to("urn"), "run");
    ck_assert_str_eq(nearest_to("rnu"), "run");
}

LQ_TEST(longer_names_allow_more_edits)
{
    ck_assert_str_eq(nearest_to("cx"), "");
    ck_assert_str_eq(nearest_to("lxxse"), "");
    ck_assert_str_eq(nearest_to("akwire"), "");
    ck_assert_str_eq(nearest_to("akuire"), "acquire");
    ck_assert_str_eq(nearest_to("max-waiters-per-xxx"), "max-waiters-per-key");
    ck_assert_str_eq(nearest_to("max-waiters-pex-xxx"), "");
}

LQ_TEST(case_and_underscores_are_no_edits)
{
    ck_assert_str_eq(nearest_to("CA"), "ca");
    ck_assert_str_eq(nearest_to("MAX_WAITERS_PER_XXX"), "max-waiters-per-key");
}

LQ_TEST(abbreviation_needs_three_bytes)
{
    ck_assert_str_eq(nearest_to("ac"), "");
    ck_assert_str_eq(nearest_to("acq"), "acquire");
    ck_assert_str_eq(nearest_to("acx"), "");
}

LQ_TEST(abbreviation_of_several_names_stands_for_none)
{
    ck_assert_str_eq(nearest_to("lea"), "");
    ck_assert_str_eq(nearest_to("max"), "");
}

LQ_TEST(nearest_name_wins_and_then_the_first)
{
    ck_assert_str_eq(nearest_to("max-waiter"), "max-waiters");
    ck_assert_str_eq(nearest_to("max-waiters-per"), "max-waiters-per-key");
    ck_assert_str_eq(nearest_to("whx"), "who");
}

LQ_TEST(word_ends_at_its_length)
{
    ck_assert_str_eq(nearest_to("lese=30"), "lease");
    ck_assert_str_eq(nearest_to("=lease"), "");
}

LQ_TEST(long_words_and_names_match_nothing)
{
    char text[LQ_NEAREST_BYTES_MAX + 2] = "";
    struct lq_nearest longest = lq_nearest_start(text, LQ_NEAREST_BYTES_MAX);
    struct lq_nearest too_long = lq_nearest_start(text, LQ_NEAREST_BYTES_MAX + 1);

    memset(text, 0xff, sizeof text - 1);
    lq_nearest_offer(&too_long, text + 1);
    ck_assert_ptr_null(too_long.name);
    lq_nearest_offer(&longest, text);
    ck_assert_ptr_null(longest.name);
    lq_nearest_offer(&longest, text + 1);
    ck_assert_ptr_eq(longest.name, text + 1);
}
