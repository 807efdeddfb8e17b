"""A Falcon app that handles a request in two steps, so that one thread serves all clients while they wait for etcd.

This is the path of an increment:

1. `Channel.received` (channel.py) parses the request.
2. `TwoStepApp.begin` finds the route, and calls `Increment.begin` (handlers/increment.py). That validates the request,
   hands the increment to the replica, and returns it as the request's work.
3. `ThreadlessServer.serve_once` (threadless_waitress.py) serves other clients, whose increments join the same batch.
4. When the work is done, `Channel.service` has waitress call the Falcon app, which passes the work to
   `Increment.on_post`. That builds the response.
5. `Channel.handle_write` sends the response, and continues with the connection's next request.
"""

from abc import ABC, abstractmethod
from collections.abc import Mapping
from concurrent.futures import Future
from functools import partial
from typing import Any, NoReturn

import falcon
from falcon.routing import CompiledRouter, map_http_methods

from counter.http.environ import Environ
from counter.protocol.inbox import PendingIncrement
from service.falcon_app import new_app

Work = Future[Any] | PendingIncrement  # both have `result` and `add_done_callback`

_ROUTE = "counter.route"  # a key in the WSGI environment


class TwoStepResource(ABC):
    """A Falcon resource whose responders get the finished work of `begin`, as their argument `work`."""

    @abstractmethod
    def begin(self, environ: Environ) -> Work:
        """Start the work for a request, without blocking. The route's fields are passed as keyword arguments."""


class TwoStepApp:
    """The server calls `begin` for a request, and the WSGI app `falcon_app` when the request's work is done."""

    def __init__(self, resources: Mapping[str, object]) -> None:
        self._router = _Router()
        self.falcon_app = new_app(resources, self._router)
        # Other methods must start no work. For example, HEAD /increment gets 405, and must not count.
        self._begin_functions = {
            (resource, method): resource.begin
            for resource in resources.values()
            if isinstance(resource, TwoStepResource)
            for method in map_http_methods(resource)
        }

    def begin(self, environ: Environ) -> Work | None:
        """Route a request, and start its work. Returns the work, or None if the response has nothing to wait for."""
        route = environ[_ROUTE] = self._router.find(environ["PATH_INFO"].removesuffix("/"))
        if route is None:
            return None
        resource, _, arguments, template = route
        method = environ["REQUEST_METHOD"]
        begin = self._begin_functions.get((resource, method))
        if begin is None:
            return None
        try:
            work = arguments["work"] = begin(environ, **arguments)
        except Exception as error:
            # Falcon's error handlers run only in the second step, so route to a responder that raises the error again.
            environ[_ROUTE] = resource, {method: partial(_raise, error)}, {}, template
            return None
        return work


class _Router(CompiledRouter):
    def find(self, uri: str, req: falcon.Request | None = None) -> Any:  # noqa: ANN401  # Falcon's type is private
        """Look up a route for `TwoStepApp.begin`. When Falcon asks later, with `req`, return the route from `begin`."""
        return super().find(uri) if req is None else req.env.get(_ROUTE)


def _raise(error: Exception, *_: object) -> NoReturn:
    raise error
