# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Reject what a task's policy forbids before anything changes, and warn about rules that are not enforced.

Only tasks with a policy import this module, so a play without one loads none of these files.

The options are evaluated first, without the host. Some facts are known only to the host, such as the usage of an
existing key or the owner of a new file. These are evaluated after a call that changes nothing: a prediction (a run in
check mode), or the first step of key_archive.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import cast

from ...module_utils._base.errors import PolicyRefused
from ...module_utils._base.locations.capabilities import Capabilities
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import offer
from ...module_utils._custody.sealing.sealed_keys import RecoveryGroup
from ...module_utils._pki.usage import usages
from ...module_utils._protocol import csr, private_key
from ...module_utils._protocol.common import ErrorRow, GroupOption
from .._ansible.host_reply import HostReply
from . import policy_evaluation, policy_loading
from .policy_rules import Policy, Violation

_NONSIGNING = ("key_transport", "key_agreement")

#: Pairs of a key location and a rule that the key violates.
LocatedViolations = list[tuple[str, Violation]]
_PrivateKeyReply = HostReply[private_key.ProvisionReply | None, private_key.Row]
_GROUPS = "recovery_groups"


def refuse_violations(violations: Iterable[tuple[str, Violation]]) -> list[Message]:
    """Raise PolicyRefused if any violated rule is enforced; otherwise return a message for each violation.

    Args:
        violations: Pairs of a key location, or an option name, and a violation.

    Raises:
        PolicyRefused: Its message lists all violations of enforced rules.
    """
    # Without duplicates, such as those of one rule of all_usages for several usages.
    distinct = {f"{location}: {violation.message()}": (location, violation) for location, violation in violations}
    refusals = [text for text, (_location, violation) in distinct.items() if violation.enforced]
    if refusals:
        count = f"{len(refusals)} times: " if len(refusals) > 1 else ""
        raise PolicyRefused(f"refused by the policy: {count}{'. '.join(refusals)}")
    return [_describe_advisory(location, violation) for location, violation in distinct.values()]


def _describe_advisory(location: str, violation: Violation) -> Message:
    """Return the message for the violation of a rule that is not enforced."""
    if location == _GROUPS:
        return Message("group-violates-advisory-rule", *violation.explain(location), place=location)
    return Message("key-violates-advisory-rule", *violation.explain(location), place=location)


# --- private_key -------------------------------------------------------------------------------------------------


def check_private_key(
    option: object, items: Sequence[private_key.KeyItem], predicted: _PrivateKeyReply | None = None
) -> list[Message]:
    """Check the keys of a key generation task against the security policy; return messages or raise PolicyRefused.

    If the policy requires a key on a token to be archived, this also sets the option ``archive: required`` in its item.

    Args:
        option: The value of the option ``policy``.
        predicted: The host's reply from a run in check mode, if there was one.
    """
    policy = policy_loading.load_policy(option)
    # A lost key is reported as lost. The advice to generate another one would lose its data.
    lost = {row["key"] for row in predicted.results if row["action"] == "lost"} if predicted else set()
    violations: LocatedViolations = []
    for item in items:
        if item["key"] in lost:
            continue
        for violation in evaluate_key_options(policy, item):
            violations.append((item["key"], violation))
    if predicted:
        violations += _evaluate_prediction(policy, items, predicted)

    advice = refuse_violations(violations)
    _require_archivable_token_keys(policy, items)
    return advice


def needs_prediction(option: object, items: Sequence[private_key.KeyItem]) -> bool:
    """Return whether checking these keys against the policy needs facts from a run in check mode on the host."""
    policy = policy_loading.load_policy(option)
    return any(_depends_on_host(policy, item) for item in items)


