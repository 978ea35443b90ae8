/* Everything that `loquet acquire` and `loquet run` print while they wait: outages, a pool mismatch,
 * a wait for an enclosing run, and the progress (lq_wait_display.h). */
#ifndef LQ_WAIT_NOTES_H
#define LQ_WAIT_NOTES_H

#include "lq_wait_display.h"

struct lq_wait_notes {
    const struct lq_cli *cli;
    struct lq_driver *driver;
    struct lq_wait_display display;
    bool noted;           /* the first retry has been reported */
    uint64_t warn_ms;     /* the earliest time for the next warning about an outage */
    uint64_t mismatch_ms; /* the same for a pool mismatch */
    uint64_t failed_ms;   /* when the latest attempt failed */
    unsigned n_failures;  /* attempts that have failed in quick succession */
    uint64_t unsent_ms;   /* since when the request has waited for a ready server, or LQ_NEVER */
    const char *key;      /* the key that the request is queued for, or NULL */
    uint64_t nested_ms;   /* when to warn that an enclosing run holds `key`, or LQ_NEVER */
    bool warned_of_nesting;
    bool may_have_requeued;
};

/* Takes over the driver's notices until lq_wait_notes_done. */
void lq_wait_notes_init(struct lq_wait_notes *notes, const struct lq_cli *cli,
                        struct lq_driver *driver);

/* Call this after each step of the driver. `key` is the key that `request` is acquiring, or NULL once
 * it is canceled. It must stay valid until lq_wait_notes_end_request. */
void lq_wait_notes_follow(struct lq_wait_notes *notes, const struct lq_operation *request,
                          const char *key);

/* Like lq_blocking_await, but also returns when a note is due. */
void lq_wait_notes_await(struct lq_wait_notes *notes, int signal_fd, int alarm_fd);

/* Call this once the request has an outcome. */
void lq_wait_notes_end_request(struct lq_wait_notes *notes);

/* Reports an attempt of --wait forever that has failed and will be repeated. */
void lq_wait_notes_failure(struct lq_wait_notes *notes, const struct lq_operation_outcome *outcome);

/* Reports a pool mismatch that will be retried: at once, and then once a minute. */
void lq_wait_notes_mismatch(struct lq_wait_notes *notes,
                            const struct lq_operation_outcome *outcome);

/* `outcome` is the final one. */
void lq_wait_notes_done(struct lq_wait_notes *notes, const struct lq_operation_outcome *outcome);

#endif
