# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps, relays and rows of key_recovery. It also has ``LAYER_KEY`` of approvals.py."""

from __future__ import annotations

from typing import Any, TypedDict

from .approvals import KeysRequest
from .common import (
    ErrorRow,
    ExistingKeyItem,
    FileForm,
    KeystoreOptions,
    LogHead,
    PolicyOptions,
    Presealing,
    StateDirOptions,
)
from .key_storage import KeyFileFacts
from .step import Step


class KeyItem(ExistingKeyItem, KeystoreOptions):
    """An item of ``keys``."""

    format: str | None
    key_id: str
    pin: str | None
    extractable: bool
    unwrap: bool
    certificate_on_token: bool
    mode: str
    owner: str | None
    group: str | None
    certificates_path: str | None
    certificate: str | None


class IntoOption(TypedDict):
    """The option ``into``."""

    folder: str
    passphrase: str | None
    mode: str
    owner: str | None
    group: str | None


class _InternalOptions(TypedDict, total=False):
    """The options that only the collection sets."""

    _reads_policy: bool | None
    _creates_directories: bool | None
    _listed_keys: list[str] | None
    _listed_patterns: list[str] | None


class Options(StateDirOptions, PolicyOptions, _InternalOptions):
    """The module's options."""

    agent_files: str | None
    letters: bool
    letters_dir: str | None
    request_id: str
    keys: list[KeyItem] | None
    into: IntoOption | None
    recovery_groups: list[dict[str, Any]]


class DiskKeys(TypedDict):
    """Which of the keys are disk keys, and so are written as text."""

    disk_key_ids: list[str]


class CloseRequest(DiskKeys):
    """Which keys the pending request must not record as recovered, even if they are at their locations."""

    refused_ids: list[str]


class ChainSources(TypedDict):
    """Where the host may find the issuers of a recovered certificate."""

    #: The PEM certificates of each CA on the controller.
    texts: list[str]
    #: Files on the host, which need not exist.
    paths: list[str]


class _OptionalRequest(TypedDict, total=False):
    chain_sources: ChainSources
    #: The unverified certificates that the vault has for the CAs of the keys' certificates, in base64.
    ca_certificates: list[str]
    #: The locations at which the inventory declares keys for the host. Only the role knows them.
    declared: list[str]
    #: Report the attributes of the key files, so that the controller can compare them with a policy.
    describe_files: bool
    #: By the ID of an age identity, the IDs of those that it has succeeded on any host.
    predecessors: dict[str, list[str]]
    #: For the keys on tokens whose archives have other recovery groups.
    presealing: Presealing
    #: By key ID, how its former file was encoded.
    forms: dict[str, FileForm]
    #: By key ID, why the controller has found the options of its item invalid.
    invalid: dict[str, ErrorRow]


class RecoverRequest(KeysRequest, DiskKeys, _OptionalRequest):
    """The requested keys, and the log head for their receipts."""

    head: LogHead
    #: The IDs of the age identities that become the first of their files.
    in_use: list[str]


class _OptionalReply(TypedDict, total=False):
    #: By key ID, the attributes of its file after this step.
    files: dict[str, KeyFileFacts]
    #: With ``files``, the IDs of the keys that the open request brings into a token through memory.
    imported: list[str]
    #: By the ID of each present key, the PEM certificates in its file ``certificate``.
    installed: dict[str, str]


class RecoverReply(_OptionalReply):
    """What remains for the step ``close``."""

    #: The IDs of recovered keys that the pending request does not record as recovered yet.
    unclosed: list[str]


class Row(TypedDict):
    """The result for one key. ``group`` and the members after it are empty unless this run recovered the key."""

    key: str
    key_id: str
    certificates: list[str]
    changed: bool
    refusal: ErrorRow | None
    group: str | None
    agents: list[str]
    agent_ids: list[str]
    record: int | None
    usage: str | None
    problems: list[str]


RECOVER: Step[RecoverRequest, RecoverReply, Row] = Step("recover")
CLOSE: Step[CloseRequest, None, None] = Step("close")
