# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Rejects, before anything changes, what the policy of a task forbids; and warns of what it only advises against.

Only tasks with a policy come here: a play without one loads none of these files.

The options are judged first, without the host. Some facts only the host knows: the usage of an existing key, the owner
of a new file. They are judged after a call that changes nothing: a prediction, or the first step of key_archive.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import PolicyRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import csr, private_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import GroupOption
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_archive import Refusal
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import usages
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import policy_judge, policy_loading
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy.policy_rules import Policy, Violation

_NONSIGNING = ("key_transport", "key_agreement")

#: The place of a key, and a rule that it breaks.
PlacedViolations = list[tuple[str, Violation]]
_PrivateKeyReply = HostReply[private_key.ProvisionReply | None, private_key.Row]


def refuse_violations(violations: Iterable[tuple[str, Violation]]) -> list[str]:
    """Return warnings of what the policy only advises against.

    Raises:
        PolicyRefused: lists everything that the policy forbids.
    """
    refusals = []
    warnings = []
    for location, violation in dict.fromkeys(violations):  # without duplicates
        message = f"{location}: {violation.message()}"
        if violation.enforced:
            refusals.append(message)
        else:
            warnings.append(message)

    if refusals:
        count = f"{len(refusals)} times: " if len(refusals) > 1 else ""
        raise PolicyRefused(f"refused by the policy, and nothing was changed: {count}{'. '.join(refusals)}")
    return warnings


# --- private_key -------------------------------------------------------------------------------------------------


def check_private_key(
    option: object, items: Sequence[private_key.KeyItem], predicted: _PrivateKeyReply | None = None
) -> list[str]:
    """Return warnings for the keys of a private_key task, as wanted and as predicted, or raise PolicyRefused."""
    policy = policy_loading.load_policy(option)
    violations: PlacedViolations = []
    for item in items:
        for violation in _judge_wished(policy, item):
            violations.append((item["key"], violation))
    if predicted:
        violations += _judge_predicted(policy, items, predicted)

    warnings = refuse_violations(violations)
    _demand_archivable(policy, items)
    return warnings


def needs_prediction(option: object, items: Sequence[private_key.KeyItem]) -> bool:
    """Whether only the host knows what one of these keys will be."""
    policy = policy_loading.load_policy(option)
    return any(_is_up_to_host(policy, item) for item in items)


def warn_of_kept_modes(option: object, items: Sequence[private_key.KeyItem], reply: _PrivateKeyReply) -> list[str]:
    """Warnings for existing files whose mode breaks the policy, and which the task leaves as they are.

    Only the host knows these modes. Nothing about the files has changed, so they do not stop the other keys.
    """
    policy = policy_loading.load_policy(option)
    violations: PlacedViolations = []
    for item, row in zip(items, reply.results):
        if row["state"] != "present" or not row["key_id"] or item["mode"] is not None:
            continue
        for violation in policy_judge.judge_file(policy, row["usage"], mode=_read_mode(row["mode"])):
            advisory = replace(violation, enforced=False, remedy="name the mode in the task")
            violations.append((row["key"], advisory))
    return refuse_violations(violations)


def _judge_wished(policy: Policy, item: private_key.KeyItem) -> list[Violation]:
    usage = item["usage"]
    violations: list[Violation] = []
    if item["destroy_unarchived"]:
        violations += _judge_kept_unarchived(policy, item)
    if item["state"] == "absent":
        return violations

    violations += policy_judge.judge_algorithm(policy, usage, item["algorithm"])
    if _is_on_token(item["key"]):
        violations += policy_judge.judge_protection(policy, usage, "token")
        violations += _judge_wished_on_token(policy, item)
        return violations

    violations += policy_judge.judge_protection(policy, usage, "file")
    violations += policy_judge.judge_file(
        policy,
        usage,
        mode=_read_mode(item["mode"] or "0600"),  # the default for a new file
        encrypted=item["passphrase"] is not None,
        owner=_read_name(item["owner"]),
        group=_read_name(item["group"]),
    )
    return violations


def _judge_wished_on_token(policy: Policy, item: private_key.KeyItem) -> Iterable[Violation]:
    """What is wrong with the options of a key on a token: its archive, and the request made with it."""
    usage = item["usage"]
    if item.get("archive") == "never":
        remedy = "set archive: required, or omit the option"
        for violation in policy_judge.judge_archive(policy, usage, archived=False):
            yield replace(violation, text="archive: never generates a key that cannot be archived", remedy=remedy)

    csr_options = item.get("request")
    if usage and csr_options:
        purposes = csr_options.get("extended_key_usage") or ()
        yield from policy_judge.judge_certificate(
            policy, usage, key_usage=usages.list_key_usage_bits(usage), extended_key_usage=purposes
        )


def _demand_archivable(policy: Policy, items: Iterable[private_key.KeyItem]) -> None:
    """Where the policy requires an archive, let the token make only a key that can be archived."""
    for item in items:
        if _is_on_token(item["key"]) and item["state"] == "present" and item.get("archive") == "possible":
            rule = policy.rule_for(item["usage"]).get("archive")
            if rule and rule.enforced and rule.value == "required":
                item["archive"] = "required"


def _judge_kept_unarchived(policy: Policy, item: private_key.KeyItem) -> Iterable[Violation]:
    possible_usages = [item["usage"]] if item["usage"] else _NONSIGNING
    for usage in possible_usages:
        for violation in policy_judge.judge_archive(policy, usage, archived=False):
            text = "destroy_unarchived: true would lose a key without its archive"
            yield replace(violation, text=text, remedy="omit the option, and archive the key first")


