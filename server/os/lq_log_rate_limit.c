#include "lq_log_rate_limit.h"

#include "lq_check.h"
#include "lq_frame.h"
#include "lq_heap.h"
#include "lq_holder_name.h"
#include "lq_limits.h"
#include "lq_list.h"
#include "lq_log.h"

static const char *const messages[LQ_NOTICE_KINDS] = {
    [LQ_NOTICE_EXPIRED] = "a lock expired",
    [LQ_NOTICE_LOST] = "a lock was lost",
    [LQ_NOTICE_FORCED] = "a lock was released by force",
    [LQ_NOTICE_RELEASED_BY_OTHER] = "a lock was released by another identity",
    [LQ_NOTICE_SHORTENED_BY_OTHER] = "a lease was shortened by another identity",
    [LQ_NOTICE_RESERVED] = "a reservation was made",
    [LQ_NOTICE_UNRESERVED] = "a reservation was lifted",
    [LQ_NOTICE_RUN_FAILED] = "a scheduled run failed",
    [LQ_NOTICE_RUN_LOST] = "a scheduled run was lost",
    [LQ_NOTICE_BAD_FRAME] = "a client sent a bad frame",
    [LQ_NOTICE_REFUSED] = "refused a connection",
    [LQ_NOTICE_DENIED] = "a client lacks a right",
    [LQ_NOTICE_LOCK_QUOTA] = "refused an acquire over the lock quota; see --lock-quota",
    [LQ_NOTICE_CONNECTION_QUOTA] = "closed a connection over the quota; see --connection-quota",
    [LQ_NOTICE_WATCH_QUOTA] =
        "refused a watch over the share that the lock quota allows; see --lock-quota",
};

/* Returns the log level for an event. An expired lease gets INFO rather than WARN, because some
 * applications let their locks expire on purpose. */
static enum lq_log_level level_of(enum lq_notice_kind kind)
{
    return kind == LQ_NOTICE_EXPIRED ? LQ_LOG_INFO : LQ_LOG_WARN;
}

/* Each change of a reservation takes a request of an administrator, so none is left out. */
static uint64_t lines_per_s(enum lq_notice_kind kind)
{
    if (kind == LQ_NOTICE_RESERVED || kind == LQ_NOTICE_UNRESERVED) {
        return UINT64_MAX;
    }
    return kind == LQ_NOTICE_FORCED ? LQ_LOG_FORCED_PER_S : LQ_LOG_LINES_PER_S;
}

static void end_window(uv_timer_t *timer)
{
    struct lq_log_rate_limit *client_log = LQ_CONTAINER(timer, struct lq_log_rate_limit, timer);
    for (enum lq_notice_kind kind = 0; kind < LQ_NOTICE_KINDS; kind++) {
        if (client_log->counts[kind] > lines_per_s(kind)) {
            lq_log(level_of(kind), "lines were left out", LQ_TEXT("about", messages[kind]),
                   LQ_NUMBER("lines", client_log->counts[kind] - lines_per_s(kind)));
        }
        client_log->counts[kind] = 0;
    }
}

static bool may_log(struct lq_log_rate_limit *client_log, enum lq_notice_kind kind)
{
    if (!uv_is_active((uv_handle_t *)&client_log->timer)) {
        LQ_CHECK(uv_timer_start(&client_log->timer, end_window, 1000, 0) == 0);
    }
    return ++client_log->counts[kind] <= lines_per_s(kind);
}

const char *lq_log_rate_limit_admit(struct lq_log_rate_limit *client_log, enum lq_notice_kind kind)
{
    return may_log(client_log, kind) ? messages[kind] : NULL;
}

void lq_log_rate_limit_init(struct lq_log_rate_limit *client_log, uv_loop_t *loop)
{
    *client_log = (struct lq_log_rate_limit){0};
    LQ_CHECK(uv_timer_init(loop, &client_log->timer) == 0);
}

void lq_log_rate_limit_close(struct lq_log_rate_limit *client_log)
{
    end_window(&client_log->timer);
    uv_close((uv_handle_t *)&client_log->timer, NULL);
}

static struct lq_log_field name_field(const char *key, const uint8_t *name, size_t len)
{
    return lq_log_bytes(key, name, lq_name_len_without_address(name, len));
}

/* Returns the address of a client with a certificate. For other clients, returns a field that ends
 * the list. */
static struct lq_log_field address_field(const uint8_t *name, size_t len)
{
    size_t address_len;
    const uint8_t *address = lq_name_address(name, len, &address_len);
    return address_len == 0 ? (struct lq_log_field){.key = NULL}
                            : lq_log_bytes("remote_address", address, address_len);
}

