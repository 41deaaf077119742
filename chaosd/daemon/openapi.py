"""The OpenAPI 3.1 document of the API, generated from the types that it reads and sends."""

from collections.abc import Callable, Mapping, Sequence
from http import HTTPStatus
from importlib.metadata import version
from typing import Any, NamedTuple

import msgspec
from msgspec import Struct

from chaosd.daemon.queries import ParameterError, without_none

PROBLEM_TYPE = "application/problem+json"
_REF = "#/components/schemas/{name}"
_DESCRIPTION = (
    "What the status page shows, as JSON. It is read-only and has no login of its own. "
    "Later releases may add fields and values, so ignore unknown ones."
)
type Json = dict[str, Any]


class Problem(Struct, frozen=True):
    """Why there is no answer (RFC 9457). ``mistakes`` are the parameters that are wrong."""

    title: str
    status: int
    detail: str
    mistakes: tuple[ParameterError, ...] = ()
    type: str = "about:blank"


class Endpoint(NamedTuple):
    """A GET of the API: ``respond`` takes a ``query``, and returns an ``answer`` or raises one of
    the ``errors``."""

    name: str
    summary: str
    query: type[Struct]
    answer: type
    respond: Callable[[Any], object]
    errors: Sequence[HTTPStatus] = ()


def openapi_document(endpoints: Sequence[Endpoint]) -> Json:
    """The document that describes these endpoints."""
    types = [*(endpoint.answer for endpoint in endpoints), Problem]
    (*answers, problem), components = msgspec.json.schema_components(types, ref_template=_REF)
    paths = {
        f"/{endpoint.name}": {"get": _operation(endpoint, answer, problem)}
        for endpoint, answer in zip(endpoints, answers, strict=True)
    }
    return {
        "openapi": "3.1.0",
        "info": {"title": "chaosd", "version": version("chaosd"), "description": _DESCRIPTION},
        "servers": [{"url": ".", "description": "where this document is"}],
        "paths": paths,
        "components": {"schemas": dict(sorted(components.items()))},
    }


def _operation(endpoint: Endpoint, answer: Json, problem: Json) -> Json:
    responses = {"200": _response("The answer.", "application/json", answer)}
    for code in sorted(endpoint.errors):
        responses[str(code.value)] = _response(f"{code.phrase}.", PROBLEM_TYPE, problem)
    if HTTPStatus.TOO_MANY_REQUESTS in endpoint.errors:
        retry_after = {"description": "Seconds to wait.", "schema": {"type": "integer"}}
        responses["429"]["headers"] = {"Retry-After": retry_after}
    return {
        "operationId": endpoint.name,
        "summary": endpoint.summary,
        "parameters": [_parameter(field) for field in msgspec.structs.fields(endpoint.query)],
        "responses": responses,
    }


def _parameter(field: msgspec.structs.FieldInfo) -> Json:
    (schema,), components = msgspec.json.schema_components([without_none(field.type)])
    description = schema.pop("description")
    if components:  # an enum
        (enum,) = components.values()
        schema = {"enum": enum["enum"]}
    if not field.required and field.default:
        schema["default"] = field.default
    return {
        "name": field.encode_name,
        "in": "query",
        "required": field.required,
        "description": description,
        "schema": schema,
    }


def _response(description: str, media_type: str, schema: Mapping[str, Any]) -> Json:
    return {"description": description, "content": {media_type: {"schema": schema}}}
