#include "lq_first_contact.h"

#include "lq_core_impl.h"

#include <string.h>

void lq_first_contact_dialed(struct lq_core *core, size_t address, uint64_t now_ms)
{
    struct lq_first_contact *contact = &core->first_contact;

    if (!contact->is_over && core->on_notice != NULL) {
        contact->due_ms = lq_earlier(contact->due_ms, now_ms + LQ_FIRST_CONTACT_TIMEOUT_MS);
    }
    if (contact->faults[address].why == LQ_WHY_NOTHING) {
        contact->faults[address].why = LQ_WHY_NOT_SENT;
    }
}

void lq_first_contact_failed(struct lq_core *core, const struct lq_fault *fault)
{
    if (fault->address != SIZE_MAX) {
        core->first_contact.faults[fault->address] = *fault;
    }
}

void lq_first_contact_end(struct lq_core *core)
{
    core->first_contact.is_over = true;
    core->first_contact.due_ms = LQ_NEVER;
}

void lq_first_contact_move(struct lq_core *core, const size_t *moved)
{
    struct lq_fault faults[LQ_ADDRESSES_MAX] = {0};

    for (size_t i = 0; moved != NULL && i < core->selection.n; i++) {
        if (moved[i] != SIZE_MAX) {
            faults[moved[i]] = core->first_contact.faults[i];
        }
    }
    memcpy(core->first_contact.faults, faults, sizeof faults);
}

void lq_first_contact_tick(struct lq_core *core, uint64_t now_ms)
{
    const struct lq_operation_outcome outcome = {.result = LOQUET_CLOSED, .address = SIZE_MAX};

    if (now_ms >= core->first_contact.due_ms) {
        lq_first_contact_end(core);
        lq_core_notify(
            core, &(struct lq_notice){.kind = LOQUET_EVENT_NEVER_CONNECTED, .outcome = &outcome});
    }
}

struct lq_operation_outcome lq_core_first_failure(const struct lq_core *core, size_t address)
{
    const struct lq_fault *fault = &core->first_contact.faults[address];

    return (struct lq_operation_outcome){.result = LOQUET_CLOSED,
                                         .why = fault->why,
                                         .error_code = fault->error_code,
                                         .code = fault->code,
                                         .address = address};
}
