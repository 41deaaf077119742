"""Read manifests from files and folders, for ``chaosd risks --file``.

Read ``file_scan`` first. ``documents`` parses YAML and JSON, and ``overlays`` applies
kustomizations. The rules don't know where an object came from.
"""
