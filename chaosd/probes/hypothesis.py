"""The steady-state hypothesis of a Chaos Toolkit experiment, as probes of chaosd.

Only what means the same in both is translated. The format of experiments:
https://chaostoolkit.org/reference/api/experiment/

- ``http``, a GET without headers or parameters, with 2xx statuses: a ``url`` that accepts any 2xx
- ``query``, with the ``jsonpath`` ``$.data.result[*].value[1]`` and ``expect`` or ``"count": 0``:
  a ``query``
- ``compute_mean``, with a range: two ``avg_over_time`` queries

``${name}`` comes only from the experiment's ``configuration``, never from secrets or the
environment.
"""

import math
import re
from collections.abc import Mapping
from typing import Any

type Keys = dict[str, Any]
type TranslationError = tuple[tuple[str | int, ...], str]
"""The path of an error in the experiment, and its message."""

_HYPOTHESIS = "steady-state-hypothesis"
_PROMETHEUS = "chaosprometheus.probes"
_DEFAULT_PROMETHEUS = "http://localhost:9090"
_BY_HAND = "write this one by hand, as a url or a query"
_RESULTS = r"\$\.data\.result\[(\*|0)\]"
_WINDOW = re.compile(r"[0-9]+[smhdw]")


class _Untranslatable(Exception):
    """A probe has no equivalent in chaosd. The message says what to do."""


def translate(experiment: object) -> tuple[Keys, list[TranslationError]]:
    """Translate an experiment's probes to configuration keys, and list errors for the rest."""
    written = _as_mapping(_as_mapping(experiment).get(_HYPOTHESIS)).get("probes")
    if not isinstance(written, list) or not written:
        return {}, [((), f"expected an experiment of Chaos Toolkit whose {_HYPOTHESIS} has probes")]
    variables = _as_mapping(_as_mapping(experiment).get("configuration"))
    probes: list[Keys] = []
    errors: list[TranslationError] = []
    for number, probe in enumerate(map(_as_mapping, written)):
        try:
            for check in _translate_probe(probe, variables):
                probes.append({"name": _unique_name(probe, probes), **check})
        except _Untranslatable as error:
            errors.append(((_HYPOTHESIS, "probes", number), str(error)))
    keys: Keys = {"probes": probes} if probes else {}
    if any("query" in probe for probe in probes):
        url = _variable("prometheus_base_url", variables) or _DEFAULT_PROMETHEUS
        keys = {"prometheus": {"url": url}, **keys}
    return keys, errors


def _translate_probe(probe: Keys, variables: Keys) -> list[Keys]:
    """Translate one probe to unnamed probes of ours that all hold when it does."""
    provider = _as_mapping(probe.get("provider"))
    tolerance = probe.get("tolerance")
    if provider.get("type") == "http":
        return [_translate_http(provider, tolerance, variables)]
    arguments = _as_mapping(provider.get("arguments"))
    function = provider.get("func")
    if provider.get("module") != _PROMETHEUS or function not in ("query", "compute_mean"):
        known = f"http, and query and compute_mean of {_PROMETHEUS}"
        raise _Untranslatable(f"chaosd only knows the providers {known}: {_BY_HAND}")
    query = _expand_text("query", arguments, variables)
    if function == "query":
        if "when" in arguments:
            raise _Untranslatable("chaosd asks about now: put an offset into the query, not `when`")
        return [{"query": query, "expect": _expectation(tolerance)}]
    window = str(arguments.get("window", "1d"))
    bounds = _range(tolerance)
    plain = arguments.get("mean_type", "arithmetic") == "arithmetic"
    if not (plain and bounds and _WINDOW.fullmatch(window)):
        wanted = "an arithmetic mean, a window such as 10m, and a range as its tolerance"
        raise _Untranslatable(f"expected {wanted}: else {_BY_HAND}")
    mean = f"avg_over_time(({query})[{window}:])"
    low, high = map(_format_number, bounds)
    return [{"query": mean, "expect": f">= {low}"}, {"query": mean, "expect": f"<= {high}"}]


