#include "lq_scheduler.h"

#include "lq_check.h"
#include "lq_limits.h"

static const uint32_t turn_of[LQ_LANES] = {LQ_SCHEDULER_LIGHT, LQ_SCHEDULER_LIGHT,
                                           LQ_SCHEDULER_TURN};

static void start_round(struct lq_scheduler *scheduler)
{
    for (int lane = 0; lane < LQ_LANES; lane++) {
        scheduler->credit[lane] = LQ_SCHEDULER_TURN;
    }
}

void lq_scheduler_init(struct lq_scheduler *scheduler)
{
    *scheduler = (struct lq_scheduler){0};
    lq_list_init(&scheduler->arrived);
    for (int lane = 0; lane < LQ_LANES; lane++) {
        lq_list_init(&scheduler->lanes[lane]);
    }
    start_round(scheduler);
}

void lq_scheduler_group_init(struct lq_scheduler_group *group)
{
    *group = (struct lq_scheduler_group){0};
    for (int lane = 0; lane < LQ_LANES; lane++) {
        lq_list_init(&group->lanes[lane].in_lane);
        lq_list_init(&group->lanes[lane].queues);
    }
}

void lq_scheduler_queue_init(struct lq_scheduler_queue *queue, struct lq_scheduler_group *group)
{
    *queue = (struct lq_scheduler_queue){.group = group, .lane = LQ_LANES};
    lq_list_init(&queue->in_group);
    lq_list_init(&queue->normal);
    lq_list_init(&queue->ordered);
}

/* ---- Queues and their lanes. */

static struct lq_scheduler_item *first_of(const struct lq_list *items)
{
    return lq_list_is_empty(items) ? NULL
                                   : LQ_CONTAINER(items->next, struct lq_scheduler_item, in_queue);
}

/* Returns the next item of `queue`, which must not be empty. */
static struct lq_scheduler_item *head_of(const struct lq_scheduler_queue *queue)
{
    struct lq_scheduler_item *normal = first_of(&queue->normal);
    struct lq_scheduler_item *ordered = first_of(&queue->ordered);
    if (normal == NULL || queue->n_urgent > 0) {
        return ordered;
    }
    return ordered != NULL && (int32_t)(ordered->number - normal->number) < 0 ? ordered : normal;
}

static enum lq_lane lane_of(const struct lq_scheduler_queue *queue)
{
    if (queue->n_urgent > 0) {
        return LQ_LANE_URGENT;
    }
    if (queue->n > LQ_SCHEDULER_LIGHT || queue->len > LQ_SCHEDULER_LIGHT_BYTES) {
        return LQ_LANE_BULK;
    }
    if (queue->n == 0) {
        return LQ_LANES;
    }
    return head_of(queue)->kind == LQ_SCHEDULE_RELEASE ? LQ_LANE_URGENT : LQ_LANE_LIGHT;
}

static void leave_lane(struct lq_scheduler_queue *queue)
{
    struct lq_group_lane *lane = &queue->group->lanes[queue->lane];
    lq_list_remove(&queue->in_group);
    queue->n_served = 0;
    if (lq_list_is_empty(&lane->queues)) {
        lq_list_remove(&lane->in_lane);
        lane->n_served = 0;
    }
}

static void join_lane(struct lq_scheduler *scheduler, struct lq_scheduler_queue *queue)
{
    struct lq_group_lane *lane = &queue->group->lanes[queue->lane];
    if (lq_list_is_empty(&lane->queues)) {
        lq_list_append(&scheduler->lanes[queue->lane], &lane->in_lane);
    }
    lq_list_append(&lane->queues, &queue->in_group);
}

/* Moves `queue` to the end of the lane that its contents call for, unless it is in that lane. */
static void place(struct lq_scheduler *scheduler, struct lq_scheduler_queue *queue)
{
    enum lq_lane lane = lane_of(queue);
    if (lane == queue->lane) {
        return;
    }
    if (queue->lane != LQ_LANES) {
        leave_lane(queue);
    } else if (queue->group->n_active++ == 0) {
        scheduler->n_active++;
    }
    queue->lane = (uint8_t)lane;
    if (lane != LQ_LANES) {
        join_lane(scheduler, queue);
    } else if (--queue->group->n_active == 0) {
        scheduler->n_active--;
    }
}

void lq_scheduler_add(struct lq_scheduler *scheduler, struct lq_scheduler_queue *queue,
                      struct lq_scheduler_item *item, enum lq_scheduler_kind kind)
{
    item->kind = (uint8_t)kind;
    item->number = queue->next_number++;
    lq_list_append(&scheduler->arrived, &item->in_arrived);
    lq_list_append(kind == LQ_SCHEDULE_NORMAL ? &queue->normal : &queue->ordered, &item->in_queue);
    scheduler->n++;
    queue->n++;
    queue->len += item->len;
    queue->n_urgent += kind == LQ_SCHEDULE_URGENT;
    place(scheduler, queue);
}

