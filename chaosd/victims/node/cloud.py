"""Terminate the machine of a node through its cloud's API. Only EC2 is supported.

The request is sent once. A process that hangs just before it, for longer than
``Ec2.settles_after``, can still terminate the machine after its intent has been settled.

To add a cloud, write a class like :class:`Ec2`, and change the code that uses it.
"""

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import datetime, timedelta
from importlib.util import find_spec
from typing import Any

lazy import boto3
lazy from botocore import exceptions as aws
lazy from botocore.config import Config

from chaosd.calls import Answered, CallFailed, NotFound, NotSent, ServerFault, Unanswered
from chaosd.ledger.ledger import Step, StepState
from chaosd.victims.target import Struck

_SCHEME = "aws://"
_READ_TIMEOUT = 5.0
# https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-throttling.html
_THROTTLED = frozenset({"RequestLimitExceeded", "Throttling", "ThrottlingException"})
_TERMINATED_STATES = ("shutting-down", "terminated")


class OutOfReach(CallFailed):
    """Only chaosd's pod can ask the cloud."""


def fence_machine(cloud: Ec2, step: Step, now: datetime, give_up_at: datetime) -> Struck:
    """Ask the cloud whether a request to terminate the step's machine took effect.

    It did if the machine is shutting down or gone. While the machine runs, nothing is known until a
    late request can no longer be accepted. If the cloud has not answered by ``give_up_at``, the
    machine counts as terminated: that is the safe side, and the intent can't stay open forever.
    Raises CallFailed.
    """
    settled_at = step.strike_by + timedelta(seconds=cloud.settles_after)
    try:
        state = cloud.machine(step.victim.identity)
    except CallFailed as error:
        if now < max(settled_at, give_up_at):
            raise
        detail = f"its state can't be read, so it is assumed terminated: {error}"
        return Struck(StepState.KILLED, detail)
    if state in _TERMINATED_STATES:
        return Struck(StepState.KILLED, f"the machine is {state}")
    if now < settled_at:
        return Struck(None, f"the machine is {state}, and the request may still take effect")
    return Struck(StepState.FAILED, f"the machine is still {state}")


class Ec2:
    """EC2 instances, identified by a node's ``spec.providerID``.

    Every method has its own timeout and raises CallFailed. ``session`` creates a boto3 session, and
    ``endpoint`` overrides the region's address. ``is_remote`` marks a command outside chaosd's pod,
    which must not use its caller's credentials: it gets OutOfReach, and nothing is sent.
    """

    settles_after = 1200.0
    """Seconds after which an unanswered request can no longer take effect. EC2 rejects requests
    that were signed over 15 minutes ago (RequestExpired), and five more allow for clock skew.
    https://docs.aws.amazon.com/AWSEC2/latest/APIReference/errors-overview.html"""

    def __init__(
        self,
        session: Callable[[], Any] | None = None,
        endpoint: str | None = None,
        *,
        is_remote: bool = False,
    ) -> None:
        self._is_remote = is_remote
        self._new_session = session or _session
        self._endpoint = endpoint

    def objection(self, provider_id: str) -> str | None:
        """Why the machine can't be terminated, according to EC2's dry run; None if it can.

        The usual causes are missing credentials or permissions, and termination protection.
        """
        try:
            with self._client_for(provider_id, _READ_TIMEOUT, tries=2) as (ec2, instance):
                protection = ec2.describe_instance_attribute(
                    InstanceId=instance, Attribute="disableApiTermination"
                )
                if protection["DisableApiTermination"].get("Value"):
                    return f"instance {instance} is protected from termination"
                ec2.terminate_instances(InstanceIds=[instance], DryRun=True)
        except NotSent as error:
            return str(error)
        except Answered as error:
            # The answer of a dry run that would have been granted.
            return None if error.reason == "DryRunOperation" else str(error)
        return None

    def terminate(self, provider_id: str, timeout: float) -> None:
        """Terminate the machine. Sent once; after Unanswered, it may have taken effect."""
        with self._client_for(provider_id, timeout / 2, tries=1) as (ec2, instance):
            ec2.terminate_instances(InstanceIds=[instance])

    def machine(self, provider_id: str) -> str:
        """The machine's state, such as ``running``. EC2 forgets a terminated one after an hour."""
        try:
            with self._client_for(provider_id, _READ_TIMEOUT, tries=3) as (ec2, instance):
                reservations = ec2.describe_instances(InstanceIds=[instance])["Reservations"]
        except NotFound:
            return "terminated"
        states = [item["State"]["Name"] for group in reservations for item in group["Instances"]]
        return str(states[0]) if states else "terminated"

    @contextmanager
    def _client_for(
        self, provider_id: str, timeout: float, tries: int
    ) -> Iterator[tuple[Any, str]]:
        """Yield a client for the machine's region and the instance ID, and translate errors.

        ``timeout`` in seconds applies to connecting, and again to the response.
        """
        if not (provider_id.startswith(_SCHEME) and _instance_id(provider_id).startswith("i-")):
            raise NotSent(
                f"its providerID {provider_id!r} is not an EC2 instance (aws:///eu-west-1a/i-0abc)"
            )
        if self._is_remote:
            raise OutOfReach("only chaosd's pod has its credentials")
        with _translate_errors():
            config = Config(
                connect_timeout=timeout,
                read_timeout=timeout,
                retries={"mode": "standard", "total_max_attempts": tries},
            )
            client = self._new_session().client(
                "ec2", region_name=_region(provider_id), endpoint_url=self._endpoint, config=config
            )
            try:
                yield client, _instance_id(provider_id)
            finally:
                client.close()


def _instance_id(provider_id: str) -> str:
    return provider_id.rpartition("/")[2]


def _region(provider_id: str) -> str | None:
    """The region of the zone in a provider ID; None, for boto3's default, if it has none.

    A region's name ends with its number, and a zone's continues from there: ``eu-west-1a``,
    ``us-west-2-lax-1a``.
    """
    match = re.search(r"/([^/]+?-\d+)[^/]*/[^/]*$", provider_id)
    return match[1] if match else None


def _session() -> Any:
    return boto3.session.Session()


@contextmanager
def _translate_errors() -> Iterator[None]:
    """Turn boto3's exceptions into those of :mod:`chaosd.calls`."""
    if not find_spec("boto3"):
        raise NotSent('boto3 is not installed: pip install "chaosd[aws]"')
    try:
        yield
    except aws.ClientError as error:
        raise _to_call_error(error) from error
    except (aws.ConnectTimeoutError, aws.EndpointConnectionError) as error:
        raise NotSent(str(error)) from error
    except aws.HTTPClientError as error:
        raise Unanswered(str(error)) from error
    except aws.BotoCoreError as error:
        # Among them NoCredentialsError: nothing is sent without a signature.
        raise NotSent(str(error)) from error


def _to_call_error(error: Any) -> CallFailed:
    answer = error.response.get("Error", {})
    code = str(answer.get("Code", ""))
    message = str(answer.get("Message", ""))
    status = int(error.response.get("ResponseMetadata", {}).get("HTTPStatusCode", 0))
    kind: type[Answered] = Answered
    if code.startswith("InvalidInstanceID"):
        kind = NotFound
    elif code not in _THROTTLED and not 400 <= status < 500:
        kind = ServerFault
    return kind(status, code, message)
