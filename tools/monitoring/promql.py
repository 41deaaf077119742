"""PromQL fragments shared by panels, filtered by the dashboard's variables.

Selectors still match if a label is missing, because a single Prometheus has no ``cluster``.
"""

CLUSTER = 'cluster=~"$cluster"'
POLICY = f'{CLUSTER}, policy=~"$policy"'
VICTIMS = f'{POLICY}, namespace=~"$namespace"'
"""For metrics labelled with the victim's namespace: kills and recoveries."""


def selector(name: str, labels: str = CLUSTER, *matchers: str) -> str:
    """Build a series selector for the metric ``chaosd_<name>``."""
    return f"chaosd_{name}{{{', '.join((labels, *matchers))}}}"


def aggregate(operator: str, by: str, name: str, labels: str = POLICY, *matchers: str) -> str:
    """Aggregate a gauge across processes with max, min or sum, keeping the labels in ``by``."""
    return f"{operator} by ({by}) ({selector(name, labels, *matchers)})"


def replace(expr: str, label: str, text: str, source: str, pattern: str) -> str:
    """Set ``label`` to ``text`` in the series whose label ``source`` matches ``pattern``."""
    return f'label_replace({expr}, "{label}", "{text}", "{source}", "{pattern}")'


def join(expr: str, label: str, separator: str, *sources: str) -> str:
    """Set ``label`` to the joined values of other labels."""
    arguments = ", ".join(f'"{text}"' for text in (label, separator, *sources))
    return f"label_join({expr}, {arguments})"


def named(expr: str) -> str:
    """Add the label ``name``, such as shop/deployment/web. A node's has no namespace.

    Without ``honor_labels``, Prometheus gives it chaosd's.
    """
    joined = join(expr, "name", "/", "namespace", "workload_type", "workload")
    joined = replace(joined, "name", "$1", "name", "[^/]*(/(node|etcd|controlplane)/.*)")
    return replace(joined, "name", "$1", "name", "/(.*)")


_STEP_END = "scalar(last_over_time(vector(time())[1m:1m] offset -$__interval))"
"""The time of the next step. Steps are whole minutes, and Prometheus 2 can't add a duration."""
IN_STEP = f">= time() < {_STEP_END}"
"""Keeps the Unix times that belong to a step of a plot."""


def counter_increase(by: str, series: str, window: str = "$__interval") -> str:
    """Build the exact increase of counters in the ``window`` that begins at each query step.

    It looks ahead, because Grafana ends a query at the start of the last step. `increase`
    extrapolates, and gives nothing for the first event of a series, which is often the only one of
    the day. Here a series counts from 0 if its process restarted, or if it is new to a Prometheus
    that already scraped chaosd. For a new Prometheus, it counts from its first sample. The last
    increments of an exited process are included.
    """
    ahead = f"{series}[{window}] offset -{window}"
    last = f"last_over_time({ahead})"
    was_scraped = f"last_over_time({selector('build_info')}[1h] offset 2m)"
    return (
        f"sum by ({by}) (({last} - {series} >= 0) or ({last} < {series})"
        f" or ({last} unless last_over_time({series}[1h]) and on () {was_scraped})"
        f" or ({last} - min_over_time({ahead})))"
    )


def range_total(by: str, series: str) -> str:
    """Build the increase of counters over the time range, including exited processes."""
    return f"sum_over_time(({counter_increase(by, series, '1m')})[$__range:1m])"


def or_zero(count: str) -> str:
    """Make an empty sum 0, as long as chaosd is being scraped."""
    return f"{count} or 0 * max({selector('build_info')})"


CAN_KILL = (
    f"max by (reason) ({selector('can_kill')} and ignoring (reason) {selector('leader')} == 1)"
    f' or label_replace(sum({selector("leader")}) == 0, "reason", "notLeading", "", "")'
)
"""Whether anything can be killed now, and why not, according to the leader."""


def _state_if(condition: str, state: int) -> str:
    """Give every policy this state while a cluster-wide condition is true."""
    return f"({aggregate('max', 'policy', 'window_open')} * 0 + {state} and on () {condition})"


CLOSED, OPEN, DRY_RUN, PAUSED, HALTED, INVALID, NO_DATA = range(7)
_RECENT_POLICIES = f"max by (policy) (last_over_time({selector('window_open', POLICY)}[1d]))"
POLICY_STATE = " or ".join(
    (
        f"({_RECENT_POLICIES} * 0 + {NO_DATA} and on () absent({selector('build_info')}))",
        _state_if(f"min({selector('configuration_valid')}) == 0", INVALID),
        _state_if(f"max({selector('halted')}) == 1", HALTED),
        f"{PAUSED} * ({aggregate('max', 'policy', 'paused')} == 1)",
        f"{DRY_RUN} * ({aggregate('max', 'policy', 'dry_run')} == 1)",
        aggregate("max", "policy", "window_open"),
    )
)
"""The state of each policy, as one of the numbers above."""
