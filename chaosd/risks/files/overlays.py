"""Applies a kustomization to its local resources, so that findings keep their file and line.

Kustomize itself would fetch remote bases and forget the lines. What needs it is not guessed at: it
becomes an UnreadPart. The order of the steps is that of kusttarget_configplugin.go in kustomize.

It applies ``namespace``, ``namePrefix``, ``nameSuffix``, labels, annotations, ``replicas``,
``images`` and patches.
"""

import json
import os
import re
import shlex
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from chaosd.k8s.selector import Selector
from chaosd.risks.files import kustomization as model
from chaosd.risks.files.documents import Unreadable
from chaosd.risks.files.files import (
    Contents,
    InvalidManifest,
    Manifest,
    UnreadPart,
    decode,
    dig,
    read_file,
    read_manifests,
    show_path,
)
from chaosd.risks.files.kustomization import Image, Kustomization, Labels, Patch, Target
from chaosd.risks.files.patches import apply_operations, merge
from chaosd.risks.files.reach import Reach, budget_reach
from chaosd.risks.files.templates import is_template
from chaosd.risks.kinds import CLUSTER_WIDE
from chaosd.risks.objects import Workload
from chaosd.text import clipped

MAX_RESOURCES = 100_000
"""How many files and objects one kustomization may include, with all of its bases."""
MAX_BASE_DEPTH = 50

_DOES_NOT_FIT = (AttributeError, LookupError, RecursionError, TypeError, ValueError, re.error)
"""What a step raises for a manifest or a patch of an unexpected shape."""
_IMAGE = re.compile(r"(?P<name>(?:[^@]*/)?[^:@]*)(?P<version>.*)", re.DOTALL)
_NAME_OF_BUDGETS = re.compile("pdb|budget|disruption", re.IGNORECASE)
_REPEATED_GROUP = re.compile(r"\)[*+{]")
_WITH_SELECTOR = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "Rollout")


class _NotRendered(Exception):
    """A kustomization needs kustomize itself. The text is a clause that says why."""


@dataclass
class _Resource:
    """A manifest, with each namespace and name that it has had."""

    manifest: Manifest
    value: dict[str, Any]
    names: list[tuple[str, str]]

    @property
    def kind(self) -> str:
        return str(self.value["kind"])

    @property
    def metadata(self) -> dict[str, Any]:
        return _make(self.value, "metadata")


def render(folder: Path) -> Contents:
    """Return the objects that a kustomization gives, and the errors in its files."""
    renderer = _Renderer()
    contents = renderer.contents
    name = show_path(folder)
    try:
        for resource in renderer.build(folder, [], ()):
            _decode_into(contents, resource)
    except _NotRendered as error:
        explanation = f"The kustomization {name} was not judged, because {error}."
        contents = Contents(invalid=contents.invalid)
    else:
        if not renderer.missing:
            return contents
        explanation = f"The kustomization {name} was judged without {renderer.missing[0]}."
    flag = " --enable-helm" if renderer.uses_helm else ""
    command = f"kubectl kustomize{flag} {shlex.quote(name)} | chaosd risks -f -"
    reach = renderer.budget_reach()
    contents.unread.append(UnreadPart(name, f"{explanation} Run: {command}", reach))
    return contents


def _decode_into(contents: Contents, resource: _Resource) -> None:
    """Add the object as kustomize would print it, or its error."""
    manifest = resource.manifest
    annotations = dig(resource.value, "metadata", "annotations")
    if isinstance(annotations, dict):
        # Kustomize quotes an object's own annotations, but not its labels or a template's.
        for key, value in annotations.items():
            annotations[key] = value if isinstance(value, str) else _quote(value)
    try:
        contents.objects.append(decode(manifest._replace(value=resource.value)))
    except InvalidManifest as error:
        # Flux fills in variables after kustomize, so one may stand where a number belongs.
        if b"${" in manifest.document.part.text:
            raise _NotRendered(f"{manifest.file} is a template") from None
        contents.invalid.append((error.file, error.problem))


def _quote(value: object) -> str:
    return "" if isinstance(value, dict | list) else json.dumps(value)


