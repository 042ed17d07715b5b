# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The closed list of reasons for which a private key may be destroyed (docs/reference/keys.md).

Each reason follows from a kind of evidence (removal_evidence.py), and key_removal.py issues no ``Permit`` without one.
The controller plans with the same rules, through ``would_suffice``.

- A key about which nothing is known stays.
- A ban alone destroys no CA's key: the run must name it.
- A reason is necessary, but never sufficient: the checks of archives, other users and the policy still apply.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable

from ..._base.errors import RotationRefused
from ..._base.messages import Message
from ..._base.playbook_names import APPLY
from ..._base.remedies import Remedy, offer
from . import removal_evidence
from .removal_evidence import RemovalEvidence


class Reason(enum.Enum):
    """Why a key may be destroyed."""

    BANNED = "it is banned"
    REQUESTED = "the operator has asked"
    RECOVERABLE = "today's agents can recover it"
    COPY_REMAINS = "a verified copy remains"
    SUPERSEDED = "it only signs, and a successor has taken its place or its host is retired"
    NEVER_USED = "this collection generated it, and it never came into use"


_REASONS: dict[type[RemovalEvidence], Reason] = {
    removal_evidence.Ban: Reason.BANNED,
    removal_evidence.ReportedTheft: Reason.BANNED,
    removal_evidence.OperatorRequest: Reason.REQUESTED,
    removal_evidence.AcceptedLoss: Reason.REQUESTED,
    removal_evidence.RecoverableArchive: Reason.RECOVERABLE,
    removal_evidence.VerifiedExport: Reason.COPY_REMAINS,
    removal_evidence.VerifiedDuplicate: Reason.COPY_REMAINS,
    removal_evidence.ProvenSuccessor: Reason.SUPERSEDED,
    removal_evidence.RetiredHolder: Reason.SUPERSEDED,
    removal_evidence.UnusedSuccessor: Reason.NEVER_USED,
    removal_evidence.UndeliveredKey: Reason.NEVER_USED,
    removal_evidence.RehearsalKey: Reason.NEVER_USED,
}


def find_reason(evidence: RemovalEvidence, *, is_ca: bool, only_signs: bool) -> Reason | None:
    """Return the reason that some evidence gives to destroy its key, or None if it does not suffice for such a key.

    Args:
        is_ca: Whether the key's usage, its certificate or an issuer shows that it is a CA's.
        only_signs: Whether it is known that no data was encrypted to the key.
    """
    if isinstance(evidence, removal_evidence.EarlierNote):
        return Reason[evidence.reason]
    kind = type(evidence)
    return _REASONS[kind] if _suffices(kind, is_ca, only_signs) else None


def would_suffice(kinds: Iterable[type[RemovalEvidence]], *, is_ca: bool, only_signs: bool) -> bool:
    """Predict whether there will be a reason to destroy a key, once these kinds of evidence are established."""
    return any(_suffices(kind, is_ca, only_signs) for kind in kinds)


def _suffices(kind: type[RemovalEvidence], is_ca: bool, only_signs: bool) -> bool:
    if kind in (removal_evidence.Ban, removal_evidence.AcceptedLoss, removal_evidence.UndeliveredKey):
        return not is_ca
    if _REASONS[kind] is Reason.SUPERSEDED:
        return only_signs and not is_ca
    return True


def explain_kept(location: str, key_id: str, is_ca: bool) -> Message:
    """Return the message for a key that stays for lack of a reason, with the way to remove it."""
    kept = f"{location}: the key {key_id[:16]}... is kept, because"
    remove = f"give it an item of its own with state: absent, and run {APPLY.name}"
    if is_ca:
        remedy = Remedy(f"Once no certificate depends on it, {remove}")
        return Message("kept-ca-key", f"{kept} it is a CA's", remedy, location, key_id)
    cause = f"{kept} nothing proves that it is dispensable"
    return Message("key-not-proven-dispensable", cause, Remedy(f"If it is dispensable, {remove}"), location, key_id)


def explain_banned_ca(location: str, key_id: str) -> Message:
    """Return the message for a CA's key that stays although it is banned, with the command that destroys it."""
    options = f"-e keyops_compromised_keys={key_id} -e keyops_reason=stolen"
    command = f"ansible-playbook keyops.lifecycle.compromise {options}"
    destroy = offer(command, "run", playbook="compromise", keyops_compromised_keys=key_id, keyops_reason="stolen")
    cause = (
        f"{location}: the key {key_id[:16]}... is banned, but it is kept, because only a run that names a CA's key "
        "destroys it"
    )
    remedy = "Find out who has banned it. To destroy it, run this with your inventory: " + destroy
    return Message("kept-banned-ca-key", cause, remedy, location, key_id)


def explain_banned_switch(location: str, key_id: str) -> RotationRefused:
    """Return the refusal of a switch that would destroy a CA's key for its ban alone."""
    kept = explain_banned_ca(location, key_id)
    return RotationRefused(f"{kept.cause} (that also replaces it, because its token cannot relabel it)", kept.remedy)


def explain_second_label(location: str) -> RotationRefused:
    """Return the refusal of a switch that would destroy a CA's key, with the steps that keep both keys."""
    declare = offer("add an item for a second CA, with another label, name and certificate path", "investigate")
    text = "set destroy_unarchived: true in its item"
    waive = offer(text, "set_option", key=location, option="destroy_unarchived", value="true")
    later_steps = (
        f", and run {APPLY.name}. If that is a root, have clients trust it. Then name it in the issuers, and run "
        f"{APPLY.name}. Once no certificate depends on the old key, set state: absent in its item, and run "
        f"{APPLY.name}. To lose the old key at the switch instead, "
    )
    return RotationRefused(
        f"{location}: this CA's key is not replaced, because its token cannot relabel it, so the switch would destroy "
        "it",
        "To change to a new key, " + declare + later_steps + waive,
    )
