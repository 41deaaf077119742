"""Long texts from workload owners in the log and the ledger."""

import pytest

from chaosd.history.revision import release_of, releases_since
from chaosd.outputs.logs.log import without_secrets
from tests.victims.subjects import workload


@pytest.mark.parametrize("word", ["eyJ", "token"])
def test_secrets_are_redacted_in_linear_time(word: str) -> None:
    assert without_secrets(word * 100_000) == word * 100_000


def test_a_long_revision_is_cut() -> None:
    release = release_of(workload(annotations={"deployment.kubernetes.io/revision": "9" * 200_000}))
    assert len(release) == 253
    assert releases_since("1", release)