class _Renderer:
    """Collects the resources of one kustomization, and notes what it can't collect."""

    def __init__(self) -> None:
        self.contents = Contents()
        self.missing: list[str] = []
        self.uses_helm = False
        self._count = 0
        self._namespace: str | None = None
        self._texts: set[bytes] = set()

    def budget_reach(self) -> Reach | None:
        """What the budgets that were not rendered may cover."""
        reach = budget_reach(b"\n---\n".join(self._texts), is_complete=not self.missing)
        if reach is None:
            return None
        own = (item for item, _ in self.contents.objects if isinstance(item, Workload))
        labels = None
        if reach.labels is not None and not any(map(_NAME_OF_BUDGETS.search, self.missing)):
            labels = reach.labels.union(*(item.pod_labels.items() for item in own))
        # Any level may replace the namespaces in the files, so only the top one is certain.
        return Reach(frozenset([self._namespace]) if self._namespace else None, labels)

    def build(
        self, folder: Path, resources: list[_Resource], parents: tuple[Path, ...]
    ) -> list[_Resource]:
        """Add a folder's resources to ``resources``, which only a component is given."""
        file = model.find_file(folder)
        if file is None:
            raise _NotRendered(f"{show_path(folder)} has no kustomization.yaml")
        if folder in parents or len(parents) > MAX_BASE_DEPTH:
            raise _NotRendered(f"it includes itself, or has over {MAX_BASE_DEPTH} levels of bases")
        try:
            spec = model.load(file)
        except Unreadable as error:
            self.missing.append(show_path(file))
            raise _NotRendered(f"{show_path(file)} can't be read ({error})") from None
        if not parents and not is_template(spec.namespace.encode()):
            self._namespace = spec.namespace
        if spec.kind == "Component" and not parents:
            self.contents.unjudged.append(
                f"The component {show_path(folder)} was not judged, because nothing here uses it."
            )
            return []
        for name in (*spec.resources, *spec.bases):
            resources += self._include(folder, name, (*parents, folder))
        if spec.helm_charts or spec.helm_chart_inflation_generator:
            self.uses_helm = True
            self.missing.append("its Helm charts")
        if spec.generators:
            self.missing.append("its generators")
        for name in spec.components:
            self._count_more(1)
            resources = self.build(model.join(folder, name), resources, (*parents, folder))
        if spec.replacements or spec.transformers:
            key = "replacements" if spec.replacements else "transformers"
            raise _NotRendered(f"chaosd doesn't apply the {key} of {show_path(file)}")
        try:
            return _transform(resources, spec, folder)
        except (Unreadable, *_DOES_NOT_FIT):
            raise _NotRendered(f"chaosd can't apply the changes of {show_path(file)}") from None

    def _include(self, folder: Path, name: str, parents: tuple[Path, ...]) -> list[_Resource]:
        self._count_more(1)
        path = model.join(folder, name)
        if os.path.isdir(path):
            return self.build(path, [], parents)
        try:
            text = read_file(path) if os.path.isfile(path) else None
        except Unreadable:
            text = None
        if text is None:
            self.missing.append(f"{clipped(name, 200)}, which is remote or can't be read")
            return []
        manifests = list(read_manifests(show_path(path), text, self.contents))
        if self.contents.problems:
            if is_template(text):
                self._texts.add(text)
                raise _NotRendered(f"{show_path(path)} is a template")
            self.contents.invalid += ((show_path(path), it) for it in self.contents.problems)
            self.contents.problems = []
        self._texts.update(manifest.document.part.text for manifest in manifests)
        self._count_more(len(manifests))
        return [_Resource(item, item.value, [_name_of(item.value)]) for item in manifests]

    def _count_more(self, count: int) -> None:
        self._count += count
        if self._count > MAX_RESOURCES:
            raise _NotRendered(f"it includes more than {MAX_RESOURCES:,} files and objects")


def _name_of(value: Any) -> tuple[str, str]:
    return str(dig(value, "metadata", "namespace") or ""), str(dig(value, "metadata", "name") or "")


def _make(value: dict[str, Any], *keys: str) -> dict[str, Any]:
    """Return the map under nested keys, which is added if it is missing."""
    for key in keys:
        if value.get(key) is None:
            value[key] = {}
        value = value[key]
    return value


def _transform(resources: list[_Resource], spec: Kustomization, folder: Path) -> list[_Resource]:
    for patch in spec.early_patches:
        resources = _apply_patch(resources, patch, folder)
    _rename(resources, spec)
    for resource in resources:
        for labels in (*spec.labels, Labels(spec.common_labels, include_selectors=True)):
            _add_labels(resource, labels)
        if spec.common_annotations:
            _make(resource.metadata, "annotations").update(spec.common_annotations)
    for patch in spec.patches_json6902:
        resources = _apply_patch(resources, patch, folder)
    counts = {replicas.name: replicas.count for replicas in spec.replicas}
    for resource in resources:
        for _, name in resource.names:
            if name in counts and resource.kind in _WITH_SELECTOR:
                _make(resource.value, "spec")["replicas"] = counts[name]
        for image in spec.images:
            _set_image(resource.value, image)
    return resources


