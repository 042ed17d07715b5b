# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The survey of a host: what it has reported about every location at which it may have a private key.

Each ``Location`` is in one of four states, and each state is a class. The audit, a compromise and a retirement each
have one function that handles all four and ends with ``reject_unknown``, so mypy finds a state that one has forgotten.

A survey contains only public facts, and all its text is safe to display. A host may lie: nothing here is verified.
"""

from __future__ import annotations

import enum
import os
from dataclasses import dataclass, field
from typing import NoReturn

from ....module_utils._base.locations.location import AGE, KeyLocation, build_predecessor_name, build_successor_name
from ....module_utils._protocol.private_key_info import IN_CONFIGURATION, TSS2
from ..._custody.disks.volume_reports import VolumeReport
from ..._items import declarations
from ..._items.declarations import Declaration
from ..._state.ledger.certificate_chains import Chain

_MAX_ERROR_LENGTH = 1000


@dataclass(frozen=True, slots=True)
class ObservedCertificate:
    """A certificate or CSR that was found on a host.

    Attributes:
        source: The location at which it was found.
        kind: ``certificate`` or ``certificate request``.
        key_usage: The RFC 5280 names of the bits, or None without the extension.
        extended_key_usage: Names or OIDs, or None without the extension.
        not_before, not_after: Timestamps as text, or None.
        ca: Whether it is a CA certificate.
        other_paths: The paths of further copies on the same host.
        der: Empty if the host did not send the content.
        kept_paths: The paths at which, according to the host's records, this collection keeps it on purpose.
        algorithm: The algorithm of its public key.
        signature_algorithm: A dotted OID.
        root_der: The content of a root certificate with a signing bit, whose ``der`` is empty. It is only evidence.
        vouching_entries: According to the host, the entries of ``keyops_vouched_certificates`` that would cover it.
        is_listed: Whether that list covers it. Only the audit sets this.
        objection: The evidence that contradicts its entry in that list, or None.
    """

    host: str
    source: str
    kind: str
    key_id: str
    key_usage: tuple[str, ...] | None = None
    extended_key_usage: tuple[str, ...] | None = None
    subject: str = ""
    not_before: str | None = None
    not_after: str | None = None
    ca: bool = False
    other_paths: tuple[str, ...] = ()
    der: bytes = field(default=b"", repr=False)
    kept_paths: tuple[str, ...] = ()
    algorithm: str | None = None
    issuer: str | None = None
    serial: str | None = None
    signature_algorithm: str | None = None
    root_der: bytes = field(default=b"", repr=False)
    vouching_entries: tuple[str, ...] = ()
    is_listed: bool = False
    objection: str | None = None

    @property
    def content(self) -> bytes:
        """The DER, also of a root certificate; empty if the host has not sent it."""
        return self.der or self.root_der

    @property
    def is_vouched(self) -> bool:
        """Whether it is ignored as evidence of its key's usage."""
        return self.is_listed and self.objection is None

    def is_stored_at(self, path: str | None) -> bool:
        """Return whether the certificate, or a copy of it, was found at this path."""
        return path == self.source or path in self.other_paths


@dataclass(frozen=True, slots=True)
class ObservedValidity:
    """The validity of the certificate at ``path``, and the CA certificates in that file with their earliest expiry."""

    path: str
    not_before: str | None
    not_after: str | None
    chain_not_after: str | None = None
    chain: Chain = ()


@dataclass(frozen=True, slots=True)
class ObservedReceipt:
    """A host's receipt for an archived key.

    Attributes:
        sealed_key: The digest of the sealed key.
        log_number, log_digest: The head of the event log when the key was archived.
        is_removed: Whether the key was removed or given up on purpose.
    """

    host: str
    key_id: str
    sealed_key: str
    usage: str = ""
    log_number: int = 0
    log_digest: str = ""
    is_removed: bool = False


