# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Signed reports of completed work (docs/formats.md): a certificate of destruction, and a summary of recovered data."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from .codec import Digest, DigestOrEmpty, Head, Statement, Time, since


@dataclass(frozen=True)
class Destruction(Statement):
    """A certificate of destruction, signed by the operator who carried out the decision.

    Attributes:
        copies: The events about copies of the vault.
        not_covered: A human-readable description of what the destruction does not cover.
        remaining: Per key, the paths of the records and encrypted shares that remain.
    """

    FORMAT = "destruction"
    LATEST = 2
    PAYLOAD_TYPE = "application/vnd.keyops.destruction.v1+json"

    decision_id: Digest
    reason: str
    created: Time
    log_head: Head
    keys: list[Any]
    copies: list[Any]
    not_covered: str
    remaining: tuple[dict[str, Any], ...] = since(2, ())
    note: str = since(2, "")


@dataclass(frozen=True)
class UsedKey:
    """A key that decrypted data, and the agents who released it. ``record`` is the revision number."""

    key_id: Digest
    record: int
    group: str
    agents: list[Any]
    agent_ids: list[Any]


@dataclass(frozen=True)
class MissingKey:
    """A requested key that was not recovered."""

    key_id: Digest
    reason: str
    detail: str


@dataclass(frozen=True)
class ChecksumList:
    """The number of entries and the digest of a file in the format of sha256sum."""

    files: int
    sha256: Digest


@dataclass(frozen=True)
class RecoveredData(Statement):
    """A summary of the data that recovered keys decrypted, signed by the requester."""

    FORMAT = "recovered-data"
    PAYLOAD_TYPE = "application/vnd.keyops.recovered-data.v1+json"

    request_id: DigestOrEmpty
    key_owner: str
    host: str
    reason: str
    created: Time
    keys: tuple[UsedKey, ...]
    missing: tuple[MissingKey, ...]
    sources: list[Any]
    failures: list[Any]
    failed: int
    outputs: ChecksumList
    inputs: ChecksumList
    requester_certificate: bytes = field(repr=False)
