# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find mistakes in the variables of a play's hosts that Ansible silently ignores.

- A name with this collection's prefix that the collection does not know, or that it sets itself.
- A list of keys that another hides, and a variable next to the user's playbook that does not reach ours.
- A key owner's name that YAML has read as a number, and a value of ``-e`` that was cut at a space.

One task checks all hosts, but a problem belongs to the host that has it, whose own acceptances apply. Two things stop
work: an unknown name in ``-e`` stops a run by hand, and ``keyops_strict`` stops a host that has a mistake.

Only the variables that decide whether a key is archived or fits its card are evaluated, and no secret is shown.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.algorithms import is_post_quantum
from ....module_utils._base.errors import InventoryMistake
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._pki.keys import post_quantum
from ....module_utils._protocol.common import TaskResult
from ..._ansible import misspelt_variables, task_messages, variable_names
from ..._ansible.wrapper_variables import VarsFile
from ..._items import declarations, typed, typed_values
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
        omit_accepted: Returns those of some messages that this host's ``keyops_audit_accepted`` does not cover.
    """

    name: str
    variables: Mapping[str, Any]
    evaluated: Callable[[str], Any]
    given: Collection[str] = ()
    omit_accepted: Callable[[Sequence[Message]], list[Message]] = list

    def report(self, *found: Message) -> None:
        """Report messages as this host's, whichever host runs the task."""
        task_messages.display(self.omit_accepted(found), self.name)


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


def check(
    hosts: Sequence[Host], strict: bool = False, only_if_strict: bool = False, spared: Collection[str] = ()
) -> TaskResult:
    """Report the mistakes in these hosts' variables, and refuse each host that has one and ``keyops_strict``.

    Args:
        strict: Whether all hosts count as strict, and a mistake of any fails this task.
        only_if_strict: Whether to leave all mistakes to a later check, unless a host is strict.
        spared: The names of the unknown variables that stop no host.

    Raises:
        InventoryMistake: All hosts are refused, or there is a mistake and ``strict`` is true.
    """
    strict_hosts = [host for host in hosts if strict or is_strict(host)]
    if only_if_strict and not strict_hosts:
        return {"changed": False, "results": []}

    refused: dict[str, list[Message]] = {}
    for host in strict_hosts:
        unknown = [message for message in _describe_unknown(host) if message.place not in spared]
        if found := [*unknown, *_describe_unquoted(host)]:
            refused[host.name] = found
    _refuse(refused, is_for_all=strict or len(refused) == len(hosts))
    return {"changed": False, "results": [asdict(mistake) for mistake in report(hosts)]}


def report(hosts: Sequence[Host]) -> list[Mistake]:
    """Report the mistakes without refusing any host, and return the unknown variables."""
    groups = hidden_lists.GroupLists()
    unknown: dict[str, list[str]] = {}
    advice: dict[Message, list[str]] = {}
    for host in hosts:
        of_host = _describe_unknown(host)
        host.report(*of_host, *groups.describe_hidden(host.variables))
        host.report(*hidden_lists.describe_ignored_lists(host.variables), *_describe_unquoted(host))
        for message in of_host:
            unknown.setdefault(message.place, []).append(host.name)
        for message in hidden_lists.describe_unadded_lists(host.variables):
            advice.setdefault(message, []).append(host.name)

    messages.report(*(_name_hosts(message, names) for message, names in advice.items()))
    if any(_STRAY_WORDS in host.variables for host in hosts):
        task_messages.display([_describe_cut_value(hosts)])  # it belongs to no host
    return [Mistake("unknown_variable", name, variable_names.find_nearest(name), on) for name, on in unknown.items()]


def require_known_extra_variables(extra: Mapping[str, Any], hosts: Iterable[Host]) -> None:
    """Raise InventoryMistake if ``-e`` has an unknown name, unless all hosts have accepted it."""
    if not any(str(name).startswith(variable_names.PREFIX) for name in extra):
        return
    unknown = [misspelt_variables.describe(name) for name in variable_names.find_unknown(extra, extra)]
    for host in hosts:
        if found := host.omit_accepted(unknown):
            causes = " ".join(map(_format_cause, found))
            raise InventoryMistake(f"The run has stopped for an extra variable. {causes}", found[0].remedy)


def _refuse(refused: Mapping[str, Sequence[Message]], is_for_all: bool) -> None:
    """Stop the hosts that have these mistakes: all at once, or else each at its next task."""
    if not (refused and is_for_all):
        for host, found in refused.items():
            misspelt_variables.note_refusal(host, _explain_refusal(found))
        return
    hosts_by_message: dict[Message, list[str]] = {}
    for host, found in refused.items():
        for message in found:
            hosts_by_message.setdefault(message, []).append(host)
    raise InventoryMistake(_explain_refusal(_name_hosts(*pair) for pair in hosts_by_message.items()))


