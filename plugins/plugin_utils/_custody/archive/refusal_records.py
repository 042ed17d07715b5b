# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record the keys that may not be archived: as events, alarms and entries in the signing register."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ....module_utils._base import messages
from ....module_utils._base.messages import Message
from ..._state.ledger import alarms, signing_conflicts, signing_register
from ..._state.log.task_log import TaskLog
from ..._state.vault.contract import Vault
from . import archive_results, new_archives
from .archive_decisions import ArchiveDecision


def log_refusals(vault: Vault, log: TaskLog, refused: Sequence[ArchiveDecision], detail: str) -> None:
    """Write the keys that may not be archived to the event log, with ``detail`` as the events' text.

    Signing keys that are already archived are a security problem, so they are logged in a separate ``alarm`` event and
    flagged in the vault.
    """
    alarm_entries = []
    refusal_entries = []
    for decision in refused:
        if decision.is_alarm:
            alarm_entries.append((decision.key_id, _describe_refusal(decision)))
        else:
            refusal_entries.append((decision.row["key_id"] or "", _describe_refusal(decision)))

    if refusal_entries:
        log.write("archive", "refused", refusal_entries, detail)
    if alarm_entries:
        log.write("archive", "alarm", alarm_entries, detail)
        alarms.add(vault, {key_id: f"{log.host}: {reason}" for key_id, reason in alarm_entries})


def _describe_refusal(decision: ArchiveDecision) -> str:
    """Return the error class and the location of a key that may not be archived, for the event log."""
    return f"{archive_results.get_refusal_class(decision)}: {decision.row['key']}"


def register_signing_keys(
    vault: Vault, log: TaskLog, signing_keys: Sequence[ArchiveDecision], proofs: Mapping[str, str]
) -> None:
    """Add keys that may not be archived because they sign to the vault's list of signing keys.

    ``proofs`` has their proofs of possession, by key ID. A key without one is skipped and reported.

    Raises:
        PossessionNotProven: A proof is invalid.
        SigningRegisterRefused: Another host has archived one of the keys in the meantime.
    """
    entries = []
    for decision in signing_keys:
        if decision.key_id in proofs:
            entries.append(new_archives.build_signing_entry(log.host, decision, proofs[decision.key_id]))
        else:
            key = decision.row["key"]
            cause = f"{key}: the vault does not remember that this key signs, because it could not sign a proof"
            place = key.partition("?")[0]
            messages.report(Message("signing-key-not-registered", cause, place=place, key_id=decision.key_id))
    signing_register.register_and_log(vault, log, entries)

    # Registering and archiving both write first and check afterwards, so at least one of them detects a conflict.
    signing_conflicts.require_not_archived(vault, log, {entry.key_id: entry.public_key for entry in entries})
