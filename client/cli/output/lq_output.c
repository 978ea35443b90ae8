/* Prints the results and errors of CLI commands as text or JSON. */
#include "lq_output.h"

#include "lq_check.h"
#include "lq_duration.h"
#include "lq_format.h"
#include "lq_holder_format.h"
#include "lq_libc.h"
#include "lq_safe_text.h"
#include "lq_secret.h"
#include "lq_time.h"

#include <errno.h>
#include <float.h>
#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* Maximum length of an output line: enough for the longest key plus a message. */
#define LINE_MAX_BYTES 1600

/* Adds a warning about the first suspicious key, if there is one. */
static void set_key_warning(json_t *object, const struct lq_cli *cli)
{
    const char *warning = lq_out_key_warning(cli), *subject = "the key";

    for (size_t i = 0; warning == NULL && i < cli->n_also; i++) {
        warning = lq_text_key_warning(cli->also[i]);
        subject = "a key of --also";
    }
    if (warning != NULL) {
        lq_json_set(object, "warning", json_sprintf("%s %s", subject, warning));
    }
}

json_t *lq_out_object(const struct lq_cli *cli, const char *result)
{
    json_t *object = json_object();
    LQ_CHECK(object != NULL);
    lq_json_set(object, "command",
                cli->command == NULL ? json_null() : json_string(cli->command->name));
    lq_json_set(object, "result", json_string(result));
    set_key_warning(object, cli);
    return object;
}

void lq_out_set_token(json_t *object, uint64_t token)
{
    if (token <= INT64_MAX) {
        lq_json_set_number(object, "token", token);
    } else {
        lq_json_set(object, "token", json_sprintf("%" PRIu64, token));
    }
}

void lq_out_set_slots(json_t *object, const struct lq_cli *cli, const uint16_t *slots)
{
    const char *names[LOQUET_COUNT_MAX];

    if (cli->pool == NULL) {
        return;
    }
    lq_json_set_number(object, "slot", slots[0]);
    if (cli->pool->items != NULL) {
        lq_json_set_text(object, "item", cli->pool->items[slots[0]]);
        for (size_t i = 0; i < lq_cli_count(cli); i++) {
            names[i] = cli->pool->items[slots[i]];
        }
    }
    lq_holder_format_slots(object, slots, cli->pool->items != NULL ? names : NULL,
                           lq_cli_count(cli));
}

void lq_out_set_lease(json_t *object, uint32_t lease_ms)
{
    lq_json_set(object, "lease_s",
                lease_ms % 1000 == 0 ? json_integer(lease_ms / 1000)
                                     : json_real(lease_ms / 1000.0));
}

/* Converts `ends_ms` to wall-clock time. The result is for display only. */
static time_t wall_time(uint64_t ends_ms)
{
    int64_t left_ms = (int64_t)(ends_ms - lq_time_now_ms());
    return time(NULL) + (time_t)(left_ms / 1000);
}

static uint64_t left_ms(uint64_t ends_ms)
{
    uint64_t now_ms = lq_time_now_ms();
    return ends_ms > now_ms ? ends_ms - now_ms : 0;
}

void lq_out_set_end(json_t *object, uint64_t ends_ms)
{
    time_t when = wall_time(ends_ms);
    struct tm utc;
    char text[32] = "";

    if (gmtime_r(&when, &utc) != NULL) {
        (void)strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &utc);
    }
    lq_json_set_number(object, "ends_in_ms", left_ms(ends_ms));
    lq_json_set_text(object, "ends_at", text);
}

void lq_out_lease_text(uint32_t lease_ms, uint64_t ends_ms, char *ret_text, size_t cap)
{
    uint64_t left = left_ms(ends_ms);
    char lease[LQ_DURATION_TEXT_MAX], rest[LQ_DURATION_TEXT_MAX];

    lq_duration_text(lease, sizeof lease, lease_ms);
    if (left <= LOQUET_LEASE_MAX * 1000) {
        (void)snprintf(rest, sizeof rest, "%" PRIu64 ".%" PRIu64 " s", left / 1000,
                       left / 100 % 10);
    } else {
        lq_duration_approx(rest, sizeof rest, left);
    }
    (void)snprintf(ret_text, cap, "lease %s, ends %.31s (in %s)", lease,
                   lq_format_date(1000 * (uint64_t)wall_time(ends_ms)).text, rest);
}

/* JSON allows C1 controls and bidirectional characters in strings, but a terminal interprets them. An
 * object that has any is therefore printed in ASCII. */
