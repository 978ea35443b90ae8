/* The test library itself (tests/support/c/lq_test.h). */
#include "lq_test.h"

#include <stdlib.h>

/* If Check cannot pass the message on, it exits with 2 instead, and says only that it is too long. */
LQ_TEST(a_failure_with_a_long_message_is_reported, .exit_status = EXIT_FAILURE)
{
    ck_abort_msg("%20000s", "");
}
