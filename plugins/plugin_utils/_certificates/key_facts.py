# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The inputs of a key's plan (issuance_steps.py): its options, the facts of host and vault, and the run's criteria."""

from __future__ import annotations

import datetime
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from ...module_utils._base import remedies
from ...module_utils._base.errors import KeyopsError
from ...module_utils._base.formats import clocks
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy
from .._state.ledger.archive_defects import ArchiveDefect
from .._state.ledger.certificate_standing import RevocationCause
from . import due_dates
from .ca_lineages import CaChange

if TYPE_CHECKING:
    from .._policy.policy_rules import Policy


@dataclass(frozen=True)
class KeyOptions:
    """The options of a key's item that affect its plan.

    Attributes:
        key: The key's path or URI.
        algorithm: The desired algorithm; None accepts any.
        certificate: The path of the certificate, if the key has one.
        next_certificate: The path at which the operator supplies the next certificate, if it is known.
        can_certify: Whether the run can obtain a certificate: the item has a CSR and an issuer.
        issuer_id: The identity of the desired issuer, if it is known.
        issuer_not_after: The earliest expiry in that issuer's own chain, if it is known.
        replaces_placeholder: Whether a self-signed placeholder makes the key due, instead of being a problem.
        is_ca: Whether provisioning reports the key as lost if it is missing, because it is a CA's.
        changed_limits: The options that limit a CA, and differ from its certificate.
        is_selected: Whether ``keyops_rotate_only`` names the key.
        is_unarchivable: Whether a successor would need an archive, and there is no recovery group.
        is_archived: Whether the key is to be archived, and there is a recovery group.
    """

    key: str
    algorithm: str | None = None
    certificate: str | None = None
    can_certify: bool = False
    issuer_id: str | None = None
    issuer_not_after: datetime.datetime | None = None
    reuse_key: bool = False
    split_shared: bool = False
    replaces_placeholder: bool = False
    is_ca: bool = False
    next_certificate: str | None = None
    changed_limits: tuple[str, ...] = ()
    is_selected: bool = False
    is_unarchivable: bool = False
    is_archived: bool = False


@dataclass(frozen=True)
class ForeignCertificate:
    """How a certificate that another tool has installed differs from its item (foreign_certificates.py).

    Attributes:
        missing: The item's names and purposes that it lacks.
        lost: The problem, if it has names that its item lacks.
        other_ca: The problem, if ``keyops_issuer`` is known not to have issued it.
        has_unknown_ca: Whether that issuer has yet to show which CA it is.
        unrequested: In place of ``lost``, the advice for an item without an issuer.
    """

    missing: tuple[str, ...] = ()
    lost: Message | None = None
    other_ca: Message | None = None
    has_unknown_ca: bool = False
    unrequested: Message | None = None


@dataclass(frozen=True)
class ChangedTerms:
    """An edit of the issuer's settings since a certificate was ordered (order_terms.py).

    Attributes:
        names: The settings that differ.
        failed: When an order with the new ones has last failed, if one has.
        failure_count: How many have failed in a row.
    """

    names: tuple[str, ...]
    failed: datetime.datetime | None = None
    failure_count: int = 0


@dataclass(frozen=True)
class InstalledCertificate:
    """The certificate of the key in use.

    Attributes:
        chain_not_after: The earliest expiry among the CA certificates that are installed with it.
        issuer_id: The identity of its issuer, if this collection installed it.
        renew_after: The time from which its CA asks for renewal (RFC 9773).
        explanation_url: The CA's page about that time; empty if it names none.
        revocation: Why it counts as revoked according to the vault or the CA's records; None if it does not.
        is_restored: Whether it was put back, because a service rejected a later certificate of the same key.
        is_placeholder: Whether it is self-signed, although it should come from a CA (placeholders.py).
        is_own_root: Whether it is a root from the issuer self_signed.
        ca_change: How its CA has changed since; None if it has not, or that is unknown.
        host_time: The time on its host's clock, if the host has just reported it.
        installed: When it was put in use, if that is known.
        foreign: Set if another tool installed it, it is no placeholder, and the run could replace it.
        changed_terms: Set if its issuer is the desired one, and has been edited since.
    """

    not_before: datetime.datetime
    not_after: datetime.datetime
    chain_not_after: datetime.datetime | None = None
    issuer_id: str | None = None
    renew_after: datetime.datetime | None = None
    explanation_url: str = ""
    revocation: RevocationCause | None = None
    is_placeholder: bool = False
    is_own_root: bool = False
    is_restored: bool = False
    ca_change: CaChange | None = None
    host_time: datetime.datetime | None = None
    installed: datetime.datetime | None = None
    foreign: ForeignCertificate | None = None
    changed_terms: ChangedTerms | None = None

    def was_installed_before(self, time: datetime.datetime, now: datetime.datetime) -> bool:
        """Return whether the certificate may have been installed before a time.

        If its installation is undated, or a wrong clock has dated it, the start of its validity counts instead.
        """
        for known in (self.installed, self.not_before):
            if known and not clocks.is_future(known, now):
                return known < time
        return True

    def is_postdated(self, now: datetime.datetime) -> bool:
        """Return whether the certificate is not valid yet, on the controller's clock and on the host's."""
        return clocks.is_future(self.not_before, now, self.host_time)

    @property
    def end(self) -> datetime.datetime:
        """The time from which clients reject the certificate, because it or its chain has expired."""
        return min(self.not_after, self.chain_not_after or self.not_after)