bool lq_out_print(FILE *stream, json_t *object)
{
    size_t flags = JSON_REAL_PRECISION(DBL_DIG);
    char *text = json_dumps(object, flags);
    bool written;
    flags |= text == NULL || lq_text_needs_escape(text) ? JSON_ENSURE_ASCII : 0;
    written = json_dumpf(object, stream, flags) == 0 && fputc('\n', stream) != EOF;
    free(text);
    json_decref(object);
    return fflush(stream) == 0 && written;
}

/* ---- Text. */

static void redact(char *text)
{
    text[lq_secret_redact(text, strlen(text))] = '\0';
}

__attribute__((format(printf, 3, 0))) static void print_line(FILE *stream, const char *before,
                                                             const char *format, va_list arguments)
{
    char line[LINE_MAX_BYTES], shown[LINE_MAX_BYTES * 4];
    (void)vsnprintf(line, sizeof line, format, arguments);
    if (stream == stderr) {
        redact(line);
    }
    lq_text_escape(shown, sizeof shown, line);
    (void)fprintf(stream, "%s%s\n", before, shown);
}

void lq_out_line(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    print_line(stdout, "", format, arguments);
    va_end(arguments);
}

void lq_out_warn(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    print_line(stderr, "loquet: ", format, arguments);
    va_end(arguments);
}

bool lq_out_shows_notes(const struct lq_cli *cli)
{
    return !cli->json && (cli->verbose || isatty(STDERR_FILENO) == 1);
}

void lq_out_note(const struct lq_cli *cli, const char *format, ...)
{
    va_list arguments;
    if (!lq_out_shows_notes(cli)) {
        return;
    }
    va_start(arguments, format);
    print_line(stderr, "", format, arguments);
    va_end(arguments);
}

bool lq_out_can_warn(void)
{
    struct pollfd output = {.fd = STDERR_FILENO, .events = POLLOUT};
    return poll(&output, 1, 0) == 1 && output.revents == POLLOUT;
}

void lq_out_note_why(const struct lq_cli *cli, const char *key, uint64_t token)
{
    char quoted[LQ_TEXT_QUOTED_MAX];
    lq_text_quote(quoted, key, strlen(key));
    lq_out_note(cli, "loquet: to see what happened to the lock, run: loquet why %s%s %" PRIu64,
                key[0] == '-' ? "-- " : "", quoted, token);
}

const char *lq_out_key_warning(const struct lq_cli *cli)
{
    bool has_key = cli->command != NULL && cli->command->has_key && cli->n_arguments > 0;
    return has_key ? lq_text_key_warning(cli->arguments[0]) : NULL;
}

/* ---- Finishing the output. */

bool lq_out_has_reader_left(void)
{
    struct pollfd output = {.fd = STDOUT_FILENO};
    return poll(&output, 1, 0) == 1 && (output.revents & (POLLERR | POLLHUP)) != 0;
}

enum lq_exit lq_out_end(void)
{
    /* If an earlier write failed, its errno is no longer available. */
    int error = fflush(stdout) != 0        ? errno
                : ferror(stdout) == 0      ? 0
                : lq_out_has_reader_left() ? EPIPE
                                           : EIO;
    if (error == 0) {
        return LQ_EXIT_OK;
    }
    if (error != EPIPE) { /* a broken pipe needs no message */
        lq_out_warn("cannot write the output: %s", lq_libc_error_text(error));
    }
    return LQ_EXIT_OUTPUT;
}

enum lq_exit lq_out_end_json(json_t *object)
{
    (void)lq_out_print(stdout, object);
    return lq_out_end();
}

static void print_failure(const struct lq_cli *cli, const char *result, enum lq_exit code,
                          json_t *more, const char *message)
{
    const struct lq_cli_command *command = cli->command;
    json_t *object = lq_out_object(cli, result);
    bool has_subject = cli->n_arguments > 0 && (command->has_key || command->actions != NULL);
    if (has_subject) {
        lq_json_set_text(object, command->has_key ? "key" : "action",
                         lq_secret_is_in(cli->arguments[0]) ? LQ_REDACTED : cli->arguments[0]);
    }
    lq_json_set_text(object, "message", message);
    lq_json_set_number(object, "exit", (uint64_t)code);
    LQ_CHECK(more == NULL || json_object_update(object, more) == 0);
    if (command != NULL && command->runs_command) {
        (void)lq_out_print(stderr, object);
    } else {
        (void)lq_out_end_json(object);
    }
}

enum lq_exit lq_out_fail_more(const struct lq_cli *cli, const char *result, enum lq_exit code,
                              json_t *more, const char *format, ...)
{
    char message[LINE_MAX_BYTES];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    if (cli->json) {
        redact(message);
        print_failure(cli, result, code, more, message);
    } else {
        lq_out_warn("%s", message);
    }
    json_decref(more);
    return code;
}