def check_existing_modes(
    option: object, items: Sequence[private_key.KeyItem], reply: _PrivateKeyReply
) -> list[Message]:
    """Return messages for existing key files whose mode violates the policy, and which the task leaves unchanged.

    Only the host knows these modes. Nothing about the files has changed, so they do not block the other keys.
    """
    policy = policy_loading.load_policy(option)
    found = []
    for item, row in zip(items, reply.results):
        if row["state"] != "present" or not row["key_id"] or item["mode"] is not None:
            continue
        for violation in policy_evaluation.evaluate_file(policy, row["usage"], mode=_parse_mode(row["mode"])):
            explained = replace(violation, remedy="name the mode in the task")
            if violation.enforced:
                cause, remedy = explained.explain(row["key"])
                step = offer(remedy.text, "correct")
                found.append(Message("key-mode-violates-policy", cause, step, place=row["key"]))
            else:
                found.append(_describe_advisory(row["key"], explained))
    return found


def check_encryption(option: object, key: str, usage: str | None, is_encrypted: bool) -> None:
    """Raise PolicyRefused if a key file must not be rewritten with a passphrase, or without one."""
    if option is None:
        return
    violations = policy_evaluation.evaluate_file(policy_loading.load_policy(option), usage, encrypted=is_encrypted)
    refuse_violations([(key, violation) for violation in violations])  # generation warns of advisory rules


def evaluate_key_options(policy: Policy, item: private_key.KeyItem) -> list[Violation]:
    """Return the policy violations that follow from a key's options alone."""
    usage = item["usage"]
    violations: list[Violation] = []
    if item["destroy_unarchived"]:
        violations += _evaluate_destroy_unarchived(policy, item)
    if item["state"] == "absent":
        return violations

    violations += policy_evaluation.evaluate_algorithm(policy, usage, item["algorithm"])
    capabilities = _get_capabilities(item["key"])
    violations += policy_evaluation.evaluate_protection(policy, usage, capabilities.protection)
    if capabilities.enforces_key_attributes:
        violations += _evaluate_token_options(policy, item)
    if not capabilities.has_permissions:
        return violations

    violations += policy_evaluation.evaluate_file(
        policy,
        usage,
        mode=_parse_mode(item["mode"] or "0600"),  # the default for a new file
        encrypted=item["passphrase"] is not None,
        owner=_get_account_name(item["owner"]),
        group=_get_account_name(item["group"]),
    )
    return violations


def _evaluate_token_options(policy: Policy, item: private_key.KeyItem) -> Iterable[Violation]:
    """Yield the policy violations in the options of a key that is generated on a PKCS#11 token."""
    usage = item["usage"]
    if item.get("through_memory") and usage in _NONSIGNING:
        yield from policy_evaluation.evaluate_through_memory(policy, usage)
    if item.get("archive") == "never":
        remedy = "set archive: required, or omit the option"
        for violation in policy_evaluation.evaluate_archive(policy, usage, archived=False):
            yield replace(violation, text="archive: never generates a key that cannot be archived", remedy=remedy)

    csr_options = item.get("request")
    if usage and csr_options:
        purposes = csr_options.get("extended_key_usage") or ()
        yield from policy_evaluation.evaluate_certificate(
            policy, usage, key_usage=usages.list_key_usage_bits(usage), extended_key_usage=purposes
        )


def _require_archivable_token_keys(policy: Policy, items: Iterable[private_key.KeyItem]) -> None:
    """Set the option ``archive`` to ``required`` for each key on a PKCS#11 token that the policy requires archiving.

    ``items`` are changed in place, where the option is ``possible`` (archive the key if the token allows it). The token
    then generates the key only if it can be archived.
    """
    for item in items:
        is_decided_now = _get_capabilities(item["key"]).enforces_key_attributes
        if is_decided_now and item["state"] == "present" and item.get("archive") == "possible":
            rule = policy.get_rules(item["usage"]).get("archive")
            if rule and rule.enforced and rule.value == "required":
                item["archive"] = "required"


def _evaluate_destroy_unarchived(policy: Policy, item: private_key.KeyItem) -> Iterable[Violation]:
    """Yield a violation if the policy requires archiving a key whose options allow destroying it without an archive."""
    possible_usages = [item["usage"]] if item["usage"] else _NONSIGNING
    for usage in possible_usages:
        for violation in policy_evaluation.evaluate_archive(policy, usage, archived=False):
            text = "destroy_unarchived: true (or old_keys: expendable) would lose a key without its archive"
            remedy = (
                "omit the option, and archive the key first. If it cannot be archived, override that rule with "
                "archive: allowed in the policy of one run"
            )
            yield replace(violation, text=text, remedy=remedy)


