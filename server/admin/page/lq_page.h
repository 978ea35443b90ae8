/* The page at the root of the admin port. make_page.py makes it of the files in this folder. */
#ifndef LQ_PAGE_H
#define LQ_PAGE_H

/* HTML in UTF-8 that needs no other file; NUL-terminated. */
extern const char lq_page_html[];

/* The value of the header Content-Security-Policy to send with it; NUL-terminated. It allows this
 * script, this style, and requests to where the page came from. */
extern const char lq_page_policy[];

#endif
