/* Converts the text notation of tests into request frames, and response frames into that
 * notation. */
#include "session_frame_notation.h"

#include "lq_check.h"
#include "lq_limits.h"
#include "lq_pool_digest.h"
#include "lq_request.h"
#include "word_parser.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SCRIPT_MAX 65536

/* ---- Requests. */

static uint8_t seconds(const char **at)
{
    uint64_t value = lq_words_number(at);
    LQ_CHECK(value <= LQ_SECONDS_MAX);
    return (uint8_t)value;
}

static void key(const char **at, struct lq_frame *frame)
{
    frame->key = (const uint8_t *)lq_words_next(at);
    frame->key_len = (uint16_t)(*at - (const char *)frame->key);
}

/* Parses the arguments of SHARE, VALUE or CLAIM. */
static void share(const char **at, struct lq_frame *frame)
{
    frame->wait_ms = (uint32_t)lq_words_number(at);
    frame->lease_ms = (uint32_t)lq_words_number(at);
    frame->limit = (uint16_t)lq_words_number(at);
    frame->owner = lq_words_number(at);
    if (frame->op == LQ_OP_CLAIM) {
        frame->claim = lq_words_claim(at);
        frame->pool = lq_words_pool(at);
    }
    if (frame->op == LQ_OP_VALUE) {
        frame->value = (const uint8_t *)lq_words_next(at);
        frame->value_len = (uint16_t)(*at - (const char *)frame->value);
    }
    key(at, frame);
}

/* Parses the pool of a POOL request. Its list is valid until the next call. */
static void pool(const char **at, struct lq_frame *frame)
{
    static uint8_t list[LQ_LIST_BYTES_MAX];
    const char *word = lq_words_next(at), *items = word + (*word == '?');
    size_t len = (size_t)(*at - items);
    frame->has_list = items[len - 1] == ',';
    if (!frame->has_list) {
        frame->limit = (uint16_t)strtoul(word, NULL, 10);
        frame->pool = lq_pool_size_digest(frame->limit);
        return;
    }
    for (size_t i = 0; i < len; i++) {
        frame->limit = (uint16_t)(frame->limit + (items[i] == ','));
        list[i] = items[i] == ',' ? '\n' : (uint8_t)items[i];
    }
    frame->pool = lq_pool_list_digest(list, len, frame->limit);
    frame->list = list;
    frame->list_len = items == word ? (uint16_t)len : 0;
}

/* Parses the arguments of RUN. Its step is valid until the next call. */
static void run(const char **at, struct lq_frame *frame)
{
    static uint8_t step[LQ_RUN_LONG_STEP_BYTES];
    frame->token = lq_words_number(at);
    frame->owner = lq_words_number(at);
    frame->value = step;
    frame->value_len = lq_words_step(at, step);
    key(at, frame);
}

static void link_arguments(const char **at, struct lq_frame *frame)
{
    frame->lease_ms = (uint32_t)lq_words_number(at);
    frame->limit = (uint16_t)lq_words_number(at);
    frame->owner = lq_words_number(at);
    frame->claim = lq_words_claim(at);
    frame->list = (const uint8_t *)lq_words_next(at);
    frame->list_len = (uint16_t)(*at - (const char *)frame->list);
    key(at, frame);
}

