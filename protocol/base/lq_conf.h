/* The text of a configuration file, made ready for libconfig, which reads `key = value;` for
 * loquetd and loquet. What libconfig (1.5) can't do by itself, or does without a word:
 *
 *   - an integer beyond 32 bits without an L behind it is cut to another number
 *   - a comment that is never closed hides the rest of the file
 *   - a last line that is a comment needs a line feed
 *   - a byte order mark, a blank that doesn't break, and lines that end with CR are faults
 *   - a file that is included is looked for where the program was started
 *
 * Pure: the caller reads files, also those that are included. */
#ifndef LQ_CONF_H
#define LQ_CONF_H

#define LQ_CONF_NAME 64
#define LQ_CONF_PATH 256

/* How deep files may include others. */
#define LQ_CONF_DEPTH 8

enum lq_conf_find {
    LQ_CONF_END,     /* the rest is libconfig's */
    LQ_CONF_INCLUDE, /* `path` is to be read, too; blank from now on */
    /* Faults, at `line`; that of a number is where its key stands. */
    LQ_CONF_LARGE,        /* an integer that libconfig would cut */
    LQ_CONF_ZERO,         /* an integer that begins with 0: some take it for octal */
    LQ_CONF_OPEN_STRING,  /* a text in quotes that goes beyond its line */
    LQ_CONF_OPEN_COMMENT, /* a comment that is never closed */
    LQ_CONF_LONG_PATH,    /* of a file to be included */
};

struct lq_conf {
    char *at;                /* what comes next */
    unsigned line;           /* of that, from 1 */
    char name[LQ_CONF_NAME]; /* the latest key, perhaps cut; "": none yet */
    unsigned name_line;
    char path[LQ_CONF_PATH];
};

/* Begins with a text, which is changed in place and needs room for one more byte behind its NUL. */
void lq_conf_begin(struct lq_conf *conf, char *text);

/* The next thing that the caller has to know. After a fault there is nothing more to ask. */
enum lq_conf_find lq_conf_next(struct lq_conf *conf);

/* A fault in words. */
const char *lq_conf_fault_text(enum lq_conf_find fault);

#endif
