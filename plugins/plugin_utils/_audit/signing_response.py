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
#: Pieces of evidence that a freeze keeps whole, and those that it names.
_KEPT, _NAMED = 3, 100
#: Characters of certificates in one piece: whoever holds the key can make one that no object of the vault has room for.
_ROOM = 100_000


@dataclass
class Response:
    """What is to be done: a row for each key, the evidence of new freezes by key ID, and the keys of the alarm."""

    rows: list[ResponseRow] = field(default_factory=list)
    freezes: dict[str, list[str]] = field(default_factory=dict)
    alarms: list[tuple[str, str]] = field(default_factory=list)


def plan(signing: Mapping[str, Sequence[Evidence]], held: Mapping[str, Sequence[str]], seen: VaultSeen) -> Response:
    """The response to this evidence; ``held`` is the evidence in the existing freezes."""
    response = Response()
    for key_id, evidence in signing.items():
        proven = [piece for piece in evidence if piece.proof]
        detail = _write_detail(proven, evidence)
        if new := _list_not_held(key_id, proven, held.get(key_id, ())):
            response.freezes[key_id] = _shorten_pieces(key_id, new)
        if is_alarm := (key_id, detail) not in seen.alarms:
            response.alarms.append((key_id, detail))
        if is_alarm or new:
            shown = [_show(piece) for piece in evidence]
            response.rows.append({"key_id": key_id, "frozen": bool(new), "alarm": is_alarm, "evidence": shown})
    return response


def _write_detail(proven: Sequence[Evidence], evidence: Sequence[Evidence]) -> str:
    verdict = "proven" if proven else "not proven, so nothing is frozen"
    digests = canonical.hash_bytes("\0".join(sorted(_show(piece) for piece in evidence)).encode())[:16]
    return f"{verdict}; {digests}; {_show((proven or evidence)[0])}"[:DETAIL_LIMIT]


def _show(piece: Evidence) -> str:
    return f"{piece.text} ({piece.proof})" if piece.proof else piece.text


def _list_not_held(key_id: str, proven: Sequence[Evidence], held: Sequence[str]) -> list[Evidence]:
    """What no freeze names: what agents have lifted does not freeze again, and more of it does."""
    named = {text.split(": ")[0] for text in held}
    return [piece for piece in _choose_first(key_id, proven) if _mark(key_id, piece) not in named]


def _choose_first(key_id: str, proven: Sequence[Evidence]) -> list[Evidence]:
    """As many as a freeze names, the same ones wherever they lie.

    Of what the key itself has signed, its holder makes as much as he likes, so that comes last.
    """
    return sorted(proven, key=lambda piece: (len(piece.attachments) == 1, _mark(key_id, piece)))[:_NAMED]


def _shorten_pieces(key_id: str, named: Sequence[Evidence]) -> list[str]:
    """The first pieces whole, for whoever looks into them later; the others by name."""
    return [_write_whole(key_id, piece) if place < _KEPT else _mark(key_id, piece) for place, piece in enumerate(named)]


def _mark(key_id: str, piece: Evidence) -> str:
    """Its name: that of the certificate or request, wherever it lies and whoever is above it; or the register's."""
    return f"SHA-256 {canonical.hash_bytes(piece.attachments[0])}" if piece.attachments else paths.signing_key(key_id)


def _write_whole(key_id: str, piece: Evidence) -> str:
    encoded = " ".join(canonical.encode(der) for der in piece.attachments)
    parts = (_mark(key_id, piece), _show(piece))
    return ": ".join((*parts, encoded) if 0 < len(encoded) <= _ROOM else parts)
