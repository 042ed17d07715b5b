# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate the options of private_key, and decide what to do with each key before anything changes.

The rules are the same for all stores; ``GeneratingStore`` (store.py) covers what differs.

Invariants:

- A file that cannot be read as a key is an error, whatever the options are; so is a wrong passphrase.
- An existing key is destroyed only if ``regenerate`` or ``state: absent`` requires it, and key_removal.py permits it.
- No key is generated to replace a lost one, unless ``lost`` or ``regenerate`` requires it. A banned key is never lost.
"""

from __future__ import annotations

import os
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import replace

from ..._base.algorithms import DEFAULT_BY_USAGE, check_can_generate
from ..._base.errors import KeyExists, KeyopsError, OptionError
from ..._base.locations.capabilities import Capabilities
from ..._base.locations.location import KeyLocation, StoreKind
from ..._base.messages import Message
from ..._base.playbook_names import APPLY, choose
from ..._base.remedies import offer
from ..._pki.keys import usage_attribute
from ..._protocol.private_key import KeyItem
from ..key_access import key_bundles, key_removal
from ..key_access.key_files import check_new_passphrase, read_mode
from .store import ExistingKey, GeneratingStore, KeySpec, PlannedAction

_HOW_TO_ENCRYPT = (
    "To encrypt the file, give the key's item in keyops_keys old_passphrase: '' "
    "(docs/how-to/change-a-key.md, Change the passphrase)"
)

#: By option, the values that have no effect. A store that enforces no key attributes accepts only these.
_KEY_ATTRIBUTE_OPTIONS: dict[str, list[object]] = {
    "archive": ["possible"],
    "unwrap": [False],
    "through_memory": [False],
    "request": [None],
    "accept_findings": [[]],
    "sealed": [True],
}
#: The same for a store without permissions.
_PERMISSION_OPTIONS: dict[str, list[object]] = {"mode": [None, "0600"], "owner": [None], "group": [None]}


def read_key_specs(items: Sequence[KeyItem], stores: Mapping[StoreKind, GeneratingStore]) -> list[KeySpec]:
    """Validate the items of the option ``keys``, and return the desired state of each key.

    Raises:
        OptionError: An item is invalid, or two items name the same key.
    """
    specs: list[KeySpec] = []
    indexes: dict[Hashable, int] = {}
    for index, item in enumerate(items):
        kind = KeyLocation.of_item(item).kind
        try:
            location = stores[kind].identify_location(item["key"])
            spec = stores[kind].complete_spec(read_key_spec(item, kind), item)
        except KeyopsError as error:
            raise type(error)(f"keys[{index}].{error.cause}", error.remedy) from error

        if location in indexes:
            remedy = offer("name it once", "correct")
            raise OptionError(f"keys[{index}].key: {spec.key} is also the key of keys[{indexes[location]}]", remedy)
        indexes[location] = index
        specs.append(spec)
    return specs


def read_key_spec(item: KeyItem, kind: StoreKind) -> KeySpec:
    """Validate the options of an item that all stores have in common, and return the key's desired state."""
    if item["state"] == "present":
        if item["usage"] is None:
            raise OptionError("usage: is missing; a key with state: present needs it")
        check_can_generate(item["algorithm"] or DEFAULT_BY_USAGE[item["usage"]], item["usage"])
    _refuse_inapplicable_options(item, kind.capabilities)
    if item["passphrase"] == "" and key_bundles.is_requested(item):
        advice = key_bundles.import_keystores().CONVERSION_ADVICE
        raise OptionError(f"passphrase: is empty; give one, or leave the option out for a PEM file ({advice})")
    check_new_passphrase(item["passphrase"])
    if item["certificate"] and not os.path.isabs(item["certificate"]):
        raise OptionError(f"certificate: {item['certificate']!r} is not an absolute path")

    return KeySpec(
        key=item["key"],
        kind=kind,
        usage=item["usage"] or "",
        algorithm=item["algorithm"] or "",
        mode=None if item["mode"] is None else read_mode(item["mode"]),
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


def _refuse_inapplicable_options(item: KeyItem, capabilities: Capabilities) -> None:
    """Raise OptionError if an item sets an option for which its store lacks the capability."""
    if capabilities.unlocked_by != "passphrase":
        _refuse_options(item, {"passphrase": [None]}, "a key file")
    if not capabilities.has_permissions:
        _refuse_options(item, _PERMISSION_OPTIONS, "a key file")
    if capabilities.unlocked_by != "pin":
        _refuse_options(item, {"pin": [None]}, "a key on a token")
    if not capabilities.enforces_key_attributes:
        _refuse_options(item, _KEY_ATTRIBUTE_OPTIONS, "a key on a token")
    if not capabilities.holds_certificates:
        _refuse_options(item, {"certificate_on_token": [False]}, "a key on a token")
    if not capabilities.can_be_shared_by_hosts:
        _refuse_options(item, {"shared_hsm": [None, ""]}, "a key on a token")


def _refuse_options(item: KeyItem, options: dict[str, list[object]], applies_to: str) -> None:
    """Raise OptionError if an item sets one of these options to another value than those listed."""
    for name, neutral_values in options.items():
        if item.get(name, neutral_values[0]) not in neutral_values:
            raise OptionError(f"{name}: applies only to {applies_to}; leave it out")


def decide(spec: KeySpec, existing: ExistingKey | None, store: GeneratingStore, is_expected: bool) -> PlannedAction:
    """Choose the action that brings a key to its desired state, without changing anything.

    Args:
        is_expected: An archived key is recorded for this location, so a missing key counts as lost.

    Raises:
        KeyExists: The existing key differs, and ``regenerate`` does not allow replacing it.
    """
    if spec.state == "absent":
        return PlannedAction(spec, existing, "remove" if existing else "none")
    if existing is None:
        may_replace_lost = spec.lost == "replace" or spec.regenerate == "always" or spec.key in spec.banned
        if (is_expected or spec.has_lost_key) and not may_replace_lost:
            return PlannedAction(spec, None, "lose")
        return PlannedAction(spec, None, "create")

    key_differences = list_differences(spec, existing)
    protection_differences = store.list_protection_differences(spec, existing)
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

    advice = []
    if differences:
        cause = f"{spec.key}: the key was kept although it does not match: {differences}"
        advice.append(Message("kept-differing-key", cause, place=spec.key, key_id=existing.facts.key_id))
    advice += store.list_access_messages(spec, existing)
    action = "adjust" if store.needs_adjustment(spec, existing) else "keep"
    return PlannedAction(spec, existing, action, tuple(advice))


def _explain_mismatch(spec: KeySpec, existing: ExistingKey, differences: str) -> KeyExists:
    """Return the error for an existing key that differs from its options, and may not be replaced."""
    correction = "Change the options or the path"
    if existing.usage not in (None, spec.usage):
        correction = (
            f"To use this key, give its item usage: {existing.usage}, or a purpose with that usage. "
            "For a new key, change the path"
        )
    replacement = "full_idempotence replaces it"
    if list_differences(spec, existing):
        replacement = "partial_idempotence and full_idempotence replace it"
    remedy = offer(correction, "correct") + "; regenerate: never keeps it as it is"
    if existing.file and spec.passphrase is not None and not existing.encrypted:
        remedy = offer(_HOW_TO_ENCRYPT, "correct") + ". Other remedies: " + remedy
    remedy += choose(f", {replacement}", under_apply="")  # apply ignores the values that replace a key
    if spec.algorithm and existing.facts.algorithm != spec.algorithm:
        text = f"To change the algorithm of a key in use, run {APPLY.playbook}"
        remedy += ". " + offer(text, "run", playbook="apply")
        by_name = KeyLocation.parse(spec.key).kind.locate_by_name(spec.key)
        if by_name and by_name != spec.key:  # rotate does not replace a key that is selected by its ID
            change = offer("First remove id= from its URI", "set_option", key=spec.key, option="key", value=by_name)
            remedy += ". " + change
    return KeyExists(f"{spec.key}: the existing key does not match: {differences}. It is not overwritten", remedy)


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
        from ..certification import certificate_files

        embedded = certificate_files.read_key_certificates(spec.path, facts.key_id, spec.passphrase)
    elif spec.certificate:
        certificates.append(spec.certificate)

    return key_removal.Candidate(
        key=spec.key,
        facts=facts,
        declared_usage=spec.usage or None,
        paths=[spec.path] if spec.path else [],
        certificates=certificates,
        embedded=embedded,
        is_waived=spec.destroy_unarchived,
    )
