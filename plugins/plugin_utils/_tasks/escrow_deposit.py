# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write a deposit for an escrow agency: a vault with everything that one recovery group needs, and nothing else.

The deposit is written to a temporary file next to its destination, and renamed when it is complete, so a killed run
leaves the previous deposit intact. It contains all revisions of the group's keys, their sealed keys, the group's
shares, freezes with the approvals to unfreeze, holds, entries in the signing register and the successions of agents.
The first event of its own log records the head of the owner's log.

An earlier deposit may be the only archive of keys that a restored vault lacks. So a stale vault writes no deposit, and
a deposit whose head is not in the vault's log is renamed instead of overwritten.
"""

from __future__ import annotations

import itertools
import os
import stat
from collections.abc import Mapping, Sequence

from ...module_utils._base import messages
from ...module_utils._base.errors import FileError, FormatError, OptionError, VaultError
from ...module_utils._base.formats import paths, times
from ...module_utils._base.formats.names import join_first
from ...module_utils._base.formats.record import Record
from ...module_utils._base.fs import extended_attributes, safe_directories, selinux_labels
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy, offer
from ...module_utils._custody.membership import successions
from ...module_utils._lifecycle.key_access.key_files import read_private_key
from ...module_utils._pki.statements.codec import Head
from ...module_utils._pki.statements.deposit_statement import Manifest
from ...module_utils._protocol import escrow_deposit as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.escrow import deposits
from .._custody.recoverability.assessment import APPROVED_FOR_DESTRUCTION, DESTROYED, ArchivedKey
from .._custody.recoverability.explanations import format_key_name
from .._custody.recoverability.survey import Survey, read_survey
from .._state.ledger import current_revisions, records, retired_revisions, signing_register, slot_notes, stored_shares
from .._state.log import event_log, known_heads
from .._state.vault import numbered
from .._state.vault.contract import Vault
from .._state.vault.open import open_vault
from .._state.vault.suggestion import suggest
from .deposit_receipt import list_keys_not_current

#: The number of keys that are copied at once.
_KEYS_PER_BATCH = 100


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Write an escrow deposit: a copy of everything that one group of recovery agents needs to recover its keys.

    A destination that already has the same content is left unchanged.
    """
    task.vault.require_every_read()
    group = task.params["group"]
    dest = task.params["dest"]
    if not os.path.isabs(dest):
        raise OptionError("dest: is not an absolute path")

    event_log.require_not_migrated(task.vault)
    known_heads.require_current(task.vault, outcome="nothing was deposited")
    signing_key = read_private_key(task.params["signing_key"], task.params["signing_key_passphrase"], "signing_key")
    previous = _read_existing_manifest(dest, group)
    head = event_log.read_head(task.vault)
    survey = read_survey(task.vault, task.params["recovery_groups"])
    keys, omissions = _choose_keys(survey, group)

    # Check mode must not remove the file of a real run, whether that is killed or still writing.
    unfinished = f"{dest}.check" if task.check_mode else f"{dest}.new"
    _remove(unfinished)
    try:
        with open_vault({"backend": "sqlite", "path": unfinished}) as deposit:
            for start in range(0, len(keys), _KEYS_PER_BATCH):
                _copy_keys(task.vault, deposit, keys[start : start + _KEYS_PER_BATCH], group)
            manifest = _build_manifest(deposit, group, len(keys), head)
            is_new = True
            if previous and previous.digest == manifest.digest:
                is_new = not _has_all_approvals(dest, deposit)
            _sign_deposit(task, deposit, manifest, signing_key)

        index = {key.key_id: key.revisions[-1].number for key in keys}
        pages = deposits.encode_index(manifest.digest, index)
        changed = is_new or len(task.vault.exists(pages)) < len(pages)
        if changed and not task.check_mode:
            task.vault.create(pages)

        if is_new and previous and event_log.find_missing_heads(task.vault, [previous.log_head]):
            _keep_previous(dest, task.check_mode)
        if is_new and not task.check_mode:
            _inherit_attributes(unfinished, dest)
            # Write the event first, so that a killed run leaves no deposit that is missing from the owner's log.
            detail = f"group {group}: {len(keys)} keys, digest {manifest.digest}"
            task.log.write("deposit", "success", detail=detail)
            os.replace(unfinished, dest)
    finally:
        _remove(unfinished)

    messages.report(*omissions)
    written = deposits.Deposit(group, manifest.created, manifest.digest, index)
    return {
        "changed": changed,
        "key_count": len(keys),
        "objects": manifest.objects,
        "digest": manifest.digest,
        "dest": dest,
        "results": list_keys_not_current(survey, written),
    }


