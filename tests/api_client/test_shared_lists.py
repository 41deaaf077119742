"""Many reads of a kind are answered from one list, as the API server would answer them."""

from itertools import chain

import pytest

from chaosd.api_client.api import Api
from chaosd.api_client.resources import CONFIG_MAPS, HTTP_ROUTES, PODS
from chaosd.calls import Answered, NotFound
from chaosd.k8s.meta import Object
from chaosd.k8s.pods import Pod
from tests.support import scenarios
from tests.support.lab import Lab
from tests.support.sandbox import Denial
from tests.support.scripted import NO_RETRIES, ScriptedTransport, reply


def lab_with(pods: int) -> Lab:
    lab = Lab()
    with lab.filled() as cluster:
        for number in range(pods):
            labels = {"app": f"app-{number % 3}", **({"n": str(number)} if number % 2 else {})}
            scenarios.pod(cluster, f"ns-{number % 2}", f"pod-{number}", labels=labels)
    return lab


def sharing(lab: Lab, cheap: int = 1_000, *, may_list_all: bool = True) -> Api:
    return lab.api.for_one_question(most=0).with_shared_lists(cheap, may_list_all=may_list_all)


def read_pods(api: Api, numbers: range) -> None:
    for number in numbers:
        assert api.get(PODS, f"ns-{number % 2}", f"pod-{number}", Pod).name == f"pod-{number}"


@pytest.mark.parametrize("namespace", [None, "ns-1", "nowhere"])
@pytest.mark.parametrize(
    ("labels", "fields"),
    [
        ("", ""),
        ("app=app-1", ""),
        ("app!=app-1,n", ""),
        ("app in (app-0,app-2),!n", ""),
        ("n>11", "spec.nodeName=node-a"),
        ("", "metadata.name=pod-3"),
        ("", "status.phase!=Succeeded,status.phase!=Failed"),
    ],
)
def test_selectors_and_pages_are_the_servers(
    namespace: str | None, labels: str, fields: str
) -> None:
    lab = lab_with(40)
    api = sharing(lab)
    read_pods(api, range(5))
    expected = list(lab.api.pages(PODS, namespace, Pod, labels=labels, fields=fields, limit=7))
    lab.requests()
    assert list(api.pages(PODS, namespace, Pod, labels=labels, fields=fields, limit=7)) == expected
    assert not lab.requests()


def test_the_server_decides_what_the_list_cannot() -> None:
    lab = lab_with(6)
    api = sharing(lab)
    read_pods(api, range(6))
    scenarios.pod(lab.cluster, "ns-0", "pod-6")
    lab.requests()
    read_pods(api, range(6, 7))
    with pytest.raises(NotFound):
        api.get(PODS, "ns-0", "gone", Pod)
    list(api.pages(PODS, None, Pod, fields="status.podIP=10.0.0.1"))
    assert len(lab.requests()) == 3


def listed_and_caching(lab: Lab) -> Api:
    api = lab.api.for_one_question().with_shared_lists(1_000, may_list_all=True)
    read_pods(api, range(5))
    lab.requests()
    return api


def test_what_a_list_can_answer_again_is_kept_until_another_namespace_needs_room() -> None:
    """Between two workloads of a namespace, ``explain`` reads chaosd's own pod."""
    lab = lab_with(600)
    api = listed_and_caching(lab)
    (first,) = api.pages(PODS, "ns-0", Pod)
    read_pods(api, range(11, 12))
    assert next(api.pages(PODS, "ns-0", Pod)) is first
    list(api.pages(PODS, "ns-1", Pod, limit=100))
    read_pods(api, range(13, 14))
    (again,) = api.pages(PODS, "ns-0", Pod)
    assert again == first
    assert again is not first
    assert not lab.requests()


def test_what_only_the_server_can_answer_is_asked_once() -> None:
    """A tenant's pods may name owners that don't exist, and each policy looks for them."""
    lab = lab_with(600)
    api = listed_and_caching(lab)
    for namespace in ("ns-0", "ns-1") * 3:
        list(api.pages(PODS, namespace, Pod))
        with pytest.raises(NotFound):
            api.get(PODS, namespace, "gone", Pod)
    assert len(lab.requests()) == 2


def test_a_long_list_waits_until_single_reads_have_cost_as_much() -> None:
    lab = lab_with(600)
    read_pods(sharing(lab, cheap=0), range(100))
    verbs = [request.verb for request in lab.requests()]
    assert verbs == [*["get"] * 4, "list", *["get"] * 9, *["list"] * 3]


@pytest.mark.parametrize("may_list_all", [True, False])
def test_without_the_permission_reads_stay_single(may_list_all: bool) -> None:
    lab = lab_with(40)
    lab.sandbox.access.deny(Denial("list", "", "pods"))
    read_pods(sharing(lab, may_list_all=may_list_all), range(40))
    refused = [request.path for request in lab.requests() if request.verb == "list"]
    assert len(refused) == len(set(refused)) == 2 + may_list_all


def test_a_missing_kind_is_not_asked_for_in_each_namespace() -> None:
    lab = lab_with(0)
    api = sharing(lab)
    for number in range(20):
        with pytest.raises(NotFound):
            list(api.pages(HTTP_ROUTES, f"ns-{number}", Object))
    assert len(lab.requests()) == 5


def test_config_maps_are_never_listed_for_others() -> None:
    lab = lab_with(0)
    api = sharing(lab)
    assert not list(chain(*(api.pages(CONFIG_MAPS, f"ns-{n}", Object) for n in range(9))))
    assert all("/namespaces/" in request.path for request in lab.requests())


def test_nor_is_one_whose_api_group_is_missing() -> None:
    """A real API server answers that with plain text."""
    transport = ScriptedTransport([reply(404, b"404 page not found\n")] * 5)
    api = Api(transport, lab_with(0).api.clock, retry=NO_RETRIES)
    api = api.for_one_question().with_shared_lists(1_000, may_list_all=True)
    for number in range(20):
        with pytest.raises(Answered) as raised:
            list(api.pages(HTTP_ROUTES, f"ns-{number}", Object))
        assert raised.value.status == 404


def test_a_page_of_large_objects_is_short() -> None:
    """Compressed, a tenant's thousand pods of a megabyte each fit into a list."""
    lab = lab_with(40)
    for namespace, name in lab.cluster.keys("pods"):
        with lab.cluster.edit("pods", namespace, name) as pod:
            pod["metadata"]["annotations"] = {"filler": "x" * 250_000}
    api = sharing(lab)
    read_pods(api, range(5))
    lab.requests()
    pages = [[pod.name for pod in page] for page in api.pages(PODS, None, Pod)]
    assert not lab.requests()
    assert max(map(len, pages)) < 20
    assert [*chain(*pages)] == [name for _, name in sorted(lab.cluster.keys("pods"))]


def test_a_list_goes_on_where_it_was_although_a_newer_one_has_come() -> None:
    lab = lab_with(20)
    api = sharing(lab)
    for number in range(4):
        list(api.pages(PODS, f"empty-{number}", Object))
    pages = api.pages(PODS, None, Object, limit=7)
    first = next(pages)
    lab.cluster.remove("pods", "ns-0", "pod-0")
    read_pods(api, range(1, 7))
    assert len({pod.name for pod in chain(first, *pages)}) == 20
