# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Detect the rollback of a vault with the event log heads that are known outside it (docs/formats.md).

Every check uses three sources: the heads that this controller remembers, those that the operator expects, and those in
the receipts of the task's host (``Vault.evidence``). A host can lie, so its heads are never remembered or logged: they
stop only its own task, and have no part in the decision to trust a copy.

A restored backup lacks some of these heads, even after its log has grown past their numbers. A log is identified by its
first event, so a new vault at an old address is no rollback; ``find_replacement`` detects it for the reports. A head
normally applies only to the vault address at which it was observed, because agents' copies and restore exercises have
their own events. The head of a hold or a destruction applies to every copy of the vault.

Each remembered head is an empty file, so parallel workers need no lock, and a killed run leaves no partial file.
"""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

from ....module_utils._base import portability
from ....module_utils._base.errors import OptionError, StateError, VaultRolledBack, WrongVault
from ....module_utils._base.formats import canonical, paths
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._pki.statements.codec import Head
from ..vault.contract import Vault
from ..vault.controller_state import get_state_directory
from . import acceptances, event_log

#: The scope of the heads that apply to every copy of a vault.
_ALL_COPIES_SCOPE = "all"
#: The name of a head file: the scope, the event number and the digest.
_FILE_NAME_PATTERN = re.compile(r"([0-9a-z]+)-([0-9]{1,12})-([0-9a-f]{64})")
#: When a scope has this many older head files, those whose events the vault still has are removed.
_MAX_OLD_HEADS = 32


def remember(vault: Vault, head: Head, binds_copies: bool = False) -> None:
    """Store the number and digest of one of the vault's events on the controller, to detect a later rollback.

    Args:
        binds_copies: Whether every copy of the vault must have the event, and not only the vault at this address.

    Raises:
        StateError: The state directory cannot be written.
    """
    # A log that has grown since this task's last head still has the same first event.
    last_number, log_id = vault.evidence.last_remembered or (0, "")
    if not log_id or head.number <= last_number or vault.evidence.vanished_event:
        log_id = _identify_log(vault)
    if not log_id:
        return
    vault.evidence.last_remembered = (head.number, log_id)

    directory = _locate_heads(log_id)
    scope = _ALL_COPIES_SCOPE if binds_copies else _hash_vault_address(vault)
    try:
        get_state_directory().mkdir(mode=0o700, parents=True, exist_ok=True)
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        if not _list_head_files(directory, [_ALL_COPIES_SCOPE, _hash_vault_address(vault)]):
            vault.evidence.is_first_contact = True
            vault.evidence.announce_first_contact()
        head_file = directory / f"{scope}-{head.number}-{head.digest}"
        head_file.touch(mode=0o600)
        if binds_copies:
            _fsync_directory(directory)

        if _list_surplus_heads(directory, scope, head):
            with vault.take_turn("known heads"):  # one worker reads their events, and the others find none left
                surplus = _list_surplus_heads(directory, scope, head)
                lost = event_log.find_missing_heads(vault, surplus.values())
                _remove(path for path, known in surplus.items() if known not in lost)
    except OSError as error:
        raise _build_state_error(error) from error


def _list_surplus_heads(directory: Path, scope: str, newest: Head) -> dict[Path, Head]:
    """Return a scope's heads before ``newest`` by their files, if there are enough of them to clean up."""
    stored = _list_head_files(directory, [scope])
    older = {path: known for path, known in stored.items() if known.number < newest.number}
    return older if len(older) >= _MAX_OLD_HEADS else {}


def find_missing_heads(vault: Vault) -> list[Head]:
    """Return the heads that this controller remembers and the vault's log lacks, in ascending order.

    Raises:
        StateError: The state directory cannot be read.
    """
    return event_log.find_missing_heads(vault, _read_stored_heads(vault).values())


def find_unaccepted_heads(vault: Vault, expected: Iterable[Head] = ()) -> list[Head]:
    """Return the remembered and expected heads that are lost and await an acceptance, in ascending order."""
    lost_expected = event_log.find_missing_heads(vault, [*expected, *vault.evidence.read_expected()])
    lost = set(acceptances.find_unaccepted(vault, lost_expected))
    try:
        lost.update(find_missing_heads(vault))
    except StateError:
        if not lost:  # otherwise the expected heads prove a rollback without the state directory
            raise
    return sorted(lost, key=lambda head: (head.number, head.digest))


