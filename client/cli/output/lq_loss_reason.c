/* Every node makes its history from the same log, so an event that one of them has is true, however
 * far behind that node is. That no node has an event proves little, and the sentence then says how
 * far their knowledge goes. */
#include "lq_loss_reason.h"

#include "lq_format.h"

#include <inttypes.h>

#define SAY(story, ...) lq_format_add((story)->sentence, sizeof(story)->sentence, __VA_ARGS__)

/* A grant that follows a loss within this time is told without the time between. */
#define AT_ONCE_MS 100

/* ---- Finding events. */

static bool is_end(const struct lq_locks_json_event *event)
{
    return event->kind == LQ_LOCKS_JSON_RELEASED || event->kind == LQ_LOCKS_JSON_EXPIRED ||
           event->kind == LQ_LOCKS_JSON_FORCED;
}

static bool is_loss(const struct lq_locks_json_event *event)
{
    return is_end(event) &&
           (event->kind != LQ_LOCKS_JSON_RELEASED || lq_locks_json_is_by_another(event));
}

static bool is_late(const struct lq_locks_json_event *event)
{
    return event->kind == LQ_LOCKS_JSON_LATE_RENEWAL;
}

static bool is_renewal(const struct lq_locks_json_event *event)
{
    return event->kind == LQ_LOCKS_JSON_RENEWED;
}

struct found {
    const struct lq_locks_json_event *first, *last;
};

/* The oldest and the newest event that fits, of one grant or, with token 0, of any. */
static struct found find(const struct lq_loss_reason_facts *facts, uint64_t token,
                         bool (*fits)(const struct lq_locks_json_event *event))
{
    struct found found = {0};
    for (size_t h = 0; h < facts->n_histories; h++) {
        for (size_t i = 0; i < facts->histories[h].n; i++) {
            const struct lq_locks_json_event *event = &facts->histories[h].events[i];
            if (!fits(event) || (token != 0 && event->token != token)) {
                continue;
            }
            if (found.first == NULL || event->index <= found.first->index) {
                found.first = event;
            }
            if (found.last == NULL || event->index > found.last->index) {
                found.last = event;
            }
        }
    }
    return found;
}

/* The first grant behind the end of `token`. Losses are kept for longer than grants, so only a
 * history that has every event since then can tell. */
static const struct lq_locks_json_event *next_in(const struct lq_locks_json_history *history,
                                                 uint64_t token)
{
    const struct lq_locks_json_event *grant = NULL;
    for (size_t i = 0; i < history->n; i++) {
        const struct lq_locks_json_event *event = &history->events[i];
        if (is_end(event) && event->token == token) {
            bool has_skipped = !history->is_gap_start && history->gap_ago_ms <= event->ago_ms;
            return event->ago_ms <= history->reach_ms && !has_skipped ? grant : NULL;
        }
        if (event->kind == LQ_LOCKS_JSON_GRANTED || event->kind == LQ_LOCKS_JSON_HANDED_ON) {
            grant = event;
        }
    }
    return NULL;
}

static uint64_t choose_token(const struct lq_loss_reason_facts *facts)
{
    const struct lq_locks_json_lock *lock = facts->lock;
    const struct lq_locks_json_event *loss = find(facts, 0, is_loss).last;
    const struct lq_locks_json_event *end = find(facts, 0, is_end).last;

    for (size_t i = 0; i < lock->n_holding; i++) {
        if (lock->holding[i].left_ms == 0) {
            return lock->holding[i].token;
        }
    }
    if (loss != NULL) {
        return loss->token;
    }
    if (lock->n_holding > 0) {
        return lock->holding[0].token;
    }
    return end != NULL ? end->token : 0;
}

/* The history that reaches back furthest; NULL: no node keeps one. */
static const struct lq_locks_json_history *longest(const struct lq_loss_reason_facts *facts)
{
    const struct lq_locks_json_history *best = NULL;
    for (size_t i = 0; i < facts->n_histories; i++) {
        const struct lq_locks_json_history *history = &facts->histories[i];
        /* A node that is cut off lacks the latest events. */
        if (history->is_enabled &&
            (best == NULL || (history->as_of.is_ready == best->as_of.is_ready
                                  ? history->loss_reach_ms > best->loss_reach_ms
                                  : history->as_of.is_ready))) {
            best = history;
        }
    }
    return best;
}

/* ---- Parts of the sentence. */

static uint64_t between(uint64_t from_ms, uint64_t to_ms)
{
    return to_ms > from_ms ? to_ms - from_ms : 0;
}

/* From the loss to its event: a lock is lost when its lease ends, and may be swept seconds later. */
static uint64_t lag_ms(const struct lq_locks_json_event *event)
{
    return event->kind == LQ_LOCKS_JSON_EXPIRED && event->overdue_ms != LQ_LOCKS_JSON_NONE
               ? event->overdue_ms
               : 0;
}