static struct lq_frame request_of(const char **at)
{
    struct lq_frame frame = {.op = (uint8_t)*lq_words_next(at)};
    switch ((enum lq_op)frame.op) {
    case LQ_OP_ACQUIRE:
        frame.wait_s = seconds(at);
        frame.lease_s = seconds(at);
        frame.owner = lq_words_number(at);
        key(at, &frame);
        break;
    case LQ_OP_RENEW:
        frame.lease_s = seconds(at);
        frame.token = lq_words_number(at);
        key(at, &frame);
        break;
    case LQ_OP_RELEASE:
        frame.token = lq_words_number(at);
        key(at, &frame);
        break;
    case LQ_OP_WATCH:
        frame.mode = (uint8_t)lq_words_number(at);
        frame.owner = lq_words_number(at);
        key(at, &frame);
        break;
    case LQ_OP_CANCEL:
    case LQ_OP_UNWATCH:
        frame.owner = lq_words_number(at);
        key(at, &frame);
        break;
    case LQ_OP_PING:
        frame.owner = strncmp(*at, " probe3", 7) == 0  ? LQ_PROBE_3_NONCE
                      : strncmp(*at, " probe", 6) == 0 ? LQ_PROBE_NONCE
                                                       : 0;
        frame.owner = frame.owner == 0 ? lq_words_number(at) : frame.owner;
        *at += strcspn(*at, ";");
        break;
    case LQ_OP_INFO:
        key(at, &frame);
        break;
    case LQ_OP_SHARE:
    case LQ_OP_VALUE:
    case LQ_OP_CLAIM:
        share(at, &frame);
        break;
    case LQ_OP_POOL:
        frame.wait_ms = (uint32_t)lq_words_number(at);
        frame.lease_ms = (uint32_t)lq_words_number(at);
        frame.count = (uint8_t)lq_words_number(at);
        frame.owner = lq_words_number(at);
        frame.claim = lq_words_claim(at);
        pool(at, &frame);
        key(at, &frame);
        break;
    case LQ_OP_LINK:
        link_arguments(at, &frame);
        break;
    case LQ_OP_ABANDON:
        frame.owner = lq_words_number(at);
        frame.claim = lq_words_claim(at);
        key(at, &frame);
        break;
    case LQ_OP_EXTEND:
    case LQ_OP_EXTEND_ONLY:
        frame.lease_ms = (uint32_t)lq_words_number(at);
        frame.token = lq_words_number(at);
        key(at, &frame);
        break;
    case LQ_OP_WHO:
    case LQ_OP_DETAILS:
        frame.kind = frame.op == LQ_OP_DETAILS ? (uint8_t)lq_words_number(at) : 0;
        frame.index = (uint16_t)lq_words_number(at);
        key(at, &frame);
        break;
    case LQ_OP_CHECK:
        frame.token = lq_words_number(at);
        frame.owner = lq_words_number(at);
        key(at, &frame);
        break;
    case LQ_OP_RUN:
        run(at, &frame);
        break;
    case LQ_OP_SLOT:
    case LQ_OP_MISMATCH:
    case LQ_OP_TIMEOUT:
    case LQ_OP_BUSY:
    case LQ_OP_NOT_HELD:
    case LQ_OP_ERROR:
    case LQ_OP_FAILED:
    case LQ_OP_INSTANCE:
        LQ_CHECK(false && "not a request opcode");
    }
    return frame;
}

static void encode(struct lq_rig_bytes *bytes, const char *script, uint64_t token_base)
{
    for (const char *at = script; *at != '\0'; at += strspn(at, "; ")) {
        struct lq_frame frame = request_of(&at);
        uint8_t encoded[LQ_FRAME_MAX];
        frame.token += frame.token > 0 ? token_base : 0;
        lq_rig_append(bytes, encoded, lq_request_encode(&frame, encoded, sizeof encoded));
    }
}

void lq_rig_encode(struct lq_rig_bytes *bytes, const char *script)
{
    encode(bytes, script, 0);
}

void lq_rig_send_text(struct lq_rig_client *client, const char *format, ...)
{
    static char script[SCRIPT_MAX];
    va_list arguments;
    int len;
    va_start(arguments, format);
    len = vsnprintf(script, sizeof script, format, arguments);
    va_end(arguments);
    LQ_CHECK(len >= 0 && (size_t)len < sizeof script);
    encode(&client->requests, script, client->token_base);
}

/* ---- Responses. */

