# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report a host's undeclared keys that are lost, that today's agents cannot recover, or whose CRL is due.

Nothing here fails a task or changes anything. A problem counts only if no later call declares the key, and an
unmanaged key has none. A host without such keys is not contacted.
"""

from __future__ import annotations

import datetime
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.errors import FormatError, KeyopsError
from ....module_utils._base.formats import times
from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY, choose, is_apply
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._protocol.presence import CHECK_PRESENCE
from ..._ansible import late_warnings
from ..._ansible.host_reply import explain_malformed_reply
from ..._ansible.managed_host import ManagedHost
from ..._certificates import due_dates, revocation_notes
from ..._custody.archive import lost_keys
from ..._state.ledger import key_managers, location_notes, undeclared_keys
from ..._state.ledger.undeclared_keys import Coverage, UndeclaredKey
from ..._state.vault.open import EmptyVault

_MAX_NAMED_FILES = 3
_MAX_ERROR_LENGTH = 300


def report(
    host: ManagedHost,
    declared: Collection[Coverage],
    found_ids: Collection[str | None],
    recovery_groups: Sequence[Mapping[str, Any]],
) -> None:
    """Report each undeclared key that has a problem.

    Args:
        declared: The locations of the task's items, including the absent ones.
        found_ids: The IDs of the keys at those locations. Such a key has moved, and is not lost.
    """
    if host.vault is None or isinstance(host.vault, EmptyVault) or host.explain_unreadable_lists():
        return
    try:
        expected = location_notes.find_expected(host.vault, host.name)
        keys = undeclared_keys.read(host.vault, host.name, declared, expected)
        keys = [key for key in keys if not any(key_id in found_ids for key_id in key.archived_ids)]
        if keys:
            _examine(host, keys, recovery_groups)
    except KeyopsError as error:
        report_failure(error)


def report_failure(error: KeyopsError) -> None:
    """Report that an error has prevented the whole check."""
    cause = escape_controls(f"the keys that are not in keyops_keys were not checked: {error.cause}")
    remedy = Remedy(escape_controls(error.remedy.text), error.remedy.steps)
    messages.report(Message("undeclared-keys-not-checked", cause, remedy))


def _examine(host: ManagedHost, keys: Sequence[UndeclaredKey], recovery_groups: Sequence[Mapping[str, Any]]) -> None:
    # Not at the top: few hosts have such keys, and it would add about 100 ms to each run.
    from ..._custody.recoverability import single_keys

    archived_ids = {key_id for key in keys for key_id in key.archived_ids}
    obstacles = single_keys.explain_obstacles(
        host.required_vault, recovery_groups, host.read_inventory_groups, archived_ids
    )
    due_crls = undeclared_keys.describe_due_crls(host.required_vault, keys)
    files = [key.file for key in keys if key.file and (key.archived_ids or key.location in due_crls)]
    exists = _check_presence(host, files)

    for key in keys:
        is_gone = exists.get(key.location) is False
        _report_archive(host, key, is_gone, [obstacles[key_id] for key_id in key.archived_ids if key_id in obstacles])
        if key.location in due_crls and not is_gone:
            _report_crls(host, key, due_crls[key.location])


def _report_archive(host: ManagedHost, key: UndeclaredKey, is_gone: bool, obstacles: Sequence[str]) -> None:
    """Report an archived key that is lost, or that today's agents cannot recover."""
    is_lost = is_gone and bool(key.archived_ids)
    findings = ["it is lost: it was archived, and its file is gone"] if is_lost else []
    findings += [f"today's agents cannot recover it: {obstacle}" for obstacle in obstacles[:1]]
    if not findings:
        return
    cause = _describe(key, ", and ".join(findings))
    place = key.location.partition("?")[0]
    if is_lost:
        message = Message("lost-key-without-item", cause, _advise_on_loss(host, key), place)
    else:
        message = Message("undeclared-key-unrecoverable", cause, advise_on_declaring(host, key.location), place)
    late_warnings.hold_undeclared(host.name, key.location, "archive", message)


