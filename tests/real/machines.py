"""Stand-ins for EC2 and for the kubelet that would run a helper pod."""

import boto3

from chaosd.ledger.ledger import Intent
from tests.contract.manifests import Json
from tests.contract.site import Place
from tests.real.fleet import PATIENCE
from tests.support.waiting import until

PRIVILEGED = {"pod-security.kubernetes.io/enforce": "privileged"}
REGION = "eu-west-1"
KEYS = {"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test"}


def helper_pod(place: Place, intent: Intent) -> Json:
    """The helper pod of an intent, once it is there."""
    return until(lambda: place.get("pods", f"chaosd-helper-{intent.id}"), seconds=PATIENCE)


def runs(place: Place, pod: Json, container_id: str, restarts: int) -> None:
    """Report the container that a pod runs, as its kubelet does."""
    name = pod["metadata"]["name"]
    pods = place.get("pods", name)
    assert pods is not None
    (status,) = pods["status"]["containerStatuses"]
    status |= {"containerID": f"containerd://{container_id}", "restartCount": restarts}
    place.patch("pods", name, {"status": {"containerStatuses": [status]}}, "status")


class Machines:
    """EC2 at moto's server, and a proxy that can lose the answer to an end."""

    def __init__(self, address: str) -> None:
        self.address = address
        session = boto3.session.Session(
            aws_access_key_id="test", aws_secret_access_key="test", region_name=REGION
        )
        self._ec2 = session.client("ec2", endpoint_url=address)

    def start(self, count: int) -> list[str]:
        """So many machines; their IDs."""
        image = self._ec2.describe_images()["Images"][0]["ImageId"]
        made = self._ec2.run_instances(ImageId=image, MinCount=count, MaxCount=count)
        return [instance["InstanceId"] for instance in made["Instances"]]

    def states(self) -> dict[str, str]:
        """The state of each machine."""
        reservations = self._ec2.describe_instances()["Reservations"]
        machines = [instance for group in reservations for instance in group["Instances"]]
        return {machine["InstanceId"]: machine["State"]["Name"] for machine in machines}
