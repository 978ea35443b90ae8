"""Handles each event of a webhook once, although two deliveries can arrive together or hours apart.

The lock keeps deliveries from overlapping, and this table remembers the events that have finished:

    CREATE TABLE handled_event (id text PRIMARY KEY);

Put this file beside app.py, give the client the keys events/*, and run `uvicorn webhook:app`. You supply verified_event, which checks
the provider's signature and returns the event, and fulfill, which does the work. If fulfill fails, the response is a 500 and nothing
is recorded, so the next delivery tries again. If you look for the record with the request's ORM session instead of a new connection,
roll that session back first, or its snapshot may hide the record.

If a worker is killed or loses its lock between fulfill and the record, the next delivery repeats the work. So pass the event's ID as
an idempotency key to the services that fulfill calls. If the work only changes this database, insert the ID first, in the work's own
transaction. The work then commits exactly once, and needs no lock.

Neither try_lock nor keep_at_least can replace the record. With try_lock alone, a later delivery finds the key free and repeats the
work. keep_at_least keeps the key held even after a failure, so the provider's retry would be dropped as a duplicate.
"""

# mypy: disable-error-code="import", allow-untyped-decorators

import fastapi
import psycopg
from app import app, client
from shop import fulfill, verified_event


@app.post("/webhook")
async def webhook(event: dict[str, str] = fastapi.Depends(verified_event)) -> fastapi.Response:
    async with client.lock(f"events/{event['id']}", wait=15, lease=10, max_hold=12):
        async with await psycopg.AsyncConnection.connect(autocommit=True) as db:
            cursor = await db.execute("SELECT 1 FROM handled_event WHERE id = %s", [event["id"]])
            if not await cursor.fetchone():
                await fulfill(event)
                await db.execute("INSERT INTO handled_event VALUES (%s)", [event["id"]])
    return fastapi.Response()
