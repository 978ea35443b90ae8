/* Tests the holder names of --once-per. */
#include "lq_job_name.h"
#include "lq_test.h"

static void expect(const char *recorded, const char *host, const char *program, bool has_offset)
{
    struct lq_job_name name = lq_job_name_parse_recorded(recorded);

    ck_assert_str_eq(name.host, host);
    ck_assert_str_eq(name.program, program);
    ck_assert(name.has_offset == has_offset);
}

LQ_TEST(names_in_records)
{
    expect("10.0.0.1 web-1/7349 nightly UTC+0900", "web-1", "nightly", true);
    expect("billing web-1/7349 my job UTC-0330  10.0.0.1", "web-1", "my job", true);
    expect("10.0.0.1 web-1/7349 nightly", "web-1", "nightly", false);
    expect("10.0.0.1 team/2nd host UTC+0000", "team/2nd host", "", true);
    expect("10.0.0.1 team/2 jobs on web-1 UTC+0000", "team/2 jobs on web-1", "", true);
    expect("10.0.0.1 a UTC+09", "a UTC+09", "", false);
    expect("10.0.0.1", "", "", false);
    expect("", "", "", false);
}

LQ_TEST(offsets_survive_the_name)
{
    for (int32_t offset_s = -24 * 3600; offset_s <= 24 * 3600; offset_s += 900) {
        char name[LQ_NAME_MAX + 1] = "a";

        lq_job_name_add_zone(name, sizeof name, offset_s);
        ck_assert_int_eq(lq_job_name_parse(name).offset_s, offset_s);
    }
}