def _inherit_attributes(unfinished: str, dest: str) -> None:
    """Give a new deposit the SELinux label and other extended attributes of the one that it will replace."""
    parent = os.path.realpath(os.path.dirname(dest))
    with safe_directories.open_directory(parent) as directory, open(unfinished, "rb") as file:
        mode = stat.S_IMODE(os.fstat(file.fileno()).st_mode)
        selinux_labels.label_draft(file.fileno(), directory, os.path.basename(dest))
        extended_attributes.inherit(file.fileno(), directory, dest, mode)


def _keep_previous(dest: str, check_mode: bool) -> None:
    """Move the existing deposit to a name that is not in use, and report that name."""
    names = (f"{dest}.kept-{number}" for number in itertools.count(1))
    kept = next(name for name in names if not os.path.lexists(name))
    if not check_mode:
        try:
            os.rename(dest, kept)
        except OSError as error:
            raise FileError(f"dest: {dest} cannot be kept as {kept} ({error.strerror}); choose another path") from error
    verb = "would be" if check_mode else "is"
    cause = (
        f"the previous deposit {verb} kept as {kept}. It was written from a newer state of this vault, or from "
        "another vault, so it may be the only archive of some keys"
    )
    messages.report(Message("previous-deposit-kept", cause, place=dest))


def _build_manifest(deposit: Vault, group: str, key_count: int, head: Head) -> Manifest:
    """Build the unsigned manifest of an escrow deposit (a copy of the key archive for a third party).

    ``group`` names the recovery group that can decrypt the copy. ``head`` is the number and digest of the last event in
    the original archive's log.
    """
    object_count, digest = deposits.compute_digest(deposit)
    return Manifest(
        group=group,
        created=times.format_time(times.now()),
        keys=key_count,
        objects=object_count,
        digest=digest,
        log_head=head,
        left_out=(f"shares of other recovery groups than {group}", "requests, approvals, events, places"),
    )


def _sign_deposit(
    task: ControllerTask[protocol.Options], deposit: Vault, manifest: Manifest, signing_key: object
) -> None:
    """Add the signed manifest to an escrow agency's copy of the key archive, and start that copy's event log."""
    deposit.create({paths.MANIFEST: manifest.sign(signing_key)})

    head = f"event {manifest.log_head.number}, {manifest.log_head.digest}"
    detail = f"group {manifest.group}: {manifest.keys} keys; the owner's log had {head}"
    event_log.append(deposit, action="deposit", outcome="success", actor=task.actor, host=task.host, detail=detail)


def _read_existing_manifest(dest: str, group: str) -> Manifest | None:
    """Return the unverified manifest of the key archive copy for escrow at ``dest``, or None if there is no file.

    Raises:
        OptionError: The path exists but is not such a copy for the recovery group ``group``.
    """
    if not os.path.lexists(dest):
        return None

    try:
        with open_vault({"backend": "sqlite", "path": dest}, check_mode=True) as vault:
            envelope = vault.read([paths.MANIFEST])[paths.MANIFEST]
            manifest = Manifest.read_unverified(envelope)
    except (VaultError, FormatError, KeyError) as error:
        raise OptionError(f"dest: {dest} exists and is not a deposit; choose another path") from error
    if manifest.group != group:
        raise OptionError(f"dest: {dest} is the deposit of the group {manifest.group!r}; choose another path")
    return manifest


