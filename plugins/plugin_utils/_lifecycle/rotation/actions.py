# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan of a key's issuance (issuance_steps.py), and what each playbook allows."""

from __future__ import annotations

import datetime
import enum
from dataclasses import dataclass, replace

from ....module_utils._base.errors import KeyopsError
from ....module_utils._base.messages import Message
from ..._certificates.due_reasons import Check, Reason


class NextStep(enum.Enum):
    """What the issuance does next with a key. The values complete "The key is to be ..."."""

    NONE = "left as it is"
    CERTIFY = "given a new certificate"
    DISCARD = "rotated, after its successor is discarded"
    PREPARE = "rotated"
    SWITCH = "replaced by its successor"
    FINISH = "announced to its services"


REPLACING_STEPS = (NextStep.DISCARD, NextStep.PREPARE, NextStep.SWITCH)


@dataclass(frozen=True, kw_only=True)
class Scope:
    """What a run allows. What it leaves out becomes its advice.

    Attributes:
        provides: It generates keys, and corrects those that differ from their items.
        renews: It renews and replaces what is due, and with that looks after CRLs, old keys and disk keys.
        regenerates: The option ``regenerate`` may replace a key without a rotation.
        has_partial_lists: Several roles may each pass their own items, so a key without one may be another call's.
        only_rescues: The vault does not answer, so overdue certificates are renewed, and nothing else is done.
    """

    provides: bool
    renews: bool
    regenerates: bool = False
    has_partial_lists: bool = False
    only_rescues: bool = False


SCOPES = {
    "apply": Scope(provides=True, renews=True, has_partial_lists=True),
    "provision": Scope(provides=True, renews=False, regenerates=True),
    "rotate": Scope(provides=False, renews=True),
}
#: It replaces the role's scope in a call with the option ``outage``.
OUTAGE = Scope(provides=False, renews=True, only_rescues=True)


@dataclass(frozen=True)
class KeyPlan:
    """The plan of one key.

    Attributes:
        state: As key_rotation_info documents it.
        reasons: Why the key or its certificate is due.
        generated: When the key was generated, if that is known.
        problem: Why the key cannot proceed, with the remedy. The step is then ``NONE``.
        is_urgent: The key in use is banned, or clients or services reject its certificate, so waiting is a failure.
        renews_successor: The successor's certificate is from another issuer than the desired one, or was refused.
        renewable_reasons: Those of the reasons that the run could end with a new certificate for the key in use.
        messages: What the run that executes the plan reports.
    """

    state: str
    step: NextStep = NextStep.NONE
    reasons: tuple[Reason, ...] = ()
    generated: datetime.datetime | None = None
    problem: KeyopsError | None = None
    messages: tuple[Message, ...] = ()
    is_urgent: bool = False
    renews_successor: bool = False
    is_banned: bool = False
    renewable_reasons: tuple[Reason, ...] = ()

    @property
    def may_not_match_item(self) -> bool:
        """Whether the item may describe a successor instead of the key in use, as after a change of its algorithm."""
        if self.state == "renew" or self.step is NextStep.CERTIFY:
            return False
        return self.step is not NextStep.NONE or self.problem is not None

    @property
    def is_overdue(self) -> bool:
        """Whether a scheduled run should have renewed the certificate or replaced the key by now."""
        return any(reason.is_overdue for reason in self.reasons)

    @property
    def is_optional(self) -> bool:
        """Whether the only reason for a new certificate is an edit of its issuer's settings."""
        return self.step is NextStep.CERTIFY and [reason.check for reason in self.reasons] == [Check.TERMS_CHANGED]

    def add_messages(self, *added: Message) -> KeyPlan:
        """Return the plan with further messages."""
        return replace(self, messages=(*self.messages, *added))

    def describe_reasons(self) -> str:
        """Return the reasons as one clause."""
        return "; ".join(reason.text for reason in self.reasons)