static void rebase_token(uint64_t token_base, struct lq_frame *answer)
{
    bool is_about_token = answer->op == LQ_OP_FAILED && !lq_op_is_acquire(answer->failed_op) &&
                          answer->failed_op != LQ_OP_WHO && answer->failed_op != LQ_OP_WATCH &&
                          answer->failed_op != LQ_OP_ABANDON && answer->failed_op != LQ_OP_CHECK &&
                          answer->failed_op != LQ_OP_DETAILS && answer->failed_op != LQ_OP_RUN;
    if (answer->token > token_base) {
        answer->token -= token_base;
    }
    if (is_about_token && answer->owner > token_base) {
        answer->owner -= token_base;
    }
}

bool lq_rig_next(struct lq_rig_client *client, struct lq_frame *ret_answer)
{
    size_t used = 0;
    enum lq_decoded decoded =
        lq_response_decode(client->answers.at + client->consumed,
                           client->delivered - client->consumed, ret_answer, &used);
    LQ_CHECK(decoded != LQ_DECODED_BAD);
    if (decoded == LQ_DECODED_FRAME) {
        rebase_token(client->token_base, ret_answer);
    }
    client->consumed += decoded == LQ_DECODED_FRAME ? used : 0;
    return decoded == LQ_DECODED_FRAME;
}

__attribute__((format(printf, 2, 3))) static void append_text(struct lq_rig_bytes *text,
                                                              const char *format, ...)
{
    char script[LQ_FRAME_MAX + 64];
    va_list arguments;
    int len;
    va_start(arguments, format);
    len = vsnprintf(script, sizeof script, format, arguments);
    va_end(arguments);
    LQ_CHECK(len >= 0 && (size_t)len < sizeof script);
    if (text->len > 0) {
        lq_rig_append(text, "; ", 2);
    }
    lq_rig_append(text, script, (size_t)len);
}

/* Returns the slots of a POOL response or the items of a DETAILS response, until the next call. */
static const char *slots_of(const struct lq_frame *answer)
{
    static char text[2 * LQ_ITEMS_BYTES_MAX];
    struct lq_reader reader = lq_reader_of(answer->slots, answer->slots_len);
    size_t len = 0;
    text[0] = '\0';
    while (reader.left > 0 && !reader.failed) {
        len += (size_t)sprintf(text + len, "%s%u", len > 0 ? "," : "", lq_read_u16(&reader));
        if (answer->op == LQ_OP_DETAILS) {
            uint8_t item_len = lq_read_u8(&reader);
            len += (size_t)sprintf(text + len, "=%.*s", item_len,
                                   (const char *)lq_read_bytes(&reader, item_len));
        }
    }
    return text;
}

static void write_holder(struct lq_rig_bytes *text, const struct lq_frame *answer)
{
    char details[LQ_FRAME_MAX] = "";
    if (answer->op == LQ_OP_DETAILS) {
        (void)snprintf(details, sizeof details, "%u '%.*s' %s%s", answer->reservations,
                       answer->reason_len, (const char *)answer->reason, slots_of(answer),
                       answer->items_len > 0 ? " " : "");
    }
    append_text(text, "%c %u %u %u %u %" PRId64 " %u '%.*s' %s%.*s", answer->op, answer->index,
                answer->holders, answer->limit, answer->waiters, (int64_t)answer->held_ms,
                answer->lease_ms, answer->name_len, (const char *)answer->name, details,
                answer->key_len, (const char *)answer->key);
}

static void write_run(struct lq_rig_bytes *text, const struct lq_frame *frame)
{
    struct lq_run_answer answer;
    LQ_CHECK(lq_run_answer_decode(frame->value, frame->value_len, &answer));
    append_text(text, "r %" PRIu64 " %s, %" PRIu64 " %" PRIu64 " %u %u '%.*s' %.*s", frame->owner,
                lq_words_of_verdict(answer.verdict), answer.run.launched_ms, answer.run.success_ms,
                answer.run.attempts, answer.run.status, frame->name_len, (const char *)frame->name,
                frame->key_len, (const char *)frame->key);
}

