# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, step and rows of the module key_services."""

from __future__ import annotations

from typing import TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import ExistingKeyItem, StateDirOptions
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.step import Step


class VerifyOption(TypedDict):
    """How the host checks that a service uses its key: by ``port`` or by ``command``."""

    port: int | None
    address: str | None
    server_name: str | None
    command: list[str] | None
    timeout: int


class KeyItem(ExistingKeyItem):
    """An item of ``keys``."""

    certificate: str | None
    leaf: str | None
    chain: str | None
    fullchain: str | None
    reload: list[str]
    restart: list[str]


class Options(StateDirOptions):
    """The module's options."""

    keys: list[KeyItem]
    changed_keys: list[str]
    notified: list[str]


class Row(TypedDict):
    """One key and its services."""

    key: str
    certificate: str | None
    reload: list[str]
    restart: list[str]
    key_id: str | None
    old_key_id: str | None
    version: str | None
    changed: bool
    pending: bool


class UpdateReply(TypedDict):
    """The relay for provisioned_keys."""

    #: Whether there was nothing to write or report.
    current: bool


UPDATE: Step[None, UpdateReply, Row] = Step(None)