def was_known(vault: Vault) -> bool:
    """Return whether this controller remembered a head of the vault before this task."""
    return not vault.evidence.is_first_contact and bool(_read_stored_heads(vault))


def has_evidence(vault: Vault) -> bool:
    """Return whether a task that contacts no host has any head that could reveal a rollback."""
    return was_known(vault) or bool(vault.evidence.read_expected())


def find_rollback(vault: Vault, expected: Iterable[Head] = ()) -> VaultRolledBack | None:
    """Return an error if the vault's log lacks an event that it is known to have had, or else None."""
    lost = find_unaccepted_heads(vault, expected)
    if not lost:
        return _find_lost_receipts(vault)
    merge = offer("Run the playbook merge with a newer copy", "run", playbook="merge", keyops_vault_copy="FILE")
    accept = offer("with -e keyops_accept_rollback=REASON", "run", playbook="merge", keyops_accept_rollback="REASON")
    return VaultRolledBack(
        f"the vault was rolled back: its log lacks event {lost[-1].number} ({lost[-1].digest[:16]}), which it had "
        "before, so later bans, holds, destructions and keys may be missing",
        merge + " if there is one, and in any case " + accept + " (docs/how-to/restore-a-backup.md)",
    )


def _find_lost_receipts(vault: Vault) -> VaultRolledBack | None:
    """Return an error if the receipts of the task's host reveal a rollback, or else None.

    Any acceptance covers them, because a merge contacts no host and cannot name their heads.
    """
    lost = event_log.find_missing_heads(vault, vault.evidence.read_receipted())
    if not lost or acceptances.is_recorded(vault):
        return None
    accept = offer("with -e keyops_accept_new_vault=REASON", "run", playbook="merge", keyops_accept_new_vault="REASON")
    text = "run the playbook merge with any newer copy and -e keyops_accept_rollback=REASON"
    merge = offer(text, "run", playbook="merge", keyops_vault_copy="FILE", keyops_accept_rollback="REASON")
    restored = "If a backup was restored, " + merge
    return VaultRolledBack(
        f"a receipt of this host shows that the vault was rolled back: it lacks event {lost[-1].number} "
        f"({lost[-1].digest[:16]}) and its archive, so later bans and holds may be missing too",
        restored
        + ". If that finds no rollback, or the key was archived in another vault, run it "
        + accept
        + " (docs/how-to/restore-a-backup.md)",
    )


def find_replacement(vault: Vault) -> WrongVault | None:
    """Return an error if this controller has seen another log at the vault's address, unless that was accepted.

    Raises:
        StateError: The state directory cannot be read.
    """
    if not vault.address:
        return None
    known_ids = _list_logs_at_address(vault)
    former_ids = known_ids - {_identify_log(vault)} if known_ids else known_ids
    if not former_ids or acceptances.is_recorded(vault, [acceptances.NEW_VAULT]):
        return None
    text = "run the playbook merge with -e keyops_accept_new_vault=REASON"
    accept = offer(text, "run", playbook="merge", keyops_accept_new_vault="REASON")
    return WrongVault(
        "the vault was created anew or replaced: this controller has seen another event log at its address, so the "
        "archived keys, bans and holds of that vault may be missing",
        "Restore the former vault from a backup, unless it is lost or was replaced on purpose. In any case, "
        + accept
        + f", and then {APPLY.playbook} (docs/how-to/restore-a-backup.md)",
    )


def _list_logs_at_address(vault: Vault) -> set[str]:
    """Return the IDs of the logs of which this controller remembers a head at the vault's address."""
    scopes = [_hash_vault_address(vault)]
    try:
        directories = [path for path in (get_state_directory() / "heads").iterdir() if path.is_dir()]
        return {directory.name for directory in directories if _list_head_files(directory, scopes)}
    except FileNotFoundError, NotADirectoryError:
        return set()
    except OSError as error:
        raise _build_state_error(error) from error


def list_doubts(vault: Vault) -> list[Message]:
    """Return a message if the vault was restored to an older state, or if the controller cannot check that.

    The check needs a readable state directory and valid expected heads.
    """
    try:
        rollback = find_rollback(vault)
    except OptionError as error:
        return [Message("unreadable-expected-heads", error.cause, error.remedy, place=vault.address)]
    except StateError as error:
        return [Message("rollback-not-checked", error.cause, error.remedy, place=vault.address)]
    return [Message("vault-rolled-back", rollback.cause, rollback.remedy, place=vault.address)] if rollback else []


