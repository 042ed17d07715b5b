# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The merge rules that need no trust in the copy.

- A statement is merged if the agent whom its path names has signed it. Readers verify its content, as always.
- An unknown agent's statement is never merged. In a trusted copy it is no evidence of forgery, because no record names
  a successor who was replaced before the change of agents was complete.
- Placing a hold needs no approval, so all holds are merged.
- A release or a mark of destruction is merged with its decision, and takes effect only if decisions.py counts a quorum
  for that. Nothing is destroyed here.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from functools import partial

from .....module_utils._base.errors import FormatError, ObjectNotFound, RecoveryError, SignatureInvalid
from .....module_utils._base.formats import canonical, dsse, paths
from .....module_utils._pki.keys import public_keys
from ...vault import numbered, paging, thinned_series
from .. import decisions, destroyed_archives
from ..kinds import Kind
from .comparison import Comparison
from .outcomes import Omission, Outcome, Reason, Restoration


def merge_statements(both: Comparison, kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Add an agent's statements. One whose number is taken gets a free one; a destroyed one does not come back."""
    series, _first = kind.split(differing[0])
    destroyed = set(both.vault.list(series))
    digests = set()
    for path, content in thinned_series.walk(both.vault, series):
        destroyed.discard(path)
        digests.add(canonical.hash_bytes(content))

    certificates = both.certificates.get(series.split("/")[-2], ())
    for path, content in paging.read_each(both.copy, differing):
        if path in destroyed:
            yield Omission([path], Reason.DESTROYED)
        elif canonical.hash_bytes(content) in digests:
            continue  # the vault has it under another number
        elif both.is_trusted and not certificates and _read_payload_type(content):
            yield Omission([path], Reason.UNKNOWN_SIGNER)
        elif not _is_signed(content, certificates):
            yield Omission([path], Reason.REJECTED)
        elif path in both.diverged:
            yield Omission([path], Reason.DIVERGED)
        else:
            yield Restoration([path], partial(_add_statement, both, series, content))


def _add_statement(both: Comparison, series: str, content: bytes) -> None:
    both.vacate_revisions(content)
    thinned_series.add(both.vault, series, content)


def _read_payload_type(envelope: bytes) -> str | None:
    """Return the payload type of a DSSE envelope, or None if the envelope is malformed."""
    try:
        payload_type: str = canonical.loads(envelope).get("payloadType", "")
        dsse.read_unverified_payload(envelope, payload_type)
    except FormatError, AttributeError:
        return None
    return payload_type


def _is_signed(envelope: bytes, certificates: Iterable[bytes]) -> bool:
    """Return whether a DSSE envelope verifies with one of these certificates."""
    payload_type = _read_payload_type(envelope)
    if payload_type is None:
        return False
    for certificate in certificates:
        try:
            public_keys.verify(envelope, payload_type, certificate)
        except FormatError, SignatureInvalid:
            continue
        return True
    return False


def merge_holds(both: Comparison, _kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Append a key's missing holds and releases."""
    key_id = differing[0].split("/")[1]
    copy_holds = decisions.read_holds(both.copy, [key_id])[key_id]
    vault_holds = decisions.read_holds(both.vault, [key_id])[key_id]
    unmatched = Counter(_identify(decisions.parse_hold(content)) for content in vault_holds)
    # A release covers all earlier holds, so it is merged only if the vault has no hold that the agents did not see.
    has_diverged = numbered.count_shared(copy_holds, vault_holds) < len(vault_holds)

    last = len(vault_holds)
    for number, content in enumerate(copy_holds, start=1):
        path = paths.hold(key_id, number)
        hold = decisions.parse_hold(content)
        if unmatched[_identify(hold)] > 0:
            unmatched[_identify(hold)] -= 1
            continue
        if hold["decision_id"] and has_diverged:
            yield Omission([path], Reason.REPEAT)
            continue

        decision_paths = _carry_decision(both, hold["decision_id"])
        if hold["decision_id"] and not decision_paths:
            yield Omission([paths.decision(hold["decision_id"][:64])], Reason.REJECTED)
        last += 1
        renumbered = canonical.dumps({**hold, "key_id": key_id, "number": last})
        yield Restoration([path], partial(_write, both, decision_paths, paths.hold(key_id, last), renumbered))


def _identify(hold: decisions.Hold) -> tuple[str, str, str]:
    """Return the identity of a legal hold or its release, regardless of its number in the series."""
    return hold["reason"], hold["decision_id"], hold["created"]


def merge_destructions(both: Comparison, _kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Restore the marks of the destructions that a quorum has approved."""
    key_ids = [path.removeprefix(paths.DESTROYED) for path in differing]
    marked = destroyed_archives.find_marked(both.vault, key_ids)
    approved = decisions.find_approved_for_destruction(both.copy, key_ids)
    destroyed = destroyed_archives.find(both.copy, key_ids)
    for path, content in paging.read_each(both.copy, differing):
        key_id = path.removeprefix(paths.DESTROYED)
        if key_id in marked:
            yield Omission([path], Reason.SUPERSEDED)
        elif key_id in approved:
            decision_paths = _carry_decision(both, approved[key_id])
            yield Restoration([path], partial(_write, both, decision_paths, path, content))
        elif key_id not in destroyed:  # a hold has stopped the destruction
            yield Omission([path], Reason.REPEAT)
        elif both.is_trusted:  # a hold has come too late, or a later decision has completed the destruction
            yield Restoration([path], partial(both.copy_objects, [path]))
        else:
            yield Omission([path], Reason.REJECTED)


def _carry_decision(both: Comparison, decision_id: str) -> list[str]:
    """Note that a decision is restored, and return the paths of its pages and itself; none if it is invalid."""
    try:
        pages = decisions.read(both.copy, canonical.check_digest(decision_id)).pages
    except FormatError, RecoveryError, ObjectNotFound:
        return []
    decision_paths = [paths.decision(digest) for digest in (*pages, decision_id)]
    both.carried.update(decision_paths)
    return decision_paths


def _write(both: Comparison, decision_paths: Sequence[str], path: str, content: bytes) -> None:
    """Store a hold or a mark, after the decision that it names."""
    stored = both.vault.exists(decision_paths)
    both.copy_in_order(decision_path for decision_path in decision_paths if decision_path not in stored)
    both.create_in_order([(path, content)])
