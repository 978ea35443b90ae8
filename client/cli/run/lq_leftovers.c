#include "lq_leftovers.h"

enum lq_leftover_fate lq_leftovers_decide(const struct lq_leftover_facts *facts)
{
    /* A start script may exit with 0 on a request to stop or a loss, and leave the locked work behind. */
    bool is_own_exit = facts->has_exited && !facts->is_terminated && !facts->is_interrupted;
    bool is_told_of_loss = facts->is_lost && facts->on_lost != LQ_CLI_WARN;
    /* A service that has crashed must hand over at once, whereas a scheduled job may be cleaning up. */
    bool deserves_wait = facts->is_lost ? facts->on_lost != LQ_CLI_KILL
                                        : facts->has_succeeded || facts->is_scheduled;

    if (facts->is_stopped) {
        return LQ_LEFTOVERS_END;
    }
    if (facts->leaves_daemons) {
        return is_own_exit ? LQ_LEFTOVERS_LEAVE : LQ_LEFTOVERS_END;
    }
    if (facts->is_signaled) {
        return LQ_LEFTOVERS_END;
    }
    if (deserves_wait && !facts->has_waited) {
        return LQ_LEFTOVERS_WAIT;
    }
    return is_own_exit && facts->has_succeeded && !is_told_of_loss && !facts->ends_leftovers
               ? LQ_LEFTOVERS_LEAVE
               : LQ_LEFTOVERS_END;
}
