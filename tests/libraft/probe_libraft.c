/* Fails the build of loquetd if libraft does not behave as the engine expects. */
#include "lq_libraft_probe.h"

#include <stdio.h>
#include <stdlib.h>

int main(void)
{
    const char *fault = lq_libraft_probe();
    if (fault == NULL) {
        return EXIT_SUCCESS;
    }
    (void)fprintf(stderr,
                  "This libraft is incompatible with Loquet: it %s. To build the pinned release "
                  "instead of using the system's, configure with -DLOQUET_SYSTEM_RAFT=OFF.\n",
                  fault);
    return EXIT_FAILURE;
}
