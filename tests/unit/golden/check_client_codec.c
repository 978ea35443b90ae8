/* Checks the client protocol codec in protocol/ against the golden vectors (see README.md in this
 * directory).
 *
 *   usage: check_client_codec FILE...
 *
 * Prints each failure, then "N passed, N failed". */
#include "golden_helpers.h"
#include "lq_frame_properties.h"

#include <stdlib.h>
#include <string.h>

/* ---- Reading JSON. check_golden.py validates the files, so any error here is fatal. */

static uint64_t number_of(const json_t *frame, const char *field)
{
    const json_t *value = json_object_get(frame, field);
    return value == NULL ? 0 : strtoull(json_string_value(value), NULL, 16);
}

static uint8_t byte_of(const json_t *frame, const char *field)
{
    return (uint8_t)json_integer_value(json_object_get(frame, field));
}

static uint32_t count_of(const json_t *frame, const char *field)
{
    return (uint32_t)json_integer_value(json_object_get(frame, field));
}

static struct lq_claim claim_of(const json_t *frame)
{
    const json_t *hex = json_object_get(frame, "claim");
    struct lq_claim claim = {.attempt = count_of(frame, "attempt")};

    if (hex != NULL) {
        struct golden_bytes id = {.len = 0};
        golden_append_hex(&id, "claim", hex);
        if (id.len != sizeof claim.id) {
            golden_die("claim", "is not 16 bytes long");
        }
        memcpy(claim.id, id.at, sizeof claim.id);
    }
    return claim;
}

static void write_text(struct lq_writer *writer, const json_t *text)
{
    lq_write_bytes(writer, json_string_value(text), json_string_length(text));
}

/* Encodes the frame's list, previous key, slots, items or explanation of a mismatch. */
static void read_list(const json_t *frame, struct golden_bytes *ret_bytes)
{
    struct lq_writer writer = lq_writer_of(ret_bytes->at, sizeof ret_bytes->at);
    const json_t *item;
    size_t i;

    write_text(&writer, json_object_get(frame, "list"));
    write_text(&writer, json_object_get(frame, "previous"));
    if (json_object_get(frame, "key") != NULL) {
        write_text(&writer, json_object_get(frame, "text"));
    }
    json_array_foreach(json_object_get(frame, "slots"), i, item)
    {
        const json_t *name = json_array_get(json_object_get(frame, "items"), i);
        lq_write_u16(&writer, (uint16_t)json_integer_value(item));
        if (name != NULL) {
            lq_write_u8(&writer, (uint8_t)json_string_length(name));
            write_text(&writer, name);
        }
    }
    ret_bytes->len = sizeof ret_bytes->at - writer.left;
}

/* Returns the frame that `json` describes. Its value and list are valid until the next call. */
static struct lq_frame frame_of(const json_t *json)
{
    static struct golden_bytes value, list;
    const json_t *name = json_object_get(json, "name");
    const json_t *key = json_object_get(json, "key");
    const json_t *failed = json_object_get(json, "failed");
    struct lq_frame frame = {
        .op = (uint8_t)json_string_value(json_object_get(json, "op"))[0],
        .wait_s = byte_of(json, "wait"),
        .lease_s = byte_of(json, "lease"),
        .code = byte_of(json, failed == NULL ? "code" : "reason"),
        .level = byte_of(json, "level"),
        .ready = byte_of(json, "ready"),
        .failed_op = failed == NULL ? 0 : (uint8_t)json_string_value(failed)[0],
        .limit = (uint16_t)count_of(json, "limit"),
        .index = (uint16_t)count_of(json, "index"),
        .holders = (uint16_t)count_of(json, "holders"),
        .waiters = count_of(json, "waiters"),
        .wait_ms = count_of(json, "wait_ms"),
        .lease_ms = count_of(json, "lease_ms") | count_of(json, "left"),
        .held_ms = number_of(json, "held"),
        .name = (const uint8_t *)json_string_value(name),
        .name_len = (uint8_t)json_string_length(name),
        .token = number_of(json, "token"),
        .mode = byte_of(json, "mode"),
        .revision = number_of(json, "revision"),
        .claim = claim_of(json),
        .pool = number_of(json, "pool"),
        .slot = (uint16_t)count_of(json, "slot"),
        .is_held = byte_of(json, "is_held"),
        .reason = (const uint8_t *)json_string_value(json_object_get(json, "reservation")),
        .reason_len = (uint8_t)json_string_length(json_object_get(json, "reservation")),
        .count = byte_of(json, "count"),
        .has_list = byte_of(json, "has_list"),
        .kind = byte_of(json, "kind"),
        .reservations = (uint16_t)count_of(json, "reservations"),
        /* A frame has at most one of these four JSON fields, so OR yields the value that is
         * present. */
        .owner = number_of(json, "owner") | number_of(json, "nonce") | number_of(json, "number") |
                 number_of(json, "id"),
    };
    if (frame.op == LQ_OP_INSTANCE) {
        frame.owner = number_of(json, "instance");
    } else {
        frame.instance = number_of(json, "instance");
    }
    if (json_object_get(json, "value") != NULL) {
        value.len = 0;
        golden_append_hex(&value, "value", json_object_get(json, "value"));
        frame.value = value.at;
        frame.value_len = (uint16_t)value.len;
    }
    read_list(json, &list);
    frame.list = list.at;
    frame.list_len = (uint16_t)list.len;
    if (key == NULL) {
        key = json_object_get(json, "text");
    }
    frame.key = (const uint8_t *)json_string_value(key);
    frame.key_len = (uint16_t)json_string_length(key);
    return frame;
}