def _has_all_approvals(dest: str, deposit: Vault) -> bool:
    """Return whether the existing escrow copy of the key archive at ``dest`` has all approvals of the new ``deposit``.

    Recovery agents sign these approvals to recover a key or to unblock its recovery. They are compared separately,
    because the digest in a copy's manifest does not cover them.
    """
    statement_paths: list[str] = []
    for prefix in (paths.APPROVALS, paths.UNFREEZE_APPROVALS):
        statement_paths.extend(deposit.list(prefix))

    with open_vault({"backend": "sqlite", "path": dest}, check_mode=True) as previous:
        return len(previous.exists(statement_paths)) == len(statement_paths)


def _remove(path: str) -> None:
    """Remove an unfinished SQLite copy of the key archive, with its ``-wal`` and ``-shm`` files, if they exist."""
    for suffix in ("", "-wal", "-shm"):
        try:
            os.unlink(path + suffix)
        except FileNotFoundError:
            continue
        except OSError as error:
            raise FileError(f"{path}{suffix} cannot be removed: {error.strerror}") from error


def _choose_keys(survey: Survey, group: str) -> tuple[list[ArchivedKey], list[Message]]:
    """Return the archived keys that the named group of recovery agents can decrypt, and messages about any others.

    ``survey`` describes all archived keys. Keys that are destroyed or approved for destruction are ignored, and so are
    damaged keys that an operator has recorded as unrecoverable.

    Raises:
        OptionError: No key was archived to the group.
    """
    keys = []
    other_keys = []
    unused_count = 0
    for assessed in survey.keys.values():
        key = assessed.key
        if not key.revisions or assessed.obstacle in (DESTROYED, APPROVED_FOR_DESTRUCTION):
            continue
        if assessed.is_written_off and key.missing:
            continue
        if _list_group_revisions(key, group):
            keys.append(key)
        elif _is_unused_disk_key(survey, key):
            unused_count += 1
        else:
            other_keys.append(key)

    if not keys:
        names = _collect_group_names(other_keys)
        archive = offer("add it to keyops_recovery_groups, and run the playbook apply", "run", playbook="apply")
        suggestion = suggest(group, names)
        cause = f"group: no record in this vault names a recovery group {group!r}{suggestion}"
        raise OptionError(cause, Remedy() if suggestion else archive)

    omissions = []
    if other_keys:
        examples = join_first([format_key_name(key) for key in other_keys], 20)
        cause = f"the group {group!r} cannot decrypt {len(other_keys)} keys, so they are not in the deposit: {examples}"
        omissions.append(Message("keys-not-in-deposit", cause, place=group))
    if unused_count:
        cause = (
            f"{unused_count} replaced, retired or untested disk key(s) are not in the deposit. They were not archived "
            f"to the group {group!r}, and no host has them to archive again"
        )
        omissions.append(Message("unused-disk-keys-not-deposited", cause, place=group))
    return keys, omissions


def _is_unused_disk_key(survey: Survey, key: ArchivedKey) -> bool:
    if key.disk_record is None:
        return False
    note = survey.find_slot_note(key.disk_record)
    return note is None or note.state == slot_notes.FORMER


def _collect_group_names(keys: Sequence[ArchivedKey]) -> set[str]:
    """Return the names of all recovery groups in the archive records of these keys."""
    names = set()
    for key in keys:
        for revision in key.revisions:
            for group in revision.groups:
                names.add(group.name)
    return names


def _list_group_revisions(key: ArchivedKey, group: str) -> list[Record]:
    """Return the revisions of a key's archive record that include this recovery group."""
    revisions = []
    for revision in key.revisions:
        if any(recorded.name == group for recorded in revision.groups):
            revisions.append(revision)
    return revisions


