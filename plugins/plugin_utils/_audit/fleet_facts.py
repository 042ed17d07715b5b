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

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.private_key_info import TSS2
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.event_statement import Event
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.key_schema import DeclaredKey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.finding_kinds import Kind
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._disks.volume_reports import VolumeReport
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey


@functools.lru_cache(maxsize=1024)
def _intern(text: str) -> str:
    """Return a cached string equal to ``text``, to save memory: half of a fleet's findings repeat another's text."""
    return text


@functools.lru_cache(maxsize=1024)
def _capitalize_first(text: str) -> str:
    """Capitalize the first letter and leave the rest unchanged. Equal results share their memory."""
    if text.startswith("ml-"):  # the name of an algorithm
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
        remedy: Overrides the kind's remedy, unless empty.
    """

    kind: Kind
    host: str = ""
    location: str = ""
    key_id: str = ""
    detail: str = ""
    subject: str = ""
    severity: str = ""
    remedy: str = ""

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

    def is_stored_at(self, path: str | None) -> bool:
        """Return whether the certificate, or a copy of it, was found at this path."""
        return path == self.source or path in self.other_paths


@dataclass(frozen=True, slots=True)
class ObservedValidity:
    """The validity of the certificate at ``path``, and the earliest expiry among the CA certificates in that file."""

    path: str
    not_before: str | None
    not_after: str | None
    chain_not_after: str | None = None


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
        declared: The key's item in ``keyops_keys``, or an empty dictionary. A successor or predecessor has only the
            options that it shares with the key in use.
        path: The key reference as the host knows it, without the key's number in its file.
        allows_everything: Whether its token lets it both sign and decrypt. This does not show that it has signed.
        has_hard_links: Whether its file has other hard links.
        installed: The validity of the certificate that its item names, if that file holds one for this key.
        kept_as: Why the host keeps it on purpose: ``successor``, ``predecessor``, ``export`` or None.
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
    declared: DeclaredKey = field(default_factory=DeclaredKey, repr=False)
    path: str = ""
    allows_everything: bool = False
    has_hard_links: bool = False
    installed: ObservedValidity | None = None
    kept_as: str | None = None

    @property
    def is_unsupported(self) -> bool:
        """Whether it is an ML-DSA or ML-KEM key whose host could name its algorithm, but not compute its key ID."""
        return self.key_id is None and self.algorithm is not None and self.algorithm.startswith("ml-")

    @property
    def on_token(self) -> bool:
        """Whether the key is stored on a PKCS#11 token."""
        return self.location.startswith("pkcs11:")

    @property
    def protection(self) -> str:
        """``token`` for a key on a token or bound to a TPM, and otherwise ``file``."""
        return "token" if self.on_token or self.container == TSS2 else "file"


@dataclass(frozen=True, slots=True)
class ObservedHost:
    """The facts that one host reported.

    Attributes:
        not_looked_at: The host's sentences about what it did not search.
        ssh_entries: The key ID and location of each entry in an authorized_keys file.
        public_keys: By key ID, the PEM public keys whose private key is not on this host.
        search_incomplete: Whether a limit stopped the search early.
        problem: The reason why facts are missing, or None.
        missing_keys: The locations of the keys that the host's ``keyops_keys`` lists but that do not exist.
        volumes: Its LUKS headers, if it has reported them. Their text is not escaped.
    """

    name: str
    keys: tuple[ObservedKey, ...] = ()
    certificates: tuple[ObservedCertificate, ...] = ()
    receipts: tuple[ObservedReceipt, ...] = ()
    not_looked_at: tuple[str, ...] = ()
    ssh_entries: tuple[tuple[str, str], ...] = ()
    public_keys: dict[str, str] = field(default_factory=dict, repr=False)
    search_incomplete: bool = False
    problem: str | None = None
    missing_keys: tuple[str, ...] = ()
    volumes: VolumeReport | None = None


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
        survey: The recoverability of every key.
        events: The events that the archive status needs.
        unlayered: By key ID, a recovery group that can decrypt the key without a post-quantum key. None if the vault
            has no post-quantum layer at all.
        banned: The IDs of the keys that were reported as compromised.
        departed: The IDs of the keys whose owners have left.
        replacements: The vault paths of the notes that record which keys a rotation replaced (key_notes.py).
        disk_keys_in_use: The IDs of the disk keys that a volume depends on.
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
    survey: Survey = field(default_factory=Survey)
    events: tuple[Event, ...] = ()
    unlayered: Mapping[str, str] | None = None
    banned: frozenset[str] = frozenset()
    departed: frozenset[str] = frozenset()
    replacements: frozenset[str] = frozenset()
    disk_keys_in_use: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class AuditTime:
    """The time of the audit, and how long before the expiry of an agent's or requester's certificate it warns."""

    now: datetime.datetime
    warning_period: datetime.timedelta
