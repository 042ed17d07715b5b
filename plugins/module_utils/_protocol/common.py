# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and return values that many modules share. They mirror the argument specs in option_specs.py."""

from __future__ import annotations

from typing import Any, TypedDict

#: An argument spec, or the suboptions of one option, in Ansible's format.
ArgumentSpec = dict[str, Any]
#: The return values of a task, as Ansible receives them.
TaskResult = dict[str, Any]


class Diff(TypedDict):
    """One entry of the output of ``--diff``."""

    before_header: str
    after_header: str
    before: object
    after: object


class StateDirOptions(TypedDict):
    state_dir: str | None


class PolicyOptions(TypedDict):
    policy: object


class AgentOption(TypedDict):
    """An agent of a recovery group, or the option ``successor``."""

    name: str
    encryption_certificate: str
    signing_certificate: str
    wrapping_certificate: str | None
    post_quantum_certificate: str | None


class GroupOption(TypedDict):
    """An item of ``recovery_groups``."""

    name: str
    threshold: int
    lost: list[str] | None
    successors: dict[str, str | None] | None
    recipient: str | None
    prover: str | None
    agents: list[AgentOption]


class RecoveryGroupOptions(TypedDict):
    recovery_groups: list[GroupOption] | None
    minimum_threshold: int


class Presealing(TypedDict):
    """How the host seals keys that it is about to import into a token (_lifecycle/archiving/presealed_keys.py)."""

    recovery_groups: list[GroupOption]
    #: By key reference.
    owners: dict[str, str]


class ExistingKeyItem(TypedDict):
    """The members of an item of ``keys`` that locate and decrypt a key."""

    key: str
    passphrase: str | None


class LogHead(TypedDict):
    """The number and digest of the last event in the event log."""

    number: int
    digest: str


#: The class and message of an error or refusal that affects one key.
#: One step of a remedy: ``text``, ``action``, and the action's details.
RemedyRow = dict[str, str]


class MessageRow(TypedDict):
    """Advice, a problem or a refusal in JSON (_base/messages.py)."""

    id: str
    cause: str
    remedy: str
    remedies: list[RemedyRow]
    place: str
    key_id: str


_ErrorText = TypedDict("_ErrorText", {"class": str, "message": str})


class ErrorRow(_ErrorText, total=False):
    """The error of one key or file. ``message`` ends with the text of the steps in ``remedies``."""

    remedies: list[RemedyRow]


class KeystoreOptions(TypedDict, total=False):
    """The options for the key's name and the ciphers in a PKCS#12 keystore (_base/formats/key_file_formats.py)."""

    alias: str | None
    profile: str | None


class FileForm(TypedDict):
    """How a file encoded a key when it was last examined (docs/formats.md, "File forms")."""

    place: str
    encoding: str
    alias: str  # of a keystore, or else empty
    profile: str  # likewise


class FormatOption(TypedDict, total=False):
    """The option ``format``, where most items lack it."""

    format: str | None


class PatternOption(TypedDict, total=False):
    """The option with which an item's ``key`` is a directory of key files (_pki/keys/key_patterns.py)."""

    match: str | None


class AcceptedItem(TypedDict):
    """An item of ``accepted``."""

    id: str
    host: str | None
    place: str | None
    key_id: str | None
    fingerprint: str | None
    reason: str
    expires: str
