# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The frozen dataclasses that the audit's stages hand on. They hold public facts only."""

from __future__ import annotations

import datetime
import functools
import hashlib
from collections.abc import Mapping
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.event_statement import Event
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.key_schema import DeclaredKey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.finding_kinds import Kind
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey


@functools.lru_cache(maxsize=1024)
def _share(text: str) -> str:
    """The same text once in memory: half of a fleet's findings say what another says."""
    return text


@functools.lru_cache(maxsize=1024)
def _begin_with_capital(text: str) -> str:
    return text[:1].upper() + text[1:]


@dataclass(frozen=True, slots=True)
class Finding:
    """Something that is wrong.

    Attributes:
        kind: one of ``finding_kinds``.
        host: inventory name, or empty for what is in the vault.
        place: path, token URI, or path in the vault.
        key_id: empty when the finding is not about a single key.
        detail: what exactly is wrong; its first letter becomes a capital.
        subject: tells apart findings of one kind at one place (a rule, a certificate); part of the fingerprint.
        severity, remedy: replace the kind's, or are empty.
    """

    kind: Kind
    host: str = ""
    place: str = ""
    key_id: str = ""
    detail: str = ""
    subject: str = ""
    severity: str = ""
    remedy: str = ""

    def __post_init__(self) -> None:
        # Here and not where it is shown: so there is one text, and not two of each.
        object.__setattr__(self, "detail", _begin_with_capital(self.detail))
        object.__setattr__(self, "subject", _share(self.subject))

    @property
    def fingerprint(self) -> str:
        """Identifies the finding in every audit for as long as it is there."""
        parts = (self.kind.id, self.host, self.place, self.key_id, self.subject)
        return hashlib.sha256("\0".join(parts).encode("utf-8", "surrogatepass")).hexdigest()[:20]


@dataclass(frozen=True, slots=True)
class CertificateSeen:
    """A certificate or certificate request that lies on a host.

    Attributes:
        kind: ``certificate`` or ``certificate request``.
        key_usage: RFC 5280 names, or None without the extension.
        extended_key_usage: names or OIDs, or None without the extension.
        not_before, not_after: as the formats write times, or None.
        ca: whether it is an authority's.
        others: further paths where it lies.
        der: its bytes, empty where the host did not send them.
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
    others: tuple[str, ...] = ()
    der: bytes = field(default=b"", repr=False)


@dataclass(frozen=True, slots=True)
class ReceiptSeen:
    """A host's receipt; number and digest are those of the log's head when the key was archived."""

    host: str
    key_id: str
    sealed_key: str
    usage: str = ""
    log_number: int = 0
    log_digest: str = ""


@dataclass(frozen=True, slots=True)
class KeySeen:
    """One private key at one place of one host.

    Attributes:
        key_id, algorithm, public_key: None when the key could not be read; the public key is PEM.
        usage: the usage inside the key, ``conflict``, or None.
        encrypted, mode, owner, group: None when unknown; keys on tokens have no mode.
        certificates: for this key, on this host; elsewhere: on other hosts, without copies of those here.
        ssh_uses: files of SSH that name its public key.
        declared: its item of ``keyops_keys``, or an empty dictionary.
        path: the reference as the host knows it, without the number of the key in its file.
        allows_everything: its token lets it both sign and decrypt, which does not show that it has signed.
    """

    host: str
    place: str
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
    certificates: tuple[CertificateSeen, ...] = ()
    elsewhere: tuple[CertificateSeen, ...] = ()
    ssh_uses: tuple[str, ...] = ()
    receipt: ReceiptSeen | None = None
    refusal: str | None = None
    error: str | None = None
    declared: DeclaredKey = field(default_factory=DeclaredKey, repr=False)
    path: str = ""
    allows_everything: bool = False

    @property
    def on_token(self) -> bool:
        """Whether it lives in a token."""
        return self.place.startswith("pkcs11:")


@dataclass(frozen=True, slots=True)
class HostSeen:
    """The facts of one host.

    Attributes:
        authorized: key ID and place of each SSH entry.
        public_keys: PEM by key ID, of keys whose private half is not here.
        absent: keys that its ``keyops_keys`` names and that are missing.
        cut_short: whether a limit ended the search early.
        problem: why facts are missing, or None.
    """

    name: str
    keys: tuple[KeySeen, ...] = ()
    certificates: tuple[CertificateSeen, ...] = ()
    receipts: tuple[ReceiptSeen, ...] = ()
    not_looked_at: tuple[str, ...] = ()
    authorized: tuple[tuple[str, str], ...] = ()
    public_keys: dict[str, str] = field(default_factory=dict, repr=False)
    cut_short: bool = False
    problem: str | None = None
    absent: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class VaultSeen:
    """The vault, as far as the audit needs it.

    Attributes:
        records: every sound revision of every key.
        incomplete: key ID and number of records whose sealed key or shares are missing.
        registered: key IDs in the signing register; proven: those whose entry the key itself made.
        frozen: reason by key ID.
        findings: what is wrong with the vault's objects and with its log.
        belongs: key ID by host and place, of archived keys.
        alarms: key ID and detail of alarms that are in the log already.
        head: number and digest of the log's last event.
        survey: the recoverability of every key.
        events: those that the status needs.
        unlayered: by key ID, the recovery group that opens the key without a post-quantum key; None in a vault without
            any post-quantum layer.
        banned: key IDs.
        replacements: the paths of the notes about replaced keys (key_notes.py).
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
    belongs: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    survey: Survey = field(default_factory=Survey)
    events: tuple[Event, ...] = ()
    unlayered: Mapping[str, str] | None = None
    banned: frozenset[str] = frozenset()
    replacements: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class Moment:
    """The time of the audit, and how long before an end it warns."""

    now: datetime.datetime
    warn: datetime.timedelta
