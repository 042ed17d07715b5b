# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ``keyops_expected_heads`` for a task's vault, so that every check for a rollback uses it.

A head does not name its vault. With several vaults, the heads that all hosts inherit belong to the vault of the group
``all``, or to any vault that has one of them. A deposit has its own log, so none applies to it.

A variable may read a file that only an auditor's machine has. A controller with heads from an earlier run works
without it, and fails at the end. Any other would have no evidence of a rollback, so for it that is an error.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from ...module_utils._base import messages
from ...module_utils._base.errors import FormatError, OptionError
from ...module_utils._base.formats import paths
from ...module_utils._base.formats.canonical import check_digest
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import offer
from ...module_utils._pki.statements.codec import Head
from .._state.log import event_log, known_heads
from .._state.vault.contract import Vault
from .._state.vault.open import EmptyVault
from . import run_notes
from .ansible_internals import read_host_variables
from .host_vaults import HostVaults
from .variable_scope import VariableScope

_EXPECTED = "keyops_expected_heads"
_KNOWN_LOST = "keyops_known_lost_heads"
#: The name of an event has twelve digits.
_MAX_DIGITS = 12
#: Reports a variable that cannot be evaluated, or raises its error.
_Excuse = Callable[[OptionError], None]


def watch(templar: Any, variables: Mapping[str, Any], vault_options: Mapping[str, object], vault: Vault) -> None:
    """Let the task's checks for a rollback read the expected heads."""
    first_contact_topic = f"first contact {vault.address}"

    def excuse(error: OptionError) -> None:
        if not known_heads.was_known(vault) or run_notes.read(first_contact_topic):
            raise error
        cause = (
            f"{error.cause}. This run checks for a rollback without it, with the heads that this controller remembers"
        )
        messages.report(Message("unreadable-expected-heads", cause, error.remedy, place=vault.address))

    vault.evidence.announce_first_contact = lambda: run_notes.add(first_contact_topic, "no head was remembered")
    vault.evidence.read_expected = lambda: _read(templar, variables, vault_options, vault, excuse)


def report_rollback(vault: Vault | None) -> None:
    """Fail the run at its end if the vault is known to be rolled back. Only one task of the run checks each vault."""
    if vault is None or isinstance(vault, EmptyVault):
        return
    topic = f"check for a rollback {vault.address}"
    if not run_notes.read(topic) and run_notes.claim(topic):  # a claim takes a lock, which empties the read cache
        messages.report(*known_heads.list_doubts(vault))


def _read(
    templar: Any, variables: Mapping[str, Any], vault_options: Mapping[str, object], vault: Vault, excuse: _Excuse
) -> list[Head]:
    """Return the heads that the task's variables, or those of a host of the vault, expect in it.

    Raises:
        OptionError: A variable is invalid.
    """
    scope = VariableScope(templar, variables)
    heads = _read_heads(scope, excuse)
    known_lost = _read_known_lost(scope, excuse)
    if "hostvars" in variables:
        vaults = HostVaults(templar, variables, vault_options)
        member = vaults.find_member()
        if member:
            member_scope = VariableScope(templar, read_host_variables(member, variables))
            heads |= _read_heads(member_scope, excuse)
            known_lost |= _read_known_lost(member_scope, excuse)
        if heads and not vaults.is_default():
            inherited = _read_heads(VariableScope(templar, read_host_variables("localhost", variables)), excuse)
            if len(event_log.find_missing_heads(vault, inherited)) == len(inherited):
                heads -= inherited

    if not heads or _is_deposit(vault):
        return []
    return [head for head in heads if head.digest not in known_lost]


def _is_deposit(vault: Vault) -> bool:
    return vault.is_local_database and bool(vault.exists([paths.MANIFEST]))


def _read_heads(scope: VariableScope, excuse: _Excuse) -> set[Head]:
    """Return the heads in one host's variable, without that of an empty log."""
    try:
        items = scope.read_items(_EXPECTED, ("number", "digest"))
    except OptionError as error:
        if _can_evaluate(scope):  # its value is wrong on every machine
            raise
        excuse(error)
        return set()
    heads = map(_parse_head, items)
    return {head for head in heads if head.number}


def _can_evaluate(scope: VariableScope) -> bool:
    try:
        scope.evaluate_fully(scope.read_list(_EXPECTED), _EXPECTED)
    except OptionError:
        return False
    return True


def _parse_head(item: Mapping[str, object]) -> Head:
    number = str(item.get("number"))
    try:
        if not number.isdecimal() or len(number) > _MAX_DIGITS:
            raise FormatError("the number is invalid")
        return Head(int(number), check_digest(str(item.get("digest"))))
    except FormatError as error:
        remedy = offer("copy both from the output of verify_log", "correct")
        raise OptionError(
            f"{_EXPECTED}: each item needs a number, and a digest of 64 lower-case hexadecimal digits", remedy
        ) from error


def _read_known_lost(scope: VariableScope, excuse: _Excuse) -> set[str]:
    try:
        digests = scope.read_list(_KNOWN_LOST)
    except OptionError as error:
        excuse(error)
        return set()
    if isinstance(digests, list):
        return set(map(str, digests))
    return set(str(digests).split(","))  # as Ansible reads a text for a list option
