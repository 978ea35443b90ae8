/* Shows a wait for a lock on standard error: as one line that is redrawn on a terminal, and as a line
 * per change elsewhere if --verbose is set.
 *
 * The display must not affect the acquire. Its holder queries therefore have their own client, whose
 * connection is open only during a query, and output that would block is skipped. */
#ifndef LQ_WAIT_DISPLAY_H
#define LQ_WAIT_DISPLAY_H

#include "lq_cli.h"
#include "lq_poll_driver.h"
#include "lq_wait_status.h"

enum lq_wait_display_mode {
    LQ_WAIT_DISPLAY_OFF,
    LQ_WAIT_DISPLAY_LINES,
    LQ_WAIT_DISPLAY_LIVE,
};

struct lq_wait_display {
    const struct lq_cli *cli;
    struct lq_driver *acquirer;
    enum lq_wait_display_mode mode;
    const char *key; /* NULL unless the acquire is at a server */
    struct lq_wait_status status;
    uint64_t began_ms, query_ms, draw_ms; /* the start of the wait; the next query and output */
    struct lq_driver querier;             /* initialized only during a query */
    struct lq_holder response;
    struct lq_holder reservation; /* the first one; queried after a response that counts any */
    struct loquet_items reserved_item;
    bool is_querying_reservation;
    uint64_t sent_ms; /* of the query in progress, or LQ_NEVER */
    bool cannot_query;
    bool is_drawn; /* the cursor is on the live line */
    bool was_shown;
};

void lq_wait_display_init(struct lq_wait_display *display, const struct lq_cli *cli,
                          struct lq_driver *acquirer);

/* Sets the key that the acquire is queued for, or NULL if it may have lost its position. `key` must
 * stay valid until it is replaced. */
void lq_wait_display_follow(struct lq_wait_display *display, const char *key);

/* Updates the display. Then waits until it or the acquirer has work, `signal_fd` is readable, or it is
 * `by_ms`. */
void lq_wait_display_await(struct lq_wait_display *display, int signal_fd, int alarm_fd,
                           uint64_t by_ms);

/* Erases the live line. Call this before any other output. */
void lq_wait_display_clear(struct lq_wait_display *display);

/* Completes the lines in a log with the length of a successful wait. */
void lq_wait_display_granted(const struct lq_wait_display *display);

#endif
