# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps and rows of the module key_certificate."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypedDict

from .challenge import Challenge
from .common import ErrorRow, PolicyOptions, StateDirOptions
from .csr_content import SignerRequestOptions
from .step import Step

#: The suffix that the user's own tasks add to a certificate's path when they store their issuer's reply.
ISSUED_SUFFIX = ".issued"


class KeyItem(SignerRequestOptions):
    """An item of ``keys``."""

    key: str | None
    passphrase: str | None
    pin: str | None
    certificate_on_token: bool
    path: str
    usage: str | None
    certificate: str
    #: As the user wrote it; issuers.py validates it. Hosts never receive it.
    issuer: dict[str, Any] | None
    issued: str | None
    issued_by: str | None
    issuer_id: str | None
    keep_ca: bool
    days: int | None
    terms: dict[str, str] | None
    renew: bool
    renew_days: int
    replace_placeholder: bool
    replaces: str | None
    urgent: bool
    rotation_dir: str | None


class Options(StateDirOptions, PolicyOptions):
    """The module's options."""

    keys: list[KeyItem]
    presume_requests: bool


class RefusalNote(TypedDict):
    """The host's note of a refused certificate. Without a note, all members but ``path`` are empty."""

    #: The path of the note.
    path: str
    #: The digest of what was requested from which issuer.
    order: str
    serial: str
    problem: str
    #: The path of the refused certificate.
    reply: str
    #: When it was refused, on the controller's clock; empty in a note of the first format.
    time: str
    #: How many certificates of this order were refused as less usable; 0 for an invalid one, which ends the orders.
    count: int


class HeldNote(TypedDict):
    """The host's note of a request that the CA holds or has denied. Without one, all members but ``path`` are empty."""

    #: The path of the note.
    path: str
    #: The digest of what was requested from which issuer.
    order: str
    #: The CA's name for the request.
    reference: str
    #: The CA's reason; empty while the request is pending.
    denial: str
    #: When the request was submitted.
    since: str


class UninstalledCertificate(TypedDict):
    """A certificate that was issued for a path and is not in use. Without one, all members but ``path`` are empty."""

    #: The path of the file in the state directory that has it.
    path: str
    #: The certificate and its chain as PEM.
    content: str
    #: The digest of what its CSR requested.
    asked: str
    issuer_id: str
    #: The digest of the certificate that was restored in its place; empty if its installation failed.
    restored: str


class InspectionRow(TypedDict):
    """The existing files of one item. A string is empty if there is no such file or fact."""

    request: str
    certificate: str
    #: The certificates in the file with the suffix ``ISSUED_SUFFIX``, or its answer "pending" or "denied".
    issued: str
    #: SHA-256 of the certificate file.
    digest: str
    #: Whether the CSR file is newer than the certificate file.
    newer: bool
    #: The digest of what was requested when this collection installed the certificate.
    asked: str
    issuer_id: str
    refused: RefusalNote
    held: HeldNote
    uninstalled: UninstalledCertificate
    key_id: str
    #: Whether another tool generated the key and installed its certificate.
    foreign_key: bool
    #: Why the files cannot be inspected. The other members are then empty.
    error: ErrorRow | None
    #: Why a new certificate could not be installed.
    target_error: ErrorRow | None
    #: Why the user's tasks could not write the file with the suffix ``ISSUED_SUFFIX``.
    issued_error: ErrorRow | None
    #: Whether the directory of that file has yet to be created.
    lacks_issued_directory: bool
    #: The time on the host's clock.
    now: str


class NewCertificate(TypedDict):
    """A validated certificate to install."""

    path: str
    content: str
    #: The ``digest`` that the file had in the step ``look``, and must still have.
    digest: str
    asked: str
    #: The time on the controller's clock.
    now: str


class RefusedCertificate(TypedDict):
    """A refused certificate to keep in the state directory."""

    #: The path at which it was to be installed.
    path: str
    content: str
    serial: str
    order: str
    problem: str
    time: str
    count: int


