"""A WSGI application that runs the job named by the path. It uses its client before any fork."""

import jobs
import loquet

client = loquet.Client()
scheduler = jobs.Scheduler(client)


def application(environment, start_response):
    scheduler.report()
    jobs.run(client, environment["PATH_INFO"][1:])
    start_response("200 OK", [("Content-Length", "0")])
    return []
