"""A Celery task that runs one job per customer at a time, and at most two per tenant, across all workers.

Install loquet and Celery, which is `celery[redis]` for a Redis broker. Give the client the keys customers/* and tenants/*, set
CELERY_BROKER_URL, and run `celery --app tasks worker`. Send a job with `bill.delay(tenant, customer, invoice)`. `loquet who tenants/acme`
then lists the workers that are busy with that tenant.

You supply send_invoice. It must be safe to repeat, because a job runs again if its worker is killed or loses a lock. Let it call
lock.check() between steps, and fence its writes with lock.token.

A job that cannot start returns to the queue for about a second, so a backlog of 1,000 jobs makes up to 1,000 attempts per second. If
yours can grow that large, lengthen the countdown. These attempts count in request.retries, so keep your own count of failures.

If a process of the pool is killed, Celery sends its job again at once. If the whole worker is killed, a Redis broker keeps that worker's
jobs, including those that await a retry, for its visibility_timeout, which is an hour by default. You can lower that, but keep it above
your longest job. The customer's other jobs wait only for the lease.
"""

# mypy: disable-error-code="import", allow-untyped-decorators

import random

import celery
import loquet
from invoices import send_invoice

WAIT = 0  # To wait for a turn in the worker instead of retrying, set this to 60.
LEASE = 10  # how long a killed worker blocks its customer, and one of its tenant's slots
JOBS_PER_TENANT = 2

client = loquet.Client()
app = celery.Celery()
app.conf.worker_prefetch_multiplier = 1  # so that a busy worker keeps few jobs from idle ones


# Without acks_late and reject_on_worker_lost, a killed worker's job is lost. With a limit on retries, a busy customer's jobs are.
@app.task(bind=True, acks_late=True, reject_on_worker_lost=True, max_retries=None)
def bill(task: celery.Task, tenant: str, customer: int, invoice: int) -> None:
    try:
        # The customer comes first, so that a job whose customer is busy takes none of the tenant's slots.
        with client.lock(f"customers/{tenant}/{customer}", wait=WAIT, lease=LEASE) as lock:
            with client.lock(f"tenants/{tenant}", limit=JOBS_PER_TENANT, wait=WAIT, lease=LEASE):
                send_invoice(invoice, lock)
    except (loquet.Held, loquet.Busy, loquet.Unavailable, loquet.Unknown, loquet.Lost) as error:
        raise task.retry(exc=error, countdown=random.uniform(0.5, 1.5))
