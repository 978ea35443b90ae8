#include "lq_admission.h"

#include "lq_check.h"
#include "lq_limits.h"

static const uint32_t turn_of[LQ_LANES] = {LQ_ADMISSION_LIGHT, LQ_ADMISSION_LIGHT,
                                           LQ_ADMISSION_TURN};

static void start_round(struct lq_admission *admission)
{
    for (int lane = 0; lane < LQ_LANES; lane++) {
        admission->credit[lane] = LQ_ADMISSION_TURN;
    }
}

void lq_admission_init(struct lq_admission *admission)
{
    *admission = (struct lq_admission){0};
    lq_list_init(&admission->arrived);
    for (int lane = 0; lane < LQ_LANES; lane++) {
        lq_list_init(&admission->lanes[lane]);
    }
    start_round(admission);
}

void lq_admission_group_init(struct lq_admission_group *group)
{
    *group = (struct lq_admission_group){0};
    for (int lane = 0; lane < LQ_LANES; lane++) {
        lq_list_init(&group->lanes[lane].in_lane);
        lq_list_init(&group->lanes[lane].queues);
    }
}

void lq_admission_queue_init(struct lq_admission_queue *queue, struct lq_admission_group *group)
{
    *queue = (struct lq_admission_queue){.group = group, .lane = LQ_LANES};
    lq_list_init(&queue->in_group);
    lq_list_init(&queue->normal);
    lq_list_init(&queue->ordered);
}

/* ---- Queues and their lanes. */

static struct lq_admission_item *first_of(const struct lq_list *items)
{
    return lq_list_is_empty(items) ? NULL
                                   : LQ_CONTAINER(items->next, struct lq_admission_item, in_queue);
}

/* Returns the item that `queue`, which must not be empty, admits next. */
static struct lq_admission_item *head_of(const struct lq_admission_queue *queue)
{
    struct lq_admission_item *normal = first_of(&queue->normal);
    struct lq_admission_item *ordered = first_of(&queue->ordered);
    if (normal == NULL || queue->n_urgent > 0) {
        return ordered;
    }
    return ordered != NULL && (int32_t)(ordered->number - normal->number) < 0 ? ordered : normal;
}

static enum lq_lane lane_of(const struct lq_admission_queue *queue)
{
    if (queue->n_urgent > 0) {
        return LQ_LANE_URGENT;
    }
    if (queue->n > LQ_ADMISSION_LIGHT) {
        return LQ_LANE_BULK;
    }
    if (queue->n == 0) {
        return LQ_LANES;
    }
    return head_of(queue)->kind == LQ_ADMIT_RELEASE ? LQ_LANE_URGENT : LQ_LANE_LIGHT;
}

static void leave_lane(struct lq_admission_queue *queue)
{
    struct lq_group_lane *lane = &queue->group->lanes[queue->lane];
    lq_list_remove(&queue->in_group);
    queue->n_served = 0;
    if (lq_list_is_empty(&lane->queues)) {
        lq_list_remove(&lane->in_lane);
        lane->n_served = 0;
    }
}

static void join_lane(struct lq_admission *admission, struct lq_admission_queue *queue)
{
    struct lq_group_lane *lane = &queue->group->lanes[queue->lane];
    if (lq_list_is_empty(&lane->queues)) {
        lq_list_append(&admission->lanes[queue->lane], &lane->in_lane);
    }
    lq_list_append(&lane->queues, &queue->in_group);
}

/* Moves `queue` to the end of the lane that its contents call for, unless it is in that lane. */
static void place(struct lq_admission *admission, struct lq_admission_queue *queue)
{
    enum lq_lane lane = lane_of(queue);
    if (lane == queue->lane) {
        return;
    }
    if (queue->lane != LQ_LANES) {
        leave_lane(queue);
    } else if (queue->group->n_active++ == 0) {
        admission->n_active++;
    }
    queue->lane = (uint8_t)lane;
    if (lane != LQ_LANES) {
        join_lane(admission, queue);
    } else if (--queue->group->n_active == 0) {
        admission->n_active--;
    }
}

