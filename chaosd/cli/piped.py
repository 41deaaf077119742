"""Read a configuration from standard input: by itself, or from the manifests that install it."""

import io
import os
import re
import sys
from functools import partial
from itertools import islice

from msgspec.structs import replace

from chaosd.api_client.cluster import Json
from chaosd.api_client.installation import (
    Installed,
    NotInstalled,
    find_config_map_alone,
    find_installed,
)
from chaosd.cli.output import InvalidConfigError, note
from chaosd.loading.document import Problem
from chaosd.loading.sources import is_override
from chaosd.risks.files.documents import (
    CHUNK,
    MAX_BYTES,
    TOO_LARGE,
    Part,
    Unreadable,
    name_bad_character,
    read_documents,
    read_text,
    refuse_large_file,
    split,
)

SOURCE = "stdin"
_API_VERSION = re.compile(rb'^[ -]*apiVersion:|"apiVersion" *:', re.MULTILINE)
_WITHOUT_DEPLOYMENT = (
    "the Deployment's variables, such as the chart's helper image, are missing. To include them:"
    " kubectl -n chaosd get deployment,configmap -o yaml | chaosd check -"
)


def read_piped() -> Installed | bytes:
    """Read standard input to its end. Raises InvalidConfigError.

    Anything but manifests is returned unchanged, so that it is judged exactly like a file.
    Manifests are overridden by the variables of their Deployment, and not by this process's.
    Only those with ``valueFrom`` are taken from here, or all if the ConfigMap comes alone.
    """
    try:
        stream = sys.stdin.buffer if sys.stdin else io.BytesIO()
        refuse_large_file(stream)
        # In chunks: one read would reserve the whole limit, which is more than the pod has.
        content = b"".join(islice(iter(partial(stream.read, CHUNK), b""), MAX_BYTES // CHUNK + 1))
        if len(content) > MAX_BYTES:
            raise Unreadable(TOO_LARGE)
        text = read_text(io.BytesIO(content))
        if not text.strip():
            raise Unreadable("empty: did the command before the pipe fail?")
        if not (objects := _read_objects(text)):
            return content
        if alone := find_config_map_alone(objects):
            note(_WITHOUT_DEPLOYMENT)
            return replace(alone, environ=dict(os.environ))
        installed = find_installed(objects)
    except (Unreadable, NotInstalled, OSError) as error:
        line = error.line if isinstance(error, Unreadable) else None
        raise InvalidConfigError(SOURCE, [Problem("", line, str(error))]) from None
    supplied = {}
    for name in filter(is_override, installed.indirect):
        if name in os.environ:
            supplied[name] = os.environ[name]
        else:
            note(f"{name} is not checked: the manifests set it with valueFrom. Set it here too")
    return replace(installed, environ=installed.environ | supplied)


def _read_objects(text: bytes) -> list[Json]:
    """List the Kubernetes objects in a text. Raises Unreadable only if it seems to have some."""
    if b"apiVersion" not in text:  # an oversized configuration would take minutes to parse
        return []
    try:
        return [
            document.value
            for part in split(text)
            for document in read_documents(part)
            if isinstance(document.value, dict) and document.value.keys() >= {"apiVersion", "kind"}
        ]
    except Unreadable as error:
        if _API_VERSION.search(text):
            raise Unreadable(
                f"{error}{name_bad_character(error, Part(text, 1))}", error.line
            ) from None
        return []
