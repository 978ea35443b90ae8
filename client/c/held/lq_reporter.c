#include "lq_reporter.h"

#include "lq_client_limits.h"
#include "lq_error_class.h"
#include "lq_error_text.h"
#include "lq_mem.h"
#include "lq_printable.h"
#include "lq_time.h"

#include <stdio.h>
#include <string.h>
#include <syslog.h>

/* At most one disconnect and one reconnect are logged in this time. */
#define QUIET_MS 10000

/* Room for a reason from each endpoint. */
#define MESSAGE_MAX ((LQ_ENDPOINTS_MAX + 1) * sizeof((struct loquet_why *)NULL)->text)

struct lq_event {
    struct lq_list link;
    loquet_event_fn *on_event;
    void *context;
    struct loquet_event fields;
    char server[LQ_ENDPOINT_TEXT_MAX];
    char key[]; /* followed by the message */
};

/* The name of each kind, and the words that start its message. */
static const struct {
    char name[16], words[24];
} kinds[] = {
    [LOQUET_EVENT_CONNECTED] = {"connected", "connected to"},
    [LOQUET_EVENT_DISCONNECTED] = {"disconnected", "disconnected from"},
    [LOQUET_EVENT_ACQUIRED] = {"acquired", "acquired"},
    [LOQUET_EVENT_ACQUIRE_FAILED] = {"acquire_failed", "could not acquire"},
    [LOQUET_EVENT_RENEWED] = {"renewed", "renewed"},
    [LOQUET_EVENT_RENEW_FAILED] = {"renew_failed", "could not renew"},
    [LOQUET_EVENT_LOST] = {"lost", "lost"},
    [LOQUET_EVENT_RELEASED] = {"released", "released"},
    [LOQUET_EVENT_NEVER_CONNECTED] = {"never_connected", ""},
};

/* ---- Recording. */

static void write_message(const struct loquet_event *fields, const struct loquet_why *why,
                          char ret_message[MESSAGE_MAX])
{
    const char *words = kinds[fields->kind].words, *reason = why->text;
    char subject[LQ_ENDPOINT_TEXT_MAX];

    if (fields->kind == LOQUET_EVENT_RELEASED && reason[0] != '\0') {
        words = "could not release";
    } else if (fields->loss == LOQUET_LOSS_POSSIBLE) {
        words = "may have lost";
    }
    if (fields->kind <= LOQUET_EVENT_DISCONNECTED) {
        const char *server = why->endpoint[0] != '\0' ? why->endpoint : "a server";
        lq_printable_copy(subject, sizeof subject, server, strlen(server));
    } else {
        lq_printable_key(subject, fields->key, fields->key_len);
    }
    (void)snprintf(ret_message, MESSAGE_MAX, "%s %s%s%.255s", words, subject,
                   reason[0] != '\0' ? ": " : "", reason);
}

/* Copies `fields`, and completes them from `why`. */
static struct lq_event *record(const struct lq_reporter *reporter,
                               const struct loquet_event *fields, const struct loquet_why *why)
{
    char message[MESSAGE_MAX];
    struct lq_event *event;
    size_t message_cap;

    if (fields->kind == LOQUET_EVENT_NEVER_CONNECTED) {
        lq_server_set_explain_unreached(reporter->cluster, message, sizeof message);
    } else {
        write_message(fields, why, message);
    }
    message_cap = strlen(message) + 1;
    event = lq_malloc(sizeof *event + fields->key_len + 1 + message_cap);
    event->on_event = reporter->on_event;
    event->context = reporter->context;
    if (fields->key_len > 0) {
        memcpy(event->key, fields->key, fields->key_len);
    }
    event->key[fields->key_len] = '\0';
    lq_printable_copy(event->server, sizeof event->server, why->endpoint, strlen(why->endpoint));
    event->fields = *fields;
    event->fields.size = sizeof *fields;
    event->fields.name = kinds[fields->kind].name;
    event->fields.message = memcpy(event->key + fields->key_len + 1, message, message_cap);
    event->fields.key = event->key;
    event->fields.server = event->server;
    event->fields.error = lq_error_class_get(why);
    return event;
}

static void add(struct lq_reporter *reporter, const struct loquet_event *fields,
                const struct loquet_why *why)
{
    if (reporter->n_queued < LQ_EVENTS_MAX) {
        lq_list_append(&reporter->queue, &record(reporter, fields, why)->link);
        reporter->n_queued++;
    }
}