void lq_admission_add(struct lq_admission *admission, struct lq_admission_queue *queue,
                      struct lq_admission_item *item, enum lq_admission_kind kind)
{
    item->kind = (uint8_t)kind;
    item->number = queue->next_number++;
    lq_list_append(&admission->arrived, &item->in_arrived);
    lq_list_append(kind == LQ_ADMIT_NORMAL ? &queue->normal : &queue->ordered, &item->in_queue);
    admission->n++;
    queue->n++;
    queue->n_urgent += kind == LQ_ADMIT_URGENT;
    place(admission, queue);
}

void lq_admission_remove(struct lq_admission *admission, struct lq_admission_queue *queue,
                         struct lq_admission_item *item)
{
    LQ_CHECK(queue->n > 0);
    lq_list_remove(&item->in_arrived);
    lq_list_remove(&item->in_queue);
    admission->n--;
    queue->n--;
    queue->n_urgent -= item->kind == LQ_ADMIT_URGENT;
    place(admission, queue);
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

static struct lq_admission_item *take_from(struct lq_admission *admission, enum lq_lane lane)
{
    struct lq_list *groups = &admission->lanes[lane];
    struct lq_group_lane *group = LQ_CONTAINER(groups->next, struct lq_group_lane, in_lane);
    struct lq_admission_queue *queue =
        LQ_CONTAINER(group->queues.next, struct lq_admission_queue, in_group);
    struct lq_admission_item *item = head_of(queue);
    admission->credit[lane]--;
    charge(groups, &group->in_lane, &group->n_served, turn_of[lane]);
    charge(&group->queues, &queue->in_group, &queue->n_served, turn_of[lane]);
    lq_admission_remove(admission, queue, item);
    return item;
}

/* The bulk lane needs room. Once another lane has had a whole turn, however, it may use the
 * headroom too. Otherwise a steady stream of light requests could starve it. */
static bool is_eligible(const struct lq_admission *admission, enum lq_lane lane, int64_t room)
{
    bool is_owed = admission->credit[LQ_LANE_URGENT] == 0 || admission->credit[LQ_LANE_LIGHT] == 0;
    return !lq_list_is_empty(&admission->lanes[lane]) &&
           (lane != LQ_LANE_BULK || room > 0 || (is_owed && admission->credit[lane] > 0));
}

/* Returns the first eligible lane that has credit left, or LQ_LANES. */
static enum lq_lane next_lane(const struct lq_admission *admission, int64_t room)
{
    enum lq_lane lane = LQ_LANE_URGENT;
    while (lane < LQ_LANES &&
           (admission->credit[lane] == 0 || !is_eligible(admission, lane, room))) {
        lane++;
    }
    return lane;
}

bool lq_admission_is_ready(const struct lq_admission *admission, int64_t room)
{
    return room > -LQ_ADMISSION_HEADROOM && (is_eligible(admission, LQ_LANE_URGENT, room) ||
                                             is_eligible(admission, LQ_LANE_LIGHT, room) ||
                                             is_eligible(admission, LQ_LANE_BULK, room));
}

struct lq_admission_item *lq_admission_take(struct lq_admission *admission, int64_t room)
{
    enum lq_lane lane;
    if (!lq_admission_is_ready(admission, room)) {
        return NULL;
    }
    lane = next_lane(admission, room);
    if (lane == LQ_LANES) {
        start_round(admission);
        lane = next_lane(admission, room);
    }
    LQ_CHECK(lane < LQ_LANES);
    return take_from(admission, lane);
}

uint32_t lq_admission_read_ahead(const struct lq_admission *admission,
                                 const struct lq_admission_queue *queue)
{
    uint64_t n_groups = (uint64_t)admission->n_active + (queue->group->n_active == 0);
    uint64_t n_queues = (uint64_t)queue->group->n_active + (queue->n == 0);
    uint32_t share;
    LQ_CHECK(n_groups > 0 && n_queues > 0); /* both include `queue` */
    share = (uint32_t)(LQ_READ_AHEAD_TOTAL / n_groups / n_queues);
    return share < LQ_READ_AHEAD_MIN   ? LQ_READ_AHEAD_MIN
           : share > LQ_READ_AHEAD_MAX ? LQ_READ_AHEAD_MAX
                                       : share;
}