def _explain_refusal(found: Iterable[Message]) -> str:
    texts = (f"{_format_cause(message)} {message.remedy.text}".strip().removesuffix(".") for message in found)
    return f"{'. '.join(texts)}. With keyops_strict this is an error."


def _format_cause(message: Message) -> str:
    """Return a message's cause as a complete sentence."""
    return message.cause if message.cause.endswith((".", "?")) else f"{message.cause}."


def _name_hosts(message: Message, hosts: list[str]) -> Message:
    return replace(message, cause=f"{join_first(hosts, _MAX_LISTED_NAMES)}: {message.cause}")


def _describe_unknown(host: Host) -> list[Message]:
    """Return the problems of a host's unknown variables that it has not accepted."""
    names = variable_names.find_unknown(host.variables, host.given)
    return host.omit_accepted([misspelt_variables.describe(name) for name in names])


def _describe_unquoted(host: Host) -> list[Message]:
    return [Message("unquoted-key-owner", text, place=_OWNER) for text in report_unquoted(host)]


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
    mistyped = [
        variable_names.describe_unknown(name, join_first(on, _MAX_LISTED_NAMES)) for name, on in unknown.items()
    ]
    raise InventoryMistake(" ".join([missing, *mistyped]))


def check_wrapper_variables(
    files: Sequence[VarsFile], read_host: Callable[[str], Host], needs_policy: bool, host_count: int
) -> None:
    """Report each variable next to the user's playbook that a host lacks in this collection's plays.

    If ``needs_policy`` is set, refuse each host with keys and ``keyops_strict`` that lacks its policy.

    Raises:
        InventoryMistake: All ``host_count`` hosts of those plays are refused.
    """
    ignored: dict[str, list[Message]] = {}
    for file in files:
        for name in file.names or ():
            for host in map(read_host, file.hosts):
                if name not in host.variables:
                    ignored.setdefault(host.name, []).extend(host.omit_accepted([_describe_ignored(name, file)]))

    refused = {}
    for host_name, found in ignored.items():
        host = read_host(host_name)
        host.report(*found)
        policies = [message for message in found if message.place == "keyops_policy"]
        if needs_policy and policies and variable_names.has_all(["keyops_keys"], host.variables) and is_strict(host):
            refused[host_name] = policies

    unread = [str(file.path) for file in files if file.names is None]
    if any(ignored.values()) and unread:  # alone, such a file probably has the secrets of the user's other plays
        names = join_first(unread, _MAX_LISTED_NAMES)
        cause = f"Also ignored, and encrypted or unreadable, so not searched for variables: {names}."
        messages.report(Message("ignored-file-not-searched", cause, place=unread[0]))
    _refuse(refused, is_for_all=len(refused) == host_count)


def _describe_ignored(name: str, file: VarsFile) -> Message:
    return Message(
        "playbook-variable-ignored",
        f"{name} in {file.path} is ignored: a collection's playbook does not read group_vars or host_vars next to "
        "yours",
        offer("Move it to the inventory, or to the vars of import_playbook", "correct"),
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
        if str(export.get("format")).lower() != "token":  # an option of key_export
            continue
        for exported in _list_dictionaries(export.get("keys")):
            key = str(exported.get("key"))
            post_quantum.refuse_on_token(algorithms.get(key, ""), f"keyops_exports ({host.name}): {key}")


def _list_dictionaries(value: object) -> list[Mapping[str, Any]]:
    """Return the dictionaries in an unvalidated list. The task that uses the list reports anything else."""
    if not isinstance(value, list):
        return []
    return [item for item in value if isinstance(item, Mapping)]


def is_strict(host: Host) -> bool:
    """Return whether a host enables ``keyops_strict``, with which it does not start if it has a mistake."""
    is_named = "keyops_strict" in host.variables
    return is_named and typed.is_true(host.evaluated("keyops_strict"))


def _describe_cut_value(hosts: Iterable[Host]) -> Message:
    """Return the message about a value of ``-e`` that lacks quotes, with the effect of repeating a recovery request."""
    cause = "A value of -e was cut at its first space"
    if any(_REQUEST_RESULT in host.variables for host in hosts):
        cause += f". {_EFFECT_ON_REQUEST}"
    remedy = offer("""Quote it twice, as in -e "keyops_reason='disk failed'".""", "correct")
    return Message("extra-variable-cut", cause, remedy)


def report_unquoted(host: Host) -> list[str]:
    """Return a message if YAML has read the host's ``keyops_key_owner`` as a number, because it lacks quotes."""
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