def _depends_on_host(policy: Policy, item: private_key.KeyItem) -> bool:
    """Return whether checking a key's options against the policy needs facts from the managed host.

    That is so if the host may keep an existing key, or chooses a default algorithm, file owner or group.
    """
    if item["state"] == "absent":
        return False

    rules = policy.get_rules(item["usage"])
    may_keep_existing_key = item["regenerate"] in ("never", "partial_idempotence")
    if _get_capabilities(item["key"]).has_permissions:
        if "owners" in rules and item["owner"] is None:
            return True
        if "groups" in rules and item["group"] is None:
            return True
    return may_keep_existing_key or item["algorithm"] is None


def _evaluate_prediction(
    policy: Policy, items: Sequence[private_key.KeyItem], reply: _PrivateKeyReply
) -> LocatedViolations:
    """Return the policy violations of the keys as the host predicts them in check mode.

    A key is skipped if it can be replaced or removed only after the controller has confirmed that it is archived.
    """
    unconfirmed = reply.relay.get("unconfirmed", []) if reply.relay else []
    unconfirmed_locations = {item["key"] for item in unconfirmed}

    violations: LocatedViolations = []
    for item, row in zip(items, reply.results):
        if row["state"] != "present" or row["action"] == "lost" or row["key"] in unconfirmed_locations:
            continue
        for violation in _evaluate_predicted_key(policy, item, row):
            violations.append((row["key"], violation))
    return violations


def _evaluate_predicted_key(policy: Policy, item: private_key.KeyItem, row: private_key.Row) -> list[Violation]:
    """Return the policy violations in the algorithm and file attributes that the host predicts for one key."""
    violations = list(policy_evaluation.evaluate_algorithm(policy, row["usage"], row["algorithm"]))
    if not _get_capabilities(row["key"]).has_permissions:
        return violations

    violations += policy_evaluation.evaluate_file(
        policy,
        row["usage"],
        mode=_parse_mode(row["mode"]),
        owner=row["owner"],
        group=row["group"],
        encrypted=row["encrypted"],
    )
    if item["mode"] is None:
        # The task leaves the mode as it is, which ``check_existing_modes`` reports.
        return [violation for violation in violations if not violation.rule.endswith(".maximum_mode")]
    return violations


# --- csr ---------------------------------------------------------------------------------------------------------


def check_csrs(option: object, items: Sequence[csr.KeyItem], facts: Sequence[csr.KeyItem | csr.Row]) -> list[Message]:
    """Check the CSRs of a task against the policy, and return messages or raise PolicyRefused.

    Args:
        option: The value of the option ``policy``.
        facts: The host's result for each CSR, or the same options as ``items`` before the host has been called.
    """
    policy = policy_loading.load_policy(option)
    violations: LocatedViolations = []
    for item, item_facts in zip(items, facts):
        for violation in _evaluate_csr(policy, item, item_facts):
            violations.append((item["key"], violation))
    return refuse_violations(violations)


def find_csr_refusals(
    option: object, items: Sequence[csr.KeyItem], facts: Sequence[csr.KeyItem | csr.Row]
) -> dict[str, ErrorRow]:
    """Return, by key reference, the error that ``check_csrs`` would raise for that key alone."""
    policy = policy_loading.load_policy(option)
    refusals: dict[str, ErrorRow] = {}
    for item, item_facts in zip(items, facts):
        try:
            refuse_violations((item["key"], violation) for violation in _evaluate_csr(policy, item, item_facts))
        except PolicyRefused as error:
            refusals[item["key"]] = error.build_row()
    return refusals


