"""The ``chaosd.io/`` labels and annotations that owners write: one table, and one reader.

The reader is lenient, except where that would permit a kill. The table also makes
docs/annotations.md.
"""

from collections.abc import Iterable, Mapping
from enum import Enum, IntEnum, auto

from msgspec import Struct

from chaosd.k8s.meta import Object, Texts
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import Workload

PREFIX = "chaosd.io/"
ENABLED = "chaosd.io/enabled"
ALLOW_OUTAGE = "chaosd.io/allow-outage"
ALLOW_DATA_LOSS = "chaosd.io/allow-data-loss"
CUT = "chaosd.io/cut"
ACTIONS = "chaosd.io/actions"
PAUSED_UNTIL = "chaosd.io/paused-until"
WINDOWS = "chaosd.io/windows"
MEAN_TIME = "chaosd.io/mean-time-between-kills"
MIN_GAP = "chaosd.io/min-gap"
WITNESS = "chaosd.io/witness"
WITNESS_FOR = "chaosd.io/witness-for"
SHUTDOWN_PROBE = "chaosd.io/shutdown-probe"
CHECK_PATH = "chaosd.io/check-path"
SLOW_PATH = "chaosd.io/slow-path"
CHECK_SERVICE = "chaosd.io/check-service"
IGNORE_RISKS = "chaosd.io/ignore-risks"

OWN_KEYS = frozenset(
    {
        "chaosd.io/activity",
        "chaosd.io/drain",
        "chaosd.io/drained-by",
        "chaosd.io/fenced",
        "chaosd.io/halt",
        "chaosd.io/helper",
        "chaosd.io/intent",
        "chaosd.io/ledger-uid",
        "chaosd.io/set-aside",
        "chaosd.io/struck",
        "chaosd.io/victim",
    }
)
"""The keys that chaosd writes itself, and the halt on its ledger."""

MAX_LENGTH = 1024
"""Characters in a value that chaosd parses. Kubernetes allows 256 KiB."""
TOO_LONG = f"too long: write at most {MAX_LENGTH:,} characters"


class Place(IntEnum):
    """Where a key can be written. The last two are on a pod template, or on a pod."""

    ANNOTATION = 0
    LABEL = 1
    POD_ANNOTATION = 2
    POD_LABEL = 3


type Written = tuple[Texts | None, Texts | None, Texts | None, Texts | None]
"""What an object has in each :class:`Place`."""


class Effect(Enum):
    """What a key does, and so what an error in it costs."""

    PERMITS = auto()
    """With an error, it permits nothing."""
    RESTRICTS = auto()
    """It guards or restricts. With an error, the workload is spared."""
    INFORMS = auto()
    """With an error, less is measured or more is reported."""


class Row(Struct, frozen=True):
    """How one key is read. The first of its ``places`` that has it counts."""

    effect: Effect
    places: tuple[Place, ...]
    example: str
    meaning: str
    """Markdown, with links relative to docs/."""
    is_exact: bool = False
    """Whether even white space around the value makes it another value."""
    is_cumulative: bool = False
    """Whether it counts in all of its places at once, so that none can lift another's veto."""
    is_for_namespaces: bool = False
    max_length: int = MAX_LENGTH


LABELS = (Place.LABEL, Place.POD_LABEL)
_ANYWHERE = tuple(Place)
ANNOTATIONS = (Place.ANNOTATION, Place.POD_ANNOTATION)

