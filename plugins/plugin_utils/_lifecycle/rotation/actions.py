# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The actions of a key's plan (key_plans.py), and the sets of them that the playbooks allow."""

from __future__ import annotations

import datetime
import enum
from dataclasses import dataclass, replace

from ....module_utils._base.errors import KeyopsError
from ....module_utils._base.messages import Message
from ..._certificates.due_reasons import Check, Reason


class UpkeepStep(enum.Enum):
    """What makes a key match its item without a renewal, in this order. The values complete "The key is to be ..."."""

    REMOVE = "removed"
    GENERATE = "generated"
    REPORT_LOSS = "reported as lost"
    REGENERATE = "replaced, if its option regenerate says so"
    PROTECT = "given the permissions of its item"
    ARCHIVE = "archived"
    REQUEST = "given a certificate"
    SERVE = "announced to its services"


class NextStep(enum.Enum):
    """What the issuance does next with a key. The values complete "The key is to be ..."."""

    NONE = "left as it is"
    CERTIFY = "given a new certificate"
    DISCARD = "rotated, after its successor is discarded"
    PREPARE = "rotated"
    SWITCH = "replaced by its successor"
    FINISH = "announced to its services"


REPLACING_STEPS = (NextStep.DISCARD, NextStep.PREPARE, NextStep.SWITCH)
BUSY_STEPS = tuple(step for step in NextStep if step is not NextStep.NONE)

Action = UpkeepStep | NextStep


@dataclass(frozen=True)
class Scope:
    """The actions that a run allows. What it leaves out becomes its advice.

    Attributes:
        has_partial_lists: Several roles may each pass their own items, so a key without one may be another call's.
    """

    allowed: frozenset[Action]
    has_partial_lists: bool = False

    def allows(self, action: Action) -> bool:
        """Return whether the run may take this action."""
        return action in self.allowed

    @property
    def keeps_up(self) -> bool:
        """Whether it generates keys, and corrects those that differ from their items."""
        return self.allows(UpkeepStep.GENERATE)

    @property
    def renews(self) -> bool:
        """Whether it renews and replaces what is due, and with that looks after CRLs, old keys and disk keys."""
        return self.allows(NextStep.CERTIFY)


#: This is also what remains of APPLY once the upkeep is done.
ROTATE = Scope(frozenset([*BUSY_STEPS, UpkeepStep.SERVE]))
PROVISION = Scope(frozenset(UpkeepStep))
#: No operator needs to watch: a key is replaced only by a rotation.
APPLY = Scope((ROTATE.allowed | PROVISION.allowed) - {UpkeepStep.REGENERATE}, has_partial_lists=True)
SCOPES = {"apply": APPLY, "provision": PROVISION, "rotate": ROTATE}


@dataclass(frozen=True)
class Upkeep:
    """One step of a key's upkeep.

    Attributes:
        finding: What is known to differ. Without one, the step's operation still makes its own, finer comparison.
    """

    step: UpkeepStep
    finding: str = ""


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
        withheld: Why a key that was to be replaced only gets a new certificate. That fails the run at its end.
        upkeep: What is done before ``step``.
        left_out: The upkeep that has a finding, and that the run does not allow.
        is_first: The upkeep gives the location its key, or the key its first certificate, or fails for that.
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
    withheld: Message | None = None
    upkeep: tuple[Upkeep, ...] = ()
    left_out: tuple[Upkeep, ...] = ()
    is_first: bool = False

    @property
    def actions(self) -> tuple[Action, ...]:
        """All that is done with the key."""
        issuance = () if self.step is NextStep.NONE else (self.step,)
        return (*(upkeep.step for upkeep in self.upkeep), *issuance)

    @property
    def may_not_match_item(self) -> bool:
        """Whether the item may describe a successor instead of the key in use, as after a change of its algorithm."""
        if self.is_first or self.state == "renew" or self.step is NextStep.CERTIFY:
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

    @property
    def needs_order(self) -> bool:
        """Whether a certificate must be ordered even if the key or its successor has a valid one."""
        return self.step is NextStep.CERTIFY or self.renews_successor

    def postpone_switch(self) -> KeyPlan:
        """Return the plan for a key that must stay in use for now: at most its certificate is renewed."""
        if self.step not in REPLACING_STEPS:
            return self
        return replace(self, step=NextStep.CERTIFY if self.renewable_reasons else NextStep.NONE)

    def renew_instead(self, refusal: Message) -> KeyPlan:
        """Return the plan for a key whose replacement is refused: only its due certificate is renewed."""
        return replace(self, state="renew", step=NextStep.CERTIFY, renews_successor=False, withheld=refusal)

    def add_messages(self, *added: Message) -> KeyPlan:
        """Return the plan with further messages."""
        return replace(self, messages=(*self.messages, *added))

    def describe_reasons(self) -> str:
        """Return the reasons as one clause."""
        return "; ".join(reason.text for reason in self.reasons)
