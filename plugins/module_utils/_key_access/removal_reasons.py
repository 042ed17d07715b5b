# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The closed list of reasons for which a private key may be destroyed (docs/reference/usage.md).

``find_reason`` is pure. The controller plans with it, and key_removal.py issues no ``Permit`` without its answer.

- Every fact that gives a reason is false by default, so a key about which nothing is known stays.
- A reason is necessary, but never sufficient: the checks of archives, other users and the policy still apply.
"""

from __future__ import annotations

import enum
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer


class Reason(enum.Enum):
    """Why a key may be destroyed."""

    BANNED = "it is banned"
    REQUESTED = "the operator has asked"
    RECOVERABLE = "today's agents can recover it"
    COPY_REMAINS = "a verified copy remains"
    SUPERSEDED = "it only signs, and a successor has taken its place or its host is retired"
    NEVER_USED = "this collection generated it, and it never came into use"


@dataclass(frozen=True)
class Circumstances:
    """What is established about a key that a run is about to destroy.

    Attributes:
        is_ca: Its usage, its certificate or an issuer shows that it is a CA's.
        only_signs: It is known that no data was encrypted to it.
        is_named: The operator's request is about this very key.
        is_loss_accepted: The operator accepts the loss of some keys, such as an item's old keys, and it is among them.
        is_recoverable: Today's agents can recover the archive that its host has sealed.
        has_verified_copy: It was delivered or relabelled, and that copy was verified.
        is_superseded: A proven successor has taken its place, or its host is retired.
        is_unused: More than its name or label proves that this collection generated it, and never put it in use.
        earlier_reason: The reason that this host noted before it was interrupted (leftover_notes.py).
    """

    is_ca: bool = False
    only_signs: bool = False
    is_banned: bool = False
    is_named: bool = False
    is_loss_accepted: bool = False
    is_recoverable: bool = False
    has_verified_copy: bool = False
    is_superseded: bool = False
    is_unused: bool = False
    earlier_reason: Reason | None = None


def find_reason(key: Circumstances) -> Reason | None:
    """Return the first reason to destroy a key, or None if it must stay."""
    if key.is_banned:
        return Reason.BANNED
    if key.is_named or (key.is_loss_accepted and not key.is_ca):
        return Reason.REQUESTED
    if key.is_recoverable:
        return Reason.RECOVERABLE
    if key.has_verified_copy:
        return Reason.COPY_REMAINS
    if key.is_superseded and key.only_signs and not key.is_ca:
        return Reason.SUPERSEDED
    if key.is_unused:
        return Reason.NEVER_USED
    return key.earlier_reason


def explain_kept(location: str, key_id: str, is_ca: bool) -> str:
    """Return the warning for a key that stays for lack of a reason, with the way to remove it."""
    if is_ca:
        cause = "it is a CA's. Once no certificate depends on it"
    else:
        cause = "nothing proves that it is dispensable. If it is"
    return (
        f"{location}: the key {key_id[:16]}... is kept, because {cause}, give it an item of its own with "
        "state: absent, and run provision"
    )


def explain_second_label(location: str) -> str:
    """Return the refusal of a switch that would destroy a CA's key, with the steps that keep both keys."""
    declare = offer("add an item for a second CA, with another label, name and certificate path", "investigate")
    text = "set destroy_unarchived: true in its item"
    waive = offer(text, "set_option", key=location, option="destroy_unarchived", value="true")
    return (
        f"{location}: this CA's key is not replaced, because its token cannot relabel it, so the switch would destroy "
        f"it. To change to a new key, {declare}, and run provision. If that is a root, have clients trust it. "
        "Then name it in the issuers, and run rotate. Once no certificate depends on the old key, set state: absent "
        f"in its item, and run provision. To lose the old key at the switch instead, {waive}"
    )