static void write_answer(struct lq_rig_bytes *text, const struct lq_frame *answer)
{
    int len = answer->key_len;
    const char *start = (const char *)answer->key;
    switch ((enum lq_op)answer->op) {
    case LQ_OP_ACQUIRE:
        append_text(text, "A %" PRIu64 " %" PRIu64 " %.*s", answer->token, answer->owner, len,
                    start);
        break;
    case LQ_OP_SLOT:
        append_text(text, "G %" PRIu64 " %" PRIu64 " %u %.*s", answer->token, answer->owner,
                    answer->slot, len, start);
        break;
    case LQ_OP_POOL:
        append_text(text, "J %" PRIu64 " %" PRIu64 " %s %.*s", answer->token, answer->owner,
                    slots_of(answer), len, start);
        break;
    case LQ_OP_MISMATCH:
        append_text(text, "M %" PRIu64 " '%.*s' %.*s", answer->owner, answer->text_len,
                    (const char *)answer->text, len, start);
        break;
    case LQ_OP_CHECK:
        append_text(text, "H %" PRIu64 " %u %u %u %.*s", answer->owner, answer->is_held,
                    answer->lease_ms, answer->slot, len, start);
        break;
    case LQ_OP_TIMEOUT:
    case LQ_OP_BUSY:
    case LQ_OP_ABANDON:
        append_text(text, "%c %" PRIu64 " %.*s", answer->op, answer->owner, len, start);
        break;
    case LQ_OP_RELEASE:
    case LQ_OP_RENEW:
    case LQ_OP_NOT_HELD:
    case LQ_OP_EXTEND_ONLY:
        append_text(text, "%c %" PRIu64 " %.*s", answer->op, answer->token, len, start);
        break;
    case LQ_OP_PING:
        if (answer->owner == LQ_PROBE_NONCE) {
            append_text(text, "P probe");
        } else if (answer->owner == LQ_PROBE_3_NONCE) {
            append_text(text, "P probe3");
        } else {
            append_text(text, "P %" PRIu64, answer->owner);
        }
        break;
    case LQ_OP_INSTANCE:
        append_text(text, "D %" PRIu64, answer->owner);
        break;
    case LQ_OP_INFO:
        append_text(text, "I %u %u %.*s", answer->level, answer->ready, len, start);
        break;
    case LQ_OP_FAILED:
        append_text(text, "F %c %u %" PRIu64 " %.*s", answer->failed_op, answer->code,
                    answer->owner, len, start);
        break;
    case LQ_OP_ERROR:
        append_text(text, "E %u", answer->code);
        break;
    case LQ_OP_WHO:
    case LQ_OP_DETAILS:
        write_holder(text, answer);
        break;
    case LQ_OP_RUN:
        write_run(text, answer);
        break;
    case LQ_OP_WATCH:
        append_text(text, "O %" PRIu64 " %u '%.*s' '%.*s' %.*s", answer->owner, answer->holders,
                    answer->name_len, (const char *)answer->name, answer->value_len,
                    (const char *)answer->value, len, start);
        break;
    case LQ_OP_CANCEL:
    case LQ_OP_SHARE:
    case LQ_OP_VALUE:
    case LQ_OP_CLAIM:
    case LQ_OP_LINK:
    case LQ_OP_EXTEND:
    case LQ_OP_UNWATCH:
        LQ_CHECK(false && "not a response opcode");
    }
}

const char *lq_rig_recv_text(struct lq_rig_client *client)
{
    struct lq_frame answer;
    client->text.len = 0;
    while (lq_rig_next(client, &answer)) {
        write_answer(&client->text, &answer);
    }
    if (client->consumed < client->delivered) {
        append_text(&client->text, "...");
    }
    lq_rig_append(&client->text, "", 1);
    return (const char *)client->text.at;
}

size_t lq_rig_recv_count(struct lq_rig_client *client, enum lq_op op)
{
    struct lq_frame answer;
    size_t count = 0;
    while (lq_rig_next(client, &answer)) {
        count += answer.op == op;
    }
    return count;
}