@dataclass(frozen=True, slots=True)
class ObservedKey:
    """One private key at one location on one host.

    Attributes:
        location: The key's location. If a file contains several keys, this includes the key's number in the file.
        key_id, public_key: None if the key could not be read. The public key is in PEM format.
        algorithm: None if the key could not be read, unless it is a post-quantum key that is only unsupported.
        usage: The usage that is stored in the key, ``conflict``, or None.
        encrypted, mode, owner, group: None if unknown. Keys on tokens have no mode.
        certificates: The key's certificates and CSRs on this host.
        remote_certificates: The key's certificates and CSRs on other hosts, except copies of those on this host.
        ssh_uses: The SSH files that contain its public key.
        refusal: The reason why the key cannot be archived, or None.
        error: The reason why the key could not be read, or None.
        declared: The key's item in ``keyops_keys``, or ``UNDECLARED``. A successor or predecessor has only the
            options that it shares with the key in use.
        path: The key reference as the host knows it, without the key's number in its file.
        allows_everything: Whether its token lets it both sign and decrypt. This does not show that it has signed.
        is_extractable: Whether its token may wrap it.
        has_hard_links: Whether its file has other hard links.
        installed: The validity of the certificate that its item names, if that file holds one for this key.
        kept_as: Why the host keeps it on purpose: ``successor``, ``predecessor``, ``export`` or None.
        belongs_to: The ``path`` of the key whose successor or predecessor it is according to the host's records.
        is_named: Whether the task names the key, as the roles do for each present item of ``keyops_keys``.
        is_match: Whether an item's pattern names it. Only its application can replace it.
        part: The key's number in a file with several keys.
        is_embedded: Whether the key is a block within other text.
        reason_to_keep: Why the host assumes that data may be encrypted to the key; None if it has only signed.
    """

    host: str
    location: str
    key_id: str | None = None
    algorithm: str | None = None
    public_key: str | None = field(default=None, repr=False)
    usage: str | None = None
    container: str | None = None
    encrypted: bool | None = None
    mode: int | None = None
    owner: str | None = None
    group: str | None = None
    modified: str | None = None
    certificates: tuple[ObservedCertificate, ...] = ()
    remote_certificates: tuple[ObservedCertificate, ...] = ()
    ssh_uses: tuple[str, ...] = ()
    receipt: ObservedReceipt | None = None
    refusal: str | None = None
    error: str | None = None
    declared: Declaration = declarations.UNDECLARED
    path: str = ""
    allows_everything: bool = False
    is_extractable: bool = False
    has_hard_links: bool = False
    installed: ObservedValidity | None = None
    kept_as: str | None = None
    belongs_to: str | None = None
    is_named: bool = False
    is_match: bool = False
    part: int | None = None
    is_embedded: bool = False
    reason_to_keep: str | None = None

    @property
    def is_unsupported(self) -> bool:
        """Whether it is an ML-DSA or ML-KEM key whose host could name its algorithm, but not compute its key ID."""
        return self.key_id is None and self.algorithm is not None and self.algorithm.startswith("ml-")

    @property
    def is_in_file(self) -> bool:
        """Whether a file holds the key."""
        return KeyLocation.parse(self.path).file is not None

    @property
    def protection(self) -> str:
        """The value of the policy's rule ``protection`` that the key satisfies. A TPM counts as a token."""
        return "token" if self.container == TSS2 else KeyLocation.parse(self.path).capabilities.protection

    @property
    def may_share_file(self) -> bool:
        """Whether deleting the key's file could delete other keys, or a program's configuration."""
        selects_part = KeyLocation.parse(self.path).file not in (self.path, None)
        return selects_part or self.part is not None or self.is_embedded or self.container in IN_CONFIGURATION

    def is_named_after(self, path: str) -> bool:
        """Return whether this key has the name of a successor or predecessor of the key at ``path``.

        Unlike ``belongs_to``, this also recognizes an unreadable key, and one in any directory, but proves nothing.
        """
        key_id = self.key_id or ""
        location = KeyLocation.parse(path)
        if location.file is None:
            return self.path in (location.locate_successor(), location.locate_predecessor(key_id))
        name = os.path.basename(path)
        if self.path.endswith((build_successor_name(name), build_predecessor_name(name, key_id))):
            return True
        return self.path == AGE.locate_predecessor(path, key_id, None)


@dataclass(frozen=True, slots=True)
class IdentifiedKey(ObservedKey):
    """A key whose ID the host has computed."""

    key_id: str = ""


@dataclass(frozen=True, slots=True)
class UnreadableKey(ObservedKey):
    """A key that exists but has no ID, so that it may be any key.

    Attributes:
        needs_library: Whether the cause is the host's old library or FIPS mode, and not the key.
        needs_passphrase: Whether the cause is that no known passphrase decrypts it.
    """

    needs_library: bool = False
    needs_passphrase: bool = False

    @property
    def problem(self) -> str:
        """The key's path and the host's error, in one line of limited length."""
        return f"{self.path}: {(self.error or 'unreadable')[:_MAX_ERROR_LENGTH]}"


