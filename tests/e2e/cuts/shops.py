"""Apps on gunicorn, and a client that calls each of their pods. It shares no code with chaosd."""

import json
import select
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from typing import IO

from tests.e2e.cuts.calls import Met
from tests.e2e.manifests import Json
from tests.e2e.outside import run_outside
from tests.e2e.release import Release
from tests.e2e.stores.manifests import OPT_IN, service
from tests.e2e.stores.place import Place
from tests.support.waiting import until


class Caller:
    met: Met
    """Set when it has stopped."""

    def __init__(self, output: IO[str]) -> None:
        self._output = output

    def wait_for_failure(self) -> None:
        until(lambda: select.select([self._output], [], [], 0)[0], "a failed request")


def deploy_shop(place: Place, style: str, dependency: str, **variables: str) -> None:
    command = ("gunicorn", "--workers=4", "--bind=:8080", "shop:app")
    container = place.site.container(style, *command, STYLE=style, **variables)
    probe = {"httpGet": {"path": "/", "port": 8080}, "periodSeconds": 5, "timeoutSeconds": 2}
    container["startupProbe"] = probe | {"failureThreshold": 30}
    container["livenessProbe"] = container["readinessProbe"] = probe
    deployment = place.site.deployment(container, replicas=2, grace=30)
    annotations = {"chaosd.io/cut": dependency, "chaosd.io/check-path": "/orders"}
    deployment["metadata"] |= {"labels": OPT_IN, "annotations": annotations}
    place.apply([deployment, service(style, {"app": style}, {"http": 8080})])


@contextmanager
def calling(place: Place, app: str, path: str = "/orders") -> Iterator[Caller]:
    """Call each pod during the block, and four times after it."""
    pods = {pod["metadata"]["name"]: pod["status"]["podIP"] for pod in place.wait_for(app, 2)}
    in_pod = ("kubectl", "-n", place.namespace, "exec", "-i", "deployment/client", "--")
    command = [*in_pod, "python", "caller.py", *(f"http://{ip}:8080{path}" for ip in pods.values())]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(command, env=place.cluster.environ, text=True, **pipes) as client:
        assert client.stdout.readline() == "started\n"
        caller = Caller(client.stdout)
        yield caller
        report = json.loads(client.communicate(timeout=60)[0].splitlines()[-1])
        caller.met = Met(dict(zip(pods, report["calls"], strict=True)), report["stalls"])


def cut(chaosd: Release, place: Place, workload: str, policy: str = "cut") -> tuple[Json, Json]:
    """Cut as a pipeline does. Returns the verdict, and the kill as the history has it."""
    key = f"{place.namespace}/{workload}"
    _, text = run_outside(chaosd, "attempt", policy, "--target", key, "--verdict", "--output=json")
    _, history = run_outside(chaosd, "history", key, "--output=json")
    return json.loads(text)["verdict"], json.loads(history)["kills"][0]
