"""The routes of the status page and its API."""

from functools import cache, partial
from http import HTTPStatus

import msgspec
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import BaseRoute, Route

from chaosd.daemon.api import Api
from chaosd.daemon.json_response import json_response
from chaosd.daemon.openapi import PROBLEM_TYPE, Endpoint, Problem, openapi_document
from chaosd.daemon.pages import Pages, wants_html
from chaosd.daemon.queries import BadQuery, read_query
from chaosd.daemon.wiring import Connection
from chaosd.kill.context import Context

API = "/api/v1"
_DEFAULT_DETAILS = {
    HTTPStatus.NOT_FOUND: f"{API}/openapi.json lists the available paths",
    HTTPStatus.METHOD_NOT_ALLOWED: "everything here is read-only: GET or HEAD",
    HTTPStatus.INTERNAL_SERVER_ERROR: "chaosd failed to answer: its log says why",
}


class Web:
    """The API and the pages of one process."""

    def __init__(self, context: Context, connection: Connection) -> None:
        self.api = Api(context, connection)
        self.pages = Pages(self.api, context, connection.namespace)

    def routes(self) -> list[BaseRoute]:
        endpoints = self.api.endpoints()
        document = cache(partial(openapi_document, endpoints))
        return [
            *(
                Route(f"{API}/{endpoint.name}", partial(_respond, endpoint))
                for endpoint in endpoints
            ),
            Route(f"{API}/openapi.json", lambda _: json_response(document())),
            *self.pages.routes(),
        ]

    def explain_error(
        self,
        request: Request,
        error: Exception,
        code: HTTPStatus,
        headers: dict[str, str],
        detail: str,
    ) -> Response | None:
        """Answer with a problem document or an error page; None if the client expects neither."""
        if request.scope["path"].startswith(API):
            errors = error.errors if isinstance(error, BadQuery) else ()
            problem = Problem(
                code.phrase, code.value, detail or _DEFAULT_DETAILS.get(code, ""), errors
            )
            return Response(msgspec.json.encode(problem), code, headers, PROBLEM_TYPE)
        if wants_html(request.headers.get("accept", "")):
            return self.pages.failure(request, code, headers, detail)
        return None


def _respond(endpoint: Endpoint, request: Request) -> Response:
    return json_response(endpoint.respond(read_query(endpoint.query, request.query_params)))
