#include "lq_phase.h"

#include "lq_check.h"

#define TO(phase) (1U << LQ_PHASE_##phase)

const unsigned lq_phase_moves[] = {
    [LQ_PHASE_QUEUED] = TO(QUEUED) | TO(SENT) | TO(GRANTED) | TO(DONE),
    [LQ_PHASE_SENT] = TO(QUEUED) | TO(CANCELING) | TO(GRANTED) | TO(DONE),
    [LQ_PHASE_CANCELING] = TO(QUEUED) | TO(DONE),
    [LQ_PHASE_GRANTED] = TO(DONE),
    [LQ_PHASE_PAUSED] = TO(DONE),
    [LQ_PHASE_DONE] = TO(QUEUED) | TO(PAUSED),
};

void lq_phase_move(enum lq_phase *phase, enum lq_phase next)
{
    LQ_CHECK((lq_phase_moves[*phase] & (1U << next)) != 0);
    *phase = next;
}
