# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps, relays and result rows of key_import. It also uses key_archive's step ``receipt``."""

from __future__ import annotations

from typing import TypedDict, Union, final

from . import key_archive
from .common import ErrorRow, PolicyOptions, RecoveryGroupOptions, StateDirOptions
from .step import Step


class Options(RecoveryGroupOptions, StateDirOptions, PolicyOptions):
    """The module's options."""

    path: str
    list: str
    encoding: str | None
    report: str | None
    vouched_certificates: list[object]


class _OptionalEvidence(TypedDict, total=False):
    """Present if other files contain certificates of the group's keys."""

    evidence: list[list[str]]  # pairs of source and base64


class FileGroup(_OptionalEvidence):
    """Files that share keys, by their lines in the list."""

    lines: list[int]


class PlanReply(TypedDict):
    """The groups of all listed files, and the names of the other files."""

    state: str  # a digest that changes if the list or a listed file changes
    groups: list[FileGroup]
    unlisted: list[str]
    unopened: list[FileRow]  # the listed files with an error


class BatchRequest(TypedDict):
    """The part of the plan that one call processes."""

    state: str
    groups: list[FileGroup]


class FileSelection(BatchRequest):
    """A batch, with the lines of the files to take keys from: another copy may be damaged."""

    lines: list[int]


class SealRequest(key_archive.SealRequest, FileSelection):
    """The keys to seal, and their files."""


class ProveRequest(key_archive.ProveRequest, FileSelection):
    """The keys that must prove possession, and their files."""


class _FileFacts(TypedDict):
    """The members of every row."""

    line: int
    file: str
    error: ErrorRow | None


@final  # lets mypy distinguish the rows by ``"key_id" in row``
class FileRow(_FileFacts):
    """A file without a readable key."""


class KeyDescription(TypedDict):
    """The facts about a key's certificates that the report shows."""

    subject: str | None
    not_after: str | None
    may_decrypt: bool


class KeyRow(key_archive.FactsRow, _FileFacts, KeyDescription):
    """One key in one file."""

    owner: str


FactsRow = Union[FileRow, KeyRow]

PLAN: Step[None, PlanReply, None] = Step("plan")
FACTS: Step[BatchRequest, key_archive.FactsReply, FactsRow] = Step(key_archive.FACTS.name)
SEAL: Step[SealRequest, key_archive.SealReply, None] = Step(key_archive.SEAL.name)
PROVE: Step[ProveRequest, key_archive.ProveReply, None] = Step(key_archive.PROVE.name)
