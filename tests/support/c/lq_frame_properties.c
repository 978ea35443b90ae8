#include "lq_frame_properties.h"

#include <stdlib.h>
#include <string.h>

const struct lq_direction lq_requests = {"request", "ARKCPISLWXVOUQZHJYrn", lq_request_decode,
                                         lq_request_encode};
const struct lq_direction lq_responses = {"answer", "ARTBNKPEIFWXDOZGHJMYr", lq_response_decode,
                                          lq_response_encode};

/* ---- Generating random frames. */

/* Returns a random number, biased toward boundary values and values with line feed bytes. */
static uint64_t draw_u64(struct lq_rand *rand)
{
    static const uint64_t favored[] = {0, 1, 10, UINT64_C(0x0A0A0A0A0A0A0A0A), UINT64_MAX};
    uint64_t pick = lq_rand_below(rand, 2 * (sizeof favored / sizeof *favored));
    return pick < sizeof favored / sizeof *favored ? favored[pick] : lq_rand_next(rand);
}

static uint8_t draw_u8(struct lq_rand *rand, uint8_t lowest)
{
    static const uint8_t favored[] = {0, 1, 10, 255};
    uint64_t pick = lq_rand_below(rand, 2 * sizeof favored);
    uint8_t value = pick < sizeof favored ? favored[pick] : (uint8_t)lq_rand_below(rand, 256);
    return value < lowest ? lowest : value;
}

static size_t draw_len(struct lq_rand *rand, size_t lowest)
{
    static const size_t highest[] = {1, 8, 32, LQ_KEY_MAX};
    uint64_t pick = lq_rand_below(rand, 5);
    return pick == 4 ? LQ_KEY_MAX : lowest + lq_rand_below(rand, highest[pick] - lowest + 1);
}

/* Writes one random UTF-8 character of at most `room` bytes and returns its length. */
static size_t draw_char(struct lq_rand *rand, uint8_t *ret_bytes, size_t room)
{
    static const char *const favored[] = {"a",        "\r",           "\x7F",
                                          "\xC3\xA9", "\xE2\x82\xAC", "\xF0\x9F\x94\x92"};
    const char *text = favored[lq_rand_below(rand, sizeof favored / sizeof *favored)];
    size_t len = strlen(text) <= room ? strlen(text) : 1;

    memcpy(ret_bytes, len == strlen(text) ? text : "z", len);
    return len;
}

static uint16_t draw_key(struct lq_rand *rand, size_t lowest, uint8_t ret_key[LQ_KEY_MAX])
{
    size_t len = draw_len(rand, lowest);
    for (size_t at = 0; at < len;) {
        at += draw_char(rand, ret_key + at, len - at);
    }
    return (uint16_t)len;
}

/* The lock holder's name in a generated response to a WHO (W) query. */
static const char client_name[] = "10.0.0.1 h\xC3\xB4te/4711 deploy";

/* Sets a value of any length. Values are parts of one buffer, which is rich in line feeds. */
static void draw_value(struct lq_rand *rand, struct lq_frame *frame)
{
    static uint8_t values[2 * LQ_VALUE_MAX];
    for (size_t i = 0; i < sizeof values; i++) {
        values[i] = i % 3 == 0 ? '\n' : (uint8_t)i;
    }
    frame->value_len = (uint16_t)draw_len(rand, 0);
    frame->value = values + lq_rand_below(rand, LQ_VALUE_MAX);
}

/* Sets a list, slots, a text or items of at most `max` bytes, which are rich in line feeds. */
static void draw_list(struct lq_rand *rand, struct lq_frame *frame, size_t max)
{
    static const uint8_t bytes[LQ_ITEMS_BYTES_MAX] = "a\n\nb\n";
    frame->list_len = (uint16_t)(lq_rand_below(rand, 16) == 0 ? max : draw_len(rand, 0) % max);
    frame->list = bytes;
}

