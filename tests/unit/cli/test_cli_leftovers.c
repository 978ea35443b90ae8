/* Tests the rule for the processes that outlive the command of `loquet run`. */
#include "lq_leftovers.h"
#include "lq_test.h"

#define SUCCESS   .has_exited = true, .has_succeeded = true
#define FAILURE   .has_exited = true
#define DEATH     .has_exited = false
#define LOST(how) .is_lost = true, .on_lost = LQ_CLI_##how
#define DAEMONS   .leaves_daemons = true

#define WAIT  LQ_LEFTOVERS_WAIT
#define LEAVE LQ_LEFTOVERS_LEAVE
#define END   LQ_LEFTOVERS_END

static const struct {
    enum lq_leftover_fate at_first, after_wait;
    struct lq_leftover_facts facts;
} rules[] = {
    /* How the command has ended. */
    {WAIT, LEAVE, {SUCCESS}},
    {END, END, {FAILURE}},
    {END, END, {DEATH}},
    {WAIT, LEAVE, {SUCCESS, .is_scheduled = true}},
    {WAIT, END, {FAILURE, .is_scheduled = true}},
    {WAIT, END, {DEATH, .is_scheduled = true}},
    {WAIT, END, {SUCCESS, .ends_leftovers = true}},
    {END, END, {FAILURE, .ends_leftovers = true}},

    /* Signals. */
    {END, END, {SUCCESS, .is_stopped = true}},
    {END, END, {FAILURE, .is_stopped = true, .is_scheduled = true}},
    {END, END, {SUCCESS, .is_signaled = true}},
    {WAIT, END, {SUCCESS, .is_interrupted = true}},
    {WAIT, END, {SUCCESS, .is_terminated = true}},

    /* Losses. */
    {WAIT, LEAVE, {SUCCESS, .on_lost = LQ_CLI_SIGNAL}},
    {END, END, {FAILURE, .on_lost = LQ_CLI_WARN}},
    {END, END, {SUCCESS, LOST(KILL)}},
    {END, END, {DEATH, LOST(KILL), .is_scheduled = true}},
    {WAIT, END, {SUCCESS, LOST(SIGNAL)}},
    {WAIT, END, {DEATH, LOST(SIGNAL)}},
    {WAIT, LEAVE, {SUCCESS, LOST(WARN)}},
    {WAIT, END, {FAILURE, LOST(WARN)}},
    {WAIT, END, {SUCCESS, LOST(WARN), .ends_leftovers = true}},
    {END, END, {SUCCESS, LOST(WARN), .is_stopped = true}},

    /* --leave-daemons. */
    {LEAVE, LEAVE, {DAEMONS, SUCCESS}},
    {LEAVE, LEAVE, {DAEMONS, FAILURE}},
    {LEAVE, LEAVE, {DAEMONS, FAILURE, .is_scheduled = true}},
    {LEAVE, LEAVE, {DAEMONS, SUCCESS, .ends_leftovers = true}},
    {LEAVE, LEAVE, {DAEMONS, SUCCESS, LOST(SIGNAL)}},
    {LEAVE, LEAVE, {DAEMONS, FAILURE, LOST(WARN)}},
    {END, END, {DAEMONS, SUCCESS, LOST(KILL), .is_terminated = true}},
    {END, END, {DAEMONS, DEATH, .is_scheduled = true}},
    {END, END, {DAEMONS, SUCCESS, .is_stopped = true}},
    {END, END, {DAEMONS, SUCCESS, .is_interrupted = true}},
};

LQ_TEST(each_rule_holds_before_and_after_the_wait)
{
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
        struct lq_leftover_facts facts = rules[i].facts;

        ck_assert_msg(lq_leftovers_decide(&facts) == rules[i].at_first, "rule %zu, at first", i);
        facts.has_waited = true;
        ck_assert_msg(lq_leftovers_decide(&facts) == rules[i].after_wait, "rule %zu, later", i);
    }
}
