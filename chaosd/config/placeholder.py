"""The image in the example configurations, which is valid but doesn't exist."""

from chaosd.config.model import Configuration

_DIGEST = f"@sha256:{'0' * 64}"
_WARNING = (
    "WARNING: helper.image is a placeholder (its digest is all zeros), so no helper pod can start."
    " With the chart, remove this key and set image.digest. Otherwise, write your image's digest."
)


def placeholder_warnings(configuration: Configuration) -> tuple[str, ...]:
    """Warn in a dry run too: going live needs neither a restart nor another check."""
    helper = configuration.helper
    return (_WARNING,) if helper and helper.image.endswith(_DIGEST) else ()
