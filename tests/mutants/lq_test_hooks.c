/* Reads the environment variables that enable deliberate bugs and clock skew. */
#include "lq_test_hooks.h"

#include "lq_check.h"
#include "lq_planted.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define PPM_MAX    10000
#define SLEW_MAX   100000
#define OFFSET_MAX (1000L * 3600 * 24 * 365)

static struct {
    int64_t from_ns;
    long ppm, offset_ms, slew_ppm;
} skew;

static int64_t raw_ns(void)
{
    struct timespec now;
    LQ_CHECK(clock_gettime(CLOCK_MONOTONIC_RAW, &now) == 0);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

int64_t lq_test_hooks_ahead_ns(enum lq_lease_clock_source clock)
{
    int64_t since_us = (raw_ns() - skew.from_ns) / 1000;
    long ppm = clock == LQ_LEASE_CLOCK_RAW ? skew.ppm : skew.ppm + skew.slew_ppm;

    return (int64_t)skew.offset_ms * 1000000 + since_us * ppm / 1000;
}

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
    long plant;

    if (!read_env_number("LQ_PLANT", 0, LQ_PLANT_LAST, &plant) ||
        !read_env_number("LQ_CLOCK_PPM", -PPM_MAX, PPM_MAX, &skew.ppm) ||
        !read_env_number("LQ_CLOCK_OFFSET_MS", 0, OFFSET_MAX, &skew.offset_ms) ||
        !read_env_number("LQ_CLOCK_SLEW_PPM", -SLEW_MAX, SLEW_MAX, &skew.slew_ppm)) {
        return false;
    }
    lq_planted = (int)plant;
    skew.from_ns = raw_ns();
    return true;
}
