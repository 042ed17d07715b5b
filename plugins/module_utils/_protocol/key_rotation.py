# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps, relays and result rows of key_rotation. key_rotation_info shares the inspection step."""

from __future__ import annotations

from typing import TypedDict

from .common import ExistingKeyItem, PolicyOptions, StateDirOptions
from .descriptions import ChainLink
from .removal import EvidenceMessage
from .step import Step

#: Why a file cannot be replaced by renaming another.
HARD_LINK = "hard_link"
MOUNT_POINT = "mount_point"


class AcmeServerOption(TypedDict):
    """The ACME server that provides renewal information."""

    directory: str
    ca_cert: str | None


class KeyItem(ExistingKeyItem):
    """An item of ``keys``."""

    format: str | None
    pin: str | None
    usage: str | None
    algorithm: str | None
    certificate: str | None
    request: str | None
    chain: str | None
    fullchain: str | None
    certificate_on_token: bool
    rotation_dir: str | None
    issuer_id: str | None
    keep_ca: bool
    acme: AcmeServerOption | None
    reuse_key: bool | None
    split_shared: bool
    shared_hsm: str | None
    old_keys: str | None
    destroy_unarchived: bool
    archive: bool
    mode: str | None
    owner: str | None
    group: str | None


class RotationOptions(StateDirOptions, PolicyOptions):
    """The options that key_rotation and key_rotation_info share."""

    keys: list[KeyItem]


class Options(RotationOptions):
    """The module's options."""

    state: str


class PredecessorRow(TypedDict):
    """A predecessor that is still on the host."""

    key: str
    key_id: str
    #: When a rotation on this host replaced it.
    replaced: str | None
    #: The same moment on the controller's clock.
    replaced_on_controller: str | None
    #: No evidence suggests that it has encrypted data.
    signs: bool
    #: Its usage or its certificate shows that it is a CA's.
    is_ca: bool
    #: The key itself is not bound to authentication or encryption, so only the issuers may show that.
    may_be_issuer: bool
    #: The digest of the sealed key in this host's receipt.
    archived: str | None
    modified: str


class OrderNote(TypedDict):
    """With which settings of its issuer a certificate was ordered."""

    terms: dict[str, str]
    #: Those of the last order that was to replace it and has failed; empty if none has.
    failed_terms: dict[str, str]
    #: When that has failed, on the controller's clock.
    failed: str
    #: How many orders with these terms have failed in a row.
    failure_count: int


class CurrentCertificate(TypedDict):
    """The certificate in use; a member is None if it is unknown."""

    not_before: str | None
    not_after: str | None
    #: The earliest expiry among its issuers that are in its file.
    chain_not_after: str | None
    chain: list[ChainLink]
    issuer_id: str | None
    #: The digest of what its CSR requested, if this collection has obtained it.
    asked: str | None
    order: OrderNote | None
    #: This collection has installed it in place of another certificate.
    has_replaced: bool
    #: Its DER in hexadecimal.
    leaf: str | None
    #: The key of the file's first certificate, if none is for this key.
    other_key_id: str | None
    #: It was put back in place of a certificate of the same key that a service rejected, and that is not withdrawn.
    is_restored: bool


