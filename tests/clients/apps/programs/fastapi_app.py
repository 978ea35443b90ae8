"""A FastAPI service with an asynchronous endpoint, and a blocking one that runs in the thread pool."""

import contextlib

import fastapi
import jobs
import loquet

async_client, client = loquet.AsyncClient(), loquet.Client()  # There is no event loop yet.


@contextlib.asynccontextmanager
async def lifespan(app):
    async with async_client:
        with client:
            yield


app = fastapi.FastAPI(lifespan=lifespan)


@app.get("/async/{key}")
async def on_the_loop(key: str):
    await jobs.run_async(async_client, key)


@app.get("/blocking/{key}")
def in_a_thread(key: str):
    jobs.run(client, key)