def _copy_keys(source: Vault, deposit: Vault, keys: Sequence[ArchivedKey], group: str) -> None:
    """Copy everything that a recovery group needs to recover these keys into an escrow agency's copy of the archive.

    Raises:
        VaultError: An encrypted key or secret share that the group needs is missing or damaged.
    """
    group_revisions = {key.key_id: _list_group_revisions(key, group) for key in keys}
    objects = _read_key_material(source, group_revisions, group)

    pairs: set[tuple[str, str]] = set()
    for revisions in group_revisions.values():
        pairs.update(successions.list_statement_keys(revisions))
    statements = current_revisions.read_succession_statements(source, pairs)
    for pair, envelopes in statements.items():
        for number, envelope in enumerate(envelopes, start=1):
            objects[paths.succession(*pair, number)] = envelope

    # Copy the holds only of keys that are on hold now, because the decisions that released holds are not copied.
    held = [key.key_id for key in keys if key.holds]
    for build_path, key_ids in ((paths.record, group_revisions), (paths.freeze, group_revisions), (paths.hold, held)):
        for key_id, contents in numbered.read(source, build_path, key_ids).items():
            for number, content in enumerate(contents, start=1):
                objects[build_path(key_id, number)] = content
    frozen = {path.split("/")[1] for path in objects if path.startswith(paths.FREEZES)}

    retired = retired_revisions.find(source, {key.key_id: key.revisions for key in keys})
    retirement_paths = []
    for key_id, numbers in retired.items():
        for number in numbers:
            retirement_paths.append(paths.retired_revision(key_id, number))
        group_revisions[key_id] = [revision for revision in group_revisions[key_id] if revision.number not in numbers]
    objects.update(source.read(retirement_paths))
    objects.update(source.read(paths.alarm(key_id) for key_id in group_revisions))

    unfreeze_paths: list[str] = []
    for key_id in frozen:
        unfreeze_paths.extend(source.list(paths.unfreeze_approvals_of(key_id)))
    objects.update(source.read(unfreeze_paths))

    intact = {stored_shares.convert_to_plain_path(path) for path in objects}
    for key in keys:
        intact -= key.missing
    lost = sorted(_collect_required_paths(group_revisions, group, statements) - intact)
    if lost:
        raise VaultError(f"the vault lacks {join_first(lost, 1)}, so the deposit would be incomplete; run the audit")

    # Store the records last, because a record without its sealed key and shares is not an archive.
    deposit.create({path: content for path, content in objects.items() if not path.startswith(paths.RECORDS)})
    deposit.create({path: content for path, content in objects.items() if path.startswith(paths.RECORDS)})


def _read_key_material(source: Vault, group_revisions: Mapping[str, Sequence[Record]], group: str) -> dict[str, bytes]:
    """Read from the key archive what one group of recovery agents needs for some keys; return it by storage path.

    That is the encrypted private keys, the group's secret shares, and these keys' entries in the list of known signing
    keys. ``group_revisions`` has the revisions of each key's archive record, by key ID.
    """
    parts: set[str] = set()
    entry_ids = set(group_revisions)
    for revisions in group_revisions.values():
        for revision in revisions:
            parts.update(records.list_object_paths(revision, group))
            entry_ids.update(signing_register.list_covering_ids(revision.key_id, revision.public_key))

    object_paths = set(stored_shares.include_layered_paths(parts))
    object_paths.update(paths.signing_key(entry_id) for entry_id in entry_ids)
    return source.read(object_paths)


def _collect_required_paths(
    group_revisions: Mapping[str, Sequence[Record]], group: str, statements: successions.Statements
) -> set[str]:
    """Return the storage paths of the encrypted keys and secret shares that a recovery group needs to recover keys.

    ``group_revisions`` has the revisions of each key's archive record, by key ID. ``statements`` are the signed changes
    of recovery agents, which show whether a revision is superseded.

    Superseded revisions are skipped, because their old shares may have been destroyed.
    """
    needed: set[str] = set()
    for revisions in group_revisions.values():
        superseded = successions.find_superseded(revisions, statements)
        for revision in revisions:
            if revision.number not in superseded:
                needed.update(records.list_object_paths(revision, group))
    return needed
