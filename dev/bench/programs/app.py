"""The usual way to count: an async Falcon app that counts in a database, `postgres` or `redis`."""

import sys
from collections.abc import Awaitable, Callable

import falcon.asgi
import uvicorn  # type: ignore[import-not-found]
import uvloop  # type: ignore[import-not-found]

ReadValue = Callable[[], Awaitable[int | bytes | None]]


async def postgres() -> tuple[ReadValue, ReadValue]:
    import asyncpg  # type: ignore[import-not-found]

    async def keep_session(_connection: object) -> None:
        """By default, the pool resets each connection after use, which costs a second round trip."""

    # The pool connects on demand, because the database may start after this app.
    pool = await asyncpg.create_pool(host="postgres", user="postgres", timeout=2, min_size=0, reset=keep_session)
    return (
        lambda: pool.fetchval("UPDATE counter SET value = value + 1 RETURNING value"),
        lambda: pool.fetchval("SELECT value FROM counter"),
    )


async def redis() -> tuple[ReadValue, ReadValue]:
    from redis.asyncio import Redis  # type: ignore[import-not-found]

    server = Redis(host="redis")
    return lambda: server.incr("counter"), lambda: server.get("counter")


class ValueResource:
    def __init__(self, read_value: ReadValue) -> None:
        self._read_value = read_value

    async def on_get(self, _request: falcon.asgi.Request, response: falcon.asgi.Response) -> None:
        response.media = {"value": int(await self._read_value() or 0)}


async def main() -> None:
    increment, fetch = await {"postgres": postgres, "redis": redis}[sys.argv[1]]()
    app = falcon.asgi.App()
    app.add_route("/increment", ValueResource(increment))
    app.add_route("/fetch", ValueResource(fetch))
    await uvicorn.Server(uvicorn.Config(app, host="0.0.0.0", port=8080, http="httptools", access_log=False)).serve()


uvloop.run(main())
