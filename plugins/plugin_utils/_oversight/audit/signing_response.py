# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Plan the response to an archived key that signs: an alarm, and a freeze if the evidence cannot be forged.

As everywhere, the freeze is written before the event. An alarm is skipped if the event log already has one with the
same text for the same key, so that recurring audits do not fill the log.

The evidence alone decides whether to freeze. A key with verified evidence that none of its freezes lists is frozen
again, whether it is currently frozen or unfrozen. Agents unfreeze a key for the freezes that exist at that time, so
their approval does not cover evidence that they have not seen. The revisions of the archive record play no part,
because others may be able to write them.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from ....module_utils._base.formats import canonical, paths
from ....module_utils._protocol.fleet_audit import ResponseRow
from ..._state.log.event_log import DETAIL_LIMIT
from .fleet_facts import ObservedVault
from .proof_of_signing import Evidence

REASON = "archived, and evidence shows that it signs"
#: The most pieces of evidence that a freeze stores in full.
_MAX_FULL_EVIDENCE = 3
#: The most pieces of evidence that a freeze lists.
_MAX_LISTED_EVIDENCE = 100
#: The most characters of encoded certificates in one piece of evidence. The key's holder can create a certificate that
#: is too large for any vault object.
_MAX_ATTACHMENT_LENGTH = 100_000
#: Separates the ID, description and certificates of a piece of evidence in a stored freeze.
_FIELD_SEPARATOR = ": "


@dataclass
class Response:
    """The freezes and alarms that the audit is to write.

    Attributes:
        rows: One result row for each key that gets a freeze or an alarm.
        freezes: By key ID, the evidence to store in a new freeze.
        alarms: The key ID and detail of each new alarm.
    """

    rows: list[ResponseRow] = field(default_factory=list)
    freezes: dict[str, list[str]] = field(default_factory=dict)
    alarms: list[tuple[str, str]] = field(default_factory=list)


def plan(
    evidence_by_key: Mapping[str, Sequence[Evidence]], stored_by_key: Mapping[str, Sequence[str]], vault: ObservedVault
) -> Response:
    """Decide which archived keys to report as being used for signing, and for which to block (freeze) recovery.

    A key is frozen only on new evidence that cannot be forged, and a report that is already logged is not repeated.

    Args:
        stored_by_key: By key ID, the evidence that is already stored with earlier blocks.
    """
    response = Response()
    for key_id, evidence in evidence_by_key.items():
        proven = [piece for piece in evidence if piece.proof]
        detail = _build_alarm_detail(proven, evidence)

        new_evidence = _list_new_evidence(key_id, proven, stored_by_key.get(key_id, ()))
        if new_evidence:
            response.freezes[key_id] = _format_for_freeze(key_id, new_evidence)

        is_new_alarm = (key_id, detail) not in vault.alarms
        if is_new_alarm:
            response.alarms.append((key_id, detail))

        if is_new_alarm or new_evidence:
            descriptions = [piece.describe() for piece in evidence]
            row = ResponseRow(key_id=key_id, frozen=bool(new_evidence), alarm=is_new_alarm, evidence=descriptions)
            response.rows.append(row)
    return response


def _build_alarm_detail(proven: Sequence[Evidence], evidence: Sequence[Evidence]) -> str:
    """Build the text of the alarm that an archived key signs: whether that is proven, a digest, and one example.

    The digest covers all ``evidence``. ``proven`` is the part of it that cannot be forged.
    """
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


def _list_new_evidence(key_id: str, proven: Sequence[Evidence], stored: Sequence[str]) -> list[Evidence]:
    """Return the verified evidence that a key signs, except what was ``stored`` when its recovery was blocked before.

    Once agents have lifted a block, the same evidence therefore does not block the key again, but new evidence does.
    """
    stored_ids = {text.split(_FIELD_SEPARATOR)[0] for text in stored}
    return [piece for piece in _select_evidence(key_id, proven) if _identify_evidence(key_id, piece) not in stored_ids]


def _select_evidence(key_id: str, proven: Sequence[Evidence]) -> list[Evidence]:
    """Select a bounded amount of the evidence that a key signs, to store with the block on its recovery.

    The order does not depend on where it was found. Self-signed evidence comes last, because the key's holder can
    create any amount of it.
    """

    def rank(piece: Evidence) -> tuple[bool, str]:
        """Return the sort key that puts self-signed evidence of signing last, and otherwise orders it by ID."""
        is_self_signed = len(piece.attachments) == 1
        return is_self_signed, _identify_evidence(key_id, piece)

    return sorted(proven, key=rank)[:_MAX_LISTED_EVIDENCE]


def _format_for_freeze(key_id: str, evidence: Sequence[Evidence]) -> list[str]:
    """Format the evidence that a key signs, to store with the block on its recovery.

    The first few pieces are given in full for later review, and the others only by ID.
    """
    texts = [_format_in_full(key_id, piece) for piece in evidence[:_MAX_FULL_EVIDENCE]]
    texts += [_identify_evidence(key_id, piece) for piece in evidence[_MAX_FULL_EVIDENCE:]]
    return texts


def _identify_evidence(key_id: str, piece: Evidence) -> str:
    """Return a stable ID for verified evidence that a key signs.

    This is the digest of the certificate or CSR, or else the vault path of the key's registration as a signing key. It
    depends neither on where the certificate was found nor on its chain.
    """
    if piece.attachments:
        return f"SHA-256 {canonical.hash_bytes(piece.attachments[0])}"
    return paths.signing_key(piece.original_id or key_id)


def _format_in_full(key_id: str, piece: Evidence) -> str:
    """Format evidence that a key signs as its ID, its description and, unless they are too large, its certificates."""
    encoded = " ".join(canonical.encode_base64(der) for der in piece.attachments)
    fields = [_identify_evidence(key_id, piece), piece.describe()]
    if 0 < len(encoded) <= _MAX_ATTACHMENT_LENGTH:
        fields.append(encoded)
    return _FIELD_SEPARATOR.join(fields)
