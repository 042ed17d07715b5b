# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find mistakes in the variables of a play's hosts that Ansible silently ignores.

- A name with this collection's prefix that the collection does not know, or that it sets itself.
- A key owner's name that YAML has read as a number.
- A value of ``-e`` that was cut at a space, and a list of keys that another hides. These two are only warnings.

Only the variables that decide whether a key is archived or fits its card are evaluated, and no secret is shown.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.algorithms import is_post_quantum
from ....module_utils._base.errors import InventoryMistake
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.keys import post_quantum
from ....module_utils._protocol.common import TaskResult
from ..._ansible import variable_names
from ..._ansible.wrapper_variables import VarsFile
from ..._items import declarations, typed_values
from . import hidden_lists

#: The maximum number of hosts or keys in one message.
_MAX_LISTED_NAMES = 3
_OWNER = "keyops_key_owner"
#: Where Ansible puts the words of ``-e`` that belong to no variable. They are not shown: they may be part of a secret.
_STRAY_WORDS = "_raw_params"
#: The result that the roles register when they create a recovery request.
_REQUEST_RESULT = "keyops_request"
_EFFECT_ON_REQUEST = (
    "The recovery request is valid even with a shortened reason. A run with another reason creates a second request, "
    "and the first stays open"
)


@dataclass(frozen=True)
class Host:
    """A host and its variables.

    Attributes:
        variables: The unevaluated variables.
        evaluated: Returns the value of one variable in this host's context, or None.
        given: The names of the variables from the inventory, the command line and the user's play.
    """

    name: str
    variables: Mapping[str, Any]
    evaluated: Callable[[str], Any]
    given: Collection[str] = ()


@dataclass(frozen=True)
class Mistake:
    """One mistake, with all hosts that have it.

    Attributes:
        problem: ``unknown_variable``.
        name: The variable's name.
        nearest: The most similar known variable, or an empty string.
    """

    problem: str
    name: str
    nearest: str
    hosts: list[str]


def check(hosts: Sequence[Host], strict: bool = False, only_if_strict: bool = False) -> TaskResult:
    """Report mistakes in these hosts' inventory variables, such as mistyped names.

    Raises:
        InventoryMistake: There is a mistake, and ``strict`` is true or a host sets ``keyops_strict``.
    """
    is_strict = strict or any(map(_is_strict, hosts))
    if only_if_strict and not is_strict:
        return {"changed": False, "results": []}

    unknown, unquoted = _find_mistakes(hosts)
    found = []
    for mistake in unknown:
        text = variable_names.describe_unknown(mistake.name, _join_first_names(mistake.hosts))
        found.append(Message("unknown-variable", text, place=mistake.name))
    for text, host_names in unquoted.items():
        found.append(Message("unquoted-key-owner", f"{text} ({_join_first_names(host_names)}).", place=_OWNER))
    if found and is_strict:
        raise InventoryMistake(f"{' '.join(message.cause for message in found)} With keyops_strict this is an error.")

    messages.report(*found, *_describe_hidden_lists(hosts))
    if any(_STRAY_WORDS in host.variables for host in hosts):
        messages.report(_describe_cut_value(hosts))
    return {"changed": False, "results": [asdict(mistake) for mistake in unknown]}


def report_at_end(hosts: Sequence[Host]) -> None:
    """Report the mistakes at the end of a playbook. With ``keyops_strict``, its first check has reported them all."""
    if not any(map(_is_strict, hosts)):
        check(hosts)


def require_variables(names: Sequence[str], hosts: Iterable[Host], is_partial: bool = False) -> None:
    """Raise InventoryMistake unless some host has all these variables. The error lists any mistyped names.

    Args:
        is_partial: Whether ``--limit`` excludes hosts, for which an earlier play would perhaps have set the variables.
            Unless a name is mistyped, that is then only a warning.
    """
    unknown: dict[str, list[str]] = {}
    for host in hosts:
        if variable_names.has_all(names, host.variables):
            return
        for name in variable_names.find_unknown(host.variables, host.given):
            unknown.setdefault(name, []).append(host.name)
    missing = (
        f"No host has {' and '.join(names)}. Define {'them' if len(names) > 1 else 'it'} in the inventory, or in its "
        "group_vars or host_vars; a collection's playbook does not read those of your playbook directory."
    )
    if variable_names.KEYS in names:
        missing += " For the keys of a role, run its play."
    if is_partial and not unknown:
        messages.report(Message("no-variables-within-limit", f"This playbook has no work within the limit. {missing}"))
        return
    mistyped = [variable_names.describe_unknown(name, _join_first_names(on)) for name, on in unknown.items()]
    raise InventoryMistake(" ".join([missing, *mistyped]))


def check_wrapper_variables(files: Sequence[VarsFile], read_host: Callable[[str], Host], needs_policy: bool) -> None:
    """Warn of each variable next to the user's playbook that a host lacks in this collection's plays.

    Raises:
        InventoryMistake: ``needs_policy`` is set, and a host with keys and ``keyops_strict`` lacks its policy.
    """
    ignored: dict[str, list[tuple[str, Host]]] = {}
    for file in files:
        for name in file.names or ():
            for host in map(read_host, file.hosts):
                if name not in host.variables:
                    ignored.setdefault(name, []).append((str(file.path), host))

    for name, definitions in ignored.items():
        messages.report(_describe_ignored(name, definitions))
    unread = [str(file.path) for file in files if file.names is None]
    if ignored and unread:  # alone, such a file probably has the secrets of the user's other plays
        cause = (
            f"Also ignored, and encrypted or unreadable, so not searched for variables: {_join_first_names(unread)}."
        )
        messages.report(Message("ignored-file-not-searched", cause, place=unread[0]))

    policies = ignored.get("keyops_policy", []) if needs_policy else []
    if any(variable_names.has_all(["keyops_keys"], host.variables) and _is_strict(host) for _path, host in policies):
        message = _describe_ignored("keyops_policy", policies)
        raise InventoryMistake(f"{message.cause}. With keyops_strict this is an error", message.remedy)


