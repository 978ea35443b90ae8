/* The client's background thread. See lq_blocking_client.h. */
#include "lq_blocking_client.h"
#include "lq_blocking_lock_handle.h"
#include "lq_check.h"
#include "lq_time.h"

#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <unistd.h>

/* Call this before running a callback. It releases the mutex and lets another thread poll while the
 * callback runs. */
static void begin_work(struct loquet_client *client)
{
    client->busy = true;
    lq_client_unlock(client);
}

static void end_work(struct loquet_client *client)
{
    if (lq_client_is_inherited(client)) {
        /* a callback called fork, and this is the child process, where no other thread exists */
        _exit(0);
    }
    lq_client_lock(client);
    client->busy = false;
    (void)pthread_cond_broadcast(&client->changed);
}

static void run_loss_callback(struct loquet_client *client)
{
    struct loquet_ticket *ticket =
        LQ_CONTAINER(lq_list_take(&client->lost), struct loquet_ticket, in_lost);
    loquet_lost_fn *on_lost = ticket->on_lost;
    void *context = ticket->context;
    enum loquet_loss loss = ticket->loss;

    client->in_callback = ticket;
    begin_work(client);
    on_lost(ticket, loss, context);
    end_work(client);
    client->in_callback = NULL;
}

static void deliver_event(struct loquet_client *client)
{
    struct lq_event *event = lq_reporter_take(&client->base.reporter);

    begin_work(client);
    lq_event_deliver(event);
    end_work(client);
}

/* Sleeps until another thread wakes this one or the client's timer fires. */
static void wait_idle(struct loquet_client *client)
{
    struct pollfd pollfds[2] = {{.fd = client->worker_fd, .events = POLLIN},
                                {.fd = client->base.alarm_fd, .events = POLLIN}};
    eventfd_t unused;

    client->worker_idle = true;
    LQ_CHECK(pthread_mutex_unlock(&client->mutex) == 0);
    (void)poll(pollfds, 2, -1);
    lq_client_lock(client);
    client->worker_idle = false;
    (void)eventfd_read(client->worker_fd, &unused);
    if (pollfds[1].revents != 0 && !client->base.closing) {
        client->base.alarm_ms = 0; /* the alarm has fired, so lq_client_iterate must rearm it */
        lq_client_iterate(client);
    }
}

void *lq_worker_main(void *argument)
{
    struct loquet_client *client = argument;

    (void)prctl(PR_SET_NAME, "loquet");
    lq_client_lock(client);
    while (!client->base.closing || client->base.reporter.n_queued > 0) {
        if (!lq_list_is_empty(&client->lost)) {
            run_loss_callback(client);
        } else if (client->base.reporter.n_queued > 0) {
            deliver_event(client);
        } else if (!client->polling && lq_client_has_to_poll(client)) {
            lq_client_poll(client);
        } else {
            wait_idle(client);
        }
    }
    client->busy = true;
    (void)pthread_cond_broadcast(&client->changed);
    lq_client_unlock(client);
    return NULL;
}
