# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps and rows of the module csr."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TypedDict

from .common import ExistingKeyItem, PolicyOptions, StateDirOptions
from .csr_content import ContentOptions
from .step import Step


class KeyAccess(ExistingKeyItem):
    """A key in a file or on a token, with its passphrase or PIN."""

    pin: str | None


class PossessionOption(KeyAccess):
    """The key that signs the CSR of a key that cannot sign."""

    certificate: str


class KeyItem(KeyAccess, ContentOptions):
    """An item of ``keys``."""

    path: str
    usage: str | None
    possession: PossessionOption | None
    require_receipt: bool
    former_path: str | None
    mode: str | None
    owner: str | None
    group: str | None


class Options(StateDirOptions, PolicyOptions):
    """The module's options."""

    keys: list[KeyItem]


class Row(TypedDict):
    """One CSR. In check mode, the facts are None if the key does not exist yet."""

    key: str
    path: str
    usage: str | None
    changed: bool
    algorithm: str | None
    key_id: str | None
    subject: str | None
    subject_alt_name: list[str] | None
    key_usage: list[str] | None
    extended_key_usage: list[str] | None
    certificate_authority: bool | None
    extensions: dict[str, str] | None
    request: str | None


class WriteIfConfirmedRequest(TypedDict):
    """The archives that the vault has just confirmed."""

    #: The digest of the sealed key, by key ID.
    confirmed: Mapping[str, str]


class UnconfirmedKey(TypedDict):
    """A nonsigning key, and the archive that its receipt names."""

    key: str
    key_id: str
    sealed_key: str


class WriteIfConfirmedReply(TypedDict):
    """The keys whose archives the vault must confirm first."""

    unconfirmed: list[UnconfirmedKey]


class DraftRequest(TypedDict):
    """Which drafts the controller could use."""

    #: Whether this call seals keys. Otherwise there are no drafts if any CSR depends on an archive.
    is_sealing: bool


class DraftReply(TypedDict):
    """The CSRs that the host has signed without writing them."""

    #: By path, each new CSR as PEM.
    csrs: dict[str, str]
    #: The module's rows once they are written.
    rows: list[Row]
    #: By key ID, the usage with which a key must be archived before any of the CSRs is used.
    to_archive: dict[str, str]


class WriteDraftsRequest(WriteIfConfirmedRequest):
    """The drafts to write."""

    #: By path, each CSR as PEM.
    csrs: dict[str, str]


_MODULE = "csr"
#: Write the CSRs, relying on the host's receipts.
WRITE: Step[None, None, Row] = Step(None, _MODULE)
#: Write the CSRs unless an archive is unconfirmed: then nothing changes, and there is a relay instead of rows.
WRITE_IF_CONFIRMED: Step[WriteIfConfirmedRequest | None, WriteIfConfirmedReply | None, Row] = Step("ask", _MODULE)
#: In check mode, predict ``WRITE``. If all new CSRs are the first ones of key files, also return them as drafts.
DRAFT: Step[DraftRequest, DraftReply | None, Row] = Step("draft", _MODULE)
#: Write the drafts. It fails if an archive is unconfirmed, or if they are no longer the CSRs to write.
WRITE_DRAFTS: Step[WriteDraftsRequest, None, Row] = Step("write_drafts", _MODULE)
STEPS = (WRITE, WRITE_IF_CONFIRMED, DRAFT, WRITE_DRAFTS)