static void draw_claim(struct lq_rand *rand, struct lq_frame *frame)
{
    for (size_t i = 0; i < LQ_CLAIM_ID_LEN; i++) {
        frame->claim.id[i] = draw_u8(rand, 0);
    }
    frame->claim.attempt = (uint32_t)draw_u64(rand);
    frame->pool = frame->op == 'Z' || frame->op == 'n' ? 0 : draw_u64(rand);
    if (frame->op == 'J') {
        frame->count = draw_u8(rand, 0);
        frame->has_list = draw_u8(rand, 0);
    }
    if (frame->op == 'J' || frame->op == 'n') {
        draw_list(rand, frame, LQ_LIST_BYTES_MAX);
    }
}

/* Sets the fields of a response that has a slot: SLOT or CHECK. */
static void draw_slot(struct lq_rand *rand, struct lq_frame *frame)
{
    frame->slot = (uint16_t)draw_u64(rand);
    if (frame->op == 'H') {
        frame->is_held = (uint8_t)lq_rand_below(rand, 2);
        frame->lease_ms = (uint32_t)draw_u64(rand);
    }
}

/* Sets the fields of a response that describes a holder: WHO, DETAILS, WATCH or RUN. */
static void draw_holder(struct lq_rand *rand, struct lq_frame *frame)
{
    frame->holders = frame->op == 'r' ? 0 : (uint16_t)draw_u64(rand);
    frame->name_len = (uint8_t)(lq_rand_below(rand, 3) == 0 ? 0 : strlen(client_name));
    frame->name = frame->name_len == 0 ? NULL : (const uint8_t *)client_name;
    if (frame->op == 'O' || frame->op == 'r') {
        frame->instance = draw_u64(rand);
        frame->revision = frame->op == 'r' ? 0 : draw_u64(rand);
        draw_value(rand, frame);
        return;
    }
    if (frame->op == 'Y') {
        frame->reservations = (uint16_t)draw_u64(rand);
        frame->reason_len = (uint8_t)lq_rand_below(rand, 7);
        frame->reason = (const uint8_t *)"broken";
        draw_list(rand, frame, LQ_ITEMS_BYTES_MAX);
    }
    frame->limit = (uint16_t)draw_u64(rand);
    frame->waiters = (uint32_t)draw_u64(rand);
    frame->held_ms = draw_u64(rand);
    frame->lease_ms = (uint32_t)draw_u64(rand);
}

struct lq_frame lq_props_random_frame(const struct lq_direction *direction, struct lq_rand *rand,
                                      uint8_t *ret_key)
{
    uint8_t op = (uint8_t)direction->ops[lq_rand_below(rand, strlen(direction->ops))];
    bool is_request = direction == &lq_requests;
    bool is_claim = op == 'Q' || op == 'n' || (op == 'J' && is_request);
    struct lq_frame frame = {.op = op, .key = ret_key};

    if (is_request && op == 'A') {
        frame.wait_s = draw_u8(rand, 0);
    }
    if (is_request && (op == 'A' || op == 'K')) {
        frame.lease_s = draw_u8(rand, 1);
    }
    if (op == 'E' || op == 'F') {
        frame.code = draw_u8(rand, 0);
    }
    if (op == 'F') {
        frame.failed_op = draw_u8(rand, 0);
    }
    if (op == 'I' && !is_request) {
        frame.level = draw_u8(rand, 0);
        frame.ready = draw_u8(rand, 0);
    }
    if (op == 'S' || op == 'V' || is_claim) {
        frame.limit = (uint16_t)draw_u64(rand);
        frame.wait_ms = op == 'n' ? 0 : (uint32_t)draw_u64(rand);
    }
    if (op == 'S' || op == 'V' || is_claim || op == 'L' || (op == 'X' && is_request)) {
        frame.lease_ms = (uint32_t)draw_u64(rand);
    }
    if (op == 'W' || op == 'Y') {
        frame.index = (uint16_t)draw_u64(rand);
    }
    if (strchr("WYOr", op) != NULL && !is_request) {
        draw_holder(rand, &frame);
    }
    if ((op == 'O' || op == 'Y') && is_request) {
        *(op == 'O' ? &frame.mode : &frame.kind) = draw_u8(rand, 0);
    }
    if (op == 'M' || (op == 'J' && !is_request)) {
        draw_list(rand, &frame, op == 'M' ? LQ_MISMATCH_TEXT_MAX : 2 * LQ_POOL_COUNT_MAX);
    }
    if (op == 'V' || is_claim || (op == 'r' && is_request)) {
        draw_value(rand, &frame);
    }
    if (is_claim || (op == 'Z' && is_request)) {
        draw_claim(rand, &frame);
    }
    if (op == 'G' || (op == 'H' && !is_request)) {
        draw_slot(rand, &frame);
    }
    if (strchr("ACPTBFSDVOUQZGHJMrn", op) != NULL) {
        frame.owner = draw_u64(rand);
    }
    if (strchr(is_request ? "RKLXHr" : "ARKNXGJ", op) != NULL) {
        frame.token = draw_u64(rand);
    }
    if (op != 'P' && op != 'D') {
        frame.key_len = draw_key(rand, op == 'E' || op == 'I' ? 0 : 1, ret_key);
    }
    return frame;
}

