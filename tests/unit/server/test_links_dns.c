/* Tests that a hanging DNS lookup blocks neither the event loop nor shutdown. */
#include "resolver.h"
#include "support/links_rig.h"

#include <semaphore.h>

static struct rig rig;
static sem_t asked, answered, heard;

int look_up(const char *host, const char *port, const struct addrinfo *hints,
            struct addrinfo **ret_found)
{
    if (strcmp(host, "slow.invalid") == 0 && (hints->ai_flags & AI_NUMERICHOST) == 0) {
        ck_assert(sem_post(&asked) == 0);
        while (sem_wait(&answered) != 0) {
            /* interrupted by a signal */
        }
        (void)sem_post(&heard);
        host = "127.0.0.1";
    }
    return look_up_really(host, port, hints, ret_found);
}

/* Starts node 1 and waits until it is resolving node 2's host name. */
static void setup(void)
{
    struct lq_members members = {.n = 0};
    ck_assert(sem_init(&asked, 0, 0) == 0 && sem_init(&answered, 0, 0) == 0);
    ck_assert(sem_init(&heard, 0, 0) == 0);
    rig_init(&rig, lq_test_seed(), 1);
    add_member_at(&members, 2, "slow.invalid", rig.nodes[2].port);
    node_start(&rig.nodes[1]);
    node_set_members(&rig.nodes[1], &members);
    RUN_UNTIL(&rig, sem_trywait(&asked) == 0);
}

LQ_FIXTURE(.setup = setup, .timeout_s = 30);

LQ_TEST(a_node_stops_while_a_name_is_looked_up)
{
    rig_done(&rig);
    ck_assert(sem_post(&answered) == 0); /* the lookup's result is discarded */
    /* Wait until the lookup has finished. Otherwise it could consume the next test's sem_post. */
    ck_assert(sem_wait(&heard) == 0);
}

LQ_TEST(slow_dns_result_is_used)
{
    node_start(&rig.nodes[2]);
    ck_assert(sem_post(&answered) == 0);
    RUN_UNTIL(&rig, are_linked(&rig.nodes[1], &rig.nodes[2]));
    rig_done(&rig);
}
