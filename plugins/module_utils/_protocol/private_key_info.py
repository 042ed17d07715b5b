# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, step and return values of private_key_info."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypedDict

from .common import ErrorRow, ExistingKeyItem, PatternOption, StateDirOptions
from .descriptions import CertificateDescription, ChainLink, RequestDescription, UsageDescription
from .step import Step

if TYPE_CHECKING:
    from .disk_keys import Volume

#: Values of ``container``. AGE_EMBEDDED is an age identity in a comment, or in a file that is not an identity file.
AGE = "age"
AGE_EMBEDDED = "age-embedded"
WIREGUARD = "wireguard"
TSS2 = "tss2"
#: The containers that are part of another program's configuration. Their files are never changed or removed.
IN_CONFIGURATION = (AGE_EMBEDDED, WIREGUARD)


class KeyItem(ExistingKeyItem, PatternOption):
    """An item of ``keys``."""

    format: str | None
    pin: str | None
    usage: str | None
    certificate: str | None
    certificates: list[str]
    chain: str | None
    fullchain: str | None
    rotation_dir: str | None


class TokenItem(TypedDict):
    """An item of ``tokens``."""

    uri: str
    pin: str | None


class PassphraseItem(TypedDict):
    """An item of ``search.passphrases``."""

    passphrase: str


class NearKeyItem(ExistingKeyItem, PatternOption):
    """An item of ``search.near_keys``. The host gets only those that are not in files."""

    rotation_dir: str | None


class SearchOptions(TypedDict):
    """The option ``search``."""

    paths: list[str]
    missing_paths: str
    recursive: bool
    exclude: list[str]
    one_file_system: bool
    max_files: int
    max_seconds: int
    max_results: int
    contents: bool
    propose: bool
    near_keys: list[NearKeyItem] | None
    passphrases: list[PassphraseItem]
    _files: list[str]


class VolumeOptions(TypedDict):
    """The option ``volumes``."""

    devices: list[str]
    declared_as: str | None
    crypttab: str | None


class Options(StateDirOptions):
    """The module's options."""

    keys: list[KeyItem]
    search: SearchOptions | None
    tokens: list[TokenItem]
    authorized_keys: list[str]
    volumes: VolumeOptions | None
    spool: bool
    _for_audit: bool
    _people: bool


class TokenRow(TypedDict):
    """The location and attributes of a key on a token."""

    label: str
    serial: str
    manufacturer: str
    model: str
    object: str | None
    id: str | None
    key_type: str | None
    attributes: dict[str, bool]


class AuditMembers(TypedDict, total=False):
    """The private members of a certificate's row, which only the audit reads."""

    #: The entries of keyops_vouched_certificates of which each would cover the certificate.
    _vouching_entries: list[str]
    #: Base64 of the DER of a root certificate that could prove that an archived key signs.
    _root_content: str | None


class EvidenceCertificate(UsageDescription, AuditMembers):  # pylint: disable=duplicate-bases
    """A certificate or CSR that is evidence of a key's usage."""

    source: str
    kind: str
    named: bool
    for_this_key: bool
    subject: str | None
    issuer: str | None
    serial: str | None
    signature_algorithm: str | None
    not_before: str | None
    not_after: str | None


class EvidenceReceipt(TypedDict):
    """The host's receipt for an archived key."""

    usage: str
    sealed_key: str
    log_number: int


class EvidenceRow(TypedDict):
    """The evidence of a key's usage."""

    certificates: list[EvidenceCertificate]
    certified_usages: list[str]
    #: Why the key may have encrypted data, or None.
    may_have_encrypted: str | None
    ssh_uses: list[str]
    receipt: EvidenceReceipt | None


class Eligibility(TypedDict):
    """Whether the evidence on the host allows a key to be archived."""

    archivable: bool
    refusal: ErrorRow | None


class Row(Eligibility):
    """An item of ``results``: one private key."""

    key: str
    #: Whether the search found the key, which ``keys`` does not name.
    found: bool
    #: The key's position in a file with several keys.
    part: int | None
    embedded: bool
    exists: bool
    key_id: str | None
    algorithm: str | None
    usage: str | None
    container: str | None
    encrypted: bool | None
    public_key: str | None
    mode: str | None
    owner: str | None
    group: str | None
    uid: int | None
    gid: int | None
    modified: str | None
    hard_links: int | None
    token: TokenRow | None
    evidence: EvidenceRow | None
    error: ErrorRow | None


