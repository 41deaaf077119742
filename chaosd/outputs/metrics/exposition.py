"""Encode metrics for a scrape. Thousands of series take long, so what stays the same is kept."""

from collections.abc import Iterable, Iterator

from prometheus_client.exposition import choose_encoder
from prometheus_client.metrics_core import Metric

from chaosd.outputs.metrics.rows import Series

_END = b"# EOF\n"
"""The last line of OpenMetrics."""


class _Collected:
    """Metrics in the form that the encoders take."""

    def __init__(self, metrics: Iterable[Metric]) -> None:
        self._metrics = metrics

    def collect(self) -> Iterable[Metric]:
        return self._metrics


def encode(metrics: Iterable[Metric], accept: str) -> tuple[bytes, str]:
    """Return the body and its content type: OpenMetrics if ``accept`` asks for it."""
    encoder, content_type = choose_encoder(accept)
    return encoder(_Collected(metrics)), content_type


def with_cluster(metrics: Iterable[Metric], cluster: str) -> Iterator[Metric]:
    """Put the name of the cluster, if it has one, on each sample."""
    label = {"cluster": cluster}
    for metric in metrics:
        if cluster:
            metric.samples = [
                sample._replace(labels=sample.labels | label) for sample in metric.samples
            ]
        yield metric


class EncodedRows:
    """Keeps the text of the rows that were encoded last. Thread-safe."""

    def __init__(self) -> None:
        self._last: tuple[object, bytes] = (None, b"")

    def encode(self, series: Series, cluster: str, accept: str) -> bytes:
        """Encode the rows without their caps, as the beginning of a body."""
        key = (series, cluster, choose_encoder(accept)[1])
        last_key, text = self._last
        if key != last_key:
            body, _ = encode(with_cluster(series.families(caps=False), cluster), accept)
            text = body.removesuffix(_END)
            self._last = (key, text)
        return text
