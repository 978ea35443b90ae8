/* Reads the query and the headers of a request. */
#include "lq_http_call.h"
#include "lq_http_target.h"
#include "lq_key.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HEX_DIGITS "0123456789abcdefABCDEF"

/* Hexadecimal digits of the instance ID in an event ID. */
#define INSTANCE_DIGITS 16

/* Decodes a parameter as in an HTML form: with percent escapes, and + for a space. */
static bool decode_key(struct lq_http_call *call, struct lq_http_span text,
                       struct lq_http_error *ret_error)
{
    uint16_t len = 0;
    for (; text.len > 0; len++) {
        if (len == sizeof call->key) {
            return lq_http_reject_key(ret_error);
        }
        if (!lq_http_span_decode(&text, ' ', &call->key[len])) {
            return lq_http_fail(ret_error, LQ_HTTP_INVALID, "key",
                                "key has an invalid percent escape; write %%25 for %%");
        }
    }
    call->frame.key_len = len;
    return lq_key_is_valid(call->key, len) || lq_http_reject_key(ret_error);
}

bool lq_http_call_read_query(struct lq_http_call *call, const char *query,
                             struct lq_http_error *ret_error)
{
    bool takes_key = call->operation == LQ_HTTP_HOLDERS || call->operation == LQ_HTTP_WATCH;
    struct lq_http_span given, value;
    call->name_len = 0;
    call->frame = (struct lq_frame){.op = LQ_OP_WATCH,
                                    .mode = call->operation == LQ_HTTP_WATCH ? LQ_WATCH_CHANGES
                                                                             : LQ_WATCH_ONCE,
                                    .key = call->key};
    while (lq_http_query_next(&query, &given, &value)) {
        char name[LQ_HTTP_FIELD_SIZE];
        (void)snprintf(name, sizeof name, "%.*s", (int)given.len, given.text);
        if (!takes_key || strcmp(name, "key") != 0) {
            return lq_http_fail(ret_error, LQ_HTTP_INVALID, name, "unknown parameter '%s'; %s",
                                name,
                                takes_key ? "the only one is key" : "send fields in the JSON body");
        }
        if (call->frame.key_len > 0) {
            return lq_http_fail(ret_error, LQ_HTTP_INVALID, "key", "key occurs more than once");
        }
        if (!decode_key(call, value, ret_error)) {
            return false;
        }
    }
    return !takes_key || call->frame.key_len > 0 ||
           lq_http_fail(ret_error, LQ_HTTP_INVALID, "key", "the URL must end with ?key=KEY");
}

bool lq_http_read_event_id(const char *header, struct lq_http_event_id *ret_id,
                           struct lq_http_error *ret_error)
{
    uint64_t revision = 0;
    if (header == NULL || header[0] == '\0') {
        *ret_id = (struct lq_http_event_id){0};
        return true;
    }
    if (strspn(header, HEX_DIGITS) != INSTANCE_DIGITS || header[INSTANCE_DIGITS] != '-' ||
        !lq_http_decimal(header + INSTANCE_DIGITS + 1, strlen(header + INSTANCE_DIGITS + 1),
                         &revision)) {
        return lq_http_fail(ret_error, LQ_HTTP_INVALID, "Last-Event-ID",
                            "Last-Event-ID must be the id of an event: INSTANCE-REVISION");
    }
    *ret_id = (struct lq_http_event_id){strtoull(header, NULL, 16), revision};
    return true;
}
