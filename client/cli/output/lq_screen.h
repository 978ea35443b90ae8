/* The whole terminal for a picture that changes: taken, drawn, and given back as it was. */
#ifndef LQ_SCREEN_H
#define LQ_SCREEN_H

#include "lq_signals.h"

#include <stddef.h>
#include <termios.h>

struct lq_screen {
    size_t width, height;
    int keys_fd;               /* -1: standard input is no terminal */
    struct lq_signals signals; /* when its descriptor or `keys_fd` can be read: lq_screen_read */
    bool is_over;              /* the user wants to leave, or a signal says so */
    int signal;                /* which one; else 0 */
    struct termios before;
};

/* Whether standard output is a terminal that can do this. */
bool lq_screen_is_possible(void);

/* Takes the terminal, and the signals that would end us. False when no file descriptor is left. */
bool lq_screen_init(struct lq_screen *screen);

/* Gives the terminal back. */
void lq_screen_done(struct lq_screen *screen);

/* Acts on the keys and signals that have come; with Ctrl-Z it returns when the job goes on. Returns
 * whether the picture has to be drawn anew. */
bool lq_screen_read(struct lq_screen *screen);

/* Shows as much of `lines` as fits, and `foot` in the last line. Both are safe to print. A line that
 * follows an empty one is a heading. */
void lq_screen_draw(const struct lq_screen *screen, const char *lines, const char *footer);

#endif
