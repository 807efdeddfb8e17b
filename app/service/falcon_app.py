"""The Falcon application that all HTTP APIs use, and its error handlers."""

import logging
from collections.abc import Callable, Mapping
from typing import NoReturn

import falcon
from falcon.routing import CompiledRouter

_log = logging.getLogger(__name__)

# The maximum number of characters that an error quotes from a client's request.
MAX_QUOTED = 80


class FunctionResource:
    """A resource that responds to GET with the return value of a function."""

    def __init__(self, get_body: Callable[[], bytes], media_type: str = falcon.MEDIA_JSON) -> None:
        self._get_body = get_body
        self._media_type = media_type

    def on_get(self, _request: falcon.Request, response: falcon.Response) -> None:
        response.content_type = self._media_type
        response.data = self._get_body()

    on_head = on_get


def new_app(
    resources: Mapping[str, object], router: CompiledRouter | None = None
) -> falcon.App[falcon.Request, falcon.Response]:
    """Return an application that serves `resources`, which maps each route's path to its Falcon resource."""

    def handle_unknown_path(request: falcon.Request, *_: object) -> NoReturn:
        raise falcon.HTTPNotFound(
            description=f"There is no {request.path[:MAX_QUOTED]} here, only {', '.join(resources)}."
        )

    app = falcon.App(router=router)
    app.req_options.strip_url_path_trailing_slash = True
    for path, resource in resources.items():
        app.add_route(path, resource)
    app.add_error_handler(falcon.HTTPRouteNotFound, handle_unknown_path)
    app.add_error_handler(falcon.HTTPMethodNotAllowed, _handle_wrong_method)
    app.add_error_handler(Exception, _handle_unexpected_error)
    app.set_error_serializer(_serialize_as_json)
    return app


def _serialize_as_json(_request: falcon.Request, response: falcon.Response, error: falcon.HTTPError) -> None:
    """Ignore the Accept header. Falcon parses it in quadratic time, which can take 0.2 seconds for 16 KiB."""
    response.content_type = falcon.MEDIA_JSON
    response.data = error.to_json()


def _handle_wrong_method(
    request: falcon.Request, _response: falcon.Response, error: falcon.HTTPMethodNotAllowed, *_: object
) -> NoReturn:
    allowed = dict(error.headers or {})["Allow"]
    error.description = f"{request.path[:MAX_QUOTED]} takes {allowed}, but not {request.method}."
    raise error


def _handle_unexpected_error(
    request: falcon.Request, _response: falcon.Response, error: Exception, *_: object
) -> NoReturn:
    """Log an error that has no handler of its own, and respond with status 500."""
    _log.error("%s %s failed", request.method, request.path, exc_info=error)
    raise falcon.HTTPInternalServerError(
        description="The request failed because of an internal error. The server's log has the details."
    )
