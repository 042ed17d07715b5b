# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The merge rules for revisions, sealed keys and shares. withheld_archives.py decides which stay in the copy."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from itertools import groupby

from .....module_utils._base.formats import paths
from ...log.task_log import TaskLog
from .. import known_keys, records, signing_conflicts, signing_register, stored_shares, unexpired_certificates
from ..entries import key_notes
from ..entries.key_notes import KnownCertificate
from ..kinds import Kind
from . import note_rules
from .comparison import Comparison
from .outcomes import Omission, Outcome, Reason, Restoration


def merge_ciphertexts(both: Comparison, _kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Restore sealed keys or shares, and name those that the copy has destroyed and the backup has brought back."""
    in_copy = both.copy.exists(differing)
    yield Omission([path for path in differing if path not in in_copy], Reason.REVIVED)

    layered = stored_shares.find_layered(both.vault, in_copy)
    missing = []
    for path in sorted(in_copy):
        plain_path = stored_shares.convert_to_plain_path(path)
        if stored_shares.include_layered_paths([plain_path]) & both.destroyed:
            yield Omission([path], Reason.DESTROYED)
        elif plain_path in both.withheld:
            yield Omission([path], both.withheld[plain_path])
        elif path in layered:  # a copy without the layer would undo its protection
            yield Omission([path], Reason.SUPERSEDED)
        else:
            missing.append(path)
    yield Restoration(missing, partial(both.copy_objects, missing))


def merge_revisions(both: Comparison, _kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Restore a key's later revisions under their own numbers, or none of them."""
    if differing[0] in both.withheld:
        yield Omission(differing, both.withheld[differing[0]])
    else:
        yield Restoration(differing, partial(both.copy_in_order, differing))


def merge_retirements(both: Comparison, kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Restore the marks of retired revisions, unless the number means another revision in the vault."""
    for path in differing:
        key_id, number = path.split("/")[-2:]
        reason = both.withheld.get(paths.record(key_id, int(number)))
        if reason:
            yield Omission([path], reason)
        else:
            yield from note_rules.add(both, kind, [path])


def merge_deposit_index(both: Comparison, kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Restore the lists of deposited revisions, unless their numbers may mean other revisions in the vault."""
    if Reason.COLLISION in both.withheld.values():
        yield Omission(differing, Reason.COLLISION)
    else:
        yield from note_rules.add(both, kind, differing)


def note_colliding_certificates(both: Comparison, omitted: Iterable[str]) -> bool:
    """Note the certificates that only the copy's colliding revisions have, so that an incident still revokes them.

    Returns:
        Whether there were any.
    """
    key_ids = {path.split("/")[1] for path in omitted if path.startswith(paths.RECORDS)}
    known = known_keys.list_certificates(both.vault, records.read_valid(both.vault, key_ids), key_ids)
    missing = []
    for key_id, revisions in records.read_valid(both.copy, key_ids).items():
        candidates = {der for revision in revisions for der in revision.certificates} - known
        for certificate in unexpired_certificates.parse_unexpired(candidates):
            if certificate.key_id == key_id:
                missing.append(KnownCertificate(key_id, "", certificate.der))
    key_notes.add_certificates(both.vault, missing)
    return bool(missing)


def raise_alarms(both: Comparison, log: TaskLog) -> tuple[list[str], bool]:
    """Freeze the keys that the vault has archived while it lacked their entries in the signing register.

    Returns:
        The IDs of these keys, and whether any alarm is new.
    """
    key_ids = []
    is_new = False
    for key_id, revisions in groupby(records.iterate_all_valid(both.vault), key=lambda revision: revision.key_id):
        revision = next(revisions)
        entry_ids = signing_register.list_covering_ids(key_id, revision.public_key)
        if not signing_register.find_proven(both.copy, entry_ids):
            continue
        key_ids.append(key_id)
        expected = {paths.freeze(key_id, 1), paths.alarm(key_id)}
        if both.vault.exists(expected) != expected:
            signing_conflicts.record_alarm(both.vault, log, [revision])
            is_new = True
    return key_ids, is_new
