/* Fuzzes both decoders of the client protocol. The input is decoded once as a request stream and
 * once as a response stream. lq_frame_properties.h lists the properties that are checked. */
#include "lq_frame_properties.h"

#include <stdio.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static void try(const struct lq_direction *direction, const uint8_t *bytes, size_t len)
{
    const char *fault = lq_props_check_stream(direction, bytes, len);

    if (fault != NULL) {
        (void)fprintf(stderr, "as %s: %s\n", direction->name, fault);
        abort();
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    try(&lq_requests, bytes, len);
    try(&lq_responses, bytes, len);
    return 0;
}
