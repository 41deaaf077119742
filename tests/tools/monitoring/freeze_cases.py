"""When the alert about a frozen pod fires, and when it doesn't. The freeze is due at minute 3."""

from tests.tools.monitoring.rules import Case, Fires

ALERT = "ChaosdPodMayBeFrozen"
VICTIM = {"victim_namespace": "shop", "victim_pod": "web-0"}
FROZEN = 'frozen_until_timestamp_seconds{victim_namespace="shop", victim_pod="web-0", pod="a"}'
USABLE = 'ledger_usable{pod="a"}'
SUCCESSOR = 'ledger_usable{pod="b"}'
DIED = {FROZEN: "180 180 stale", USABLE: "1 1 stale"}


def overdue(duration: str) -> Fires:
    return Fires(
        "Pod shop/web-0 may still be frozen",
        f"Its freeze should have ended {duration} ago, but chaosd has not seen the thaw. A frozen "
        "pod can be Ready and answer nothing. `chaosd undo --all` thaws it, even if chaosd is not "
        "running.",
        VICTIM,
    )


FREEZE_CASES = (
    Case("thawed in time", ALERT, {FROZEN: "180x3 stale", USABLE: "1x20"}, "10m"),
    Case("not thawed", ALERT, {FROZEN: "180x20", USABLE: "1x20"}, "6m", overdue("3m 0s")),
    Case("thawed late", ALERT, {FROZEN: "180x8 stale", USABLE: "1x20"}, "9m"),
    Case("chaosd died", ALERT, DIED, "63m", overdue("1h 0m 0s")),
    Case("its successor has no ledger", ALERT, {**DIED, SUCCESSOR: "0x20"}, "9m", overdue("6m 0s")),
    Case("its successor saw the thaw", ALERT, {**DIED, SUCCESSOR: "_x8 1x9"}, "10m"),
    Case("it died after the thaw", ALERT, {FROZEN: "180x2 stale", USABLE: "1x4 stale"}, "20m"),
    Case("it was removed a day ago", ALERT, DIED, "25h"),
)
