# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Define the frozen dataclasses that the stages of the audit exchange. They contain only public facts."""

from __future__ import annotations

import datetime
import functools
import hashlib
from collections.abc import Mapping
from dataclasses import dataclass, field

from ....module_utils._base.formats.record import Record
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.statements.event_statement import Event
from ..._custody.recoverability.survey import Survey
from ..._state.ledger.certificate_chains import Leaf
from ..._state.ledger.certificate_standing import RevocationCause
from ..._state.ledger.differences import Difference
from ..._state.ledger.obligations import Obligation
from ..._state.ledger.replaced_keys import ReplacedKeys
from ..status.deliveries import Deliveries
from .finding_kinds import Kind


@functools.lru_cache(maxsize=1024)
def _intern(text: str) -> str:
    """Return a cached string equal to ``text``, to save memory: half of a fleet's findings repeat another's text."""
    return text


@functools.lru_cache(maxsize=1024)
def _capitalize_first(text: str) -> str:
    """Capitalize the first letter and leave the rest unchanged. Equal results share their memory."""
    if text.startswith(("ml-", "keyops_")):  # the name of an algorithm or a variable
        return text
    return text[:1].upper() + text[1:]


@dataclass(frozen=True, slots=True)
class Finding:
    """One problem that the audit found.

    Attributes:
        kind: One of the constants in ``finding_kinds``.
        host: The inventory name, or empty for a problem in the vault.
        location: The location of the problem, such as a file path, a token URI or a path in the vault.
        key_id: Empty if the finding is not about a single key.
        detail: A description of the problem. Its first letter is capitalized automatically.
        subject: Distinguishes findings of one kind at one location, for example by rule or by certificate. It is part
            of the fingerprint.
        severity: Overrides the kind's severity, unless empty.
        remedy: Overrides the kind's remedy, unless empty. A plain text has no step for a program.
    """

    kind: Kind
    host: str = ""
    location: str = ""
    key_id: str = ""
    detail: str = ""
    subject: str = ""
    severity: str = ""
    remedy: Remedy | str = ""

    def __post_init__(self) -> None:
        """Capitalize the finding's ``detail``, and let equal texts share their memory."""
        # Capitalizing here rather than on output keeps one copy of each text in memory instead of two.
        object.__setattr__(self, "detail", _capitalize_first(self.detail))
        object.__setattr__(self, "subject", _intern(self.subject))

    @property
    def fingerprint(self) -> str:
        """A hash that identifies the finding across audits, for as long as the problem persists."""
        parts = (self.kind.id, self.host, self.location, self.key_id, self.subject)
        return hashlib.sha256("\0".join(parts).encode("utf-8", "surrogatepass")).hexdigest()[:20]


@dataclass(frozen=True, slots=True)
class ObservedVault:
    """The facts that the audit needs from the vault.

    Attributes:
        records: By key ID, all valid revisions of the archive record.
        incomplete: The key ID and number of each revision whose sealed key or shares are missing.
        registered: The key IDs in the signing register.
        proven: The entries among ``registered`` that cover an archived key, and have a valid proof.
        created: By key ID, the creation time in the signing register.
        frozen: By key ID, the reason for the freeze.
        findings: The problems with the vault's objects and its event log.
        alarms: The key ID and detail of each alarm that is already in the event log.
        head: The number and digest of the latest event.
        expected_keys: By host and key location, the ID of the archived key that is expected there.
        differences: The recorded keys that the audited hosts lack.
        moved_keys: For some of those, another audited host that declares and has the key or its successor.
        survey: The recoverability of every key.
        events: The events that the archive status and the table of recoveries need.
        unlayered: By key ID, a recovery group that can decrypt the key without a post-quantum key. None if the vault
            has no post-quantum layer at all.
        banned: The IDs of the keys that were reported as compromised.
        departed: The IDs of the keys whose owners have left.
        revoked: The declared keys' certificates that count as revoked, each with the cause.
        rolled_back: The host and key reference of each key whose last change was rolled back.
        skipped: The host and location of each key that rotations skip, because its owner has left.
        replacements: The keys that rotations have replaced on each host.
        disk_keys_in_use: The IDs of the disk keys that a volume depends on.
        open_steps: What incidents still lack; None if that was not read.
        delivered: The people and the delivered certificates; None if they were not read.
        unsearched_ids: The noted IDs of the undeclared keys whose files exist, and that the search has not identified.
    """

    records: dict[str, tuple[Record, ...]] = field(default_factory=dict)
    incomplete: frozenset[tuple[str, int]] = frozenset()
    registered: frozenset[str] = frozenset()
    proven: frozenset[str] = frozenset()
    created: dict[str, str] = field(default_factory=dict)
    frozen: dict[str, str] = field(default_factory=dict)
    findings: tuple[Finding, ...] = ()
    alarms: frozenset[tuple[str, str]] = frozenset()
    head: tuple[int, str] = (0, "0" * 64)
    expected_keys: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    differences: tuple[Difference, ...] = ()
    moved_keys: Mapping[Difference, str] = field(default_factory=dict)
    survey: Survey = field(default_factory=Survey)
    events: tuple[Event, ...] = ()
    unlayered: Mapping[str, str] | None = None
    banned: frozenset[str] = frozenset()
    departed: frozenset[str] = frozenset()
    revoked: Mapping[Leaf, RevocationCause] = field(default_factory=dict)
    rolled_back: frozenset[tuple[str, str]] = frozenset()
    skipped: frozenset[tuple[str, str]] = frozenset()
    replacements: ReplacedKeys = field(default_factory=ReplacedKeys)
    disk_keys_in_use: frozenset[str] = frozenset()
    open_steps: tuple[Obligation, ...] | None = None
    delivered: Deliveries | None = None
    unsearched_ids: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class AuditTime:
    """The time of the audit, and how long before the expiry of an agent's or requester's certificate it warns."""

    now: datetime.datetime
    warning_period: datetime.timedelta
