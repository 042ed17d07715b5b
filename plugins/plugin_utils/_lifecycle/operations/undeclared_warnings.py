# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Warn of a host's undeclared keys that are lost, that today's agents cannot recover, or whose CRL is due.

Nothing here fails a task or changes anything: deleting an item is a valid way to stop managing its key. A host without
such keys is not contacted.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from ....module_utils._base.errors import FormatError, KeyopsError
from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.playbook_names import choose, is_apply
from ....module_utils._protocol.presence import CHECK_PRESENCE
from ..._ansible import late_warnings
from ..._ansible.host_reply import explain_malformed_reply
from ..._ansible.managed_host import ManagedHost
from ..._custody.archive import lost_keys
from ..._items.list_advice import RECOVER_IN_PLAY, advise_on_role
from ..._state.ledger import undeclared_keys
from ..._state.ledger.undeclared_keys import Coverage, UndeclaredKey
from ..._state.vault.open import EmptyVault

_MAX_NAMED_FILES = 3
_MAX_ERROR_LENGTH = 300


def list_warnings(
    host: ManagedHost,
    declared: Collection[Coverage],
    found_ids: Collection[str | None],
    recovery_groups: Sequence[Mapping[str, Any]],
    expected: Mapping[str, str] | None,
) -> list[str]:
    """Return a warning for each undeclared key that has a problem.

    Args:
        declared: The locations of the task's items, including the absent ones.
        found_ids: The IDs of the keys at those locations. Such a key has moved, and is not lost.
        expected: The archived keys that the vault expects on the host, if the caller has read them.
    """
    if host.vault is None or isinstance(host.vault, EmptyVault) or host.explain_unreadable_lists():
        return []
    try:
        keys = undeclared_keys.read(host.vault, host.name, declared, expected)
        keys = [key for key in keys if not any(key_id in found_ids for key_id in key.archived_ids)]
        return _examine(host, keys, recovery_groups) if keys else []
    except KeyopsError as error:
        return [escape_controls(f"{host.name}: the keys that are not in keyops_keys were not checked: {error}")]


def _examine(
    host: ManagedHost, keys: Sequence[UndeclaredKey], recovery_groups: Sequence[Mapping[str, Any]]
) -> list[str]:
    # Not at the top: few hosts have such keys, and it would add about 100 ms to each run.
    from ..._custody.recoverability import single_keys

    archived_ids = {key_id for key in keys for key_id in key.archived_ids}
    obstacles = single_keys.explain_obstacles(
        host.required_vault, recovery_groups, host.read_inventory_groups, archived_ids
    )
    due_crls = undeclared_keys.describe_due_crls(host.required_vault, keys)
    files = [key.file for key in keys if key.file and (key.archived_ids or key.location in due_crls)]
    exists, obstacle = _check_presence(host, files)
    warnings = _report_unchecked(host.name, [file for file in files if file not in exists], obstacle)

    for key in keys:
        is_gone = exists.get(key.location) is False
        problems = []
        if is_gone and key.archived_ids:
            problems.append("it is lost: it was archived, and its file is gone")
        causes = [obstacles[key_id] for key_id in key.archived_ids if key_id in obstacles]
        if causes:
            problems.append(f"today's agents cannot recover it: {causes[0]}")
        if not is_gone and key.location in due_crls:
            problems.append(due_crls[key.location])
        if problems:
            warning = escape_controls(f"{host.name}: {_format_warning(host, key, problems, is_gone)}")
            warnings += late_warnings.report_undeclared(host.name, key.location, "problem", warning)
    return warnings


def _check_presence(host: ManagedHost, files: list[str]) -> tuple[Mapping[str, bool], str]:
    """Return whether each file exists, and the cause and the remedy for any that the host could not check."""
    if not files:
        return {}, ""
    # Not at the top: it imports Ansible, which the agents' CLI lacks.
    from ..._ansible.lifecycle_action import CallFailed

    exists: dict[str, bool] = {}
    cause = "the run's user cannot reach the file"
    remedy = "To check it, run as a user who may enter its directory, for example with --become"
    try:
        reply = host.connection.call(CHECK_PRESENCE, files, keys=[])
        with explain_malformed_reply("its files"):
            if not isinstance(reply.relay, dict):
                raise FormatError("they are not a dictionary")
        exists = reply.relay
    except (CallFailed, KeyopsError) as error:  # the task may have had no other reason to contact the host
        cause = str(error)[:_MAX_ERROR_LENGTH].rstrip(". \n")
        remedy = "To check it, correct that error, so that this run can log in to the host and run modules there"
    return exists, f"{cause}. {remedy}"


def _report_unchecked(host: str, files: Sequence[str], obstacle: str) -> list[str]:
    def explain(names: str) -> str:
        return escape_controls(f"{host}: a key that is not in keyops_keys was not checked ({names}): {obstacle}")

    if not is_apply():
        return [explain(join_first(files, _MAX_NAMED_FILES))] if files else []
    warnings = []
    for file in files:  # another call may declare only some of them
        warnings += late_warnings.report_undeclared(host, file, "unchecked", explain(file))
    return warnings


def _format_warning(host: ManagedHost, key: UndeclaredKey, problems: Sequence[str], is_gone: bool) -> str:
    problem = f"{key.location} is not in this run's keyops_keys, and {', and '.join(problems)}"
    # Any archiver can store a location, and Ansible would evaluate a template in the printed command.
    if is_apply() and is_gone and key.archived_ids and "{" not in key.location:
        command = lost_keys.read_request_command(host, key.location, key.archived_ids[0])
        return (
            f"{problem}. Request it with: {command} (a later call of apply, which has not run, may declare it). When "
            f"the agents have approved, {RECOVER_IN_PLAY}. If no call declares it, add it to keyops_keys first. To "
            "give it up, set state: absent in its item"
        )

    remedy = "Add it to keyops_keys, and run this again"
    if is_gone:
        action = choose("provision", "add")
        remedy += f", which prints how to recover it. To give it up, {action} an item for it with state: absent"
    return f"{problem}. {remedy}. {advise_on_role()}"
