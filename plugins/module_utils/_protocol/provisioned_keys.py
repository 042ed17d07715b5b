# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of provisioned_keys, and its one step, which is a batch of other modules' steps."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import (
    csr,
    key_archive,
    key_certificate,
    key_services,
    private_key,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import (
    Diff,
    PolicyOptions,
    RecoveryGroupOptions,
    StateDirOptions,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.step import Step


class Options(RecoveryGroupOptions, StateDirOptions, PolicyOptions):
    """The module's options. The action converts ``keys``, ``issuer`` and ``notifies`` into the five lists."""

    generate: list[private_key.KeyItem]
    archive: list[key_archive.KeyItem]
    request: list[csr.KeyItem]
    certify: list[key_certificate.KeyItem]
    serve: list[key_services.KeyItem]
    key_owner: str
    predecessors: bool
    search: list[str]
    authorized_keys: list[str]
    on_refusal: str
    keys: list[dict[str, Any]] | None
    issuer: dict[str, Any] | None
    notifies: bool


class ModuleStep(TypedDict):
    """One step of another module; ``predict`` runs it in check mode."""

    module: str
    step: str | None
    relay: object
    predict: bool


class ModuleReply(TypedDict, total=False):
    """The return values of one step, including its relay, or the step's failure."""

    changed: bool
    results: list[Any]
    relay: object
    diff: list[Diff]
    warnings: list[str]
    failed: bool
    msg: str
    error_class: str


class BatchRequest(TypedDict):
    """The steps to run, in order."""

    steps: list[ModuleStep]


class BatchReply(TypedDict):
    """The replies in the order of the steps, up to the first failure."""

    replies: list[ModuleReply]


#: By module name, that module's option ``keys``.
ItemsByModule = Mapping[str, list[Any]]

BATCH: Step[BatchRequest, BatchReply, None] = Step("steps")
