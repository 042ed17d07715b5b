# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write a deposit for an escrow agency: a vault with everything that one recovery group needs, and nothing else.

The deposit is written beside its place and takes it when it is whole: a killed run leaves the deposit of before. It has
all revisions of the group's keys, their sealed keys, the group's shares, freezes with their lifts, holds, entries in
the signing register and the successions of agents. Its own event log begins with the head of the owner's.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FileError,
    FormatError,
    OptionError,
    VaultError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import read_private_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership import successions
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import escrow_deposit as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.deposit_statement import Manifest
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    current_revisions,
    records,
    retired_revisions,
    stored_shares,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._escrow import deposits
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.assessment import (
    CONDEMNED,
    DESTROYED,
    ArchivedKey,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.explanations import name_key
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey, read_survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks.deposit_receipt import list_lacking
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest

#: Keys that are copied at once.
_KEYS = 100


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Write the deposit of one recovery group."""
    group = task.params["group"]
    dest = task.params["dest"]
    if not os.path.isabs(dest):
        raise OptionError("dest: is not an absolute path")
    signing_key = read_private_key(task.params["signing_key"], task.params["signing_key_passphrase"], "signing_key")
    before = _read_deposit(dest, group)
    head = event_log.read_head(task.vault)
    survey = read_survey(task.vault, task.params["recovery_groups"])
    keys, warnings = _choose_keys(survey, group)
    unfinished = f"{dest}.new"
    _remove(unfinished)
    try:
        with open_vault({"backend": "sqlite", "path": unfinished}) as deposit:
            for start in range(0, len(keys), _KEYS):
                _copy(task.vault, deposit, keys[start : start + _KEYS], group)
            manifest = _make_manifest(deposit, group, len(keys), head)
            is_new = not (before and before.digest == manifest.digest and _has_statements(dest, deposit))
            _sign(task, deposit, manifest, signing_key)
        index = {key.key_id: key.revisions[-1].number for key in keys}
        pages = deposits.write_index(manifest.digest, index)
        changed = is_new or len(task.vault.exists(pages)) < len(pages)
        if changed and not task.check_mode:
            task.vault.create(pages)
        if is_new and not task.check_mode:
            # The event comes first: a killed run leaves no deposit that the owner's log does not have.
            detail = f"group {group}: {len(keys)} keys, digest {manifest.digest}"
            task.log.write("deposit", "success", detail=detail)
            os.replace(unfinished, dest)
    finally:
        _remove(unfinished)
    about = {"key_count": len(keys), "objects": manifest.objects, "digest": manifest.digest, "dest": dest}
    written = deposits.Deposit(group, manifest.created, manifest.digest, index)
    return {"changed": changed, **about, "results": list_lacking(survey, written), "warnings": warnings}


def _make_manifest(deposit: Vault, group: str, keys: int, head: Head) -> Manifest:
    objects, digest = deposits.digest_of(deposit)
    return Manifest(
        group=group,
        created=times.write_time(times.now()),
        keys=keys,
        objects=objects,
        digest=digest,
        log_head=head,
        left_out=(f"shares of other recovery groups than {group}", "requests, approvals, events, places"),
    )


def _sign(task: ControllerTask[protocol.Options], deposit: Vault, manifest: Manifest, signing_key: object) -> None:
    """Add the signed manifest, and the first event of the deposit's own log."""
    deposit.create({paths.MANIFEST: manifest.sign(signing_key)})
    head = f"event {manifest.log_head.number}, {manifest.log_head.digest}"
    detail = f"group {manifest.group}: {manifest.keys} keys; the owner's log had {head}"
    event_log.append(deposit, action="deposit", outcome="success", actor=task.actor, host=task.host, detail=detail)


def _read_deposit(dest: str, group: str) -> Manifest | None:
    """What is in the place of the deposit; None when that is free.

    Raises:
        OptionError: something else than a deposit of this group is there.
    """
    if not os.path.lexists(dest):
        return None
    try:
        with open_vault({"backend": "sqlite", "path": dest}, check_mode=True) as vault:
            manifest = Manifest.read_unverified(vault.read([paths.MANIFEST])[paths.MANIFEST])
    except (VaultError, FormatError, KeyError) as error:
        raise OptionError(f"dest: {dest} exists and is not a deposit; choose another path") from error
    if manifest.group != group:
        raise OptionError(f"dest: {dest} is the deposit of the group {manifest.group!r}; choose another path")
    return manifest


def _has_statements(dest: str, deposit: Vault) -> bool:
    """Whether the deposit that is there has what agents have said in the new one; no digest is over that."""
    names = [name for folder in ("approvals/", "lifts/") for name in deposit.list(folder)]
    with open_vault({"backend": "sqlite", "path": dest}, check_mode=True) as before:
        return len(before.exists(names)) == len(names)


def _remove(path: str) -> None:
    """Remove an unfinished deposit, with what SQLite keeps beside it."""
    for end in ("", "-wal", "-shm"):
        try:
            os.unlink(path + end)
        except FileNotFoundError:
            continue
        except OSError as error:
            raise FileError(f"{path}{end} cannot be removed: {error.strerror}") from error


def _choose_keys(survey: Survey, group: str) -> tuple[list[ArchivedKey], list[str]]:
    """The keys that were archived to the group, and a warning about the others.

    Destroyed keys are neither, and nor are damaged ones that were written off.
    """
    archived = [
        found.key
        for found in survey.keys.values()
        if found.key.revisions
        and found.obstacle not in (DESTROYED, CONDEMNED)
        and not (found.is_written_off and found.key.missing)
    ]
    keys = [key for key in archived if _list_revisions(key, group)]
    if not keys:
        names = {each.name for key in archived for item in key.revisions for each in item.groups}
        raise OptionError(f"group: no record in this vault names a recovery group {group!r}{suggest(group, names)}")
    others = [name_key(key) for key in archived if not _list_revisions(key, group)]
    if not others:
        return keys, []
    return keys, [
        f"the group {group!r} cannot decrypt {len(others)} keys, so they are not in the deposit: "
        f"{', '.join(others[:20])}. Run archive on their hosts with this group in keyops_recovery_groups"
    ]


def _list_revisions(key: ArchivedKey, group: str) -> list[Record]:
    return [item for item in key.revisions if any(each.name == group for each in item.groups)]


def _copy(source: Vault, deposit: Vault, keys: Sequence[ArchivedKey], group: str) -> None:
    """Copy what the group needs of these keys."""
    own = {key.key_id: _list_revisions(key, group) for key in keys}
    parts = {path for revisions in own.values() for item in revisions for path in records.parts_of(item, group)}
    objects = source.read({*stored_shares.list_names(parts), *(paths.signing_key(key_id) for key_id in own)})
    pairs = {pair for revisions in own.values() for pair in successions.list_pairs(revisions)}
    statements = current_revisions.read_statements(source, pairs)
    for pair, envelopes in statements.items():
        objects.update({paths.succession(*pair, number): each for number, each in enumerate(envelopes, start=1)})
    held = [key.key_id for key in keys if key.holds]  # the decisions that released other holds are not copied
    for path_of, copied in ((paths.record, own), (paths.freeze, own), (paths.hold, held)):
        for key_id, contents in numbered.read(source, path_of, copied).items():
            objects.update({path_of(key_id, number): content for number, content in enumerate(contents, start=1)})
    frozen = {path.split("/")[1] for path in objects if path.startswith("freezes/")}
    retired = retired_revisions.find(source, {key.key_id: key.revisions for key in keys})
    objects.update(
        source.read(paths.retired_revision(key_id, number) for key_id in retired for number in retired[key_id])
    )
    objects.update(source.read(map(paths.alarm, own)))
    for key_id, numbers in retired.items():
        own[key_id] = [revision for revision in own[key_id] if revision.number not in numbers]
    objects.update(source.read(path for key_id in frozen for path in source.list(f"lifts/{key_id}/")))
    intact = {stored_shares.name_plainly(path) for path in objects}.difference(*(key.missing for key in keys))
    if lost := sorted(_list_needed(own, group, statements) - intact):
        raise VaultError(
            f"the vault lacks {lost[0]} and {len(lost) - 1} more object(s), so the deposit would be incomplete; run "
            "the audit"
        )
    # Records come last: without its parts a record is no archive.
    deposit.create({path: content for path, content in objects.items() if not path.startswith("records/")})
    deposit.create({path: content for path, content in objects.items() if path.startswith("records/")})


def _list_needed(own: Mapping[str, Sequence[Record]], group: str, statements: successions.Statements) -> set[str]:
    """What makes these keys whole. Old shares of superseded revisions may have been destroyed."""
    return {
        path
        for revisions in own.values()
        for superseded in [successions.find_superseded(revisions, statements)]
        for item in revisions
        if item.number not in superseded
        for path in records.parts_of(item, group)
    }
