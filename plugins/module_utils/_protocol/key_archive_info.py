# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and result rows of key_archive_info, which runs only on the controller."""

from __future__ import annotations

from typing import TypedDict


class KeyItem(TypedDict):
    """An item of ``keys``."""

    key_id: str


class Options(TypedDict):
    """The module's options."""

    keys: list[KeyItem] | None
    request_id: str | None
    key_owner: str | None
    limit: int | None
    after: str | None


class AgentFacts(TypedDict):
    """An agent that a revision names."""

    name: str
    agent_id: str


class GroupFacts(TypedDict):
    """A recovery group that a revision names."""

    name: str
    threshold: int
    agents: list[AgentFacts]


class RevisionFacts(TypedDict):
    """The public facts of a revision. They are None for a key that is not archived."""

    number: int | None
    key_owner: str | None
    usage: str | None
    algorithm: str | None
    host: str | None
    place: str | None
    created: str | None
    sealed_key: str | None
    wrapping: str | None
    groups: list[GroupFacts]


class Problem(TypedDict):
    """An invalid object in the vault."""

    path: str
    text: str


class ArchiveFacts(RevisionFacts):
    """The vault's facts about one key, including those of its latest revision."""

    key_id: str
    archived: bool
    revisions: list[RevisionFacts]
    certificates: list[str]
    frozen: bool
    freeze_reason: str | None
    freeze_id: str | None
    lifted_for: list[int]
    registered_as_signing: bool | None
    problems: list[Problem]


class Row(ArchiveFacts):
    """An item of the module's ``results``."""

    requested_place: str | None