class WriteRequest(TypedDict):
    """The changes to the host's files."""

    write: list[NewCertificate]
    #: The certificate paths whose files with the suffix ``ISSUED_SUFFIX`` have been processed.
    remove: list[str]
    #: The certificate paths for which the user's tasks will write such a file, to a directory that is missing.
    prepare: list[str]
    refused: list[RefusedCertificate]
    #: By certificate path, the notes to store.
    held: dict[str, HeldNote]


#: The note of each refused certificate, by its ``path``.
WriteReply = dict[str, RefusalNote]


class WriteRow(TypedDict):
    """The outcome of one installation."""

    path: str
    #: The path of the copy of its predecessor, or empty.
    replaced: str
    #: Why the certificate is not installed.
    error: ErrorRow | None


class ChallengeRequest(TypedDict):
    """The ACME HTTP-01 challenges of a task."""

    webroot: str
    #: The key authorization, by token.
    challenges: dict[str, str]


class ProofRequest(TypedDict):
    """A possession challenge for a key that cannot sign its CSR."""

    #: The item's option ``certificate``.
    path: str
    #: The ID of the key in the CSR.
    key_id: str
    challenge: Challenge


class ProofRow(TypedDict):
    """The answer to a possession challenge, or else why there is none."""

    answer: str
    problem: str
    remedies: list[dict[str, str]]
    #: Whether the key was not asked: it is on a card, or else ``problem`` says why the task cannot reach it.
    is_skipped: bool


class SelfSigningRequest(TypedDict):
    """A certificate that a key is to sign for itself."""

    #: The item's option ``certificate``.
    path: str
    #: The CSR that the controller has checked, as PEM.
    request: str
    not_before: str
    not_after: str


class SelfSigningRow(TypedDict):
    """A self-signed certificate as PEM, or else why there is none."""

    issued: str
    problem: str
    remedies: list[dict[str, str]]
    #: Whether it renews a root that names its own serial number, and could not keep that.
    drops_serial: bool


class CertificateSummary(TypedDict):
    """The facts of a certificate in results and diffs; all are None without one."""

    subject: str | None
    issuer: str | None
    serial: str | None
    not_before: str | None
    not_after: str | None
    key_usage: list[str] | None
    extended_key_usage: list[str] | None


class HeldRow(TypedDict):
    """A request that the CA holds for approval, or has denied."""

    #: ``pending`` or ``denied``.
    state: str
    reference: str
    since: str
    #: The ID of the key in the CSR.
    key_id: str
    #: Whether the key has no certificate, or one that is overdue.
    urgent: bool


class Row(CertificateSummary):
    """An item of the return value ``results``."""

    key: str | None
    path: str
    certificate: str
    changed: bool
    problem: str | None
    replaced: str | None
    key_id: str | None
    usage: str | None
    request: str | None
    held: HeldRow | None
    error: ErrorRow | None


class _WaitingInPass(TypedDict, total=False):
    #: The key's location in ``keyops_keys``, if ``key`` is that of its successor or of a staged file.
    declared_key: str
    #: In a rotation, these options of the key's item.
    renew: bool
    replaces: str | None
    #: Present only if the order must not wait for the back-off of an ACME issuer.
    urgent: bool
    #: The names that the inventory leaves to the host's facts.
    names: Mapping[str, Any]


class WaitingRow(Row, _WaitingInPass):
    """An item of the return value ``waiting``."""

    batch: str
    issued_path: str
    is_renewal: bool


def get_declared_key(row: WaitingRow) -> str:
    """Return the location in ``keyops_keys`` of the key whose CSR waits."""
    return row.get("declared_key") or row["key"] or ""


_MODULE = "key_certificate"
INSPECT: Step[None, None, InspectionRow] = Step("look", _MODULE)
PROVE: Step[list[ProofRequest], None, ProofRow] = Step("prove", _MODULE)
SELF_SIGN: Step[list[SelfSigningRequest], None, SelfSigningRow] = Step("self_sign", _MODULE)
WRITE: Step[WriteRequest, WriteReply, WriteRow] = Step("write", _MODULE)
PUBLISH: Step[ChallengeRequest, None, None] = Step("publish", _MODULE)
WITHDRAW: Step[ChallengeRequest, None, None] = Step("withdraw", _MODULE)
STEPS = (INSPECT, PROVE, SELF_SIGN, WRITE, PUBLISH, WITHDRAW)