class _StoredFile(TypedDict):
    paths: list[str]
    more_paths: int
    #: Base64 of the DER.
    content: str | None


class CertificateRow(CertificateDescription, _StoredFile, AuditMembers):  # pylint: disable=duplicate-bases
    """An item of ``certificates``."""


class RequestRow(RequestDescription, _StoredFile):  # pylint: disable=duplicate-bases
    """An item of ``certificate_requests``."""


class AuthorizedKeyRow(TypedDict):
    """An item of the return value ``authorized_keys``."""

    path: str
    line: int
    type: str
    key_id: str | None
    algorithm: str | None
    options: list[str]
    mode: str
    owner: str


class ReceiptRow(EvidenceReceipt):
    """An item of ``receipts``."""

    key_id: str
    log_digest: str
    removed: bool


#: The kinds of kept files.
SUCCESSOR = "successor"
PREDECESSOR = "predecessor"
EXPORT = "export"
PUBLIC_FILE = "certificate"


class KeptFileRow(TypedDict):
    """An item of ``kept_files``."""

    path: str
    kind: str
    key_id: str | None
    #: The named key to which a successor or predecessor belongs.
    key: str | None


class InstalledCertificateRow(TypedDict):
    """An item of ``installed_certificates``: the validity of a named key's certificate, as a rotation reads it."""

    key: str
    path: str
    not_before: str | None
    not_after: str | None
    chain_not_after: str | None
    chain: list[ChainLink]


class SearchStatistics(TypedDict):
    """The return value ``searched``."""

    files: int
    folders: int
    seconds: float
    complete: bool


class CertificatePaths(TypedDict, total=False):
    """The files of a proposed item that contain its certificate or chain."""

    certificate: str
    leaf: str
    chain: str
    fullchain: str


class ProposedRequest(TypedDict, total=False):
    """The CSR options of a proposed item. Empty values are omitted."""

    path: str
    subject: str
    extended_key_usage: list[str]
    certificate_authority: bool
    subject_alt_name: list[str]


class _ProposedItemOptional(CertificatePaths, total=False):
    usage: str
    format: str
    algorithm: str
    mode: str
    owner: str
    group: str
    rotation_dir: str
    certificates: list[str]
    issuer: bool
    request: ProposedRequest


class ProposedItem(_ProposedItemOptional):
    """An item of ``keyops_keys`` that describes an existing key."""

    key: str


class ProposalRow(TypedDict):
    """An item of ``proposals``."""

    item: ProposedItem
    obstacles: list[str]
    notes: list[str]
    warnings: list[str]
    protection: str | None
    chain: str


class Volumes(TypedDict):
    """The host's part of the return value ``volumes``."""

    headers: list[Volume]
    #: The devices among them that crypttab lists.
    crypttab: list[str]


#: The values of ``fips_mode``. With the last, the system is in FIPS mode, but the modules' cryptography is not.
FIPS_ENABLED = "enabled"
FIPS_DISABLED = "disabled"
FIPS_BYPASSED = "bypassed"


class ReturnValues(TypedDict, total=False):
    """The return values other than ``results``. All except the last two require the option ``search``."""

    certificates: list[CertificateRow]
    certificate_requests: list[RequestRow]
    authorized_keys: list[AuthorizedKeyRow]
    #: Base64 of the SubjectPublicKeyInfo, by key ID.
    public_keys: dict[str, str]
    searched: SearchStatistics
    fips_mode: str
    receipts: list[ReceiptRow]
    kept_files: list[KeptFileRow]
    #: Those of the requested ``waiting`` paths that are gone.
    _taken: list[str]
    #: The paths of the named keys that a pattern has matched.
    _matches: list[str]
    #: For each of the requested ``noted`` paths that could be checked, whether it exists.
    _noted: dict[str, bool]
    #: For each of ``search._files``, its path without links.
    _real_paths: dict[str, str]
    installed_certificates: list[InstalledCertificateRow]
    proposals: list[ProposalRow]
    volumes: Volumes
    not_looked_at: list[str]


class InspectRequest(TypedDict):
    """The files that the vault places on this host."""

    #: People's files and pages that the last run of the playbook people has found.
    waiting: list[str]
    #: The files of keys that the task does not name.
    noted: list[str]


INSPECT: Step[InspectRequest | None, None, Row] = Step(None)