static void log_loss(const struct lq_event *event, enum lq_notice_kind kind)
{
    const struct lq_event_fields *fields = &event->fields;
    struct lq_log_field end = {.key = NULL}, address = address_field(event->name, fields->name_len);
    struct lq_log_field causes[3] = {address, end, end};
    if (kind == LQ_NOTICE_FORCED) {
        causes[0] = lq_log_bytes("by", event->by, fields->by_len);
        causes[1] = lq_log_bytes("reason", event->reason, fields->reason_len);
        causes[2] = address;
    } else if (kind != LQ_NOTICE_EXPIRED) {
        causes[0] = lq_log_bytes("by", event->by, fields->by_len);
        causes[1] = address;
    }
    lq_log(level_of(kind), messages[kind], lq_log_bytes("key", event->key, fields->key_len),
           LQ_NUMBER("token", fields->token), name_field("name", event->name, fields->name_len),
           fields->since_ms == LQ_NEVER ? LQ_TEXT("held_ms", "unknown")
                                        : LQ_NUMBER("held_ms", fields->time_ms - fields->since_ms),
           LQ_NUMBER("lease_ms", fields->lease_ms), causes[0], causes[1], causes[2]);
}

static void log_reservation(const struct lq_event *event, enum lq_notice_kind kind)
{
    const struct lq_event_fields *fields = &event->fields;
    struct lq_log_field what[2] = {{.key = NULL}, {.key = NULL}};
    struct lq_pool_item item;
    uint16_t slot;
    if (lq_event_next_slot(event, &(size_t){0}, &slot, &item)) {
        what[0] = LQ_NUMBER("slot", slot);
        what[1] = lq_log_bytes(item.len == 0 ? NULL : "item", (const uint8_t *)item.text, item.len);
    }
    lq_log(level_of(kind), messages[kind], lq_log_bytes("key", event->key, fields->key_len),
           lq_log_bytes("by", event->by, fields->by_len),
           lq_log_bytes("reason", event->reason, fields->reason_len), what[0], what[1]);
}

static enum lq_notice_kind notice_of(uint8_t event_kind)
{
    switch (event_kind) {
    case LQ_EVENT_LATE_RENEWAL:
    case LQ_EVENT_LATE_RELEASE:
        return LQ_NOTICE_LOST;
    case LQ_EVENT_FORCED:
        return LQ_NOTICE_FORCED;
    case LQ_EVENT_RELEASED_BY_OTHER:
        return LQ_NOTICE_RELEASED_BY_OTHER;
    case LQ_EVENT_RENEWED:
        return LQ_NOTICE_SHORTENED_BY_OTHER;
    case LQ_EVENT_RESERVED:
        return LQ_NOTICE_RESERVED;
    case LQ_EVENT_UNRESERVED:
        return LQ_NOTICE_UNRESERVED;
    default:
        return LQ_NOTICE_EXPIRED;
    }
}

void lq_log_rate_limit_loss(void *context, const struct lq_event *event)
{
    enum lq_notice_kind kind = notice_of(event->fields.kind);
    if (!may_log(context, kind)) {
        return;
    }
    if (lq_event_is_reservation(event->fields.kind)) {
        log_reservation(event, kind);
    } else if (kind == LQ_NOTICE_LOST) { /* only the late request is known, not the grant */
        lq_log(level_of(kind), messages[kind],
               lq_log_bytes("key", event->key, event->fields.key_len),
               LQ_NUMBER("token", event->fields.token),
               lq_log_bytes("by", event->by, event->fields.by_len));
    } else {
        log_loss(event, kind);
    }
}

void lq_log_rate_limit_failed_run(void *context, const struct lq_run_record *record)
{
    bool is_lost = record->run.status == LQ_RUN_NO_STATUS;
    enum lq_notice_kind kind = is_lost ? LQ_NOTICE_RUN_LOST : LQ_NOTICE_RUN_FAILED;
    struct lq_log_field end = {.key = NULL},
                        address = address_field(record->name, record->name_len);
    if (may_log(context, kind)) {
        lq_log(level_of(kind), messages[kind], lq_log_bytes("key", record->key, record->key_len),
               LQ_NUMBER("launched_ms", record->run.launched_ms),
               LQ_NUMBER("attempt", record->run.attempts),
               name_field("name", record->name, record->name_len),
               is_lost ? address : LQ_NUMBER("exit", record->run.status), is_lost ? end : address);
    }
}

void lq_log_rate_limit_bad_frame(void *context, const struct lq_caller *caller, uint8_t error)
{
    if (may_log(context, LQ_NOTICE_BAD_FRAME)) {
        lq_log(level_of(LQ_NOTICE_BAD_FRAME), messages[LQ_NOTICE_BAD_FRAME],
               caller == NULL ? LQ_TEXT("client", "gone")
                              : name_field("client", caller->name, caller->len),
               LQ_NUMBER("error", error), LQ_TEXT("reason", lq_wire_error_text(error)));
    }
}

static void log_refusal(void *notices, enum lq_notice_kind kind, const uint8_t *identity,
                        size_t len)
{
    const char *message = lq_log_rate_limit_admit(notices, kind);
    if (message != NULL) {
        lq_log(LQ_LOG_WARN, message, lq_log_bytes("identity", identity, len));
    }
}

void lq_log_rate_limit_quota(void *context, enum lq_quota_kind kind, const uint8_t *identity,
                             size_t len)
{
    log_refusal(context, kind == LQ_QUOTA_LOCKS ? LQ_NOTICE_LOCK_QUOTA : LQ_NOTICE_CONNECTION_QUOTA,
                identity, len);
}

void lq_log_rate_limit_watch_quota(void *context, const uint8_t *identity, size_t len)
{
    log_refusal(context, LQ_NOTICE_WATCH_QUOTA, identity, len);
}
