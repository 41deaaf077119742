"""The file ``kustomization.yaml``, with the keys that affect what the rules read."""

import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
from msgspec import field

from chaosd.k8s.meta import Record, without_null
from chaosd.risks.files.documents import Unreadable, read_documents, split
from chaosd.risks.files.files import read_file

FILE_NAMES = ("kustomization.yaml", "kustomization.yml", "Kustomization")


class Target(Record, frozen=True):
    """Selects the objects of a patch. Group, kind, name and namespace are regular expressions."""

    group: str = ""
    kind: str = ""
    name: str = ""
    namespace: str = ""
    label_selector: str = ""
    annotation_selector: str = ""


class Patch(Record, frozen=True):
    path: str = ""
    patch: str = ""
    target: Target | None = None


class Labels(Record, frozen=True):
    pairs: dict[str, str] = field(default_factory=dict)
    include_selectors: bool = False
    include_templates: bool = False


class Replicas(Record, frozen=True):
    name: str
    count: int = 0


class Image(Record, frozen=True):
    name: str
    new_name: str = ""
    new_tag: str = ""
    digest: str = ""


class Kustomization(Record, frozen=True):
    """A Kustomization or a Component."""

    kind: str = "Kustomization"
    resources: tuple[str, ...] = ()
    bases: tuple[str, ...] = ()
    components: tuple[str, ...] = ()
    patches_strategic_merge: tuple[str, ...] = ()
    patches: tuple[Patch | str, ...] = ()
    patches_json6902: tuple[Patch, ...] = ()
    namespace: str = ""
    name_prefix: str = ""
    name_suffix: str = ""
    common_labels: dict[str, str] = field(default_factory=dict)
    labels: tuple[Labels, ...] = ()
    common_annotations: dict[str, str] = field(default_factory=dict)
    replicas: tuple[Replicas, ...] = ()
    images: tuple[Image, ...] = ()
    helm_charts: Any = None
    helm_chart_inflation_generator: Any = None
    generators: Any = None
    replacements: Any = None
    transformers: Any = None

    @property
    def early_patches(self) -> list[Patch]:
        """The patches that are applied before names and labels change."""
        return [_to_patch(entry) for entry in (*self.patches_strategic_merge, *self.patches)]

    def references(self, folder: Path) -> Iterator[Path]:
        """The files and folders that it uses."""
        patches = (patch.path for patch in (*self.early_patches, *self.patches_json6902))
        for name in filter(None, (*self.resources, *self.bases, *self.components, *patches)):
            yield join(folder, name)


def _to_patch(entry: Patch | str) -> Patch:
    """A text is the name of a file, or the patch itself."""
    if isinstance(entry, Patch):
        return entry
    return Patch(patch=entry) if "\n" in entry else Patch(path=entry)


def join(folder: Path, name: str) -> Path:
    """The path of an entry, without ``..``, so that each file has one name."""
    return Path(os.path.normpath(folder / name))


def find_file(folder: Path) -> Path | None:
    """The kustomization file of a folder."""
    return next((folder / name for name in FILE_NAMES if os.path.isfile(folder / name)), None)


def read_values(text: bytes) -> list[Any]:
    """All documents of a text that aren't empty. Raises Unreadable."""
    documents = (document for part in split(text) for document in read_documents(part))
    return [document.value for document in documents if document.value is not None]


def load(file: Path) -> Kustomization:
    """Read a kustomization file. Raises Unreadable."""
    values = read_values(read_file(file))
    try:
        return msgspec.convert(without_null(values[0]) if values else {}, Kustomization)
    except (msgspec.ValidationError, RecursionError) as error:
        raise Unreadable(str(error).replace("`", "")) from None
