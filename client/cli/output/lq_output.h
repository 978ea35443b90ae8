/* Command output: human-readable text, or a single JSON object with --json. */
#ifndef LQ_OUTPUT_H
#define LQ_OUTPUT_H

#include "lq_cli.h"
#include "lq_json.h"

#include <stdio.h>

/* Creates a JSON object with the fields "command" and "result". The caller owns it. */
json_t *lq_out_object(const struct lq_cli *cli, const char *result);

/* Adds "token" as a number, or as a string if it exceeds the 63 bits that JSON parsers
 * can handle. */
void lq_out_set_token(json_t *object, uint64_t token);

/* With a pool, adds "slots" and the lowest as "slot". Unless the pool is only a size, it likewise adds
 * "items" and "item". */
void lq_out_set_slots(json_t *object, const struct lq_cli *cli, const uint16_t *slots);

/* Adds "lease_s", the length of a lease in seconds. */
void lq_out_set_lease(json_t *object, uint32_t lease_ms);

/* Adds the remaining lease time as "ends_in_ms", and the expiry time in UTC as "ends_at". */
void lq_out_set_end(json_t *object, uint64_t ends_ms);

/* The format for how long an unreleased lock can block others. It names no deadline, because leases
 * stand still while a cluster has no leader. */
#define LQ_OUT_MAY_STAY_HELD "may stay held for %s, plus the length of any outage"

/* Buffer size for lq_out_lease_text. */
#define LQ_OUT_LEASE_MAX 160

/* Formats the length and local expiry time of a lease: "lease 30 s, ends 2031-01-31 12:00:00 UTC+0100
 * (in 29.4 s)". */
void lq_out_lease_text(uint32_t lease_ms, uint64_t ends_ms, char *ret_text, size_t cap);

/* Prints `object` on one line and frees it. Returns false on a write error. */
bool lq_out_print(FILE *stream, json_t *object);

/* Print one line of text, escaped with lq_text_escape so that it cannot control the terminal.
 * - lq_out_line writes to standard output.
 * - lq_out_warn writes "loquet: MESSAGE" to standard error.
 * - lq_out_note writes to standard error only if that is a terminal or --verbose is set, because
 *   cron mails all output.
 * Secrets (lq_secret.h) are redacted on standard error, and in the reports of lq_out_fail. */
__attribute__((format(printf, 1, 2))) void lq_out_line(const char *format, ...);
__attribute__((format(printf, 1, 2))) void lq_out_warn(const char *format, ...);
__attribute__((format(printf, 2, 3))) void lq_out_note(const struct lq_cli *cli, const char *format,
                                                       ...);

/* Returns true if lq_out_note prints anything. */
bool lq_out_shows_notes(const struct lq_cli *cli);

/* Returns true if a line on standard error would neither block nor fail. */
bool lq_out_can_warn(void);

/* Prints a note that suggests the `loquet why` command for this grant. */
void lq_out_note_why(const struct lq_cli *cli, const char *key, uint64_t token);

/* Returns the lq_text_key_warning warning for the command's key, or NULL if there is no warning or
 * no key. */
const char *lq_out_key_warning(const struct lq_cli *cli);

/* Returns true if standard output is a pipe, socket or terminal whose other end is closed. */
bool lq_out_has_reader_left(void);

/* Both functions flush standard output. lq_out_end_json prints and frees `object` before it
 * flushes. Both return LQ_EXIT_OK, or LQ_EXIT_OUTPUT after a write error. They print a message for
 * any write error except a broken pipe. */
enum lq_exit lq_out_end(void);
enum lq_exit lq_out_end_json(json_t *object);

/* Reports a failure and returns `code`. Prints "loquet: MESSAGE" to standard error or, with --json,
 * an object with "result", "message" and "exit" to standard output. For `run` and `fence` the
 * object goes to standard error, because standard output belongs to the child command. */
#define lq_out_fail(cli, result, code, ...) lq_out_fail_more(cli, result, code, NULL, __VA_ARGS__)

/* Like lq_out_fail, but adds the fields of `more` to the JSON object. Frees `more`. */
__attribute__((format(printf, 5, 6))) enum lq_exit lq_out_fail_more(const struct lq_cli *cli,
                                                                    const char *result,
                                                                    enum lq_exit code, json_t *more,
                                                                    const char *format, ...);

#endif