static int priority_of(struct lq_reporter *reporter, const struct lq_notice *notice)
{
    uint64_t now_ms = lq_time_now_ms();

    if (notice->kind == LOQUET_EVENT_DISCONNECTED && now_ms >= reporter->quiet_until_ms) {
        reporter->quiet_until_ms = now_ms + QUIET_MS;
        reporter->awaits_reconnect = true;
        return LOG_INFO;
    }
    if (notice->kind == LOQUET_EVENT_CONNECTED && reporter->awaits_reconnect) {
        reporter->awaits_reconnect = false;
        return LOG_INFO;
    }
    if (notice->kind == LOQUET_EVENT_NEVER_CONNECTED) {
        return LOG_WARNING;
    }
    return notice->lease != NULL && notice->lease->n_failures == 1 ? LOG_WARNING : LOG_DEBUG;
}

static void add_notice(void *context, const struct lq_notice *notice)
{
    struct lq_reporter *reporter = context;
    struct loquet_event fields = {.kind = notice->kind,
                                  .priority = priority_of(reporter, notice),
                                  .key = (const char *)notice->key,
                                  .key_len = notice->key_len,
                                  .duration_ms = notice->duration_ms};
    struct loquet_why why;

    if (notice->lease != NULL) {
        fields.token = notice->lease->token;
    }
    if (notice->kind == LOQUET_EVENT_NEVER_CONNECTED) {
        lq_error_class_report(&why, LOQUET_ERROR_UNAVAILABLE, "no server is ready");
    } else {
        lq_server_set_explain(reporter->cluster, notice->outcome, &why);
    }
    add(reporter, &fields, &why);
}

struct lq_event *lq_reporter_call_event(const struct lq_reporter *reporter,
                                        const struct lq_request_params *request, uint64_t began_ms,
                                        const struct loquet_why *why)
{
    bool has_failed = why->text[0] != '\0';
    struct loquet_event fields;

    if (reporter->on_event == NULL) {
        return NULL;
    }
    fields = (struct loquet_event){.kind = LOQUET_EVENT_RELEASED,
                                   .priority = LOG_DEBUG,
                                   .token = request->token,
                                   .duration_ms = lq_time_now_ms() - began_ms};
    if (request->key != NULL && request->key_len <= LOQUET_KEY_MAX) {
        fields.key = request->key;
        fields.key_len = request->key_len;
    }
    if (request->goal == LQ_GOAL_ACQUIRE) {
        fields.kind = has_failed ? LOQUET_EVENT_ACQUIRE_FAILED : LOQUET_EVENT_ACQUIRED;
    } else if (request->goal == LQ_GOAL_RENEW) {
        fields.kind = has_failed ? LOQUET_EVENT_RENEW_FAILED : LOQUET_EVENT_RENEWED;
    }
    return record(reporter, &fields, why);
}

void lq_reporter_add_loss(struct lq_reporter *reporter, const struct lq_lock_state *state,
                          enum loquet_loss loss)
{
    static const char reasons[][40] = {
        [LOQUET_LOSS_CERTAIN] = "the server reports that it is not held",
        [LOQUET_LOSS_POSSIBLE] = "no renewal was confirmed in time",
        [LOQUET_LOSS_MAX_HOLD] = "its maximum hold time was reached",
    };
    const struct loquet_event fields = {.kind = LOQUET_EVENT_LOST,
                                        .priority = LOG_ERR,
                                        .key = state->key,
                                        .key_len = state->key_len,
                                        .token = state->token,
                                        .loss = loss};
    struct loquet_why why;

    if (reporter->on_event == NULL) {
        return;
    }
    lq_error_class_report(&why, LOQUET_ERROR_LOST, reasons[loss]);
    if (loss != LOQUET_LOSS_MAX_HOLD) {
        (void)lq_error_text_stall(
            lq_core_stall_ms(reporter->cluster->core, state->lease.confirmed_ms), state->lease_ms,
            why.text, sizeof why.text);
    }
    add(reporter, &fields, &why);
}

/* ---- Delivering. */

void lq_reporter_init(struct lq_reporter *reporter, const struct lq_server_set *cluster)
{
    *reporter = (struct lq_reporter){.cluster = cluster};
    lq_list_init(&reporter->queue);
}

void lq_reporter_done(struct lq_reporter *reporter)
{
    while (reporter->n_queued > 0) {
        lq_free(lq_reporter_take(reporter));
    }
}

void lq_reporter_subscribe(struct lq_reporter *reporter, loquet_event_fn *on_event, void *context)
{
    reporter->on_event = on_event;
    reporter->context = context;
    lq_core_on_notice(reporter->cluster->core, on_event == NULL ? NULL : add_notice, reporter);
}

struct lq_event *lq_reporter_take(struct lq_reporter *reporter)
{
    if (reporter->n_queued == 0) {
        return NULL;
    }
    reporter->n_queued--;
    return LQ_CONTAINER(lq_list_take(&reporter->queue), struct lq_event, link);
}

void lq_event_deliver(struct lq_event *event)
{
    if (event != NULL) {
        event->on_event(&event->fields, event->context);
        lq_free(event);
    }
}
