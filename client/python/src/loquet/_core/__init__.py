"""The sans-I/O core, which both clients share. It uses no socket, thread or clock (docs/internals/decisions/0034-python-client.md).

A driver runs the core in iterations, one at a time:

1. It passes the time to `Scheduler.advance`.
2. It reports what happened to each `Connection`, and starts the callers' operations.
3. It calls `Scheduler.run`.
4. It carries out `Router.changed` and `Router.lookups`, and delivers `Scheduler.finished`, `Core.losses` and `Router.events`.

The next iteration must start by `Scheduler.due`.
"""