def _apply_patch(resources: list[_Resource], patch: Patch, folder: Path) -> list[_Resource]:
    """Patch the resources, and return those that are not deleted."""
    path = model.join(folder, patch.path)
    text = read_file(path) if patch.path and os.path.isfile(path) else patch.patch.encode()
    if not text:
        raise Unreadable("there is no such patch")
    for change in model.read_values(text):
        for resource in resources:
            if not resource.value or not _is_target(resource, patch.target, change):
                continue
            if isinstance(change, list):
                resource.value = apply_operations(resource.value, change)
                resource.names.append(_name_of(resource.value))
            else:
                resource.value = _merge_into(resource.value, change)
    return [resource for resource in resources if resource.value]


def _merge_into(value: dict[str, Any], change: dict[str, Any]) -> dict[str, Any]:
    """Apply a strategic merge patch, which keeps kind and name. Empty if it deletes the object."""
    group = str(value.get("apiVersion")).rpartition("/")[0]
    merged = merge(value, change, merges_lists="." not in group or group.endswith(".k8s.io"))
    if merged is None:
        return {}
    namespace, name = _name_of(value)
    _make(merged, "metadata").update(namespace=namespace, name=name)
    return {**merged, "apiVersion": value.get("apiVersion"), "kind": value["kind"]}


def _is_target(resource: _Resource, target: Target | None, change: Any) -> bool:
    if target is None:
        namespace, name = _name_of(change)
        return resource.kind == change["kind"] and any(
            old_name == name and namespace in ("", old_namespace or "default")
            for old_namespace, old_name in resource.names
        )
    metadata = resource.metadata
    return (
        _matches(target.kind, resource.kind)
        and _matches(target.group, str(resource.value.get("apiVersion")).rpartition("/")[0])
        and any(_matches(target.name, name) for _, name in resource.names)
        and any(_matches(target.namespace, name or "default") for name, _ in resource.names)
        and Selector.parse(target.label_selector).matches(metadata.get("labels") or {})
        and Selector.parse(target.annotation_selector).matches(metadata.get("annotations") or {})
    )


def _matches(pattern: str, text: str) -> bool:
    if _REPEATED_GROUP.search(pattern):
        raise ValueError(pattern)  # Go matches it in linear time, Python may never end
    return not pattern or re.fullmatch(pattern, text) is not None


def _rename(resources: list[_Resource], spec: Kustomization) -> None:
    """Set the namespace and the names, also where autoscalers and webhooks refer to them."""
    if not (spec.namespace or spec.name_prefix or spec.name_suffix):
        return
    renamed = set()
    for resource in resources:
        namespace, name = _name_of(resource.value)
        renamed.add((resource.kind, name))
        if resource.kind == "Namespace":
            name = spec.namespace or name
        elif resource.kind != "APIService":
            name = spec.name_prefix + name + spec.name_suffix
        if resource.kind not in CLUSTER_WIDE:
            namespace = spec.namespace or namespace
        resource.metadata.update(namespace=namespace, name=name)
        resource.names.append((namespace, name))
    for resource in resources:
        for kind, reference in _references(resource.value):
            if reference and (kind, reference.get("name")) in renamed:
                reference["name"] = spec.name_prefix + reference["name"] + spec.name_suffix
                if kind == "Service" and spec.namespace:
                    reference["namespace"] = spec.namespace


def _references(value: dict[str, Any]) -> Iterator[tuple[str, Any]]:
    """The kind of each object that a manifest refers to by name, and the reference, if any."""
    for key in ("scaleTargetRef", "workloadRef"):
        yield dig(value, "spec", key, "kind") or "Deployment", dig(value, "spec", key)
    yield "Service", dig(value, "spec", "service")
    for webhook in value.get("webhooks") or ():
        yield "Service", dig(webhook, "clientConfig", "service")


def _add_labels(resource: _Resource, labels: Labels) -> None:
    if not labels.pairs:
        return
    value = resource.value
    _make(value, "metadata", "labels").update(labels.pairs)
    if labels.include_selectors or labels.include_templates:
        owner = dig(value, "spec", "jobTemplate") or value
        if dig(owner, "spec", "template"):
            _make(owner, "spec", "template", "metadata", "labels").update(labels.pairs)
    if not labels.include_selectors:
        return
    if resource.kind == "Service":
        _make(value, "spec", "selector").update(labels.pairs)
    elif resource.kind in _WITH_SELECTOR or dig(value, "spec", "selector", "matchLabels"):
        _make(value, "spec", "selector", "matchLabels").update(labels.pairs)


def _set_image(value: dict[str, Any], image: Image) -> None:
    owner = dig(value, "spec", "jobTemplate") or value
    pod = dig(owner, "spec", "template") or owner
    for key in ("containers", "initContainers"):
        for container in dig(pod, "spec", key) or ():
            old = _IMAGE.fullmatch(container.get("image") or "")
            if old and old["name"] == image.name:
                tag = f":{image.new_tag}" if image.new_tag else ""
                digest = f"@{image.digest}" if image.digest else ""
                version = tag + digest or old["version"]
                container["image"] = (image.new_name or image.name) + version
