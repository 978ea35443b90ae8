/* In test builds, reads the environment variables that enable deliberate bugs and clock skew. */
#include "lq_test_hooks.h"

#include "lq_clock.h"
#include "lq_planted_faults.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define PPM_MAX    10000
#define SLEW_MAX   100000
#define OFFSET_MAX (1000L * 3600 * 24 * 365)

/* Reads a number from the environment variable `name`, or 0 if it is unset. Prints an error and
 * returns false if the value is invalid. */
static bool read_env_number(const char *name, long min, long max, long *ret_value)
{
    const char *text = getenv(name);
    char *end;

    *ret_value = 0;
    if (text == NULL) {
        return true;
    }
    errno = 0;
    *ret_value = strtol(text, &end, 10);
    if (errno != 0 || end == text || *end != '\0' || *ret_value < min || *ret_value > max) {
        (void)fprintf(stderr,
                      "loquetd: %s: invalid value '%s': expected a number from %ld to %ld\n", name,
                      text, min, max);
        return false;
    }
    return true;
}

bool lq_test_hooks_start(void)
{
    long plant, ppm, offset_ms, slew_ppm;

    if (!read_env_number("LQ_PLANT", LQ_PLANT_NONE, LQ_SERVER_PLANT_LAST, &plant) ||
        !read_env_number("LQ_CLOCK_PPM", -PPM_MAX, PPM_MAX, &ppm) ||
        !read_env_number("LQ_CLOCK_OFFSET_MS", 0, OFFSET_MAX, &offset_ms) ||
        !read_env_number("LQ_CLOCK_SLEW_PPM", -SLEW_MAX, SLEW_MAX, &slew_ppm)) {
        return false;
    }
    lq_planted = (int)plant;
    lq_clock_distort(ppm, (uint64_t)offset_ms, slew_ppm);
    return true;
}
