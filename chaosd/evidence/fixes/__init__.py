"""Tells an owner what to fix after a kill, and writes the patch for it.

A *weakness* is a problem that a kill showed. Its *remedy* is either a patch for the manifest, in
YAML, or a sentence. ``fix_list`` lists the fixes for one kill: read it first. ``patches`` writes
and shortens the YAML, and ``patch_command`` writes the kubectl command that applies it. chaosd only
suggests these changes, and never applies them.
"""
