# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and write absence notes: an agent is lost, has left or has failed a proof (docs/formats.md).

The notes are stored in the vault, so they reach tasks that have no recovery groups or an outdated inventory, and
credentials that cannot read proofs.

Invariant: a note can only increase caution. It keeps a key on its host and causes a request for a proof. It never lets
anything be destroyed, because anyone with an archiver's credential can write one. A later proof that the agent has
signed cancels it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from .....module_utils._base.errors import FormatError
from .....module_utils._base.formats import canonical, paths, times
from .....module_utils._pki.statements.proof_statement import Proof
from ...vault import numbered
from ...vault.contract import Vault
from . import notes

LOST = "lost"
LEFT = "left"
FAILED = "failed"
_PROVEN = "proven"
_FORMAT = "keyops-agent-state/1"
_MEMBERS = ("agent_id", "state", "proof")


@dataclass(frozen=True)
class Absence:
    """The latest note that an agent is absent. ``since`` is empty if the note's timestamp cannot be trusted."""

    state: str
    since: str

    def is_cancelled_by(self, proof: Proof | None) -> bool:
        """Return whether a recovery agent has proven, since this absence began, that they can decrypt their shares.

        A proof that failed, or is dated in the future, does not count.
        """
        if proof is None or proof.failed:
            return False
        return self.since < proof.created <= times.format_time(times.now())


def read(vault: Vault, signing_certificates: Mapping[str, bytes]) -> dict[str, Absence]:
    """Return, by agent ID, which of these recovery agents the vault records as absent.

    Absent means lost, departed, or unable to decrypt their secret shares. An absence is left out if a later entry
    contains a valid proof that the agent can decrypt them.
    """
    series = numbered.read(vault, paths.agent_state, signing_certificates)

    absences = {}
    for agent_id, contents in series.items():
        absence = _evaluate(agent_id, signing_certificates[agent_id], contents)
        if absence:
            absences[agent_id] = absence
    return absences


def _evaluate(agent_id: str, signing_certificate: bytes, contents: Sequence[bytes]) -> Absence | None:
    """Return a recovery agent's current absence (lost, left or failed) from their stored status history, or None.

    ``contents`` has the entries, oldest first. A damaged entry means "lost". A later signed proof that the agent can
    decrypt their secret shares ends an absence.
    """
    now = times.format_time(times.now())
    absence = None
    for content in contents:
        note = notes.load(content, _FORMAT, _MEMBERS)
        # A further note never moves the time back, or an old proof could cancel a valid note.
        since = absence.since if absence else ""
        if note is None or note["state"] not in (LOST, LEFT, FAILED, _PROVEN):
            absence = Absence(LOST, since)
        elif note["state"] != _PROVEN:
            # A timestamp in the future is ignored, because no proof could follow it.
            if note["created"] <= now:
                since = max(since, note["created"])
            absence = Absence(note["state"], since)
        elif absence:
            proof = _verify_proof(note["proof"], agent_id, signing_certificate)
            if absence.is_cancelled_by(proof):
                absence = None
    return absence


def _verify_proof(encoded: str, agent_id: str, signing_certificate: bytes) -> Proof | None:
    """Decode a recovery agent's signed report on whether they can decrypt their secret shares, from base64.

    Return None if it is malformed, or this agent did not sign it.
    """
    try:
        envelope = canonical.decode_base64(encoded)
    except FormatError:
        return None
    verified = Proof.iter_verified([envelope], signing_certificate, agent_id=agent_id)
    return next(iter(verified), None)


def add(vault: Vault, agent_id: str, state: str) -> None:
    """Record in the vault that a recovery agent is lost, has left or has failed to decrypt their shares."""
    _append(vault, agent_id, notes.dump(_FORMAT, agent_id=agent_id, state=state, proof=""))


def add_proof(vault: Vault, agent_id: str, envelope: bytes) -> None:
    """End a recovery agent's recorded absence by storing their signed proof that they can decrypt their shares.

    This copy is for vault credentials that cannot read the original proof.
    """
    _append(
        vault, agent_id, notes.dump(_FORMAT, agent_id=agent_id, state=_PROVEN, proof=canonical.encode_base64(envelope))
    )


def _append(vault: Vault, agent_id: str, content: bytes) -> None:
    """Append an entry to the vault's history of whether this recovery agent is lost, has left, or is available."""
    numbered.add(vault, paths.agent_state, {agent_id: lambda _number: content})
