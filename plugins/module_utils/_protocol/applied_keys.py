# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of applied_keys, its batch, and its own steps in a batch."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypedDict

from .batch import BatchReply, BatchRequest
from .common import ErrorRow, PolicyOptions, StateDirOptions
from .disk_keys import DiskOptions
from .key_certificate import WriteRow
from .key_rotation import OrderNote
from .key_rotation_info import CriteriaOptions
from .step import Step


class Options(DiskOptions, CriteriaOptions, StateDirOptions, PolicyOptions):
    """The module's options. Hosts get the keys in the relay, each step only those that it needs."""

    scope: str
    keys: list[dict[str, Any]]
    issuer: dict[str, Any] | None
    only: list[str]
    renew_before: str | None
    compromised: list[str]
    exports: list[dict[str, Any]]
    keeps_delivered: bool
    key_owner: str | None
    minimum_threshold: int
    on_refusal: str
    vouched_certificates: list[object]
    notify_tasks: str | None
    settling_time: float
    handlers: bool
    #: The events of the run's earlier tasks; None unless a routine calls the module.
    previous: list[dict[str, Any]] | None
    #: The address of a vault that does not answer.
    outage: str | None
    #: Set by a role that is going to write ``ca_file`` or ``crl_file``, so that the trusted roots are checked first.
    trust_scope: str | None
    #: With these two, the task only installs certificates that errands have obtained, and adds them to the records.
    certify: list[dict[str, Any]]
    archive: list[dict[str, Any]]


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


class WatchedKey(TypedDict):
    """A key whose files no other run may have changed since this run last saw them."""

    key: str
    certificate: str | None
    request: str | None
    rotation_dir: str | None
    #: As the last call has returned it; None in the first call.
    fingerprint: str | None


class Request(BatchRequest, Preparation):
    """The work of one call."""

    watched: list[WatchedKey]


class _PreparationReply(TypedDict, total=False):
    #: If there is any, no step has run.
    held: list[HeldKey]
    #: By key reference, the certificate and its chain as PEM, before the first step.
    certificates: dict[str, str]


class Reply(BatchReply, _PreparationReply):
    """The outcome of one call."""

    #: The watched keys that have changed. If there is any, no step has run.
    overtaken: list[str]
    #: By key reference.
    fingerprints: dict[str, str]


class SuppliedRequest(TypedDict):
    """A validated certificate that the operator has supplied for the key in use."""

    key_id: str
    #: The digest of its file.
    digest: str
    #: The time on the controller's clock.
    now: str


#: By module name, that module's option ``keys``.
ItemsByModule = Mapping[str, list[Any]]

BATCH: Step[Request, Reply, None] = Step("steps")
_MODULE = "applied_keys"
#: The request has certificate paths by key reference. The reply has, for each of those keys that exists, its
#: certificates as PEM.
CERTIFICATES: Step[dict[str, str], dict[str, str], None] = Step("certificates", _MODULE)
#: Both take one key.
INSTALL_SUPPLIED: Step[SuppliedRequest, None, WriteRow] = Step("install_supplied", _MODULE)
REMOVE_SUPPLIED: Step[SuppliedRequest, None, None] = Step("remove_supplied", _MODULE)
#: The request has the notes by the SHA-256 fingerprints of their certificates.
NOTE_ORDERS: Step[dict[str, OrderNote], None, None] = Step("note_orders", _MODULE)
