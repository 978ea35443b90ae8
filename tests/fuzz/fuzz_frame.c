/* Fuzzes both decoders of the client protocol. The input is decoded once as a request stream and
 * once as a response stream. lq_frame_properties.h lists the properties that are checked. The value of a
 * leading RUN frame is decoded too, and must encode to the same bytes if it is accepted. */
#include "lq_check.h"
#include "lq_frame_properties.h"
#include "lq_run_step.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static void try_run_value(const uint8_t *value, size_t len)
{
    uint8_t again[LQ_RUN_LONG_STEP_BYTES];
    struct lq_run_answer answer;
    struct lq_run_step step;

    if (lq_run_step_decode(value, len, &step)) {
        LQ_CHECK(lq_run_step_encode(&step, again) == len && memcmp(again, value, len) == 0);
    }
    if (lq_run_answer_decode(value, len, &answer)) {
        lq_run_answer_encode(&answer, again);
        LQ_CHECK(len == LQ_RUN_ANSWER_BYTES && memcmp(again, value, len) == 0);
    }
}

static void try(const struct lq_direction *direction, const uint8_t *bytes, size_t len)
{
    const char *fault = lq_props_check_stream(direction, bytes, len);
    struct lq_frame frame;
    size_t used;

    if (fault != NULL) {
        (void)fprintf(stderr, "as %s: %s\n", direction->name, fault);
        abort();
    }
    if (direction->decode(bytes, len, &frame, &used) == LQ_DECODED_FRAME && frame.op == LQ_OP_RUN) {
        try_run_value(frame.value, frame.value_len);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    try(&lq_requests, bytes, len);
    try(&lq_responses, bytes, len);
    return 0;
}
