"""The last release's real code reads our ledger, as in its commands or after a rollback."""

import json
import subprocess
import sys

import msgspec
import pytest

from chaosd.ledger.ledger import Ledger
from chaosd.ledger.store import decode, encode
from tests.evidence.every_kill import KILLS
from tests.stored import stored
from tests.support.releases import LATEST, check_out
from tests.support.scenes import cuts, freezes, partial_drains
from tests.support.scenes.drains import held, taints

READER = """
import json, sys
import msgspec
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.store import decode
from chaosd.text import OpenEnum

_, types = msgspec.json.schema_components([Ledger], schema_hook=lambda _: {})
for kind in OpenEnum.__subclasses__():
    types.pop(kind.__name__, None)
enums = {name: schema["enum"] for name, schema in types.items() if "enum" in schema}
ledgers = [
    {it.id: [it.workload, it.owes_undo, it.is_partial_drain] for it in decode(text).all_intents()}
    for text in json.load(sys.stdin)
]
print(json.dumps([ledgers, enums]))
"""


def read(texts, folder=None):
    """What the chaosd in ``folder`` finds in these ledgers, and the values of its closed enums."""
    command = [sys.executable, "-c", READER]
    output = subprocess.check_output(command, cwd=folder, input=json.dumps(texts), text=True)
    return json.loads(output)


def partial_drain():
    scene, process = partial_drains.scene_of(partial_drains.deploys("web"))
    process.attempt(policy="nodes")
    assert taints(scene)
    return scene, process


@pytest.mark.realtime
@pytest.mark.parametrize("release", [LATEST, "c0165ff3"])
def test_the_last_release_reads_every_kind_of_kill_and_knows_what_to_undo(release, tmp_path):
    under_way = [held(), partial_drain(), freezes.frozen_scene(), cuts.cut_scene()]
    texts = [process.context.store.read().document.text for _, process in under_way]
    kills = [msgspec.structs.replace(it, id=f"{n:020x}") for n, it in enumerate(KILLS.values())]
    texts.append(encode(Ledger(outcomes={kill.id: kill for kill in kills})))
    texts.append(encode(decode(stored("ledger-4-c90c51eb-packed.json"))))

    found, known_enums = read(texts, check_out(release, tmp_path, "chaosd"))

    written, enums = read(texts)
    assert found == written
    assert [owes_undo for ledger in found[:4] for _, owes_undo, _ in ledger.values()] == [True] * 4
    assert [len(ledger) for ledger in found[4:]] == [len(kills), 5020]
    # It would take another value for damage, and start a new ledger.
    assert "Verdict" in known_enums
    assert {name: enums[name] for name in known_enums} == known_enums
