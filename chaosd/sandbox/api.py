"""The API without sockets: `Api.handle` takes a Request and returns a Response.

It wraps the plain responses of rest.py with faults, denials and a journal.
"""

import time
from collections.abc import Callable
from datetime import timedelta
from functools import lru_cache
from typing import Any, override
from urllib.parse import urlencode

from chaosd.sandbox.access import Access
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.control import CONTROL_PATH, Control
from chaosd.sandbox.faults import ConnectionLost, Faults, Rule
from chaosd.sandbox.journal import MAX_TEXT, Journal, Removal, RequestRecord
from chaosd.sandbox.objects import Json, controller_of, is_deleting, labels_of
from chaosd.sandbox.requests import ApiError, Request, Response, Target, find_target
from chaosd.sandbox.rest import Rest, is_dry_run, list_page

_encode_query = lru_cache(256)(urlencode)


class Api(Rest):
    """The API server of a cluster. It is thread-safe, and requests take effect one at a time.

    `api.faults.add(Rule(...))` injects a fault. `sleep` is called with seconds when a fault delays
    a response: in virtual time, pass the clock's own `sleep`. `api.access.deny(Denial(...))` denies
    requests, in SelfSubjectAccessReviews too. `api.journal.requests` and `api.journal.removals`
    record what the cluster saw.
    """

    def __init__(
        self,
        cluster: Cluster,
        faults: Faults | None = None,
        *,
        access: Access | None = None,
        journal: Journal | None = None,
        sleep: Callable[[float], None] = time.sleep,
    ) -> None:
        super().__init__(cluster)
        self.faults = faults if faults is not None else Faults()
        self.access = access if access is not None else Access()
        self.journal = journal if journal is not None else Journal()
        self._sleep = sleep

    def handle(self, request: Request) -> Response:
        """Answer a request. Raises ConnectionLost if a fault drops the connection."""
        if request.path.startswith(CONTROL_PATH):
            return self._control(request)
        target = find_target(request.path, self.cluster.resources)
        verb = request.verb(target)
        rule = self.faults.pick(verb, request.path, continued=bool(request.param("continue")))
        took_effect = False
        status: int | None = None
        try:
            response = self._fault(rule, "before", request) if rule else None
            if response is None:
                took_effect = verb != "watch"
                if rule is not None and rule.do == "stale":
                    response = self._stale(rule, request)
                else:
                    response = self._respond(request, verb, target)
                if rule is not None:
                    response = self._fault(rule, "after", request) or response
            status = response.status
            return response
        finally:
            self._log(request, verb, status, took_effect)

    def _control(self, request: Request) -> Response:
        try:
            body = Control(self.faults, self.access, self.journal).answer(request)
        except ApiError as error:
            return self._refuse(error)
        return self._finish(200, body)

    def _fault(self, rule: Rule, when: str, request: Request) -> Response | None:
        """Apply a rule at this point. Returns the response that replaces the real one, if any."""
        if rule.when != when or rule.do == "stale":
            return None
        if rule.do == "expired":
            return self._refuse(_expired(request.param("continue") if rule.resumes else None))
        if rule.do in ("lost", "reset"):
            raise ConnectionLost(before_effect=when == "before", reset=rule.do == "reset")
        if rule.do == "status":
            return self._refuse(_injected(rule))
        limit = request.timeout
        self._sleep(rule.seconds if limit is None else min(rule.seconds, limit))
        if limit is None or rule.seconds < limit:
            return None
        message = "Timeout: request did not complete within the requested timeout"
        return self._refuse(ApiError(504, "Timeout", message))

    def _stale(self, rule: Rule, request: Request) -> Response:
        """Answer as an API server that lags behind would, but with the current permissions."""
        past = self.cluster.snapshot(self.cluster.now() - timedelta(seconds=rule.seconds))
        return Api(past, access=self.access).handle(request)

    @override
    def _answer(self, request: Request, verb: str, target: Target | None) -> tuple[int, Any]:
        self.access.check(request, verb, target)
        if target is None or target.resource.id != "pods":
            return super()._answer(request, verb, target)
        match verb, target.subresource:
            case ("delete", "") | ("create", "eviction"):
                pods = [self.cluster.get("pods", target.namespace, target.name)]
            case "deletecollection", "":
                pods = [*list_page(self.cluster, target, request)[0]]
            case _:
                pods = []
        answer = super()._answer(request, verb, target)
        for pod in filter(None, pods):
            self._log_removal(request, verb, target, pod)
        return answer

    @override
    def _review(self, request: Request) -> Json:
        body = request.json()
        return {**body, "status": {"allowed": self.access.allows(body.get("spec") or {})}}

    def _log(self, request: Request, verb: str, status: int | None, took_effect: bool) -> None:
        self.journal.add_request(
            RequestRecord(
                at=self.cluster.now(),
                verb=verb,
                method=request.method,
                path=request.path[:MAX_TEXT],
                query=_encode_query(tuple(request.query))[:MAX_TEXT],
                user_agent=request.header("user-agent")[:MAX_TEXT],
                status=status,
                took_effect=took_effect,
            )
        )

    def _log_removal(self, request: Request, verb: str, target: Target, pod: Json) -> None:
        owner = controller_of(pod)
        self.journal.add_removal(
            Removal(
                at=self.cluster.now(),
                namespace=pod["metadata"]["namespace"],
                name=pod["metadata"]["name"],
                uid=pod["metadata"]["uid"],
                labels=dict(labels_of(pod)),
                by="eviction" if target.subresource else "delete",
                dry_run=is_dry_run(request, verb, target),
                already_terminating=is_deleting(pod),
                owner=f"{owner['kind']}/{owner['name']}" if owner else "",
                user_agent=request.header("user-agent")[:MAX_TEXT],
            )
        )


def _expired(new_token: str | None) -> ApiError:
    """410 for a continue token whose revision has been compacted."""
    error = ApiError(410, "Expired", "The provided continue parameter is too old")
    error.body["metadata"] = {"continue": new_token} if new_token else {}
    return error


_INJECTED = {
    429: (
        "TooManyRequests",
        "the server has received too many requests and has asked us to try again later",
    ),
    500: ("InternalError", "an error on the server has prevented the request from succeeding"),
    503: ("ServiceUnavailable", "the server is currently unable to handle the request"),
    504: ("Timeout", "the server was unable to return a response in the time allotted"),
}


def _injected(rule: Rule) -> ApiError:
    reason, message = _INJECTED.get(rule.status, ("", "injected fault"))
    details = {"retryAfterSeconds": rule.retry_after} if rule.retry_after else {}
    return ApiError(rule.status, reason, message, details, retry_after=rule.retry_after)
