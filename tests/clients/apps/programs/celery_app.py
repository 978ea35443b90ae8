"""A Celery application. As a program, it submits one job for each key on standard input."""

import os
import sys

import celery

app = celery.Celery(broker=os.environ["BROKER"])
app.conf.update(task_ignore_result=True, worker_prefetch_multiplier=1, worker_enable_remote_control=False)

if __name__ == "__main__":
    for line in sys.stdin:
        app.send_task("job", [line.strip()])
else:
    import jobs
    import loquet

    client = loquet.Client()
    scheduler = jobs.Scheduler(client)

    @app.task(name="job")
    def job(key):
        scheduler.report()
        jobs.run(client, key)