def _evaluate_csr(policy: Policy, item: csr.KeyItem, facts: csr.KeyItem | csr.Row) -> list[Violation]:
    """Return the policy violations of one CSR: in its algorithm, in its usage extensions, or by skipping archiving.

    ``item`` has the CSR's options. ``facts`` is the host's result for it, or ``item`` before the host has been called.
    """
    usage = facts["usage"]
    purposes = facts.get("extended_key_usage")
    algorithm, key_usage = _read_host_facts(facts)
    violations = list(policy_evaluation.evaluate_algorithm(policy, usage, algorithm))
    if not usage:
        return violations

    violations += policy_evaluation.evaluate_certificate(
        policy, usage, key_usage=key_usage, extended_key_usage=purposes
    )
    if not item["require_receipt"]:
        text = "archive: false or require_receipt: false would have a key certified without its archive"
        remedy = "omit the option, and archive the key first"
        for violation in policy_evaluation.evaluate_archive(policy, usage, archived=False):
            violations.append(replace(violation, text=text, remedy=remedy))
    return violations


def _read_host_facts(facts: csr.KeyItem | csr.Row) -> tuple[str | None, list[str] | None]:
    """Return the key algorithm and the keyUsage bit names that the host reported for a CSR.

    Before the host has been called, ``facts`` has only the task's options for the CSR, and both values are None.
    """
    row = cast(csr.Row, facts)
    return row.get("algorithm"), row.get("key_usage")


# --- key_archive -------------------------------------------------------------------------------------------------


def check_recovery_groups(
    option: object,
    recovery_groups: Sequence[GroupOption],
    key_usages: Iterable[str | None],
    groups: Iterable[RecoveryGroup],
    without_layer: Sequence[str] = (),
) -> list[Message]:
    """Check the recovery groups against the policy for each key usage, and return messages or raise PolicyRefused.

    Args:
        option: The value of the option ``policy``.
        key_usages: The usages of the keys to archive; None for an unknown usage.
        groups: The validated ``recovery_groups``.
        without_layer: The reasons, if any, why this controller cannot add the post-quantum encryption layer.
    """
    policy = policy_loading.load_policy(option)
    group_sizes = [(group.name, group.threshold, len(group.agents)) for group in groups]

    classical_agent_counts = []
    for group in recovery_groups:
        classical_agents = [agent for agent in group["agents"] if not agent.get("post_quantum_certificate")]
        classical_agent_counts.append((group["name"], group["threshold"], len(classical_agents)))

    known_usages = {usage for usage in key_usages if usage}
    violations: list[Violation] = []
    for usage in sorted(known_usages):
        violations += policy_evaluation.evaluate_recovery_groups(policy, usage, group_sizes)
        violations += policy_evaluation.evaluate_post_quantum_layer(
            policy, usage, classical_agent_counts, without_layer
        )
        violations += policy_evaluation.evaluate_layer_algorithm(policy, usage, recovery_groups)
    return refuse_violations((_GROUPS, violation) for violation in violations)


def build_archive_check(option: object) -> Callable[[str | None], ErrorRow | None]:
    """Build a function that takes a key usage, and returns an error if the policy forbids archiving it, or else None.

    ``option`` is the value of the option ``policy``.
    """
    policy = policy_loading.load_policy(option)

    def find_refusal(usage: str | None) -> ErrorRow | None:
        """Return the error class and message if an enforced policy rule forbids archiving keys of this usage."""
        if not usage:
            return None
        for violation in policy_evaluation.evaluate_archive(policy, usage, archived=True):
            if violation.enforced:
                return PolicyRefused(violation.message()).build_row()
        return None

    return find_refusal


# --- helpers -----------------------------------------------------------------------------------------------------


def _get_capabilities(location: str) -> Capabilities:
    return KeyLocation.parse(location).capabilities


def _parse_mode(text: str | None) -> int | None:
    """Parse an octal file mode; return None if it is missing, or malformed so that the host will reject it."""
    if text is None:
        return None
    try:
        return int(text, 8)
    except ValueError:
        return None


def _get_account_name(value: str | None) -> str | None:
    """Return the name of an owner or group; None for a numeric ID, which only the host can resolve."""
    if value is None or value.isdecimal():
        return None
    return value