def _describe_ignored(name: str, definitions: Sequence[tuple[str, Host]]) -> Message:
    paths = _join_first_names(sorted({path for path, _host in definitions}))
    hosts = _join_first_names(sorted({host.name for _path, host in definitions}))
    return Message(
        "playbook-variable-ignored",
        f"{name} in {paths} is ignored for {hosts}: a collection's playbook does not read group_vars or host_vars next "
        "to yours",
        Remedy("Move it to the inventory, or to the vars of import_playbook."),
        place=name,
    )


def check_card_algorithms(host: Host) -> None:
    """Raise AlgorithmError if a declared key could be generated, but not delivered to its token or card."""
    if "keyops_exports" not in host.variables:
        return
    algorithms = {}
    for item in declarations.read_leniently(host.evaluated("keyops_keys")):
        if is_post_quantum(str(item.algorithm)):
            algorithms[item.key] = str(item.algorithm)
    if not algorithms:
        return

    for export in _list_dictionaries(host.evaluated("keyops_exports")):
        if export.get("format") != "token":  # an option of key_export
            continue
        for exported in _list_dictionaries(export.get("keys")):
            key = str(exported.get("key"))
            post_quantum.refuse_on_token(algorithms.get(key, ""), f"keyops_exports ({host.name}): {key}")


def _list_dictionaries(value: object) -> list[Mapping[str, Any]]:
    """Return the dictionaries in an unvalidated list. The task that uses the list reports anything else."""
    if not isinstance(value, list):
        return []
    return [item for item in value if isinstance(item, Mapping)]


def _is_strict(host: Host) -> bool:
    """Return whether a host enables ``keyops_strict``, which turns warnings about the inventory into errors."""
    # The option strict is that of the first host, and the others may differ.
    is_named = "keyops_strict" in host.variables
    return is_named and str(host.evaluated("keyops_strict")).lower() in ("true", "yes", "on", "1")


def _find_mistakes(hosts: Iterable[Host]) -> tuple[list[Mistake], dict[str, list[str]]]:
    """Find two kinds of mistake in the hosts' inventory variables, each with the names of the affected hosts.

    Returns:
        The variables with unknown names; and a map from message to host names, for key owners' names that YAML has
        read as a number.
    """
    unknown: dict[str, list[str]] = {}
    unquoted: dict[str, list[str]] = {}
    for host in hosts:
        for name in variable_names.find_unknown(host.variables, host.given):
            unknown.setdefault(name, []).append(host.name)
        for text in report_unquoted(host):
            unquoted.setdefault(text, []).append(host.name)
    return (
        [Mistake("unknown_variable", name, variable_names.find_nearest(name), on) for name, on in unknown.items()],
        unquoted,
    )


def _describe_hidden_lists(hosts: Iterable[Host]) -> list[Message]:
    """Return a message for each list of keys that another list hides, with the affected hosts."""
    groups = hidden_lists.GroupLists()
    affected: dict[Message, list[str]] = {}
    for host in hosts:
        for message in (*groups.describe_hidden(host.variables), *hidden_lists.describe_unadded_lists(host.variables)):
            affected.setdefault(message, []).append(host.name)
    return [replace(found, cause=f"{_join_first_names(names)}: {found.cause}") for found, names in affected.items()]


def _describe_cut_value(hosts: Iterable[Host]) -> Message:
    """Return the message about a value of ``-e`` that lacks quotes, with the effect of repeating a recovery request."""
    cause = "A value of -e was cut at its first space"
    if any(_REQUEST_RESULT in host.variables for host in hosts):
        cause += f". {_EFFECT_ON_REQUEST}"
    return Message("extra-variable-cut", cause, Remedy("""Quote it twice, as in -e "keyops_reason='disk failed'"."""))


def report_unquoted(host: Host) -> list[str]:
    """Return a message if YAML has read the host's ``keyops_key_owner`` as a number, because it lacks quotes.

    A module cannot detect this before ansible-core 2.19, where a template converts the number to a string.
    """
    owner = host.variables.get(_OWNER)
    if not isinstance(owner, (int, float)):
        return []
    return [typed_values.explain_unquoted(_OWNER, owner)]


def find_unarchived(host: Host) -> Iterator[str]:
    """Yield the path or URI of each key that a host should archive, but cannot for lack of configuration.

    That is the case if the host lacks ``keyops_vault`` (the archive's storage) or ``keyops_recovery_groups``.
    """
    groups = host.evaluated("keyops_recovery_groups")
    # Groups that cannot be evaluated do not count as missing: the task that uses them fails with the cause.
    has_groups = groups or (groups is None and host.variables.get("keyops_recovery_groups") is not None)
    if not (host.variables.get("keyops_vault") and has_groups):
        for item in declarations.read_leniently(host.evaluated("keyops_keys")):
            if item.has_key and item.is_archived and not item.mistake:  # the task that uses the key reports a mistake
                yield item.key


def _join_first_names(names: list[str]) -> str:
    """Join the first few names for a message, followed by the number of the others."""
    more = len(names) - _MAX_LISTED_NAMES
    return ", ".join(names[:_MAX_LISTED_NAMES]) + (f" and {more} more" if more > 0 else "")