/* ---- Checking a single test vector. */

static const char *check_frame(const struct lq_direction *direction,
                               const struct golden_bytes *bytes, const json_t *json)
{
    const struct lq_frame expected = frame_of(json);
    struct lq_frame frame;
    uint8_t encoded[LQ_FRAME_MAX];
    size_t used = 0;

    if (direction->decode(bytes->at, bytes->len, &frame, &used) != LQ_DECODED_FRAME ||
        used != bytes->len) {
        return "not decoded as one whole frame";
    }
    if (!lq_props_equal(&frame, &expected)) {
        return "decoded to different fields";
    }
    if (direction->encode(&expected, encoded, sizeof encoded) != bytes->len ||
        memcmp(encoded, bytes->at, bytes->len) != 0) {
        return "encoded to different bytes";
    }
    return NULL;
}

static const char *check_error(const struct lq_direction *direction,
                               const struct golden_bytes *bytes, uint8_t code)
{
    struct lq_frame frame;
    size_t used;

    if (direction->decode(bytes->at, bytes->len, &frame, &used) != LQ_DECODED_BAD) {
        return "accepted as valid";
    }
    return frame.code == code ? NULL : "wrong error code";
}

static const char *check_more(const struct lq_direction *direction,
                              const struct golden_bytes *bytes)
{
    struct lq_frame frame;
    size_t used;

    return direction->decode(bytes->at, bytes->len, &frame, &used) == LQ_DECODED_MORE
               ? NULL
               : "incomplete input was accepted or rejected";
}

static const char *check_vector(const struct lq_direction *direction,
                                const struct golden_bytes *bytes, const json_t *vector)
{
    const json_t *frame = json_object_get(vector, "frame");
    const json_t *error = json_object_get(vector, "error");
    const char *fault = lq_props_check_stream(direction, bytes->at, bytes->len);

    if (fault != NULL) {
        return fault;
    }
    if (frame != NULL) {
        return check_frame(direction, bytes, frame);
    }
    if (error != NULL) {
        return check_error(direction, bytes, (uint8_t)json_integer_value(error));
    }
    return json_is_true(json_object_get(vector, "more")) ? check_more(direction, bytes)
                                                         : "vector has no expected result";
}

/* ---- Streams, which are concatenations of named vectors. */

static const json_t *vector_named(const json_t *vectors, const char *name)
{
    size_t i;
    const json_t *vector;

    json_array_foreach(vectors, i, vector)
    {
        if (strcmp(json_string_value(json_object_get(vector, "name")), name) == 0) {
            return vector;
        }
    }
    golden_die(name, "stream refers to an unknown vector");
}

/* Decodes a stream frame by frame, stopping at an invalid or incomplete frame. Returns NULL if the
 * result is as expected, or a description of the failure. */
static const char *check_stream(const struct lq_direction *direction, const json_t *vectors,
                                const json_t *stream)
{
    struct golden_bytes bytes = {.len = 0};
    size_t at = 0, i;
    const json_t *name;

    json_array_foreach(json_object_get(stream, "of"), i, name)
    {
        const json_t *vector = vector_named(vectors, json_string_value(name));
        golden_append_hex(&bytes, json_string_value(name), json_object_get(vector, "hex"));
    }
    json_array_foreach(json_object_get(stream, "of"), i, name)
    {
        const json_t *vector = vector_named(vectors, json_string_value(name));
        const json_t *json = json_object_get(vector, "frame"),
                     *error = json_object_get(vector, "error");
        struct lq_frame frame, expected;
        size_t used = 0;
        enum lq_decoded decoded = direction->decode(bytes.at + at, bytes.len - at, &frame, &used);

        if (json == NULL) {
            enum lq_decoded end = error == NULL ? LQ_DECODED_MORE : LQ_DECODED_BAD;
            return decoded == end ? lq_props_check_stream(direction, bytes.at, bytes.len)
                                  : "wrong result at the end of the stream";
        }
        expected = frame_of(json);
        if (decoded != LQ_DECODED_FRAME || !lq_props_equal(&frame, &expected)) {
            return json_string_value(name);
        }
        at += used;
    }
    return at == bytes.len ? lq_props_check_stream(direction, bytes.at, bytes.len)
                           : "trailing bytes were not decoded";
}

static void run_file(const char *path)
{
    json_t *root = golden_load(path);
    const struct lq_direction *direction = &lq_requests;
    const json_t *vectors = json_object_get(root, "vectors"), *item;
    size_t i;

    if (strcmp(json_string_value(json_object_get(root, "direction")), "answer") == 0) {
        direction = &lq_responses;
    }
    json_array_foreach(vectors, i, item)
    {
        const char *name = json_string_value(json_object_get(item, "name"));
        struct golden_bytes bytes = {.len = 0};
        golden_append_hex(&bytes, name, json_object_get(item, "hex"));
        golden_count(direction->name, name, check_vector(direction, &bytes, item));
    }
    json_array_foreach(json_object_get(root, "streams"), i, item)
    {
        const char *name = json_string_value(json_object_get(item, "name"));
        golden_count("stream", name, check_stream(direction, vectors, item));
    }
    json_decref(root);
}

int main(int argc, char **argv)
{
    return golden_main(argc, argv, run_file);
}
