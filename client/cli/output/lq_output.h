/* What the commands say: text for people, or one JSON object for machines. */
#ifndef LQ_OUTPUT_H
#define LQ_OUTPUT_H

#include "lq_cli.h"

#include <jansson.h>
#include <stdio.h>

/* A JSON object that begins with the command's name and `result` (one word). The caller owns it. */
json_t *lq_out_object(const struct lq_cli *cli, const char *result);

void lq_out_set_text(json_t *object, const char *name, const char *text);
void lq_out_set_number(json_t *object, const char *name, uint64_t number);

/* Adds "token", a number; a string when it has more than the 63 bits that JSON readers can
 * handle. */
void lq_out_set_token(json_t *object, uint64_t token);

/* Adds "lease_s", the length of a lease in seconds. */
void lq_out_set_lease(json_t *object, uint32_t lease_ms);

/* Adds how long a lease still lasts, as "ends_in_ms", and when it ends, as "ends_at" (UTC). */
void lq_out_set_end(json_t *object, uint64_t ends_ms);

/* Room for the text of a lease. */
#define LQ_OUT_LEASE_MAX 160

/* Writes how long a lease is, and when it ends, for people: "lease 30 s, ends 2031-01-31 12:00:00 (in
 * 29.4 s)", local time. */
void lq_out_lease_text(uint32_t lease_ms, uint64_t ends_ms, char *ret_text, size_t cap);

/* Prints and frees the object, in one line. False when the stream does not take it. */
bool lq_out_print(FILE *stream, json_t *object);

/* A line for people. Text of users and servers in it can't control the terminal: see lq_text_show.
 *
 * lq_out_line: on standard output. lq_out_warn: "loquet: MESSAGE" on standard error. lq_out_note:
 * the same, but only at a terminal or with --verbose, since cron mails whatever is printed. */
__attribute__((format(printf, 1, 2))) void lq_out_line(const char *format, ...);
__attribute__((format(printf, 1, 2))) void lq_out_warn(const char *format, ...);
__attribute__((format(printf, 2, 3))) void lq_out_note(const struct lq_cli *cli, const char *format,
                                                       ...);

/* A note with the command that tells why this grant is over. */
void lq_out_note_why(const struct lq_cli *cli, const char *key, uint64_t token);

/* What is doubtful about the command's key, see lq_text_doubt. NULL: nothing is, or the command has
 * no key. */
const char *lq_out_key_warning(const struct lq_cli *cli);

/* Flushes standard output; lq_out_end_json prints and frees a last object before. Returns
 * LQ_EXIT_OK, or LQ_EXIT_OUTPUT when the output could not be written, after saying why, unless the
 * reader has left. */
enum lq_exit lq_out_end(void);
enum lq_exit lq_out_end_json(json_t *object);

/* Says that something failed and returns `code`: "loquet: MESSAGE" on standard error, or an object
 * with "result", "message" and "exit" on standard output (for run: on standard error, as its
 * command owns the output). */
__attribute__((format(printf, 4, 5))) enum lq_exit lq_out_fail(const struct lq_cli *cli,
                                                               const char *result,
                                                               enum lq_exit code,
                                                               const char *format, ...);

/* The same; the object also gets the fields of `more`, which is freed. */
__attribute__((format(printf, 5, 6))) enum lq_exit lq_out_fail_more(const struct lq_cli *cli,
                                                                    const char *result,
                                                                    enum lq_exit code, json_t *more,
                                                                    const char *format, ...);

#endif
