/* The web UI, served at the root of the admin port. make_page.py generates these constants from the
 * files in this folder. */
#ifndef LQ_PAGE_H
#define LQ_PAGE_H

/* A self-contained HTML document in UTF-8, NUL-terminated. */
extern const char lq_page_html[];

/* The Content-Security-Policy header value for that document, NUL-terminated. It allows only the
 * document's own script and style, and same-origin requests. */
extern const char lq_page_policy[];

#endif