/* The time of a node that is cut off may stand still. */
static struct lq_format age(const struct lq_loss_reason_facts *facts,
                            const struct lq_locks_json_event *event)
{
    uint64_t ago_ms = between(event->time_ms, facts->lock->as_of.time_ms);
    return lq_format_span((ago_ms > event->ago_ms ? ago_ms : event->ago_ms) + lag_ms(event));
}

/* "deploy (10.0.0.3) VERB 'nightly' (token 42)". */
static void say_grant(struct lq_loss_reason *story, const char *name, const char *verb,
                      const char *key)
{
    SAY(story, "%s %s %s (token %" PRIu64 ")", lq_format_who(name, "a client").text, verb,
        lq_format_key(key).text, story->token);
}

static void say_lease(struct lq_loss_reason *story, uint64_t lease_ms)
{
    SAY(story, " because its lease");
    if (lease_ms != LQ_LOCKS_JSON_NONE) {
        SAY(story, " of %s", lq_format_lease(lease_ms).text);
    }
    SAY(story, " ran out");
}

static void say_gap(struct lq_loss_reason *story, const struct lq_locks_json_history *history)
{
    struct lq_format ago = lq_format_span(history->gap_ago_ms),
                     node = lq_format_node(&history->as_of);
    if (history->gap_ago_ms > history->loss_reach_ms) {
        return;
    }
    if (!history->is_gap_start) {
        SAY(story, "; %s skipped a part of the log %s ago", node.text, ago.text);
    } else if (history->as_of.node == LQ_LOCKS_JSON_NONE) {
        SAY(story, "; the server started %s ago, and a restart ends all locks", ago.text);
    } else {
        SAY(story, "; %s started %s ago", node.text, ago.text);
    }
}

/* Says that no `what` was found, and how much that means. */
static void say_limits(struct lq_loss_reason *story, const struct lq_loss_reason_facts *facts,
                       const char *what)
{
    const struct lq_locks_json_history *history = longest(facts);
    if (history == NULL) {
        SAY(story, "%s",
            facts->n_histories == 0 ? "no history could be read"
                                    : "the history is turned off (history_bytes = 0)");
    } else {
        SAY(story, "no %s is in the history, which reaches back %s", what,
            lq_format_span(history->reach_ms).text);
        if (history->loss_reach_ms > history->reach_ms) {
            SAY(story, " (%s for expiries and forced releases)",
                lq_format_span(history->loss_reach_ms).text);
        }
        say_gap(story, history);
    }
    if (facts->n_unreached > 0) {
        SAY(story, "; %s that may know more did not answer",
            lq_format_count(facts->n_unreached, "node").text);
    }
}

/* ---- A grant that is in the table. */

static void tell_holder(struct lq_loss_reason *story, const struct lq_loss_reason_facts *facts)
{
    const struct lq_locks_json_holder *holder = story->holder;
    if (holder->left_ms > 0) {
        story->end = LQ_LOSS_REASON_HELD;
        say_grant(story, holder->name, "still holds", facts->key);
        SAY(story, ", with %s of its lease left", lq_format_span(holder->left_ms).text);
        return;
    }
    story->end = LQ_LOSS_REASON_LEASE_OVER;
    say_grant(story, holder->name, "has lost", facts->key);
    say_lease(story, holder->lease_ms);
    if (holder->renewed_ago_ms != LQ_LOCKS_JSON_NONE) {
        SAY(story, ": it was last renewed %s ago", lq_format_span(holder->renewed_ago_ms).text);
    } else if (holder->held_ms != LQ_LOCKS_JSON_NONE) {
        SAY(story, ": it was never renewed");
    }
    SAY(story, "; the lock is listed until it is swept or somebody asks for it");
}

/* ---- A grant that has ended. */

static void tell_expiry(struct lq_loss_reason *story, const struct lq_loss_reason_facts *facts)
{
    const struct lq_locks_json_event *event = story->event;
    const struct lq_locks_json_event *renewal = find(facts, story->token, is_renewal).last;

    story->end = LQ_LOSS_REASON_EXPIRED;
    say_lease(story, event->lease_ms);
    if (event->renewed_before_ms != LQ_LOCKS_JSON_NONE) {
        SAY(story, ": it was last renewed %s before",
            lq_format_span(between(lag_ms(event), event->renewed_before_ms)).text);
        if (renewal != NULL && renewal->time_ms + event->renewed_before_ms == event->time_ms) {
            SAY(story, ", by %s", lq_format_who(renewal->by, "another client").text);
        }
    } else if (event->held_ms != LQ_LOCKS_JSON_NONE) { /* level 1 keeps neither time */
        SAY(story, ": it was never renewed");
    }
}

static void tell_force(struct lq_loss_reason *story)
{
    const struct lq_locks_json_event *event = story->event;
    story->end = LQ_LOSS_REASON_FORCED;
    SAY(story, " because %s released it by force, ", lq_format_who(event->by, "somebody").text);
    if (event->reason[0] == '\0') {
        SAY(story, "giving no reason");
    } else {
        SAY(story, "saying \"%s\"", lq_format_text(event->reason).text);
    }
}