class InspectionRow(CurrentCertificate):
    """The observed state of a key, its successor (``next``) and its predecessors (``old``)."""

    key: str
    #: The time on the host's clock.
    now: str
    state: str
    problem: str | None
    key_id: str | None
    algorithm: str | None
    usage: str | None
    modified: str | None
    #: When the certificate in use was installed.
    installed: str | None
    #: The digest of the sealed key in this host's receipt.
    archived: str | None
    #: The key file has no usage attribute, so another program generated it.
    foreign: bool
    #: The key file lacks the declared permissions or passphrase.
    has_other_protection: bool
    #: Whether its certificate or CSR exists. For a missing key, that shows that there was one.
    has_public_files: bool
    #: Whether a new key waits in ``rotation_dir`` for its first certificate.
    is_staged: bool
    #: A switch to the successor has started, and the services have not been notified.
    begun: bool
    old_key_id: str | None
    next: str
    next_key_id: str | None
    next_algorithm: str | None
    #: The modification time of the successor's file; None on a token.
    next_modified: str | None
    #: The issuer in the installation note of the successor's certificate.
    next_issuer_id: str | None
    next_archived: str | None
    #: The successor is activated only after its archive is confirmed.
    needs_archive: bool
    #: Why a switch would be refused or fail, with the remedy, as far as that does not depend on the successor.
    obstacle: str | None
    #: There is an obstacle, but the key in use can still get a new certificate.
    can_renew_despite_obstacle: bool
    #: ``HARD_LINK`` or ``MOUNT_POINT``, if the only obstacle is that a file of the pair cannot be renamed.
    rename_obstacle: str | None
    #: Without an obstacle, why the successor is less usable than the key in use, and the text of the remedy.
    loss: str | None
    loss_remedy: str | None
    #: The steps that the obstacle or the loss offers.
    remedies: list[dict[str, str]]
    #: The obstacle is permanent: its store can give no other key this location.
    has_fixed_name: bool
    #: Its store cannot keep the key in use as a predecessor.
    is_lost_at_switch: bool
    #: As for a predecessor; it is determined only with ``is_lost_at_switch``.
    is_ca: bool
    old: list[PredecessorRow]


class NextCertificate(TypedDict):
    """A successor's certificate and CSR in PEM; a member is empty if it does not apply."""

    certificate: str
    request: str
    #: The digest of the certificate file.
    digest: str
    problem: str
    #: The names of the file's certificates that are not part of the chain.
    unused: str


class SuccessorCertificate(NextCertificate):
    """A successor's certificate, with the usage in the successor's receipt, and what it is compared with."""

    archived_usage: str
    #: The certificate of the key in use and its chain, in PEM.
    in_use: str
    #: When an issuer's certificate was saved for the successor; empty if the operator has saved it.
    ordered: str
    #: How many certificates in a row that issuer has sent for the same CSR. Counting stops at 3.
    order_count: int


class _SuppliedCertificates(TypedDict, total=False):
    #: By key reference, for each member of ``certificates`` that is for the key in use: whether it is installed.
    supplied: dict[str, bool]


class InspectionReply(_SuppliedCertificates):
    """The relay from the inspection step."""

    #: By key reference.
    certificates: dict[str, SuccessorCertificate]
    #: By key reference, the ID of each missing key that a receipt expects.
    receipted: dict[str, str]
    #: The IDs of the keys that rotations have replaced; only with the option ``key_ids``.
    replaced: list[str]


class CertificateVerdict(TypedDict, total=False):
    """The controller's verdict on the certificate file with this digest; empty if it validated none."""

    digest: str
    problem: str | None


class OldKeyFacts(TypedDict, total=False):
    """What only the controller knows about the keys that a step may destroy, or replace despite a hard link."""

    bans: list[EvidenceMessage]
    #: The IDs of the CAs' keys, including those that only an issuer shows to be one.
    ca_keys: list[str]


class SwitchRequest(OldKeyFacts):
    """The relay to the step ``switch``."""

    #: By key ID, the digest of the successor's sealed key.
    confirmed: dict[str, str]
    #: By key reference.
    verdicts: dict[str, CertificateVerdict]
    #: The time on the controller's clock.
    now: str


class _SharedKeys(OldKeyFacts, total=False):
    """The IDs of the old keys on tokens that other hosts may use."""

    shared: list[str]


class AnnouncedRequest(_SharedKeys):
    """The IDs of the old keys of which the vault has archive records."""

    recorded: list[str]


class Row(TypedDict):
    """The result for one item of ``keys``. If it has changed on the host, it has both key IDs."""

    key: str
    state: str
    changed: bool
    problem: str | None
    certificate: str | None
    key_id: str | None
    old_key_id: str | None
    old: str | None


_MODULE = "key_rotation"
INSPECT: Step[None, InspectionReply, InspectionRow] = Step("look", _MODULE)
AGREE: Step[SwitchRequest, None, Row] = Step("agree", _MODULE)
SWITCH: Step[SwitchRequest, None, Row] = Step("switch", _MODULE)
ANNOUNCED: Step[AnnouncedRequest, None, Row] = Step("announced", _MODULE)