def list_doubts_of_recovery(vault: Vault) -> list[Message]:
    """Return the doubts as advice. A recovered key is verified by its ID, so it is right whatever the vault lacks."""
    return [
        Message("recovery-from-older-vault", doubt.cause, doubt.remedy) if doubt.id == "vault-rolled-back" else doubt
        for doubt in list_doubts(vault)
    ]


def require_current(vault: Vault, expected: Collection[Head] = (), outcome: str = "nothing was destroyed") -> None:
    """Raise VaultRolledBack if the vault's log lacks an event that it is known to have had.

    Args:
        expected: The heads that a task names before it destroys archives. No acceptance covers their loss, because
            anyone who can restore a backup can also forge that event.
        outcome: The beginning of the message. It must also be true if an earlier task of the run has made changes.
    """
    rollback = find_rollback(vault, expected)
    if rollback:
        raise VaultRolledBack(f"{outcome}, because {rollback.cause}", rollback.remedy)

    lost = event_log.find_missing_heads(vault, expected) if expected else []
    if lost:
        digests = ", ".join(head.digest for head in lost)
        remedy = offer("add these digests to keyops_known_lost_heads, or take them out of expected_heads", "correct")
        raise VaultRolledBack(
            f"{outcome}, because the vault was rolled back: its log lacks the expected heads {digests}",
            "If you have accepted that rollback, " + remedy,
        )


def forget(vault: Vault, heads: Iterable[Head]) -> None:
    """Delete the controller's notes of these log events (number and digest), whose loss an operator accepted."""
    accepted = set(heads)
    try:
        _remove(path for path, known in _read_stored_heads(vault).items() if known in accepted)
    except OSError as error:
        raise _build_state_error(error) from error


def _identify_log(vault: Vault) -> str:
    """Return the digest of the log's first event, which all copies of a vault share.

    It is empty if the vault has no events, or is only the excerpt in a letter, which has no address.
    """
    if not vault.address:
        return ""
    first_event = vault.read([paths.event(1)]).get(paths.event(1))
    return "" if first_event is None else canonical.hash_bytes(first_event)


def _locate_heads(log_id: str) -> Path:
    """Return the controller's directory that records a log's latest events, to detect a rollback."""
    return get_state_directory() / "heads" / log_id


def _hash_vault_address(vault: Vault) -> str:
    """Return 16 hex digits of the SHA-256 of the vault's address (its path or URL), for use in file names."""
    return canonical.hash_bytes(os.fsencode(vault.address))[:16]


def _read_stored_heads(vault: Vault) -> Mapping[Path, Head]:
    """Return the audit log events (number and digest) that the controller has saved to detect a vault rollback.

    Each is saved as one file, whose path is its key in the result.
    """
    log_id = _identify_log(vault)
    if not log_id:
        return {}

    try:
        return _list_head_files(_locate_heads(log_id), [_ALL_COPIES_SCOPE, _hash_vault_address(vault)])
    except FileNotFoundError, NotADirectoryError:
        return {}
    except OSError as error:
        raise _build_state_error(error) from error


def _list_head_files(directory: Path, scopes: list[str]) -> dict[Path, Head]:
    """Parse the file names ``SCOPE-NUMBER-DIGEST`` in a directory, and return each file's event number and digest.

    Only the given scopes count. A scope is the hash of one vault's address, or ``all`` for every copy of the vault.
    """
    heads = {}
    for name in os.listdir(directory):
        match = _FILE_NAME_PATTERN.fullmatch(name)
        if not match:
            continue
        scope, number, digest = match.groups()
        if scope in scopes:
            heads[directory / name] = Head(int(number), digest)
    return heads


def _remove(files: Iterable[Path]) -> None:
    """Delete these files, ignoring missing ones."""
    for path in files:
        path.unlink(missing_ok=True)


def _fsync_directory(directory: Path) -> None:
    """Flush a directory's entries to disk. Windows cannot open a directory for that."""
    if not portability.IS_POSIX:
        return
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def _build_state_error(error: OSError) -> StateError:
    """Convert a failure to access the controller's state directory into an error with a remedy."""
    return StateError(
        f"the controller cannot keep the head of the event log in {get_state_directory()} ({error.strerror}), so it "
        "would not detect a restored backup",
        Remedy("set XDG_STATE_HOME to a writable directory that persists"),
    )
