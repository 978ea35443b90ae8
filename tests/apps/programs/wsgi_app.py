"""A WSGI application that runs the job named by the path. It uses its client before any fork."""

import os
import time

import jobs
import loquet

client = loquet.Client()
scheduler = jobs.Scheduler(client)
time.sleep(float(os.environ.get("PAUSE_AFTER_LOADING", 0)))


def application(environment, start_response):
    scheduler.report()
    jobs.run(client, environment["PATH_INFO"][1:])
    start_response("200 OK", [("Content-Length", "0")])
    return []
