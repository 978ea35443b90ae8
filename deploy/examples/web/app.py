"""A handler that adds to a balance under a lock. See "FastAPI" in docs/programs/web-apps.md.

Install loquet, fastapi, uvicorn and psycopg, and run `uvicorn app:app`.
"""

# mypy: disable-error-code="import", allow-untyped-decorators

import contextlib
from collections.abc import AsyncIterator

import fastapi
import loquet
import psycopg

client = loquet.AsyncClient()


@contextlib.asynccontextmanager
async def lifespan(app: fastapi.FastAPI) -> AsyncIterator[None]:
    async with client:
        yield


app = fastapi.FastAPI(lifespan=lifespan)


@app.post("/accounts/{account_id}/deposit/{amount}")
async def deposit(account_id: int, amount: int) -> fastapi.Response:
    key = f"accounts/{account_id}"
    async with client.lock(key, wait=15, lease=10, max_hold=12) as lock:
        async with await psycopg.AsyncConnection.connect() as db:  # commits when its block ends
            await db.execute("SELECT fence(%s, %s)", [key, lock.token])
            cursor = await db.execute("SELECT balance FROM account WHERE id = %s", [account_id])
            [balance] = await cursor.fetchone()
            await db.execute("UPDATE account SET balance = %s WHERE id = %s", [balance + amount, account_id])
    return fastapi.Response()


@app.exception_handler(loquet.Held)
@app.exception_handler(loquet.Busy)
@app.exception_handler(loquet.Unavailable)
@app.exception_handler(loquet.Unknown)
async def not_acquired(request: fastapi.Request, error: Exception) -> fastapi.Response:
    return fastapi.Response(status_code=409 if isinstance(error, loquet.Held) else 503, headers={"Retry-After": "5"})
