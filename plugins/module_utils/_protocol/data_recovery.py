# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps, relays and rows of data_recovery. The module also uses the steps in approvals.py."""

from __future__ import annotations

from typing import TypedDict

from .approvals import KeysRequest, UsedKeyRow
from .common import ExistingKeyItem, StateDirOptions
from .step import Step


class KeyItem(ExistingKeyItem):
    """An item of ``keys``."""

    pin: str | None
    certificates: list[str]


class SourceItem(TypedDict):
    """An item of ``sources``."""

    src: str
    dest: str
    kind: str
    files: list[str]


class SealOption(TypedDict):
    """The option ``seal``."""

    folder: str
    signing_key: str
    signing_key_passphrase: str | None
    signing_certificate: str


class Options(StateDirOptions):
    """The module's options."""

    agent_files: str | None
    letters: bool
    letters_dir: str | None
    keys: list[KeyItem] | None
    sources: list[SourceItem]
    report: str | None
    overview: str | None
    unwrap_signatures: bool
    on_failure: str
    request_id: str | None
    on_missing_key: str
    seal: SealOption | None


class _OptionalItemRow(TypedDict, total=False):
    reason: str
    detail: str
    message_id: str
    key_ids: list[str]
    signed_by: list[str]
    offset: int


class ItemRow(_OptionalItemRow):
    """The outcome for one message or file of a source."""

    item: str
    status: str


class FailureRow(ItemRow):
    """A failed item in the summary of a sealed directory."""

    source: str


class MissingKeyRow(TypedDict):
    """A requested key that was not recovered."""

    key_id: str
    reason: str
    detail: str


class _OptionalSourceFacts(TypedDict, total=False):
    missing_programs: list[str]
    unwrapped: bool


class SourceFacts(_OptionalSourceFacts):
    """The counts and the first failures of one source."""

    items: int
    decrypted: int
    kept: int
    failed: int
    #: The number of items that each key decrypted.
    key_ids: dict[str, int]
    #: The number of failures of each error class.
    reasons: dict[str, int]
    failures: list[ItemRow]


class SourceRow(SourceFacts):
    """A source in the summary of a sealed directory."""

    src: str
    dest: str
    kind: str


class Row(SourceRow):
    """The result for one source."""

    changed: bool


class _OptionalDecryptReply(TypedDict, total=False):
    #: For a directory that was already sealed: the signer's key ID if it is not this requester's, otherwise empty.
    other_signer: str


class DecryptReply(_OptionalDecryptReply):
    """The facts about a sealed directory that the event log records."""

    #: Whether the recovery request is still pending on the host.
    unclosed: bool
    #: The digest of the summary; empty if check mode predicts it.
    summary: str
    keys: list[UsedKeyRow]
    failed: int


#: Decrypt with the option ``keys``. There is a reply only with the option ``seal``.
DECRYPT_WITH_KEYS: Step[None, DecryptReply | None, Row] = Step(None)
#: Decrypt with the keys of a recovery request.
DECRYPT: Step[KeysRequest, DecryptReply, Row] = Step("decrypt")