def _is_up_to_host(policy: Policy, item: private_key.KeyItem) -> bool:
    """Whether only the host knows what the key will be: it may keep another key, or use a default of its own."""
    if item["state"] == "absent":
        return False

    rules = policy.rule_for(item["usage"])
    may_keep_existing_key = item["regenerate"] in ("never", "partial_idempotence")
    if not _is_on_token(item["key"]):
        if "owners" in rules and item["owner"] is None:
            return True
        if "groups" in rules and item["group"] is None:
            return True
    return may_keep_existing_key or item["algorithm"] is None


def _judge_predicted(policy: Policy, items: Sequence[private_key.KeyItem], reply: _PrivateKeyReply) -> PlacedViolations:
    """What is wrong with the keys as they will be. A key that waits for the vault's word is skipped."""
    unconfirmed = reply.relay.get("unconfirmed", []) if reply.relay else []
    unconfirmed_locations = {item["key"] for item in unconfirmed}

    violations: PlacedViolations = []
    for item, row in zip(items, reply.results):
        if row["state"] != "present" or row["action"] == "lost" or row["key"] in unconfirmed_locations:
            continue
        for violation in _evaluate_predicted_key(policy, item, row):
            violations.append((row["key"], violation))
    return violations


def _evaluate_predicted_key(policy: Policy, item: private_key.KeyItem, row: private_key.Row) -> list[Violation]:
    """Return the policy violations in the algorithm and file attributes that the host predicts for one key."""
    violations = list(policy_judge.judge_algorithm(policy, row["usage"], row["algorithm"]))
    if _is_on_token(row["key"]):
        return violations

    violations += policy_judge.judge_file(
        policy,
        row["usage"],
        mode=_read_mode(row["mode"]),
        owner=row["owner"],
        group=row["group"],
        encrypted=row["encrypted"],
    )
    if item["mode"] is None:
        # The task leaves the mode as it is, which ``warn_of_kept_modes`` reports.
        return [violation for violation in violations if not violation.rule.endswith(".maximum_mode")]
    return violations


# --- csr ---------------------------------------------------------------------------------------------------------


def check_requests(option: object, items: Sequence[csr.KeyItem], facts: Sequence[csr.KeyItem | csr.Row]) -> list[str]:
    """Return warnings for CSRs, or raise PolicyRefused; ``facts`` are the items themselves, or the host's rows."""
    policy = policy_loading.load_policy(option)
    violations: PlacedViolations = []
    for item, item_facts in zip(items, facts):
        for violation in _evaluate_csr(policy, item, item_facts):
            violations.append((item["key"], violation))
    return refuse_violations(violations)


def _evaluate_csr(policy: Policy, item: csr.KeyItem, facts: csr.KeyItem | csr.Row) -> list[Violation]:
    """Return the policy violations of one CSR: its algorithm, its usage extensions, and a waived archive check."""
    usage = facts["usage"]
    purposes = facts.get("extended_key_usage")
    algorithm, key_usage = _read_host_facts(facts)
    violations = list(policy_judge.judge_algorithm(policy, usage, algorithm))
    if not usage:
        return violations

    violations += policy_judge.judge_certificate(policy, usage, key_usage=key_usage, extended_key_usage=purposes)
    if not item["require_receipt"]:
        text = "require_receipt: false would have a key certified without its archive"
        remedy = "omit the option, and archive the key first"
        for violation in policy_judge.judge_archive(policy, usage, archived=False):
            violations.append(replace(violation, text=text, remedy=remedy))
    return violations


def _read_host_facts(facts: csr.KeyItem | csr.Row) -> tuple[str | None, list[str] | None]:
    """Return the algorithm and the key usage from a host's row. An item has neither, so both are None."""
    row = cast(csr.Row, facts)
    return row.get("algorithm"), row.get("key_usage")


# --- key_archive -------------------------------------------------------------------------------------------------


def check_groups(
    option: object,
    recovery_groups: Sequence[GroupOption],
    key_usages: Iterable[str | None],
    groups: Iterable[RecoveryGroup],
    without_layer: Sequence[str] = (),
) -> list[str]:
    """Return warnings for the recovery groups of keys with these usages, or raise PolicyRefused.

    Args:
        named: the usages, None where none is known.
        groups: the validated ``recovery_groups``.
        without_layer: why this controller adds no post-quantum layer, where it does not.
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
        violations += policy_judge.judge_recovery_groups(policy, usage, group_sizes)
        violations += policy_judge.judge_layers(policy, usage, classical_agent_counts, without_layer)
    return refuse_violations(("recovery_groups", violation) for violation in violations)


def make_archive_check(option: object) -> Callable[[str | None], Refusal | None]:
    """Make a function that returns the refusal for keys of a usage that the policy forbids to archive, or None."""
    policy = policy_loading.load_policy(option)

    def find_refusal(usage: str | None) -> Refusal | None:
        if not usage:
            return None
        for violation in policy_judge.judge_archive(policy, usage, archived=True):
            if violation.enforced:
                return {"class": "PolicyRefused", "message": violation.message()}
        return None

    return find_refusal


# --- helpers -----------------------------------------------------------------------------------------------------


def _is_on_token(key_location: str) -> bool:
    return key_location.lower().startswith("pkcs11:")


def _read_mode(text: str | None) -> int | None:
    """The mode's number; None for a text that the host will reject."""
    if text is None:
        return None
    try:
        return int(text, 8)
    except ValueError:
        return None


def _read_name(value: str | None) -> str | None:
    """Return the name of an owner or group; None for a numeric ID, which only the host can resolve."""
    if value is None or value.isdecimal():
        return None
    return value
