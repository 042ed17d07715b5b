# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate the options of private_key, and decide what to do with each key before anything changes.

The rules are the same for files and tokens; ``KeyStorage`` covers what differs (keys_in_files.py, keys_on_tokens.py).

Invariants:

- A file that cannot be read as a key is an error, whatever the options are; so is a wrong passphrase.
- An existing key is destroyed only if ``regenerate`` or ``state: absent`` requires it, and key_removal.py permits it.
- No key is generated to replace a lost one, unless ``lost`` or ``regenerate`` requires it.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Optional, Protocol

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import (
    DEFAULT_BY_USAGE,
    check_can_generate,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyExists, KeyopsError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import age_locations
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_bundles, key_removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    check_new_passphrase,
    read_mode,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import post_quantum, reference, usage_attribute
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts, Receipt
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.private_key import KeyItem
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer

if TYPE_CHECKING:
    from ansible_collections.keyops.lifecycle.plugins.module_utils._generation.token_options import TokenSpec
    from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.key_pairs import Pair
    from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.uri import TokenUri

#: The options that apply only to tokens or only to files, each with the values that have no effect.
_TOKEN_ONLY_OPTIONS: dict[str, list[object]] = {
    "pin": [None],
    "archive": ["possible"],
    "unwrap": [False],
    "request": [None],
    "accept_findings": [[]],
    "sealed": [True],
}
_FILE_ONLY_OPTIONS: dict[str, list[object]] = {
    "passphrase": [None],
    "mode": [None, "0600"],
    "owner": [None],
    "group": [None],
}


@dataclass(frozen=True)
class KeySpec:
    """The desired state of a key: one validated item of the option ``keys``.

    Attributes:
        usage: May be empty with ``state: absent``.
        algorithm: If empty, an existing key may have any algorithm, and a new key gets the default.
        mode, owner, group: None leaves the key file's value unchanged.
        token: None for a key file.
        certificate: The path of the key's certificate; ``is_bundle`` is true if that is the key file itself.
        certificates: The paths of further certificates and CSRs, which are usage evidence if the key is removed.
    """

    key: str
    path: str
    state: str
    usage: str
    algorithm: str
    regenerate: str
    passphrase: str | None = field(repr=False)
    mode: int | None
    owner: str | None
    group: str | None
    destroy_unarchived: bool
    lost: str
    token: TokenSpec | None = None
    certificate: str | None = None
    is_bundle: bool = False
    certificates: tuple[str, ...] = ()
    is_age: bool = False

    @property
    def new_algorithm(self) -> str:
        """The algorithm of a newly generated key."""
        return self.algorithm or DEFAULT_BY_USAGE[self.usage]

    @property
    def token_spec(self) -> TokenSpec:
        """The key's PKCS#11 URI, PIN and other token options; raise AssertionError for a key file."""
        if self.token is None:
            raise AssertionError("only keys on tokens come here")
        return self.token


@dataclass(frozen=True)
class ExistingKey:
    """A key that was found in a file or on a token.

    Attributes:
        file: None for a key on a token.
        usage: The usage stored in the key or, if a tool has dropped that, in this host's archive receipt.
        token: None for a key file.
    """

    file: safe_files.ExistingFile | None
    facts: KeyFacts
    encrypted: bool | None
    usage: str | None
    receipt: Receipt | None
    token: Pair | None = field(default=None, repr=False, compare=False)

    @property
    def required_file(self) -> safe_files.ExistingFile:
        """The key file's content, mode and owner; raise AssertionError for a key on a token."""
        if self.file is None:
            raise AssertionError("only keys in files come here")
        return self.file

    @property
    def token_pair(self) -> Pair:
        """The private and public key objects on the token; raise AssertionError for a key file."""
        if self.token is None:
            raise AssertionError("only keys on tokens come here")
        return self.token


@dataclass(frozen=True)
class PlannedAction:
    """The planned action for one key.

    Attributes:
        action: ``create``, ``keep``, ``adjust`` (mode and owner), ``replace``, ``remove``, ``none``, ``lose`` (an
            archived key is expected but missing, so nothing is done), or ``leave`` (other hosts use a key to remove).
        removal, permit: For ``replace`` and ``remove``, the risk of destroying the existing key, and the permission.
    """

    spec: KeySpec
    existing: ExistingKey | None
    action: str
    warning: str | None = None
    removal: key_removal.Removal | None = None
    permit: key_removal.Permit | None = None

    @property
    def required_permit(self) -> key_removal.Permit:
        """The authorization to destroy the existing key, which must have been granted."""
        if self.permit is None:
            raise AssertionError("no key is destroyed without a permit")
        return self.permit

    @property
    def required_key(self) -> ExistingKey:
        """The existing key that the action applies to; raise AssertionError if there is none."""
        if self.existing is None:
            raise AssertionError("only actions on an existing key come here")
        return self.existing


#: The decision that took effect, and the key that exists afterwards.
AppliedDecision = tuple[PlannedAction, Optional[ExistingKey]]


class KeyStorage(Protocol):
    """The operations that differ between key files and tokens; ``FileStorage`` and ``TokenStorage`` document them."""

    def find_existing_keys(self, specs: Sequence[KeySpec]) -> list[ExistingKey | None]:
        """Return the existing key, or None, at each desired path or URI."""
        ...

    def list_protection_differences(self, spec: KeySpec, existing: ExistingKey) -> list[str]:
        """Describe how the key's file format, encryption or PKCS#11 attributes differ from the desired ones."""
        ...

    def needs_adjustment(self, spec: KeySpec, existing: ExistingKey) -> bool:
        """Return whether the key file needs another mode, owner or group."""
        ...

    def list_access_warnings(self, spec: KeySpec, existing: ExistingKey) -> list[str]:
        """Return a warning if other users can access the key file."""
        ...

    def check_decision(self, decision: PlannedAction) -> None:
        """Raise an error if a key's planned action cannot be applied safely."""
        ...

    def build_signing_proof(self, spec: KeySpec, existing: ExistingKey) -> bytes | None:
        """Sign a proof of possession with the key; return None if its type is not used to sign."""
        ...

    def apply_decisions(self, decisions: Sequence[PlannedAction]) -> tuple[list[AppliedDecision], dict[str, str]]:
        """Apply the planned actions; return their results, and new signing keys' proofs of possession by key ID."""
        ...


def read_key_specs(items: Sequence[KeyItem]) -> list[KeySpec]:
    """Validate the items of the option ``keys``, and return the desired state of each key.

    Raises:
        OptionError: An item is invalid, or two items name the same key.
    """
    specs: list[KeySpec] = []
    indexes: dict[object, int] = {}
    for index, item in enumerate(items):
        try:
            spec = _read_key_spec(item)
        except KeyopsError as error:
            raise type(error)(f"keys[{index}].{error}") from error

        location = _identify_location(spec)
        if location in indexes:
            remedy = offer("name it once", "correct")
            raise OptionError(f"keys[{index}].key: {spec.key} is also the key of keys[{indexes[location]}]; {remedy}")
        indexes[location] = index
        specs.append(spec)
    return specs


def _identify_location(spec: KeySpec) -> object:
    """Return a comparable form of the key's path or URI, to detect duplicates. It misses two names for one token."""
    if spec.token is not None:
        uri = spec.token.uri
        return (uri.module_path, uri.token, uri.serial, uri.label or uri.object_id)
    directory, name = os.path.split(spec.path)
    return os.path.join(os.path.realpath(directory), name)


def _read_key_spec(item: KeyItem) -> KeySpec:
    """Validate one item of the option ``keys``, and return the key's desired state."""
    location = reference.parse(item["key"])
    if item["state"] == "present":
        if item["usage"] is None:
            raise OptionError("usage: is missing; a key with state: present needs it")
        check_can_generate(item["algorithm"] or DEFAULT_BY_USAGE[item["usage"]], item["usage"])
        if location.uri:
            post_quantum.refuse_on_token(item["algorithm"] or "", "algorithm")
    if location.uri:
        _refuse_options(item, _FILE_ONLY_OPTIONS, "a key file")
    else:
        _refuse_options(item, _TOKEN_ONLY_OPTIONS, "a key on a token")
    check_new_passphrase(item["passphrase"])
    if item["certificate"] and not os.path.isabs(item["certificate"]):
        raise OptionError(f"certificate: {item['certificate']!r} is not an absolute path")

    is_age = age_locations.is_identity(age_locations.get_reference(item))
    return KeySpec(
        key=item["key"],
        path=location.path,
        usage=item["usage"] or "",
        algorithm="x25519" if is_age else item["algorithm"] or "",
        is_age=is_age,
        mode=None if item["mode"] is None else read_mode(item["mode"]),
        token=_read_token_spec(item, location.uri) if location.uri else None,
        certificate=item["certificate"],
        is_bundle=key_bundles.is_requested(item),
        certificates=tuple(item["certificates"]),
        state=item["state"],
        regenerate=item["regenerate"],
        passphrase=item["passphrase"],
        owner=item["owner"],
        group=item["group"],
        destroy_unarchived=item["destroy_unarchived"],
        lost=item["lost"],
    )


def _refuse_options(item: KeyItem, options: dict[str, list[object]], kind: str) -> None:
    """Raise OptionError if a key sets an option that is only for another ``kind`` of key, such as keys on tokens.

    ``options`` maps each such option to the values that count as not set.
    """
    for name, neutral_values in options.items():
        if item.get(name, neutral_values[0]) not in neutral_values:
            raise OptionError(f"{name}: applies only to {kind}; leave it out")


def _read_token_spec(item: KeyItem, uri: TokenUri) -> TokenSpec:
    """Validate and return the PIN and other token options of one item of ``keys``."""
    # Not at the top: key files need no token code.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._generation import token_options

    return token_options.read(item, uri)


def decide(spec: KeySpec, existing: ExistingKey | None, storage: KeyStorage, is_expected: bool) -> PlannedAction:
    """Choose the action that brings a key to its desired state, without changing anything.

    Args:
        is_expected: An archived key is recorded for this location, so a missing key counts as lost.

    Raises:
        KeyExists: The existing key differs, and ``regenerate`` does not allow replacing it.
    """
    if spec.state == "absent":
        return PlannedAction(spec, existing, "remove" if existing else "none")
    if existing is None:
        may_replace_lost = spec.lost == "replace" or spec.regenerate == "always"
        if is_expected and not may_replace_lost:
            return PlannedAction(spec, None, "lose")
        return PlannedAction(spec, None, "create")

    key_differences = list_differences(spec, existing)
    protection_differences = storage.list_protection_differences(spec, existing)
    if _requires_replacement(spec.regenerate, key_differences, protection_differences):
        return PlannedAction(spec, existing, "replace")

    differences = "; ".join(key_differences + protection_differences)
    if existing.usage == usage_attribute.CONFLICT and spec.regenerate == "fail":
        raise KeyExists(
            f"{spec.key}: the existing key is bound to several usages, but a key must have only one. Generate a "
            "second key at another path (docs/reference/usage.md, Keys that sign and encrypt); regenerate: never "
            "keeps this one as it is"
        )
    if differences and spec.regenerate == "fail":
        raise _explain_mismatch(spec, existing, differences)

    warnings = []
    if differences:
        warnings.append(f"the key was kept although it does not match: {differences}")
    warnings += storage.list_access_warnings(spec, existing)
    warning = f"{spec.key}: {'; '.join(warnings)}" if warnings else None
    action = "adjust" if storage.needs_adjustment(spec, existing) else "keep"
    return PlannedAction(spec, existing, action, warning)


def _explain_mismatch(spec: KeySpec, existing: ExistingKey, differences: str) -> KeyExists:
    """Return the error for an existing key that differs from its options, and may not be replaced."""
    message = (
        f"{spec.key}: the existing key does not match: {differences}. It is not overwritten. "
        f"{offer('Change the options or the path', 'correct')}; regenerate: never keeps it as it is, "
        "partial_idempotence and full_idempotence replace it"
    )
    if spec.algorithm and existing.facts.algorithm != spec.algorithm:
        remedy = offer("To change the algorithm of a key in use, run the playbook rotate", "run", playbook="rotate")
        message += f". {remedy}"
    return KeyExists(message)


def _requires_replacement(
    regenerate: str, key_differences: Sequence[str], protection_differences: Sequence[str]
) -> bool:
    """Return whether the option ``regenerate`` requires replacing a key with these differences."""
    if regenerate == "partial_idempotence":
        return bool(key_differences)
    if regenerate == "full_idempotence":
        return bool(key_differences or protection_differences)
    return regenerate == "always"


def list_differences(spec: KeySpec, existing: ExistingKey) -> list[str]:
    """Describe how the existing key's algorithm and usage differ from the desired ones."""
    differences = []
    if spec.algorithm and existing.facts.algorithm != spec.algorithm:
        differences.append(f"its algorithm is {existing.facts.algorithm}, not {spec.algorithm}")
    if existing.usage == usage_attribute.CONFLICT:
        differences.append("it is bound to several usages")
    elif existing.usage is not None and existing.usage != spec.usage:
        differences.append(f"its usage is {existing.usage}, not {spec.usage}")
    return differences


def add_removals(decisions: Sequence[PlannedAction], state_dir: str) -> list[PlannedAction]:
    """Return the planned actions; to each that destroys a key, add whether data may be encrypted to that key."""
    indexes = [index for index, decision in enumerate(decisions) if decision.action in ("replace", "remove")]
    candidates = [_build_removal_candidate(decisions[index]) for index in indexes]
    removals = key_removal.inspect(candidates, state_dir)

    result = list(decisions)
    for index, removal in zip(indexes, removals):
        result[index] = replace(result[index], removal=removal)
    return result


def _build_removal_candidate(decision: PlannedAction) -> key_removal.Candidate:
    """Describe a key that is to be destroyed, with the certificates that show how it was used."""
    spec = decision.spec
    facts = decision.required_key.facts
    certificates = list(spec.certificates)
    embedded = []
    if spec.is_bundle:
        # Not at the top: few keys share a file with their certificate.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import certificate_files

        embedded = certificate_files.read_key_certificates(spec.path, facts.key_id, spec.passphrase)
    elif spec.certificate:
        certificates.append(spec.certificate)

    return key_removal.Candidate(
        key=spec.key,
        facts=facts,
        declared_usage=spec.usage or None,
        paths=[] if spec.token else [spec.path],
        certificates=certificates,
        embedded=embedded,
        is_waived=spec.destroy_unarchived,
    )


def relies_on_archive(decision: PlannedAction) -> bool:
    """Return whether the planned action destroys a key that must stay recoverable from its archive."""
    return decision.removal is not None and decision.removal.needs_archive
