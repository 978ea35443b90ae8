/* The failures that a test injects into the acquires of the test double. It does no I/O. */
#ifndef LQ_FAKE_FAULTS_H
#define LQ_FAKE_FAULTS_H

#include "lq_fake_table.h"

enum lq_fake_fault {
    LQ_FAKE_FAULT_NONE,
    LQ_FAKE_FAULT_BUSY,
    LQ_FAKE_FAULT_UNKNOWN,       /* the call ends unknown, and its grant stays */
    LQ_FAKE_FAULT_LOST_RESPONSE, /* one attempt is unknown, and the client recovers */
};

struct lq_fake_faults {
    enum lq_fake_fault next; /* for the next acquire */
    struct lq_list failing;  /* the claims whose calls must end unknown, until they are abandoned */
};

void lq_fake_faults_init(struct lq_fake_faults *faults);
void lq_fake_faults_done(struct lq_fake_faults *faults);

/* Executes a request on `table`, with the fault that is due. Returns false if the session's connection
 * must break. */
bool lq_fake_faults_execute(struct lq_fake_faults *faults, struct lq_fake_table *table,
                            struct lq_fake_session *session, const struct lq_frame *request);

#endif
