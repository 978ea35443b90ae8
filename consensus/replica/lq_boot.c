#include "lq_boot.h"

#include "lq_planted.h"

/* The highest number that a new disk begins with: room for as many behind it. Numbers are kept in 32
 * bits of an incarnation. */
#define FIRST_MAX (UINT64_C(1) << 30)
#define END       (UINT64_C(1) << 31)

/* A step is a part of the room that is left, so that the end is not reached: one start in a second
 * comes near it after a month. Another copy takes the same step once in 8192 times or less. */
#define STEP_PART (UINT64_C(1) << 17)

/* The step after an inactive life: `near` covers a few of them. */
#define SMALL_STEP_MAX 32

/* A start writes two BOOT records (lq_boot_history.h). */
#define STEP_MIN 2

#define NEAR_BITS 64

void lq_boot_begin(struct lq_boot *life, uint64_t boot)
{
    uint64_t step = boot - life->boot;
    bool is_unknown =
        life->boot == 0 && life->is_active; /* lives before it that nothing tells of */
    if (life->boot == 0 || life->is_active) {
        *life = (struct lq_boot){
            .boot = boot, .before = is_unknown ? boot - 1 : life->boot, .since = boot};
        return;
    }
    life->near = step < NEAR_BITS ? life->near << step : 0;
    life->near |= step <= NEAR_BITS ? UINT64_C(1) << (step - 1) : 0;
    life->boot = boot;
}

uint64_t lq_boot_next(const struct lq_boot *life, uint64_t random)
{
    uint64_t most = SMALL_STEP_MAX;
    if (life->boot == 0) {
        most = FIRST_MAX;
    } else if (life->is_active) {
        most = life->boot < END ? (END - life->boot) / STEP_PART : 0;
    }
    return life->boot + STEP_MIN + (most > STEP_MIN ? random % (most - STEP_MIN + 1) : 0);
}

struct lq_boot lq_boot_of(const struct lq_hello *hello)
{
    if (hello->level <= 1) {
        return (struct lq_boot){
            .boot = hello->boot, .before = hello->boot - 1, .since = hello->boot, .level = 1};
    }
    return (struct lq_boot){.boot = hello->boot,
                            .before = hello->before,
                            .since = hello->since,
                            .near = hello->near,
                            .level = hello->level};
}

static bool is_near(const struct lq_boot *life, uint64_t boot)
{
    return boot < life->boot && life->boot - boot <= NEAR_BITS &&
           (life->near >> (life->boot - boot - 1) & 1) != 0;
}

bool lq_boot_knows(const struct lq_boot *life, uint64_t boot)
{
    if (boot == life->boot || boot <= life->before || is_near(life, boot)) {
        return true;
    }
    return boot >= life->since && boot < life->boot && life->boot - boot > NEAR_BITS;
}

bool lq_boot_knows_logged(const struct lq_boot *life, uint64_t boot)
{
    if (life->level < LQ_BOOT_ACTIVE_LEVEL || LQ_PLANTED(LQ_PLANT_RESTARTS_HIDE_COPY)) {
        return lq_boot_knows(life, boot);
    }
    return boot == life->boot || boot <= life->before;
}

bool lq_boot_names(const struct lq_boot *life, uint64_t boot)
{
    return boot == life->boot || boot == life->before || boot == life->since || is_near(life, boot);
}