def _report_crls(host: ManagedHost, key: UndeclaredKey, due_finding: str) -> None:
    """Report a key that needs a new CRL: as advice, or as a problem for each CRL that is overdue."""
    remedy = advise_on_declaring(host, key.location)
    place = key.location.partition("?")[0]
    overdue = undeclared_keys.find_overdue_crls(host.required_vault, key, _is_crl_overdue)
    if not overdue:
        message = Message("undeclared-key-due", _describe(key, due_finding), remedy, place)
        late_warnings.report_undeclared(host.name, key.location, "CRL", message)
    for crl in overdue:
        name = "the CRL of its CA" if crl.ca_id else "a CRL in its crl_file"
        cause = _describe(key, f"{name}, valid until {crl.expires}, is overdue")
        message = Message("undeclared-key-overdue", cause, remedy, place)
        # The run may yet ask that CA for another key, which renews the CRL.
        topic = revocation_notes.name_answer(crl.ca_id)
        late_warnings.hold_undeclared(host.name, key.location, name, message, unless_noted=topic)


def _is_crl_overdue(start: datetime.datetime, end: datetime.datetime) -> bool:
    return due_dates.compute_overdue_time(start, end, due_dates.DEFAULT_AHEAD) <= times.now()


def _describe(key: UndeclaredKey, finding: str) -> str:
    return escape_controls(f"{key.location} is not in this run's keyops_keys, and {finding}")


def _check_presence(host: ManagedHost, files: list[str]) -> Mapping[str, bool]:
    """Return whether each file exists, and report any that the host could not check."""
    if not files:
        return {}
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
    _report_unchecked(host.name, [file for file in files if file not in exists], cause, Remedy(remedy))
    return exists


def _report_unchecked(host: str, files: Sequence[str], obstacle: str, remedy: Remedy) -> None:
    def explain(names: str, place: str) -> Message:
        cause = escape_controls(f"a key that is not in keyops_keys was not checked ({names}): {obstacle}")
        return Message("undeclared-keys-not-checked", cause, remedy, place)

    if late_warnings.has_partial_list():
        for file in files:  # another call may declare only some of them
            late_warnings.report_undeclared(host, file, "unchecked", explain(file, file))
    elif files:
        messages.report(explain(join_first(files, _MAX_NAMED_FILES), files[0]))


def _advise_on_loss(host: ManagedHost, key: UndeclaredKey) -> Remedy:
    manager = key_managers.read(host.vault, host.name, ()).find(key.location)
    text = f"To give it up, run {APPLY.name} once with state: unmanaged in its item"
    give_up = ". " + offer(text, "stop_managing", key=key.location)
    # The failure of one call of apply keeps a later call from reporting its own lost key.
    # Any archiver can store a location, and Ansible would evaluate a template in the printed command.
    if is_apply() and key.archived_ids and "{" not in key.location:
        command = lost_keys.read_request_command(host, key.location, key.archived_ids[0])
        return Remedy(escape_controls(f"Request it with: {command} (which prints the next step)")) + give_up
    if manager.is_play:
        return (
            manager.offer_play(host.inventory, keyops_apply_recover="true")
            + " (which prints how to request it)"
            + give_up
        )
    return Remedy("Add it to keyops_keys, and run this again, which prints how to recover it") + give_up


def advise_on_declaring(host: ManagedHost, location: str) -> Remedy:
    """Return the remedy for an existing key that needs a run with its item."""
    manager = key_managers.read(host.vault, host.name, ()).find(location)
    declare = Remedy("Add it to keyops_keys, and run this again")
    if manager.is_play:
        declare = manager.offer_play(host.inventory)
        declare += choose("", " with all its tasks. That play has last declared the key")
    text = f"To stop managing it, run {APPLY.name} once with state: unmanaged in its item"
    return declare + ". " + offer(text, "stop_managing", key=location.partition("?")[0])
