"""What people type because kubectl takes it: accept it, or name the command that works."""

import re
import shlex
from collections.abc import Collection, Iterator, Mapping
from typing import Any, NamedTuple

from chaosd.cli.output import UsageError

_SHARED_OPTION = re.compile("-[no]|--(namespace|output|context|kubeconfig)")
_EDIT = "`chaosd check FILE`, and install that configuration with Helm (docs/deploy.md)"
_KILL = "`chaosd try deployment/NAME`, or `chaosd attempt POLICY` if chaosd is installed"
_INSTEAD = {
    **dict.fromkeys(("apply", "create", "edit", "patch", "set"), _EDIT),
    **dict.fromkeys(("delete", "evict", "kill"), _KILL),
    **dict.fromkeys(("cluster-info", "top"), "`chaosd status`"),
    **dict.fromkeys(("pause", "stop"), "`chaosd halt`"),
    "auth": "`chaosd check --cluster` for missing permissions",
    "completion": "`chaosd --show-completion`, or `chaosd --install-completion`",
    "config": "`chaosd check --cluster`, or `kubectl -n chaosd describe configmap chaosd-config`",
    "diff": "`chaosd check FILE --cluster` for what a configuration would do",
    "drain": "`chaosd blockers` for what would block a drain",
    "uncordon": "`chaosd undo` for the nodes that chaosd holds",
    "get": "`chaosd status`, `chaosd report` for workloads, or `chaosd history` for kills",
    "describe": "`chaosd report{rest}` for results, or `chaosd explain{rest}` for eligibility",
    "events": "`chaosd history`",
    "logs": "`chaosd history` for kills, or `kubectl -n chaosd logs deployment/chaosd`",
}
_LIST_FLAGS = ("-A", "--all-namespaces", "--all", "-w", "--watch", "--no-headers", "--show-labels")
_LIST_OPTIONS = ("-l", "--selector", "--field-selector", "--sort-by")
_LIST_FORMAT = re.compile("wide|name|(jsonpath|go-template|custom-columns).*")
_OUTPUT = ("-o", "--output")


def respell(words: list[str], commands: Collection[str]) -> list[str]:
    """Return the program's arguments as its parser takes them. Raises UsageError."""
    words = [re.sub("^(-[fno])=(?=.)", r"\1", word) for word in words]
    start = 0
    while start < len(words) and _SHARED_OPTION.match(words[start]):
        start += 2 if _SHARED_OPTION.fullmatch(words[start]) else 1
    options = words[:start]
    match words[start:]:
        case ["version", *_]:
            return ["--version"]
        case ["help", *rest]:
            return [*rest, "--help"] if rest and rest[0] in commands else ["--help"]
        case [verb, *rest] if verb in _INSTEAD:
            instead = _INSTEAD[verb].format(rest=f" {shlex.join(rest + options)}".rstrip())
            raise UsageError(f"there is no command {verb}: run {instead}")
        case [verb, *rest] if options and verb in commands:
            # Not simply accepted: in a pod, the first word has decided this process's priority.
            command = shlex.join(["chaosd", verb, *rest, *options])
            raise UsageError(f"options come after the command. Run: {command}")
    return words


def refuse_kubectl_options(context: Any, words: list[str], *, only_reads: bool) -> None:
    """Raise UsageError, with the command to run, for kubectl's options that this one lacks.

    A command that changes something would do more without a selector or --dry-run, so it is
    offered only if it asks first.
    """
    command = context.info_name
    own = {
        name: not parameter.is_flag
        for parameter in context.command.params
        if parameter.param_type_name == "option"
        for name in parameter.opts
    }
    items = list(_split_items(words, dict.fromkeys(_LIST_OPTIONS, True) | own))
    foreign = {item.option for item in items} - own.keys()
    if "--dry-run" in foreign and command == "attempt":
        raise UsageError("attempt has no --dry-run. Run: chaosd explain")
    if "--request-timeout" in foreign:
        raise UsageError("nothing was done: run the same command without --request-timeout")
    if "--dry-run" in foreign and command == "try":
        problem = "try has no --dry-run: it shows the pod, and asks before it evicts"
        dropped = [item for item in items if item.option in ("--dry-run", "--confirm")]
    elif only_reads:
        lacking = foreign & {*_LIST_FLAGS, *_LIST_OPTIONS, "--dry-run"}
        dropped = [item for item in items if item.option in lacking or item.is_list_format]
        typed = shlex.join(word for item in dropped for word in item.words)
        problem = f"{command} doesn't take {typed}"
        if "-o" in own and any(item.is_list_format for item in dropped):
            problem += " (programs can use -o json)"
    else:
        return
    if dropped:
        kept = [word for item in items if item not in dropped for word in item.words]
        raise UsageError(f"{problem}. Run: {shlex.join(['chaosd', command, *kept])}")


class _Item(NamedTuple):
    """An option with its value, or an argument, whose ``option`` is empty."""

    option: str
    value: str
    words: list[str]

    @property
    def is_list_format(self) -> bool:
        """Whether it asks for an output format that only kubectl has."""
        return self.option in _OUTPUT and bool(_LIST_FORMAT.fullmatch(self.value))


def _split_items(words: list[str], takes_value: Mapping[str, bool]) -> Iterator[_Item]:
    rest = iter(words)
    for word in rest:
        if word == "--":
            yield _Item("", "", [word, *rest])
        elif takes_value.get(word):
            value = next(rest, "")
            yield _Item(word, value, [word, value])
        elif joined := re.fullmatch("(--[^=]+|-.)=?(.*)", word):
            yield _Item(joined[1], joined[2], [word])
        else:
            yield _Item("", word, [word])


def retype(context: Any, changes: Mapping[str, str]) -> str:
    """The command line of a Typer context, with other values for some parameters."""
    words = ["chaosd", context.info_name]
    for parameter in context.command.params:
        source = context.get_parameter_source(parameter.name)
        value: Any = changes.get(parameter.name, context.params.get(parameter.name))
        if source is None or source.name != "COMMANDLINE" or value == "":
            continue
        if parameter.param_type_name == "argument":
            words.append(str(value))
        elif parameter.is_flag:
            words.append((parameter.opts if value else parameter.secondary_opts)[0])
        else:
            for each in value if parameter.multiple else (value,):
                words += parameter.opts[0], str(each)
    return shlex.join(words)
