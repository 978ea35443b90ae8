/* Full-screen terminal output: enters the alternate screen, draws frames, and restores the
 * terminal. */
#ifndef LQ_SCREEN_H
#define LQ_SCREEN_H

#include "lq_signals.h"

#include <stddef.h>
#include <termios.h>

struct lq_screen {
    size_t width, height;
    int keys_fd;               /* -1 if standard input is not a terminal */
    struct lq_signals signals; /* call lq_screen_read when signals.fd or keys_fd is readable */
    bool should_exit;          /* the user quit, or a terminating signal arrived */
    int signal;                /* the terminating signal, or 0 */
    struct termios before;
};

/* Returns true if standard output is a terminal that supports full-screen output. */
bool lq_screen_is_possible(void);

/* Enters full-screen mode and blocks the terminating signals. Returns false if out of file
 * descriptors. */
bool lq_screen_init(struct lq_screen *screen);

/* Restores the terminal. */
void lq_screen_done(struct lq_screen *screen);

/* Handles pending key presses and signals. After Ctrl-Z, it returns once the job is continued.
 * Returns true if the screen must be redrawn. */
bool lq_screen_read(struct lq_screen *screen);

/* Draws as much of `lines` as fits, with `footer` on the last row. Both must already be escaped. A
 * line that follows a blank line is drawn as a heading. */
void lq_screen_draw(const struct lq_screen *screen, const char *lines, const char *footer);

#endif
