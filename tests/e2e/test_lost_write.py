"""A store loses writes in a crash. Its page and the report lead its owner to a confirmed fix."""

import html
import re
from dataclasses import replace

import pytest

from tests.e2e.cluster import PATIENCE, Cluster
from tests.e2e.manifests import Json, Workload
from tests.e2e.release import Release
from tests.support.waiting import until

pytestmark = pytest.mark.full

_STORE = """
import os, signal, sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        with open(sys.argv[1], "a+") as file:
            if self.path.startswith("/write/"):
                print(self.path.removeprefix("/write/"), file=file)
            file.seek(0)
            body = file.read().encode() if self.path == "/all" else b""
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass

if sys.argv[2:] == ["--start-empty"]:
    open(sys.argv[1], "w").close()
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
ThreadingHTTPServer(("", 8080), Handler).serve_forever()
"""
_WITNESS = """
import itertools, socket, threading, time
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen

store, started, last_success = socket.gethostbyname("store"), time.time(), time.monotonic()
ok = failed = lost = checks = outage = 0
written, lock = set(), threading.Lock()

def gap():
    seconds = time.monotonic() - last_success
    return seconds if seconds > 1 else 0

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        with lock:
            text = (
                f'chaosd_witness_operations_total{{result="ok"}} {ok}\\n'
                f'chaosd_witness_operations_total{{result="failed"}} {failed}\\n'
                f"chaosd_witness_outage_seconds_total {outage + gap()}\\n"
                f"chaosd_witness_lost_total {lost}\\n"
                f"chaosd_witness_checks_total {checks}\\n"
                "chaosd_witness_tolerance_seconds 90\\n"
                f"process_start_time_seconds {started}\\n"
            )
        self.send_response(200)
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_):
        pass

threading.Thread(target=ThreadingHTTPServer(("", 8080), Handler).serve_forever).start()
for number in itertools.count():
    time.sleep(0.2)
    try:
        urlopen(f"http://{store}/write/{number}", timeout=2).close()
        written.add(str(number))
        with lock:
            ok, outage, last_success = ok + 1, outage + gap(), time.monotonic()
        if number % 5 == 0:
            found = set(urlopen(f"http://{store}/all", timeout=2).read().decode().split())
            with lock:
                lost, checks = lost + len(written - found), checks + 1
            written &= found
    except (OSError, HTTPException):
        failed += 1
"""
# A pod's /dev/shm outlasts a crash of its container.
FIXED = Workload("store", ("python3", "-c", _STORE, "/dev/shm/writes"), replicas=1, grace=10)
FAULTY = replace(FIXED, command=(*FIXED.command, "--start-empty"), grace=5)
WITNESS = Workload("witness", ("python3", "-c", _WITNESS), replicas=1, grace=1)
STILL_LISTED = "It lost data, and no retest has confirmed a fix."


class Owner:
    """Deploys the store and its witness, and reads what chaosd says of the store."""

    def __init__(self, cluster: Cluster, chaosd: Release) -> None:
        self._cluster, self._chaosd = cluster, chaosd
        self.name = FIXED.key(chaosd.shop)

    def deploy(self, workload: Workload) -> None:
        cluster, shop = self._cluster, self._chaosd.shop
        is_store = workload is not WITNESS
        manifests = workload.manifests(
            cluster.workload_image, cluster.steady_affinity, opt_in=is_store
        )
        key, value = ("witness", "witness:80") if is_store else ("witness-for", "deployment/store")
        manifests[0]["spec"]["template"]["metadata"]["annotations"] = {f"chaosd.io/{key}": value}
        cluster.apply(shop, manifests)
        rollout = ("rollout", "status", f"deployment/{workload.name}", f"--timeout={PATIENCE}s")
        cluster.kubectl("-n", shop, *rollout)
        cluster.pod_uids(shop, workload)

    def wait_for_read_backs(self) -> None:
        path = f"/api/v1/namespaces/{self._chaosd.shop}/services/witness:80/proxy/metrics"

        def count() -> int:
            found = re.search(r"checks_total (\d+)", self._cluster.get_text(path) or "")
            return int(found[1]) if found else 0

        before = until(count, "a read-back", PATIENCE)
        until(lambda: count() >= before + 3, "more read-backs", PATIENCE)

    def attempt(self) -> Json:
        return self._chaosd.ask("attempt", "crash", "--target", self.name, check=False)

    def entry(self) -> Json:
        (entry,) = self._chaosd.ask("report", self.name)["workloads"]
        return entry

    def read_page(self) -> str:
        """From inside the pod: the page listens only on its loopback."""
        address = f"http://127.0.0.1:8081/workloads?target={self.name}"
        program = f"import urllib.request as r; print(r.urlopen('{address}').read().decode())"
        page = self._chaosd.kubectl("exec", "deployment/chaosd", "--", "python", "-c", program)
        return " ".join(html.unescape(re.sub(r"<[^>]*>", "", page)).split())

    def expect(self, *sentences: str) -> None:
        """Wait until the page has these, and check that the report's text has them too."""

        def has_all(text: str) -> bool:
            return all(sentence in " ".join(text.split()) for sentence in sentences)

        until(lambda: has_all(self.read_page()), f"a page with {sentences}", PATIENCE)
        report = self._chaosd.run("report", self.name).stdout
        assert has_all(report), report


def test_a_lost_write_its_fix_forgive_and_the_retest(cluster: Cluster, chaosd: Release) -> None:
    owner = Owner(cluster, chaosd)
    forgive = f"chaosd forgive {owner.name}"
    owner.deploy(FAULTY)
    owner.deploy(WITNESS)
    chaosd.install(chaosd.live(chaosd.policy("crash", deadline="90s", spareFailed=None)))
    owner.wait_for_read_backs()
    owner.expect("Next test: by policy crash")

    chaosd.wait_for_verdict(owner.attempt()["intent"])
    owner.expect("Next test: none.", forgive)
    assert (owner.entry()["status"], owner.entry()["spared"]) == ("needsFix", "dataLost")

    owner.deploy(FIXED)
    owner.wait_for_read_backs()  # the rollout has lost writes too, and `forgive` must cover them
    owner.expect(STILL_LISTED, "Next test: none.", forgive)
    (group,) = chaosd.ask("report", chaosd.shop)["overview"]["blocked"]
    assert (group["code"], group["workloads"]) == ("dataLost", [owner.name])
    assert chaosd.ask("explain", owner.name)["nextTest"] == owner.entry()["nextTest"]
    assert "dataLost" in str(owner.attempt()["reasons"])

    chaosd.run("forgive", owner.name)
    owner.expect(STILL_LISTED, "Next test: by policy crash")

    retest = until(lambda: owner.attempt().get("intent"), "the retest", PATIENCE)
    chaosd.wait_for_verdict(retest)
    until(lambda: "losesData" in str(owner.entry()["fixed"]), "a confirmed fix", PATIENCE)
    assert owner.entry()["spared"] is None
    assert "It lost data" not in owner.read_page()
