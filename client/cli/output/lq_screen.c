/* Uses only escape sequences that all VT100-compatible terminals support, so terminfo is not
 * needed. */
#include "lq_screen.h"

#include "lq_safe_text.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* Switch to the alternate screen, hide the cursor, and disable line wrapping, because the terminal
 * may render a character wider than we expect. */
#define ENTER    "\x1b[?1049h\x1b[?25l\x1b[?7l"
#define LEAVE    "\x1b[?7h\x1b[?25h\x1b[?1049l"
#define NEW_LINE "\x1b[%zu;1H\x1b[K"
#define BOLD     "\x1b[1m"
#define INVERSE  "\x1b[7m"
#define PLAIN    "\x1b[m"

#define CTRL_D 4

bool lq_screen_is_possible(void)
{
    const char *term = getenv("TERM");
    return isatty(STDOUT_FILENO) == 1 && term != NULL && term[0] != '\0' &&
           strcmp(term, "dumb") != 0;
}

static void measure(struct lq_screen *screen)
{
    struct winsize size = {0};
    (void)ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
    screen->width = size.ws_col > 0 ? size.ws_col : 80;
    screen->height = size.ws_row > 0 ? size.ws_row : 24;
}

/* Returns true if this process is a background job. If a background job reads from or configures
 * the terminal, the kernel stops the job. This process must avoid that, because it blocks SIGTERM
 * and so could not be terminated while stopped. */
static bool is_in_background(void)
{
    pid_t group = tcgetpgrp(STDIN_FILENO);
    return group > 0 && group != getpgrp();
}

static void enter(struct lq_screen *screen)
{
    screen->keys_fd = -1;
    if (!is_in_background() && tcgetattr(STDIN_FILENO, &screen->before) == 0) {
        struct termios modes = screen->before;
        modes.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
        modes.c_cc[VMIN] = 0;
        modes.c_cc[VTIME] = 0;
        screen->keys_fd = STDIN_FILENO;
        (void)tcsetattr(screen->keys_fd, TCSANOW, &modes);
    }
    (void)fputs(ENTER, stdout);
    measure(screen);
}

bool lq_screen_init(struct lq_screen *screen)
{
    static char buffer[1 << 16]; /* one write per screen update avoids flicker */

    *screen = (struct lq_screen){0};
    if (!lq_signals_init(&screen->signals)) {
        return false;
    }
    lq_signals_add_screen(&screen->signals);
    (void)setvbuf(stdout, buffer, _IOFBF, sizeof buffer);
    enter(screen);
    return true;
}

void lq_screen_done(struct lq_screen *screen)
{
    (void)fputs(LEAVE, stdout);
    (void)fflush(stdout);
    if (screen->keys_fd >= 0 && !is_in_background()) {
        (void)tcsetattr(screen->keys_fd, TCSANOW, &screen->before);
    }
    screen->keys_fd = -1;
}

/* ---- Keys and signals. */

static void handle_signal(struct lq_screen *screen, int number)
{
    if (number == SIGWINCH) {
        measure(screen);
    } else if (number == SIGTSTP || number == SIGCONT) {
        lq_screen_done(screen);
        if (number == SIGTSTP) {
            lq_signals_suspend();
        }
        enter(screen);
    } else {
        screen->should_exit = true;
        screen->signal = number;
    }
}

/* Reads one key press. Returns false if none is pending. */
static bool read_key(struct lq_screen *screen)
{
    struct pollfd keys = {.fd = screen->keys_fd, .events = POLLIN};
    char key = 0;

    if (poll(&keys, 1, 0) <= 0) {
        return false;
    }
    if (read(keys.fd, &key, 1) != 1) {
        screen->should_exit = (keys.revents & ~POLLIN) != 0; /* the terminal hung up */
        return false;
    }
    screen->should_exit = key == 'q' || key == 'Q' || key == CTRL_D;
    return true;
}

bool lq_screen_read(struct lq_screen *screen)
{
    bool is_stale = false;
    int number;

    while (!screen->should_exit && (number = lq_signals_read(&screen->signals)) != 0) {
        handle_signal(screen, number);
        is_stale = true;
    }
    while (!screen->should_exit && read_key(screen)) {
        is_stale = true;
    }
    return is_stale && !screen->should_exit;
}

/* ---- Drawing. */

static void draw_line(const struct lq_screen *screen, size_t row, const char *style,
                      const char *text)
{
    size_t len = strcspn(text, "\n"), fits = lq_text_fit(text, screen->width);
    (void)printf(NEW_LINE "%s%.*s" PLAIN, row, style, (int)(fits < len ? fits : len), text);
}

void lq_screen_draw(const struct lq_screen *screen, const char *lines, const char *footer)
{
    bool is_heading = false;

    for (size_t row = 1; row < screen->height; row++) {
        size_t len = strcspn(lines, "\n");
        draw_line(screen, row, is_heading ? BOLD : "", lines);
        is_heading = len == 0;
        lines += len + (lines[len] == '\n');
    }
    draw_line(screen, screen->height, INVERSE, footer);
    (void)fflush(stdout);
}