@dataclass(frozen=True, slots=True)
class AbsentKey:
    """A location that the task names, and at which the host has found no key; ``declared`` is its item."""

    path: str
    declared: Declaration = declarations.UNDECLARED


class Extent(enum.Enum):
    """How much of a host was not searched."""

    #: Any part of it: the host did not answer, or some of its answer is malformed.
    HOST = enum.auto()
    #: Everything beyond a limit of the search.
    BEYOND_LIMIT = enum.auto()
    #: The location of a key that the task names, such as one on a token that is not attached.
    NAMED_KEY = enum.auto()
    #: Other files, directories or tokens, which the search has skipped.
    SKIPPED = enum.auto()


@dataclass(frozen=True, slots=True)
class NotSearched:
    """A part of a host that may or may not have keys. ``path`` is empty unless the host has named one.

    ``is_store_present`` is true for a key whose token has rejected the PIN, and so is not lost.
    """

    extent: Extent
    reason: str
    path: str = ""
    is_store_present: bool = False

    @property
    def problem(self) -> str:
        """The path, if there is one, and the reason."""
        return f"{self.path}: {self.reason}" if self.path else self.reason


Location = IdentifiedKey | UnreadableKey | AbsentKey | NotSearched


def reject_unknown(state: NoReturn) -> NoReturn:
    """End a chain of conditions; mypy refuses the call unless the earlier branches cover every state."""
    raise AssertionError(f"unknown state {state!r}")


@dataclass(frozen=True, slots=True)
class HostSurvey:
    """The facts that one host has reported.

    Attributes:
        keys: The keys that exist, including successors and predecessors.
        ssh_entries: The key ID and location of each entry in an authorized_keys file.
        public_keys: By key ID, the PEM public keys whose private key is not on this host.
        volumes: Its LUKS headers, if it has reported them. Their text is not escaped.
        fips_mode: Whether its modules run in FIPS mode, if it has reported that.
        taken: The paths of people's files and pages that the vault lists as waiting, and that it no longer has.
        noted_files: By path, whether the file of an undeclared key in the vault's notes exists, if it could check that.
        real_paths: For each single file that it was told to search, the ``path`` of the keys in it.
        unreadable_lists: Why a list is missing from its items, with the remedy. That is also its ``problem``.
    """

    name: str
    keys: tuple[IdentifiedKey | UnreadableKey, ...] = ()
    absent: tuple[AbsentKey, ...] = ()
    not_searched: tuple[NotSearched, ...] = ()
    certificates: tuple[ObservedCertificate, ...] = ()
    receipts: tuple[ObservedReceipt, ...] = ()
    ssh_entries: tuple[tuple[str, str], ...] = ()
    public_keys: dict[str, str] = field(default_factory=dict, repr=False)
    volumes: VolumeReport | None = None
    fips_mode: str | None = None
    taken: frozenset[str] = frozenset()
    noted_files: dict[str, bool] = field(default_factory=dict)
    real_paths: dict[str, str] = field(default_factory=dict)
    unreadable_lists: str | None = None

    @classmethod
    def without_answer(cls, name: str, reason: str) -> HostSurvey:
        """Return the survey of a host that has given no usable result."""
        return cls(name, not_searched=(NotSearched(Extent.HOST, reason),))

    @property
    def has_reached_limit(self) -> bool:
        """Whether the host has given a usable result, but a limit has ended its search."""
        extents = {part.extent for part in self.not_searched}
        return Extent.BEYOND_LIMIT in extents and Extent.HOST not in extents

    @property
    def locations(self) -> tuple[Location, ...]:
        """Every location, whatever its state."""
        return (*self.keys, *self.absent, *self.not_searched)

    @property
    def problem(self) -> str | None:
        """Why the host's answer is missing or malformed, or None."""
        return next((part.reason for part in self.not_searched if part.extent is Extent.HOST), None)

    @property
    def not_looked_at(self) -> list[str]:
        """The host's messages about what its search has skipped."""
        return [part.problem for part in self.not_searched if part.extent is Extent.SKIPPED]