@dataclass(frozen=True)
class Successor:
    """The key that is to replace the key in use.

    Attributes:
        file_time: The modification time of its file; None on a token.
        issuer_id: The identity of its certificate's issuer, if this collection installed that certificate.
        problem: Why it cannot be activated yet.
        remedy: The steps that ``problem`` offers.
        needs_revocation: Its certificate was refused, and no other may be ordered until the operator removes it.
        has_clock_conflict: Its certificate is far from valid on the host's clock, on which the one in use is valid.
        refused: When its certificate was ordered, if that is refused as less usable than the one in use.
        refusal_count: How many certificates in a row it has got for the same order.
    """

    key_id: str
    algorithm: str | None = None
    file_time: datetime.datetime | None = None
    issuer_id: str | None = None
    problem: str | None = None
    needs_revocation: bool = False
    has_clock_conflict: bool = False
    remedy: Remedy = remedies.NONE
    refused: datetime.datetime | None = None
    refusal_count: int = 0


@dataclass(frozen=True)
class SuppliedCertificate:
    """A certificate that the operator has supplied for the key in use, and that is not installed.

    Attributes:
        problem: Why it is refused.
        is_less_usable: It is valid, and is refused only by the comparison with the one in use.
        remedy: The steps that ``problem`` offers.
    """

    not_before: datetime.datetime | None = None
    problem: str | None = None
    remedy: Remedy = remedies.NONE
    is_less_usable: bool = False


@dataclass(frozen=True)
class HostFacts:
    """What the host has for one key.

    Attributes:
        key_id: The ID of the key in use, or None if there is none.
        file_time: The modification time of the key file. It counts only for a key without records.
        is_switched: The key has replaced its predecessor, and the services have not been observed with it yet.
        is_delivered: The key is missing because it was delivered to its owner and then removed.
        has_public_files: Its certificate or CSR exists, so a missing key was provisioned.
        has_other_certificate: The certificate is another key's, and not because a switch was interrupted.
        obstacle: Why the host would refuse to switch this key, with the remedy.
        obstacle_remedy: The steps that ``obstacle`` offers.
        can_renew_despite_obstacle: The obstacle does not keep this key from getting a new certificate.
        rename_obstacle: ``HARD_LINK`` or ``MOUNT_POINT``, if the only obstacle is a file that cannot be renamed.
        loss_refusal: The refusal of a successor that would be less usable than this key.
        has_fixed_name: The obstacle is permanent: the store can give no other key this location.
    """

    key_id: str | None
    algorithm: str | None = None
    usage: str | None = None
    file_time: datetime.datetime | None = None
    certificate: InstalledCertificate | None = None
    successor: Successor | None = None
    is_switched: bool = False
    is_delivered: bool = False
    has_public_files: bool = False
    has_other_certificate: bool = False
    obstacle: str | None = None
    obstacle_remedy: Remedy = remedies.NONE
    can_renew_despite_obstacle: bool = False
    rename_obstacle: str | None = None
    loss_refusal: Message | None = None
    has_fixed_name: bool = False
    supplied: SuppliedCertificate | None = None
    #: The key is itself an old one, because its store uses a key that the collection cannot read.
    is_predecessor: bool = False


@dataclass(frozen=True)
class VaultFacts:
    """What the vault knows about one key; without a vault, nothing.

    Attributes:
        generated: The time of the key's first record.
        banned: The time at which the key was banned as compromised.
        archive_defect: Why no quorum will release the key's archive.
        successor_generated: The time of the successor's first record.
        is_successor_banned: The successor is banned, too.
        is_successor_departed: The successor was generated for a person who has left.
        is_successor_fresh: The successor is known to have been generated after the key was banned.
        using_hosts: The other hosts that decrypt with the same key.
        former_hosts: The other hosts that did so, and have replaced it.
        unknown_hosts: The hosts that have or had the key, and are neither in the inventory nor retired.
        token_refusal: Why a key on a token may not be replaced (token_removal.py); set only if it otherwise would be.
    """

    generated: datetime.datetime | None = None
    banned: datetime.datetime | None = None
    successor_generated: datetime.datetime | None = None
    is_successor_banned: bool = False
    is_successor_departed: bool = False
    is_successor_fresh: bool = False
    using_hosts: tuple[str, ...] = ()
    former_hosts: tuple[str, ...] = ()
    unknown_hosts: tuple[str, ...] = ()
    token_refusal: KeyopsError | None = None
    archive_defect: ArchiveDefect | None = None


@dataclass(frozen=True)
class KeyFacts:
    """What due_reasons.py checks of a host's key or a person's. A fact that is left out gives no reason."""

    options: KeyOptions = KeyOptions(key="")
    key_id: str = ""
    algorithm: str | None = None
    usage: str | None = None
    generated: datetime.datetime | None = None
    is_banned: bool = False
    archive_defect: ArchiveDefect | None = None
    certificate: InstalledCertificate | None = None


@dataclass(frozen=True)
class Criteria:
    """The time, and the validated options that determine when keys are rotated and removed.

    Attributes:
        ahead: The longest time before its expiry at which a certificate or cryptoperiod is due.
        key_ids: The IDs of the keys to rotate, or their leading digits.
        before: Keys that were generated before this time are rotated.
        renew_before: Certificates that were installed before this time are renewed.
        keep: How long a predecessor is kept after its replacement. If empty, only the policy decides.
        compromised: The stolen keys of the present incident. They count as banned, and their copies are removed.
        fresh_key_ids: The successors that this run has generated.
    """

    now: datetime.datetime
    ahead: datetime.timedelta = due_dates.DEFAULT_AHEAD
    key_ids: frozenset[str] = frozenset()
    before: datetime.datetime | None = None
    keep: str = ""
    policy: Policy | None = field(default=None, repr=False)
    compromised: frozenset[str] = frozenset()
    fresh_key_ids: frozenset[str] = frozenset()
    renew_before: datetime.datetime | None = None
