# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of rotated_keys, its batch, and its own steps in a batch."""

from __future__ import annotations

from typing import Any, TypedDict

from .batch import BatchReply, BatchRequest
from .common import PolicyOptions, StateDirOptions
from .disk_keys import DiskOptions
from .key_certificate import WriteRow
from .key_rotation_info import CriteriaOptions
from .step import Step


class ApplyOptions(TypedDict, total=False):
    """What the role apply asks of one call."""

    #: Return ``_plan``, and end there unless the pass has nothing to do.
    plans: bool
    #: The keys and disks that provisioning has not completed. They are not inspected.
    skipped: list[str]
    #: Whether to request the services that were out of date before the rotation.
    notifies_outdated: bool


class Options(DiskOptions, CriteriaOptions, StateDirOptions, PolicyOptions):
    """The module's options. Hosts get the keys in the relay, each step only those that it needs."""

    keys: list[dict[str, Any]]
    issuer: dict[str, Any] | None
    only: list[str]
    renew_before: str | None
    compromised: list[str]
    exports: list[dict[str, Any]]
    key_owner: str | None
    minimum_threshold: int
    on_refusal: str
    vouched_certificates: list[object]
    notify_tasks: str | None
    settling_time: float
    handlers: bool
    #: None, or a ``Previous`` of the controller's rotation_progress.py.
    previous: Any
    #: None unless the role apply calls.
    _apply: ApplyOptions | None


class WatchedKey(TypedDict):
    """A key whose files no other run may have changed since this run last saw them."""

    key: str
    certificate: str | None
    request: str | None
    rotation_dir: str | None
    #: As the last call has returned it; None in the first call.
    fingerprint: str | None


class Request(BatchRequest):
    """The work of one call."""

    watched: list[WatchedKey]


class Reply(BatchReply):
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


BATCH: Step[Request, Reply, None] = Step("steps")
_MODULE = "rotated_keys"
#: The request has certificate paths by key reference. The reply has, for each of those keys that exists, its
#: certificates as PEM.
CERTIFICATES: Step[dict[str, str], dict[str, str], None] = Step("certificates", _MODULE)
#: Both take one key.
INSTALL_SUPPLIED: Step[SuppliedRequest, None, WriteRow] = Step("install_supplied", _MODULE)
REMOVE_SUPPLIED: Step[SuppliedRequest, None, None] = Step("remove_supplied", _MODULE)
