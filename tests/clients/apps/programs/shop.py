"""What deploy/examples/web/webhook.py leaves to the reader. An account's balance counts how often its event was fulfilled."""

import psycopg


async def verified_event(number: str):
    return {"id": number}


async def fulfill(event):
    async with await psycopg.AsyncConnection.connect() as db:
        await db.execute("UPDATE account SET balance = balance + 1 WHERE id = %s", [event["id"]])
