/* Tests the holder names of --once-per. */
#include "lq_job_name.h"
#include "lq_test.h"

static void expect(const char *recorded, const char *host)
{
    struct lq_job_name name = lq_job_name_parse_recorded(recorded);

    ck_assert_str_eq(name.host, host);
}

LQ_TEST(names_in_records)
{
    expect("10.0.0.1 web-1/7349 nightly", "web-1");
    expect("billing web-1/7349 my job  10.0.0.1", "web-1");
    expect("10.0.0.1 web-1/7349 nightly UTC+0900", "web-1");
    expect("10.0.0.1 web-1/7349", "web-1");
    expect("10.0.0.1 team/2nd host", "team/2nd host");
    expect("10.0.0.1 team/2 jobs on web-1", "team/2 jobs on web-1");
    expect("10.0.0.1", "");
    expect("", "");
}