def _translate_http(provider: Keys, tolerance: object, variables: Keys) -> Keys:
    url = _expand_text("url", provider, variables)
    more = provider.get("headers") or provider.get("arguments") or re.search("[?#@]", url)
    if more or str(provider.get("method", "GET")).upper() != "GET":
        why = "chaosd sends a GET without headers, parameters or a password"
        raise _Untranslatable(f"{why}: name another URL, or use bearerTokenFile")
    if provider.get("verify_tls") is False:
        raise _Untranslatable("chaosd always checks certificates: write this one by hand, with tls")
    # For a status, a list names each accepted value. For anything else, two values are a range.
    statuses = tolerance if isinstance(tolerance, list) else [tolerance]
    if _as_mapping(tolerance).get("target") == "status":
        statuses = list(_range(tolerance))
    if not statuses or not all(200 <= _as_number(status) < 300 for status in statuses):
        raise _Untranslatable(f"chaosd only checks for a status from 200 to 299: {_BY_HAND}")
    return {"url": url}


def _expectation(tolerance: object) -> str:
    """What a JSONPath into the answer of Prometheus expects: no result, or one value."""
    keys = _as_mapping(tolerance)
    path = str(keys.get("path"))
    expected = keys.get("expect")
    if isinstance(expected, list) and len(expected) == 1:
        (expected,) = expected
    if keys.get("count") == 0 and re.match(_RESULTS, path):
        return "empty"
    if re.fullmatch(rf"{_RESULTS}\.value\[1\]", path) and math.isfinite(_as_number(expected)):
        return f"== {_format_number(_as_number(expected))}"
    wanted = "a jsonpath $.data.result[*].value[1] with one value in expect, or with count 0"
    raise _Untranslatable(f"expected as its tolerance {wanted}: else {_BY_HAND}")


def _range(tolerance: object) -> tuple[float, ...]:
    """Return the lowest and the highest accepted value; empty if the tolerance is not a range."""
    ends = _as_mapping(tolerance).get("range", tolerance)
    bounds = tuple(map(_as_number, ends)) if isinstance(ends, list) and len(ends) == 2 else ()
    return bounds if all(map(math.isfinite, bounds)) else ()


def _unique_name(probe: Keys, others: list[Keys]) -> str:
    """Convert a probe's name to a valid one, with a number if it is taken."""
    name = "-".join(re.findall("[a-z0-9]+", str(probe.get("name", "")).lower()))[:55].strip("-")
    name = name or "probe"
    names = (name, *(f"{name}-{number}" for number in range(2, len(others) + 2)))
    return next(
        candidate for candidate in names if all(candidate != other["name"] for other in others)
    )


def _expand_text(key: str, keys: Keys, variables: Keys) -> str:
    """The text of a key, with the experiment's configuration in place of each ``${name}``."""

    def value(match: re.Match[str]) -> str:
        if known := _variable(match[1], variables):
            return known
        raise _Untranslatable(f"{match[0]} has no value in configuration: write one, or a default")

    text = keys.get(key)
    if not isinstance(text, str) or not text:
        raise _Untranslatable(f"expected a provider with a {key}")
    return re.sub(r"\$\{(\w+)\}", value, text)


def _variable(name: str, variables: Mapping[str, Any]) -> str:
    """Its value, or its default. The environment isn't read: secrets may be there."""
    value = variables.get(name, "")
    return str(value.get("default", "") if isinstance(value, dict) else value)


def _as_mapping(value: object) -> Keys:
    return value if isinstance(value, dict) else {}


def _as_number(value: object) -> float:
    """Convert a value to a float, or NaN. Prometheus sends numbers as strings."""
    try:
        return float(str(value))
    except ValueError:
        return math.nan


def _format_number(number: float) -> str:
    return repr(number).replace("e+", "e").removesuffix(".0")
