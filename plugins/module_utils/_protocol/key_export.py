# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps, relays and result rows of key_export."""

from __future__ import annotations

from typing import Optional, TypedDict

from .common import ErrorRow, ExistingKeyItem, PolicyOptions, StateDirOptions
from .step import Step


class KeyItem(ExistingKeyItem):
    """An item of an export's ``keys``."""

    usage: str | None
    accept_declared_usage: bool
    certificate: str | None
    chain: list[str]
    friendly_name: str | None


class PasswordToOption(TypedDict):
    """An export's ``password_to``."""

    certificate: str | None
    public_key: str | None
    dest: str | None
    vault: bool
    post_quantum_certificate: str | None


#: An export's ``encrypt_to``.
EncryptToOption = TypedDict(
    "EncryptToOption", {"certificate": str, "form": str, "from": Optional[str], "to": Optional[str], "subject": str}
)


class ExportItem(TypedDict):
    """An item of ``exports``."""

    dest: str
    format: str
    profile: str
    mac: str
    windows_provider: str | None
    keys: list[KeyItem]
    password: str | None
    password_to: PasswordToOption | None
    encrypt_to: EncryptToOption | None
    pin: str | None
    extractable: bool
    accept_findings: list[str]
    force: bool
    allow_banned: bool
    mode: str | None
    owner: str | None
    group: str | None


class _InternalOptions(TypedDict, total=False):
    """The options that only the collection sets."""

    _standalone: bool | None


class Options(PolicyOptions, StateDirOptions, _InternalOptions):
    """The module's options."""

    exports: list[ExportItem]
    key_owner: str | None
    key_owners: dict[str, str]


class _OptionalRequest(TypedDict, total=False):
    """What the controller has found out about the exports."""

    #: The positions in ``exports`` of those that have failed.
    skipped: list[int]
    #: By key ID, the vault's PEM certificates of the key and of its CAs.
    certificates: dict[str, list[str]]


class ExportRequest(_OptionalRequest):
    """The signing usages that the policy allows to be exported to a token."""

    signing: list[str]


class FailedExport(TypedDict):
    """The error of the export at a position in ``exports``."""

    position: int
    error: ErrorRow


class Failures(TypedDict, total=False):
    """The exports that have failed in a step, if any have. They have no rows."""

    failed: list[FailedExport]


class FactsRow(TypedDict):
    """An existing key of the export at a position in ``exports``."""

    position: int
    #: In base64, the key's certificates and those of their CAs in the export's files.
    local_certificates: list[str]
    dest: str
    format: str
    key: str
    key_id: str
    usage: str | None


class ExportedKey(TypedDict):
    """A key in an item of ``results``."""

    key: str
    key_id: str | None
    usage: str | None
    algorithm: str | None


class _OptionalRow(TypedDict, total=False):
    """The member that the controller adds after it has stored a password in the vault."""

    password_object: str


class Row(_OptionalRow):
    """An item of the module's ``results``."""

    dest: str
    format: str
    profile: str | None
    mac: str | None
    action: str
    changed: bool
    keys: list[ExportedKey]
    certificates: int
    digest: str | None
    password_file: str | None
    #: The IDs of the keys that are needed to open the export; None if it is not known to be intact.
    _recipients: list[str] | None


class UnrecordedExport(TypedDict):
    """An export that has no event in the vault yet."""

    dest: str
    format: str
    key_ids: list[str]
    digest: str
    message: str  # the encrypted password for the vault in base64, or empty


class ExportReply(Failures):
    """The exports that the controller must record, the oldest of each destination first."""

    untold: list[UnrecordedExport]


class CloseRequest(TypedDict):
    """The destinations whose exports the vault has recorded."""

    told: list[str]


FACTS: Step[ExportRequest, Failures, FactsRow] = Step("facts")
EXPORT: Step[ExportRequest, ExportReply, Row] = Step("export")
CLOSE: Step[CloseRequest, None, None] = Step("close")
