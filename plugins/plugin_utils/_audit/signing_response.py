# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the audit does about an archived key that signs: freeze where the evidence cannot be forged, and the alarm.

The freeze comes before the event, as everywhere. Each alarm is written once: the log is
asked whether it has the same words for the same key already, so that a recurring audit does not fill it.

Whether to freeze is decided by the evidence alone: a key with proven evidence that no freeze of it names is frozen
again, held or lifted as it may be. A lift is given for the freezes as they stand, so agents who have not seen this
evidence have lifted nothing of it; and what revisions the record has, which others may write, changes nothing.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.fleet_audit import ResponseRow
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import VaultSeen
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.proof_of_signing import Evidence
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log.event_log import DETAIL_LIMIT

REASON = "archived, and evidence shows that it signs"
#: The most pieces of evidence that a freeze stores in full.
_KEPT = 3
#: The most pieces of evidence that a freeze lists.
_NAMED = 100
#: Characters of certificates in one piece: whoever holds the key can make one that no object of the vault has room for.
_ROOM = 100_000
#: Separates the ID, description and certificates of a piece of evidence in a stored freeze.
_FIELD_SEPARATOR = ": "


@dataclass
class Response:
    """What is to be done: a row for each key, the evidence of new freezes by key ID, and the keys of the alarm."""

    rows: list[ResponseRow] = field(default_factory=list)
    freezes: dict[str, list[str]] = field(default_factory=dict)
    alarms: list[tuple[str, str]] = field(default_factory=list)


def plan(
    evidence_by_key: Mapping[str, Sequence[Evidence]], stored_by_key: Mapping[str, Sequence[str]], vault: VaultSeen
) -> Response:
    """The response to this evidence; ``held`` is the evidence in the existing freezes."""
    response = Response()
    for key_id, evidence in evidence_by_key.items():
        proven = [piece for piece in evidence if piece.proof]
        detail = _write_detail(proven, evidence)

        new_evidence = _list_not_held(key_id, proven, stored_by_key.get(key_id, ()))
        if new_evidence:
            response.freezes[key_id] = _shorten_pieces(key_id, new_evidence)

        is_new_alarm = (key_id, detail) not in vault.alarms
        if is_new_alarm:
            response.alarms.append((key_id, detail))

        if is_new_alarm or new_evidence:
            descriptions = [piece.describe() for piece in evidence]
            row = ResponseRow(key_id=key_id, frozen=bool(new_evidence), alarm=is_new_alarm, evidence=descriptions)
            response.rows.append(row)
    return response


def _write_detail(proven: Sequence[Evidence], evidence: Sequence[Evidence]) -> str:
    if proven:
        verdict = "proven"
        example = proven[0]
    else:
        verdict = "not proven, so nothing is frozen"
        example = evidence[0]

    descriptions = sorted(piece.describe() for piece in evidence)
    digest = canonical.hash_bytes("\0".join(descriptions).encode())
    detail = f"{verdict}; {digest[:16]}; {example.describe()}"
    return detail[:DETAIL_LIMIT]


def _list_not_held(key_id: str, proven: Sequence[Evidence], stored: Sequence[str]) -> list[Evidence]:
    """What no freeze names: what agents have lifted does not freeze again, and more of it does."""
    stored_ids = {text.split(_FIELD_SEPARATOR)[0] for text in stored}
    return [piece for piece in _choose_first(key_id, proven) if _mark(key_id, piece) not in stored_ids]


def _choose_first(key_id: str, proven: Sequence[Evidence]) -> list[Evidence]:
    """As many as a freeze names, the same ones wherever they lie.

    Of what the key itself has signed, its holder makes as much as he likes, so that comes last.
    """

    def rank(piece: Evidence) -> tuple[bool, str]:
        """Return the sort key for a piece of evidence."""
        is_self_signed = len(piece.attachments) == 1
        return is_self_signed, _mark(key_id, piece)

    return sorted(proven, key=rank)[:_NAMED]


def _shorten_pieces(key_id: str, evidence: Sequence[Evidence]) -> list[str]:
    """The first pieces whole, for whoever looks into them later; the others by name."""
    texts = [_write_whole(key_id, piece) for piece in evidence[:_KEPT]]
    texts += [_mark(key_id, piece) for piece in evidence[_KEPT:]]
    return texts


def _mark(key_id: str, piece: Evidence) -> str:
    """Its name: that of the certificate or request, wherever it lies and whoever is above it; or the register's."""
    if piece.attachments:
        return f"SHA-256 {canonical.hash_bytes(piece.attachments[0])}"
    return paths.signing_key(key_id)


def _write_whole(key_id: str, piece: Evidence) -> str:
    encoded = " ".join(canonical.encode(der) for der in piece.attachments)
    fields = [_mark(key_id, piece), piece.describe()]
    if 0 < len(encoded) <= _ROOM:
        fields.append(encoded)
    return _FIELD_SEPARATOR.join(fields)