static void tell_release(struct lq_loss_reason *story)
{
    const struct lq_locks_json_event *event = story->event;
    story->end = LQ_LOSS_REASON_RELEASED;
    if (lq_locks_json_is_by_another(event)) {
        SAY(story, " because another client, %s, released it with that token",
            lq_format_who(event->by, "").text);
    } else if (event->held_ms != LQ_LOCKS_JSON_NONE) {
        SAY(story, ", after holding it for %s", lq_format_span(event->held_ms).text);
    }
}

/* What happened afterwards. */
static void tell_sequel(struct lq_loss_reason *story, const struct lq_loss_reason_facts *facts)
{
    const struct lq_locks_json_event *event = story->event;
    uint64_t overdue_ms = event->overdue_ms == LQ_LOCKS_JSON_NONE ? 0 : event->overdue_ms;

    if (story->late != NULL) {
        SAY(story, "; a renewal came %s too late",
            lq_format_span(between(event->time_ms, story->late->time_ms + overdue_ms)).text);
    }
    for (size_t i = 0; i < facts->n_histories && story->next == NULL; i++) {
        story->next = next_in(&facts->histories[i], story->token);
    }
    if (story->next != NULL) {
        uint64_t later_ms = between(event->time_ms, story->next->time_ms) + lag_ms(event);
        SAY(story, "; %s got it next", lq_format_who(story->next->name, "another client").text);
        if (later_ms >= AT_ONCE_MS) {
            SAY(story, ", %s later", lq_format_span(later_ms).text);
        }
    }
}

static void tell_end(struct lq_loss_reason *story, const struct lq_loss_reason_facts *facts)
{
    const struct lq_locks_json_event *event = story->event;
    if (is_loss(event)) {
        say_grant(story, event->name, "lost", facts->key);
    } else {
        say_grant(story, event->by, "released", facts->key);
    }
    SAY(story, " %s ago", age(facts, event).text);
    if (event->kind == LQ_LOCKS_JSON_EXPIRED) {
        tell_expiry(story, facts);
    } else if (event->kind == LQ_LOCKS_JSON_FORCED) {
        tell_force(story);
    } else {
        tell_release(story);
    }
    if (event->kind != LQ_LOCKS_JSON_EXPIRED && event->overdue_ms != LQ_LOCKS_JSON_NONE) {
        SAY(story, ", %s after its lease had run out", lq_format_span(event->overdue_ms).text);
    }
    tell_sequel(story, facts);
}

/* ---- */

static void tell_unknown(struct lq_loss_reason *story, const struct lq_loss_reason_facts *facts)
{
    if (story->token == 0) {
        SAY(story, "nobody holds %s, and it is unknown whether anybody lost it: ",
            lq_format_key(facts->key).text);
        say_limits(story, facts, "loss");
    } else {
        SAY(story, "token %" PRIu64 " does not hold %s, and it is unknown why, if it ever did: ",
            story->token, lq_format_key(facts->key).text);
        say_limits(story, facts, "end of it");
    }
}

void lq_loss_reason_tell(const struct lq_loss_reason_facts *facts, struct lq_loss_reason *ret_story)
{
    struct lq_loss_reason *story = ret_story;
    uint64_t token = facts->token != 0 ? facts->token : choose_token(facts);

    *story = (struct lq_loss_reason){.end = LQ_LOSS_REASON_UNKNOWN, .token = token};
    if (token != 0) {
        story->event = find(facts, token, is_end).last;
        story->late = find(facts, token, is_late).first;
        story->holder = story->event == NULL ? lq_locks_json_holder_of(facts->lock, token) : NULL;
    }
    if (story->event != NULL) {
        tell_end(story, facts);
    } else if (story->holder != NULL) {
        tell_holder(story, facts);
    } else {
        tell_unknown(story, facts);
    }
    if (story->event == NULL && story->late != NULL) {
        SAY(story, "; a renewal was refused %s ago", age(facts, story->late).text);
    }
    if (facts->token == 0 &&
        (story->end == LQ_LOSS_REASON_HELD || (story->event != NULL && !is_loss(story->event)))) {
        SAY(story, "; ");
        say_limits(story, facts, "expiry or forced release");
    }
}

const char *lq_loss_reason_word(enum lq_loss_reason_end end)
{
    static const char *const words[] = {
        [LQ_LOSS_REASON_HELD] = "held",         [LQ_LOSS_REASON_LEASE_OVER] = "lease_over",
        [LQ_LOSS_REASON_RELEASED] = "released", [LQ_LOSS_REASON_EXPIRED] = "expired",
        [LQ_LOSS_REASON_FORCED] = "forced",     [LQ_LOSS_REASON_UNKNOWN] = "unknown"};
    return words[end];
}
