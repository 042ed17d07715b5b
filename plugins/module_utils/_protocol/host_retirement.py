# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps and result rows of host_retirement."""

from __future__ import annotations

from typing import Any, TypedDict

from .common import StateDirOptions
from .incidents import IncidentOptions
from .step import Step


class Options(IncidentOptions, StateDirOptions):
    """The module's options."""

    host: str
    other_hosts: list[str]
    other_serials: list[str]
    #: The result of private_key_info on the host, not yet validated.
    found: dict[str, Any] | None
    expendable: list[str]
    record: bool
    finish: bool
    rebuilt: bool
    revoke_removed: bool
    _playbook_step: str | None
    _crl_entries: list[dict[str, str]]


#: The playbook's step that reads the vault's history.
FIRST_STEP = "check"
#: The step that follows the distribution of the CRLs.
LAST_STEP = "confirm"


class FileDetails(TypedDict, total=False):
    """The member that only a combined file without an item has."""

    #: The file also has the key's certificate, which is removed with it.
    _is_combined: bool


class OldKeyRow(FileDetails):
    """A key to remove."""

    key: str
    key_id: str | None
    retire: bool
    expendable: bool
    #: The hosts in service that hold the key too, but not in this file or on a token that could be this one.
    _other_holders: list[str]


class Row(TypedDict):
    """A declared key, and the keys to remove with its options."""

    key: str
    old: list[OldKeyRow]


#: The kinds of storage: the host's own system volumes, a network or cluster file system, and any other mount.
SYSTEM_VOLUME = "system"
NETWORK_SHARE = "network"
OTHER_VOLUME = "other"


class StorageRequest(TypedDict):
    """The key files whose storage is in question."""

    paths: list[str]


class StorageReply(TypedDict):
    """The machine's own name, and the kind of storage of each path."""

    hostname: str
    kinds: dict[str, str]


INSPECT_STORAGE: Step[StorageRequest, StorageReply, None] = Step("inspect_storage")
CHECK_VAULT: Step[None, None, None] = Step("check_vault")
REMOVE_STATE: Step[None, None, None] = Step("remove_state")
