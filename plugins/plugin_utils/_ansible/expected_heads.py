# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ``keyops_expected_heads`` for a task's vault, so that every check for a rollback uses it.

A head does not name its vault. With several vaults, the heads that all hosts inherit belong to the vault of the group
``all``, or to any vault that has one of them. A deposit has its own log, so none applies to it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.canonical import check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.ansible_internals import read_host_variables
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_vaults import HostVaults
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.variable_scope import VariableScope
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_EXPECTED = "keyops_expected_heads"
_KNOWN_LOST = "keyops_known_lost_heads"
#: The name of an event has twelve digits.
_MAX_DIGITS = 12


def read(templar: Any, variables: Mapping[str, Any], vault_options: Mapping[str, object], vault: Vault) -> list[Head]:
    """Return the heads that the task's variables, or those of a host of the vault, expect in it.

    Raises:
        OptionError: A variable is invalid.
    """
    scope = VariableScope(templar, variables)
    heads = _read_heads(scope)
    known_lost = _read_known_lost(scope)
    if "hostvars" in variables:
        vaults = HostVaults(templar, variables, vault_options)
        member = vaults.find_member()
        if member:
            member_scope = VariableScope(templar, read_host_variables(member, variables))
            heads |= _read_heads(member_scope)
            known_lost |= _read_known_lost(member_scope)
        if heads and not vaults.is_default():
            inherited = _read_heads(VariableScope(templar, read_host_variables("localhost", variables)))
            if len(event_log.find_missing_heads(vault, inherited)) == len(inherited):
                heads -= inherited

    if not heads or _is_deposit(vault):
        return []
    return [head for head in heads if head.digest not in known_lost]


def _is_deposit(vault: Vault) -> bool:
    return vault.address.startswith("sqlite ") and bool(vault.exists([paths.MANIFEST]))


def _read_heads(scope: VariableScope) -> set[Head]:
    """Return the heads in one host's variable, without that of an empty log."""
    heads = map(_parse_head, scope.read_items(_EXPECTED, ("number", "digest")))
    return {head for head in heads if head.number}


def _parse_head(item: Mapping[str, object]) -> Head:
    number = str(item.get("number"))
    try:
        if not number.isdecimal() or len(number) > _MAX_DIGITS:
            raise FormatError("the number is invalid")
        return Head(int(number), check_digest(str(item.get("digest"))))
    except FormatError as error:
        remedy = offer("copy both from the output of verify_log", "correct")
        raise OptionError(
            f"{_EXPECTED}: each item needs a number, and a digest of 64 lower-case hexadecimal digits; {remedy}"
        ) from error


def _read_known_lost(scope: VariableScope) -> set[str]:
    digests = scope.read_list(_KNOWN_LOST)
    if isinstance(digests, list):
        return set(map(str, digests))
    return set(str(digests).split(","))  # as Ansible reads a text for a list option
