# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps, relays and result rows of private_key."""

from __future__ import annotations

from typing import Any, TypedDict

from . import host_retirement, key_export
from .common import ExistingKeyItem, PolicyOptions, Presealing, StateDirOptions
from .csr_content import RequestOptions
from .removal import CheckedKey, EvidenceMessage
from .step import Step


class KeyItem(ExistingKeyItem):
    """An item of ``keys``."""

    format: str | None
    usage: str | None
    algorithm: str | None
    state: str
    regenerate: str
    mode: str | None
    owner: str | None
    group: str | None
    destroy_unarchived: bool
    lost: str
    certificate_authority: bool
    certificate: str | None
    certificates: list[str]
    pin: str | None
    archive: str
    unwrap: bool
    through_memory: bool
    certificate_on_token: bool
    request: RequestOptions | None
    accept_findings: list[str]
    extractable: bool | None
    sealed: bool
    shared_hsm: str | None


class RetirementOption(TypedDict):
    """The internal option ``_retirement``: the results of host_retirement, and all hosts that the run retires."""

    results: list[host_retirement.Row]
    hosts: list[str]


class OriginOptions(TypedDict, total=False):
    """The internal options with the results from which a run has derived ``keys``."""

    _exports: list[key_export.Row] | None
    _retirement: RetirementOption | None


class Options(StateDirOptions, PolicyOptions, OriginOptions):
    """The module's options."""

    recovery_groups: list[dict[str, Any]]
    key_owner: str | None
    keys: list[KeyItem]


class StoreDetails(TypedDict, total=False):
    """The member that only keys on tokens have."""

    object_id: str | None


class KeyDescription(StoreDetails):
    """The public facts of a key; all are None if there is no key."""

    key_id: str | None
    algorithm: str | None
    usage: str | None
    public_key: str | None
    encrypted: bool | None
    mode: str | None
    owner: str | None
    group: str | None


class Row(KeyDescription):
    """The result for one item of ``keys``."""

    key: str
    state: str
    changed: bool
    action: str


class UnconfirmedRemoval(TypedDict):
    """A key whose archive must be confirmed before it is destroyed; the fields of a ``key_removal.Removal``."""

    key: str
    key_id: str
    reason: str | None
    sealed_key: str | None
    is_signing_key: bool
    is_waived: bool


class FileOnVolume(TypedDict):
    """A key file outside the host's system volumes."""

    key_id: str
    is_network_share: bool


class ProvisionRequest(TypedDict, total=False):
    """The relay to the host for the default step and for ``confirmed``."""

    #: The key references at which a missing key is lost. With it, the reply has ``certificates``.
    belongs: list[str]
    #: The references whose missing keys are not lost, because they are banned.
    banned: list[str]
    #: The locations on tokens that the host declares in addition to the task's, if the task has only some of its keys.
    others: list[str]
    #: Allow the replies ``unlocated`` and ``missing``.
    locate: bool
    #: Allow the reply ``namesakes``.
    find_namesakes: bool
    #: Only predict a change, so that the controller can compare it with a policy.
    announce: bool
    #: For the step ``confirmed``: the archives that today's agents can recover.
    confirmed: list[EvidenceMessage]
    #: The IDs of the keys on tokens that no other host has. If it is given, no other key on a token is destroyed.
    unshared: list[str]
    #: For the step ``confirmed``: the locations of the key files that stay, because other hosts may use them.
    shared_files: list[str]
    #: By location, for items that a run has derived. Without it, the items are the operator's request.
    checked: dict[str, CheckedKey]
    #: For the keys with ``through_memory``. None is generated in memory without it.
    presealing: Presealing
    #: By location, the option ``certificates`` of each key that this task must archive next. No key is generated there
    #: that cannot be archived.
    to_archive: dict[str, list[str]]
    #: The locations whose keys this task archives next with secret sharing. None is generated without its library.
    to_split: list[str]
    #: By the path of each key file that this task archives next, its option ``accept_declared_usage``.
    archived_files: dict[str, bool]


class ProvisionReply(TypedDict, total=False):
    """The relay from the host. With any of the first five members, nothing was changed."""

    #: The undeclared locations that the task's keys would have on other attached tokens with the same label.
    namesakes: list[str]
    #: By key ID, the usage of each receipt without a location that may belong to a missing key.
    unlocated: dict[str, str]
    #: The references whose keys are lost unless they are banned. With it, the reply has ``receipted``.
    missing: list[str]
    #: The keys that are removed only if the controller confirms their archives.
    unconfirmed: list[UnconfirmedRemoval]
    #: By key reference, the ID of each key on a token that is destroyed only if it is ``unshared``.
    on_tokens: dict[str, str]
    #: The references of those among them that are a CA's, or may have encrypted data and need no archive.
    irreplaceable: list[str]
    #: By location, the key files to remove that are on a volume which other hosts may mount.
    on_volumes: dict[str, FileOnVolume]
    #: The rows are a prediction.
    announced: bool
    #: By key ID, the base64 proof of each new signing key (_pki/statements/signing_proof.py).
    proofs: dict[str, str]
    #: By key reference, the ID of each missing key that a receipt, or a CA's own certificate, expects.
    receipted: dict[str, str]
    #: The base64 certificates of the keys that are kept.
    certificates: list[str]


class ProveRequest(TypedDict):
    """The IDs of the existing signing keys whose proofs the controller needs."""

    prove: list[str]


class ProveReply(TypedDict):
    """The base64 proofs, and the base64 public keys that verify them, by key ID."""

    proofs: dict[str, str]
    public_keys: dict[str, str]


_MODULE = "private_key"
PROVISION: Step[ProvisionRequest | None, ProvisionReply | None, Row] = Step(None, _MODULE)
CONFIRMED: Step[ProvisionRequest, ProvisionReply | None, Row] = Step("confirmed", _MODULE)
#: Changes nothing.
PROVE: Step[ProveRequest, ProveReply, None] = Step("prove", _MODULE)
STEPS = (PROVISION, CONFIRMED, PROVE)
