# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of provisioned_keys, and its one step, which is a batch of other modules' steps."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypedDict

from . import csr, key_archive, key_certificate, key_services, private_key
from .batch import BatchReply, BatchRequest
from .common import ErrorRow, PolicyOptions, StateDirOptions
from .disk_keys import DiskOptions
from .step import Step


class ApplyOptions(TypedDict):
    """The keys and disks that the role apply leaves to its rotation."""

    left_out: list[str]
    #: These get their permissions and their archive, but no CSR, certificate or reload.
    permissions_only: list[str]


class Options(DiskOptions, key_archive.ArchiveSettings, StateDirOptions, PolicyOptions):
    """The module's options. The action converts ``keys``, ``issuer`` and ``notifies`` into the five lists."""

    generate: list[private_key.KeyItem]
    archive: list[key_archive.KeyItem]
    request: list[csr.KeyItem]
    certify: list[key_certificate.KeyItem]
    serve: list[key_services.KeyItem]
    predecessors: bool
    other_keys: list[key_archive.OtherKeyItem]
    search: list[str]
    authorized_keys: list[str]
    keys: list[dict[str, Any]] | None
    issuer: dict[str, Any] | None
    notifies: bool
    ahead: str
    #: None unless the role apply calls.
    _apply: ApplyOptions | None
    #: Set by a role that is going to write ``ca_file`` or ``crl_file``, so that the trusted roots are checked first.
    _trust_scope: str | None


class NewKeyCheck(TypedDict):
    """What the host checks for a key that has yet to be generated. A path is empty if there is no such file."""

    key: str
    request: str
    certificate: str
    #: Generate nothing if the key is missing: the controller has another plan for it.
    hold: bool
    #: Generate nothing even if the key exists or is lost: its item has a mistake, and allows replacing the key.
    hold_replacement: bool


class HeldKey(TypedDict):
    """A key that was not generated or replaced."""

    key: str
    #: Why it could not get its CSR or certificate; None if only the controller asked to hold it.
    error: ErrorRow | None
    #: Whether an earlier key has left its certificate, so that the new one is not the item's first.
    has_certificate: bool


class Preparation(TypedDict, total=False):
    """What the host does before the steps of a batch."""

    #: The keys to check before the first step.
    new_keys: list[NewKeyCheck]
    #: By key reference, the certificate files to return.
    certificates: dict[str, str]
    #: The directories to create before the first step, for keys that are staged.
    directories: list[str]
    #: By the path of a combined file that is complete, the path at which its service expects it.
    publish: dict[str, str]


class Request(BatchRequest, Preparation):
    """The work of one call. Each step gets its keys from the option for its module."""


class Reply(BatchReply, total=False):
    """The outcome of one call."""

    #: If there is any, no step has run.
    held: list[HeldKey]
    #: By key reference, the certificate and its chain as PEM, before the first step.
    certificates: dict[str, str]


#: By module name, that module's option ``keys``.
ItemsByModule = Mapping[str, list[Any]]

BATCH: Step[Request, Reply, None] = Step("steps")