TABLE: Mapping[str, Row] = {
    ENABLED: Row(
        Effect.RESTRICTS,
        LABELS,
        "true",
        "`true` opts in. Any other value is a veto, which wins over every opt-in. Nodes take it"
        " too. [`optIn`](configuration.md) can name another label for the opt-in.",
        is_cumulative=True,
        is_exact=True,
        is_for_namespaces=True,
    ),
    ALLOW_OUTAGE: Row(
        Effect.PERMITS,
        (Place.ANNOTATION,),
        "true",
        "Lets a policy [take](pods.md#take-several-pods) all pods, more than a budget"
        " allows, a majority, or a pod that a Service"
        " [selects by name](operations.md#what-still-serves). Lets a drain, reboot or termination"
        " [leave it without a Ready pod](nodes.md#outages).",
        is_exact=True,
    ),
    ALLOW_DATA_LOSS: Row(
        Effect.PERMITS,
        (Place.ANNOTATION,),
        "true",
        "Allows the [abrupt kill](databases.md#consent) of a workload that keeps data, if it has no"
        " witness or replicates asynchronously. For a StatefulSet that keeps data without a claim,"
        " it also allows evictions and drains. For a well-known store, it lets a namespace's label"
        " count.",
        is_exact=True,
    ),
    CUT: Row(
        Effect.PERMITS,
        (Place.ANNOTATION,),
        "postgres:5432, dns",
        "The dependencies that a pod may be [cut off](freeze.md#cut-a-pod-off-from-a-dependency)"
        " from.",
        max_length=2000,
    ),
    ACTIONS: Row(
        Effect.RESTRICTS,
        ANNOTATIONS,
        "evict, crash",
        "The only [actions on pods](production.md#the-owners-limit) that its owner accepts. Full"
        " drains ignore it. A [worker](databases.md#workers) without a witness is crashed or frozen"
        " only if its own list has that action.",
        is_cumulative=True,
        is_for_namespaces=True,
    ),
    PAUSED_UNTIL: Row(
        Effect.RESTRICTS,
        _ANYWHERE,
        "2099-12-24",
        "Nothing is killed before this date in `timezone`, or a time such as"
        " `2099-12-24T18:00:00Z`. Nodes take it as a label.",
        is_cumulative=True,
        is_for_namespaces=True,
    ),
    WINDOWS: Row(
        Effect.RESTRICTS,
        ANNOTATIONS,
        "Tue-Thu 10:00-15:00",
        "Narrows the policy's windows. Separate several by `;`. Each may end in a time zone, such"
        " as `Europe/Lisbon`.",
        is_cumulative=True,
        is_for_namespaces=True,
    ),
    MEAN_TIME: Row(
        Effect.RESTRICTS,
        _ANYWHERE,
        "30d",
        "A longer mean than the policy's `meanTimeBetweenKills`.",
        is_for_namespaces=True,
    ),
    MIN_GAP: Row(
        Effect.RESTRICTS,
        _ANYWHERE,
        "7d",
        "A longer gap between two kills than the policy's `minGap`, up to `366d`.",
        is_for_namespaces=True,
    ),
    WITNESS: Row(
        Effect.RESTRICTS,
        ANNOTATIONS,
        "db-witness:9090",
        "The Service and port of its [witness](witness.md), in the same namespace.",
    ),
    WITNESS_FOR: Row(
        Effect.RESTRICTS,
        (Place.POD_ANNOTATION,),
        "StatefulSet/db",
        "On a [witness](witness.md): the workload that it watches.",
    ),
    SHUTDOWN_PROBE: Row(
        Effect.RESTRICTS,
        _ANYWHERE,
        "false",
        "`false` turns off [the checks](result-reference.md#the-checks) that measure its kills.",
    ),
    CHECK_PATH: Row(
        Effect.INFORMS,
        ANNOTATIONS,
        "/products",
        "The path that the [Service check](clear-result.md#name-a-real-page) requests.",
    ),
    SLOW_PATH: Row(
        Effect.INFORMS,
        ANNOTATIONS,
        "/report",
        "A path that takes a few seconds, to keep [in flight](fixes.md#requests-in-flight) while"
        " a pod stops.",
    ),
    CHECK_SERVICE: Row(
        Effect.INFORMS,
        ANNOTATIONS,
        "web:http",
        "The Service and port that the [Service check](clear-result.md#name-a-real-page) uses, in"
        " the same"
        " namespace.",
    ),
    IGNORE_RISKS: Row(
        Effect.PERMITS,
        ANNOTATIONS,
        "one-replica",
        "The rules that [`chaosd risks`](risks.md) skips for it. `image-gone` or `all` also allows"
        " the kill of a pod with a [withdrawn image](concepts.md#harm-that-needs-consent).",
    ),
}
_SETTINGS = frozenset(TABLE) - {ENABLED}


def written_on(obj: Object) -> Written:
    """An object's labels and annotations by place. A pod counts as its own template."""
    meta = obj.metadata
    if isinstance(obj, Workload):
        template = obj.template.metadata
        return meta.annotations, meta.labels, template.annotations, template.labels
    if isinstance(obj, Pod):
        return None, None, meta.annotations, meta.labels
    return meta.annotations, meta.labels, None, None


def read_key(obj: Object, key: str) -> str | None:
    """The value of a key on a workload, a pod or a namespace; None if it is in none of its places.

    A value that is too long is cut, and stays one character too long.
    """
    return read_written(written_on(obj), key)


def read_written(written: Written, key: str) -> str | None:
    """Like :func:`read_key`, for what was already taken from an object."""
    for place in TABLE[key].places:
        if (texts := written[place]) and key in texts:
            return trimmed(key, texts[key])
    return None


def read_each(written: Written, key: str, places: Iterable[Place]) -> list[str]:
    """The values of a cumulative key in these places."""
    return [trimmed(key, texts[key]) for at in places if (texts := written[at]) and key in texts]


def read_keys(obj: Object) -> dict[str, str]:
    """What :func:`read_key` returns for each key that the object has, apart from the opt-in."""
    written = written_on(obj)
    values = {}
    for texts in written:
        if texts and not _SETTINGS.isdisjoint(texts):
            for key in sorted(_SETTINGS.intersection(texts)):
                if (value := read_written(written, key)) is not None:
                    values[key] = value
    return values


def trimmed(key: str, text: str) -> str:
    """A key's value as :func:`read_key` returns it."""
    row = TABLE[key]
    if row.is_exact or len(text) > row.max_length:
        return text[: row.max_length + 1]
    return text.strip()


def has_consent(workload: Workload, key: str) -> bool:
    """Whether the workload itself has ``ALLOW_OUTAGE`` or ``ALLOW_DATA_LOSS``, exactly ``true``."""
    return read_key(workload, key) == "true"