void lq_scheduler_remove(struct lq_scheduler *scheduler, struct lq_scheduler_queue *queue,
                         struct lq_scheduler_item *item)
{
    LQ_CHECK(queue->n > 0);
    lq_list_remove(&item->in_arrived);
    lq_list_remove(&item->in_queue);
    scheduler->n--;
    queue->n--;
    queue->len -= item->len;
    queue->n_urgent -= item->kind == LQ_SCHEDULE_URGENT;
    place(scheduler, queue);
}

/* ---- Taking turns. */

/* Counts a request toward the turn of `member`, the first of `ring`. At the end of its turn, moves
 * the member to the back. */
static void charge(struct lq_list *ring, struct lq_list *member, uint32_t *n_served, uint32_t turn)
{
    if (++*n_served >= turn) {
        *n_served = 0;
        lq_list_remove(member);
        lq_list_append(ring, member);
    }
}

static struct lq_scheduler_item *take_from(struct lq_scheduler *scheduler, enum lq_lane lane)
{
    struct lq_list *groups = &scheduler->lanes[lane];
    struct lq_group_lane *group = LQ_CONTAINER(groups->next, struct lq_group_lane, in_lane);
    struct lq_scheduler_queue *queue =
        LQ_CONTAINER(group->queues.next, struct lq_scheduler_queue, in_group);
    struct lq_scheduler_item *item = head_of(queue);
    scheduler->credit[lane]--;
    charge(groups, &group->in_lane, &group->n_served, turn_of[lane]);
    charge(&group->queues, &queue->in_group, &queue->n_served, turn_of[lane]);
    lq_scheduler_remove(scheduler, queue, item);
    return item;
}

/* The bulk lane needs room. Once another lane has had a whole turn, however, it may use the
 * headroom too. Otherwise a steady stream of light requests could starve it. */
static bool is_eligible(const struct lq_scheduler *scheduler, enum lq_lane lane, int64_t room)
{
    bool is_owed = scheduler->credit[LQ_LANE_URGENT] == 0 || scheduler->credit[LQ_LANE_LIGHT] == 0;
    return !lq_list_is_empty(&scheduler->lanes[lane]) &&
           (lane != LQ_LANE_BULK || room > 0 || (is_owed && scheduler->credit[lane] > 0));
}

/* Returns the first eligible lane that has credit left, or LQ_LANES. */
static enum lq_lane next_lane(const struct lq_scheduler *scheduler, int64_t room)
{
    enum lq_lane lane = LQ_LANE_URGENT;
    while (lane < LQ_LANES &&
           (scheduler->credit[lane] == 0 || !is_eligible(scheduler, lane, room))) {
        lane++;
    }
    return lane;
}

bool lq_scheduler_is_ready(const struct lq_scheduler *scheduler, int64_t room)
{
    return room > -LQ_SCHEDULER_HEADROOM && (is_eligible(scheduler, LQ_LANE_URGENT, room) ||
                                             is_eligible(scheduler, LQ_LANE_LIGHT, room) ||
                                             is_eligible(scheduler, LQ_LANE_BULK, room));
}

struct lq_scheduler_item *lq_scheduler_take(struct lq_scheduler *scheduler, int64_t room)
{
    enum lq_lane lane;
    if (!lq_scheduler_is_ready(scheduler, room)) {
        return NULL;
    }
    lane = next_lane(scheduler, room);
    if (lane == LQ_LANES) {
        start_round(scheduler);
        lane = next_lane(scheduler, room);
    }
    LQ_CHECK(lane < LQ_LANES);
    return take_from(scheduler, lane);
}

uint32_t lq_scheduler_read_ahead(const struct lq_scheduler *scheduler,
                                 const struct lq_scheduler_queue *queue)
{
    uint64_t n_groups = (uint64_t)scheduler->n_active + (queue->group->n_active == 0);
    uint64_t n_queues = (uint64_t)queue->group->n_active + (queue->n == 0);
    uint32_t share;
    LQ_CHECK(n_groups > 0 && n_queues > 0); /* both include `queue` */
    share = (uint32_t)(LQ_READ_AHEAD_TOTAL / n_groups / n_queues);
    return share < LQ_READ_AHEAD_MIN   ? LQ_READ_AHEAD_MIN
           : share > LQ_READ_AHEAD_MAX ? LQ_READ_AHEAD_MAX
                                       : share;
}