bool lq_props_equal(const struct lq_frame *a, const struct lq_frame *b)
{
    return a->op == b->op && a->wait_s == b->wait_s && a->lease_s == b->lease_s &&
           a->code == b->code && a->level == b->level && a->ready == b->ready &&
           a->failed_op == b->failed_op && a->owner == b->owner && a->token == b->token &&
           a->limit == b->limit && a->index == b->index && a->holders == b->holders &&
           a->waiters == b->waiters && a->wait_ms == b->wait_ms && a->lease_ms == b->lease_ms &&
           a->held_ms == b->held_ms && a->name_len == b->name_len && a->mode == b->mode &&
           a->instance == b->instance && a->revision == b->revision && a->pool == b->pool &&
           a->slot == b->slot && a->is_held == b->is_held && a->count == b->count &&
           a->has_list == b->has_list && a->kind == b->kind && a->reservations == b->reservations &&
           a->list_len == b->list_len &&
           (a->list_len == 0 || memcmp(a->list, b->list, a->list_len) == 0) &&
           a->reason_len == b->reason_len &&
           (a->reason_len == 0 || memcmp(a->reason, b->reason, a->reason_len) == 0) &&
           lq_claim_matches(&a->claim, &b->claim) && a->claim.attempt == b->claim.attempt &&
           a->value_len == b->value_len &&
           (a->value_len == 0 || memcmp(a->value, b->value, a->value_len) == 0) &&
           (a->name_len == 0 || memcmp(a->name, b->name, a->name_len) == 0) &&
           a->key_len == b->key_len &&
           (a->key_len == 0 ||
            (a->key != NULL && b->key != NULL && memcmp(a->key, b->key, a->key_len) == 0));
}

/* ---- Properties of any stream. */

/* The size of the smallest frame: a request (I) that sets an empty client name. */
#define SMALLEST 2

/* The result of one decoder call. */
struct result {
    enum lq_decoded decoded;
    struct lq_frame frame;
    size_t used;
    bool touched_frame, touched_used;
};

/* Decodes a copy of the bytes placed at the very end of a buffer, so that a sanitizer detects
 * overreads. In the result, the frame points into the original bytes. */
static struct result decode_copy(const struct lq_direction *direction, const uint8_t *bytes,
                                 size_t len)
{
    static uint8_t block[LQ_FRAME_MAX + 2]; /* avoids an allocation in most calls */
    const struct lq_frame untouched = {.op = 0xA5, .owner = 0xA5A5, .key = bytes};
    struct result result = {.frame = untouched, .used = SIZE_MAX};
    uint8_t *copy = len <= sizeof block ? block + sizeof block - len : malloc(len);

    if (copy == NULL) {
        abort();
    }
    memcpy(copy, bytes, len);
    result.decoded = direction->decode(copy, len, &result.frame, &result.used);
    result.touched_used = result.used != SIZE_MAX;
    result.touched_frame = result.frame.key != bytes || !lq_props_equal(&result.frame, &untouched);
    if (result.decoded == LQ_DECODED_FRAME) {
        const uint8_t **parts[] = {&result.frame.name, &result.frame.list, &result.frame.value,
                                   &result.frame.key};
        for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
            size_t at = *parts[i] == NULL ? SIZE_MAX : (size_t)(*parts[i] - copy);
            *parts[i] = at <= len ? bytes + at : NULL;
        }
    }
    if (len > sizeof block) {
        free(copy);
    }
    return result;
}

