# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of rotated_keys, and its one step, which is a batch of other modules' steps."""

from __future__ import annotations

from typing import Any, TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import PolicyOptions, StateDirOptions
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.disk_keys import DiskOptions, Volume
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_certificate import WriteRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation_info import CriteriaOptions
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.provisioned_keys import ModuleReply, ModuleStep
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.step import Step


class Options(DiskOptions, CriteriaOptions, StateDirOptions, PolicyOptions):
    """The module's options. Hosts get the keys in the relay, each step only those that it needs."""

    keys: list[dict[str, Any]]
    issuer: dict[str, Any] | None
    only: list[str]
    compromised: list[str]
    exports: list[dict[str, Any]]
    key_owner: str | None
    minimum_threshold: int
    on_refusal: str
    certify_tasks: str | None
    notify_tasks: str | None
    settling_time: float
    handlers: bool
    previous: dict[str, Any] | None


class KeyStep(ModuleStep):
    """One step of another module, with that module's options."""

    options: dict[str, Any]


class DeferredStep(TypedDict):
    """A step whose outcome the controller has anticipated."""

    step: KeyStep
    #: The results and the relay that it must return; None if it only has to succeed.
    expected: ModuleReply | None


class WatchedKey(TypedDict):
    """A key whose files no other run may have changed since this run last saw them."""

    key: str
    certificate: str | None
    request: str | None
    rotation_dir: str | None
    #: As the last call has returned it; None in the first call.
    fingerprint: str | None


class BatchRequest(TypedDict):
    """The work of one call."""

    watched: list[WatchedKey]
    #: They run first. If one fails or is not as expected, nothing else runs.
    deferred: list[DeferredStep]
    #: They run in order, up to the first failure.
    steps: list[KeyStep]
    #: They run afterwards, change nothing, and do not depend on each other.
    inspections: list[KeyStep]


class BatchReply(TypedDict):
    """The outcome of one call."""

    #: The watched keys that have changed. If there is any, no step has run.
    overtaken: list[str]
    #: By key reference.
    fingerprints: dict[str, str]
    #: Whether a deferred step has failed, or was not as expected.
    mispredicted: bool
    replies: list[ModuleReply]
    inspections: list[ModuleReply]
    #: The header of each item of ``disks``.
    volumes: list[Volume]


class SuppliedRequest(TypedDict):
    """A validated certificate that the operator has supplied for the key in use."""

    key_id: str
    #: The digest of its file.
    digest: str


BATCH: Step[BatchRequest, BatchReply, None] = Step("steps")
#: The one step that is no other module's. The request has certificate paths by key reference. The reply has, for each
#: of those keys that exists, its certificates as PEM.
CERTIFICATES: Step[dict[str, str], dict[str, str], None] = Step("certificates")
#: Both take one key.
INSTALL_SUPPLIED: Step[SuppliedRequest, None, WriteRow] = Step("install_supplied")
REMOVE_SUPPLIED: Step[SuppliedRequest, None, None] = Step("remove_supplied")