/* Checks that every prefix shorter than `len` bytes is reported as incomplete. */
static const char *prefixes_fault(const struct lq_direction *direction, const uint8_t *bytes,
                                  size_t len)
{
    for (size_t n = 0; n < len; n++) {
        struct result result = decode_copy(direction, bytes, n);
        if (result.decoded != LQ_DECODED_MORE) {
            return "an incomplete prefix was accepted or rejected";
        }
        if (result.touched_frame || result.touched_used) {
            return "LQ_DECODED_MORE modified the outputs";
        }
    }
    return NULL;
}

static const char *frame_fault(const struct lq_direction *direction, const uint8_t *bytes,
                               size_t len, const struct result *got)
{
    uint8_t encoded[LQ_FRAME_MAX + 1];
    struct result exact;

    if (got->used < SMALLEST || got->used > len || got->used > LQ_FRAME_MAX) {
        return "a frame of impossible size";
    }
    if (got->frame.key == NULL || got->frame.key + got->frame.key_len + 1 != bytes + got->used) {
        return "the key does not end at the line feed";
    }
    exact = decode_copy(direction, bytes, got->used);
    if (exact.decoded != LQ_DECODED_FRAME || !lq_props_equal(&exact.frame, &got->frame)) {
        return "trailing bytes changed the decoded frame";
    }
    if (direction->encode(&got->frame, encoded, sizeof encoded) != got->used ||
        memcmp(encoded, bytes, got->used) != 0) {
        return "encoding a decoded frame gave different bytes";
    }
    if (direction->encode(&got->frame, encoded, got->used - 1) != 0) {
        return "encoding succeeded although the buffer was too small";
    }
    return prefixes_fault(direction, bytes, got->used);
}

static const char *bad_fault(const struct lq_direction *direction, const uint8_t *bytes, size_t len,
                             const struct result *got)
{
    const struct lq_frame expected = {.op = bytes[0], .code = got->frame.code};
    size_t first = 1;

    if (got->touched_used) {
        return "LQ_DECODED_BAD set the used size";
    }
    if (!lq_props_equal(&got->frame, &expected) || got->frame.code < LQ_WIRE_UNKNOWN_OP ||
        (got->frame.code > LQ_WIRE_LEASE_ZERO && got->frame.code != LQ_WIRE_VALUE_TOO_LONG)) {
        return "LQ_DECODED_BAD must set a valid code and op, and no other field";
    }
    while (first < len && decode_copy(direction, bytes, first).decoded == LQ_DECODED_MORE) {
        first++;
    }
    if (first > LQ_FRAME_MAX) {
        return "an error was detected only after more than LQ_FRAME_MAX bytes";
    }
    for (size_t n = first; n < len && n <= LQ_FRAME_MAX + 1; n++) {
        struct result result = decode_copy(direction, bytes, n);
        if (result.decoded != LQ_DECODED_BAD || result.frame.code != got->frame.code) {
            return "trailing bytes changed the error";
        }
    }
    return prefixes_fault(direction, bytes, first);
}

const char *lq_props_check_stream(const struct lq_direction *direction, const uint8_t *bytes,
                                  size_t len)
{
    const char *fault = NULL;

    for (size_t at = 0; at < len && fault == NULL;) {
        struct result got = decode_copy(direction, bytes + at, len - at);
        switch (got.decoded) {
        case LQ_DECODED_FRAME:
            fault = frame_fault(direction, bytes + at, len - at, &got);
            at += got.used;
            break;
        case LQ_DECODED_BAD:
            return bad_fault(direction, bytes + at, len - at, &got);
        case LQ_DECODED_MORE:
            return len - at >= LQ_FRAME_MAX ? "LQ_FRAME_MAX bytes were reported as incomplete"
                                            : prefixes_fault(direction, bytes + at, len - at);
        }
    }
    return fault;
}
