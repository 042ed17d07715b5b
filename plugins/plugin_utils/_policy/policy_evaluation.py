# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate facts against a policy. Each public function returns a tuple of ``Violation``, for refusals and findings.

Each takes the policy, the key's usage and public facts. If the usage is unknown (None or ``conflict``), the rules of
``all_usages`` apply. A fact that is None is unknown and violates nothing, and a missing rule forbids nothing. Times are
aware datetimes in UTC, owners and groups are names, and modes are numbers. Extended key usages are names or OIDs.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any

from ...module_utils._base.algorithms import SIGNING, is_kem
from ...module_utils._base.errors import FormatError
from ...module_utils._base.formats import periods
from ...module_utils._pki.keys import identity, pem
from ...module_utils._pki.usage.usages import ANY_EXTENDED_KEY_USAGE, EXTENDED_KEY_USAGES, TLS_EXCHANGE_BITS, is_for_tls
from .policy_rules import Policy, Rule, Violation

Violations = tuple[Violation, ...]

_OIDS_BY_NAME = {**EXTENDED_KEY_USAGES, "anyExtendedKeyUsage": ANY_EXTENDED_KEY_USAGE}
_NAMES_BY_OID = {oid: name for name, oid in _OIDS_BY_NAME.items()}

#: For each cryptoperiod: the name of its rule, what the key may no longer do after it, and the remedy.
_CRYPTOPERIODS = (
    ("originator_usage_period", "protect new data", "replace it with a new key, and let its certificates expire"),
    (
        "recipient_usage_period",
        "be used on this host",
        "archive it where that is allowed, and remove it from here; without an archive, this is its only copy",
    ),
)


def evaluate_algorithm(policy: Policy, usage: str | None, algorithm: str | None) -> Violations:
    """Return the violations of the policy rules ``algorithms`` and ``deprecated_algorithms`` by a key's algorithm.

    ``algorithm`` is a name such as ``rsa-3072``; None means unknown, and violates nothing.
    """
    rules = policy.get_rules(usage)
    if algorithm is None:
        return ()

    allowed = rules.get("algorithms")
    if allowed and not _matches_rule(algorithm, allowed):
        remedy = "generate a new key with an allowed algorithm" if allowed.value else "no key may have this usage"
        if algorithm == "x25519" and allowed.value:
            remedy += " or, since age has no other, extend the policy with x25519 (docs/how-to/disks-and-age.md)"
        return (_build_violation(allowed, usage, f"the algorithm {algorithm} is not allowed", remedy),)

    deprecated = rules.get("deprecated_algorithms")
    if deprecated and _matches_rule(algorithm, deprecated):
        remedy = "plan the migration to another algorithm"
        return (_build_violation(deprecated, usage, f"the algorithm {algorithm} is deprecated", remedy, "deprecates"),)
    return ()


def evaluate_protection(policy: Policy, usage: str | None, storage: str | None) -> Violations:
    """Return a violation if the policy rule ``protection`` forbids where a key is stored: ``file`` or ``token``."""
    rule = policy.get_rules(usage).get("protection")
    allowed = _list_values(rule)
    if rule is None or storage is None or storage in allowed:
        return ()

    # These are the values of the policy's rule.
    if storage == "file":
        remedy = f"generate a new key on a {allowed[0]}"
    else:
        remedy = "generate a new key in a file"
    preposition = "on" if storage == "token" else "in"
    return (_build_violation(rule, usage, f"the key is stored {preposition} a {storage}", remedy),)


def evaluate_extractable(policy: Policy, usage: str | None) -> Violations:
    """Return a violation if the rule ``extractable`` forbids a key that its token may wrap."""
    rule = policy.get_rules(usage).get("extractable")
    if rule is None or rule.value != "never":
        return ()
    remedy = "remove extractable from its item, and rotate a key that is already extractable"
    return (_build_violation(rule, usage, "the key is extractable", remedy, "set to"),)


def evaluate_through_memory(policy: Policy, usage: str | None) -> Violations:
    """Return a violation if the rule ``through_memory`` forbids a key that enters its token in plaintext."""
    rule = policy.get_rules(usage).get("through_memory")
    if rule is None or rule.value != "never":
        return ()
    remedy = "remove through_memory from its item, and generate new keys on a token that can wrap them"
    return (_build_violation(rule, usage, "the key may pass through its host's memory", remedy, "set to"),)


def evaluate_file(
    policy: Policy,
    usage: str | None,
    *,
    mode: int | None = None,
    owner: str | None = None,
    group: str | None = None,
    encrypted: bool | None = None,
) -> Violations:
    """Evaluate a key file against the rules ``maximum_mode``, ``owners``, ``groups`` and ``encrypted_file``.

    The group is evaluated only if the mode is known and gives the group any permission.
    """
    rules = policy.get_rules(usage)
    violations = []

    mode_rule = rules.get("maximum_mode")
    if mode_rule and mode is not None:
        permissions = mode & 0o7777
        if permissions & ~int(mode_rule.value, 8):
            text = f"the file's mode is {permissions:04o}"
            violations.append(_build_violation(mode_rule, usage, text, f"chmod it to {mode_rule.value}"))

    owner_rule = rules.get("owners")
    if owner_rule and owner is not None and owner not in _list_values(owner_rule):
        text = f"the file's owner is {owner}"
        violations.append(_build_violation(owner_rule, usage, text, "chown it to one that is allowed"))

    group_rule = rules.get("groups")
    group_has_access = mode is not None and mode & 0o070 != 0
    if group_rule and group_has_access and group is not None and group not in _list_values(group_rule):
        text = f"the file's group is {group}"
        violations.append(_build_violation(group_rule, usage, text, "chgrp it to one that is allowed"))

    encryption_rule = rules.get("encrypted_file")
    if encryption_rule and encrypted is not None:
        violations += _evaluate_encryption(encryption_rule, usage, encrypted)
    return tuple(violations)


def _evaluate_encryption(rule: Rule, usage: str | None, encrypted: bool) -> list[Violation]:
    """Evaluate whether a key file is encrypted against the rule ``encrypted_file``."""
    if rule.value == "required" and not encrypted:
        return [_build_violation(rule, usage, "the file is not encrypted", "give the key a passphrase")]
    if rule.value == "never" and encrypted:
        return [_build_violation(rule, usage, "the file is encrypted", "write the key without a passphrase")]
    return []


def evaluate_archive(policy: Policy, usage: str | None, archived: bool | None) -> Violations:
    """Return a violation if the policy requires archiving a key that is not archived, or forbids it for one that is.

    ``archived`` also covers a key that is about to be archived; None means unknown, and violates nothing.
    """
    rule = policy.get_rules(usage).get("archive")
    if rule is None or archived is None:
        return ()

    if rule.value == "never" and archived:
        remedy = "do not archive keys of this usage; if it is archived already, revoke its certificates and replace it"
        return (_build_violation(rule, usage, "keys of this usage must not be archived", remedy),)
    if rule.value == "required" and not archived:
        return (_build_violation(rule, usage, "the key is not archived", "archive it with key_archive"),)
    return ()


def evaluate_delivery(policy: Policy, usage: str) -> Violations:
    """Return a violation unless the rule ``export`` lets the playbook people write a new key to its owner's file.

    This is the one rule that forbids something by its absence: the default for a signing usage is ``never``.
    """
    needed = "once" if usage in SIGNING else "allowed"
    rule = policy.get_rules(usage).get("export")
    if rule is None and usage in SIGNING:
        rule = Rule("export", f"usages.{usage}", "never, its default", "", "high", enforced=True, origin="")
    if rule is None or rule.value == needed:
        return ()
    remedy = f"set usages.{usage}.export: {needed} in the policy, or remove the entry"
    return (_build_violation(rule, usage, "the key would be delivered in a file", remedy, "set to"),)


def evaluate_recovery_groups(policy: Policy, usage: str | None, groups: Iterable[tuple[str, int, int]]) -> Violations:
    """Evaluate the names, thresholds and sizes of an archived key's recovery groups against the policy.

    The rules are ``required_recovery_groups``, ``allowed_recovery_groups``, ``minimum_threshold`` and
    ``minimum_agents``.

    Args:
        groups: The name, threshold and number of agents of each recovery group.
    """
    rules = policy.get_rules(usage)
    group_sizes = list(groups)
    names = [name for name, _threshold, _agent_count in group_sizes]
    violations = []

    required = rules.get("required_recovery_groups")
    for name in _list_values(required):
        if name not in names:
            text = f"the recovery group {name} is missing"
            violations.append(_build_violation(required, usage, text, "add it to recovery_groups"))

    allowed = rules.get("allowed_recovery_groups")
    for name in names:
        if allowed and name not in _list_values(allowed):
            text = f"the recovery group {name} is not allowed"
            violations.append(_build_violation(allowed, usage, text, "remove it from recovery_groups"))

    minimum_threshold = rules.get("minimum_threshold")
    for name, threshold, _agent_count in group_sizes:
        if minimum_threshold and int(threshold) < minimum_threshold.value:
            text = f"the threshold of the recovery group {name} is {threshold}"
            violations.append(_build_violation(minimum_threshold, usage, text, "raise it", "at least"))

    minimum_agents = rules.get("minimum_agents")
    for name, _threshold, agent_count in group_sizes:
        if minimum_agents and int(agent_count) < minimum_agents.value:
            text = f"the number of agents of the recovery group {name} is {agent_count}"
            violations.append(_build_violation(minimum_agents, usage, text, "add agents", "at least"))
    return tuple(violations)


def evaluate_post_quantum_layer(
    policy: Policy, usage: str | None, groups: Iterable[tuple[str, int, int]], without_layer: Iterable[str] = ()
) -> Violations:
    """Return violations if the policy requires post-quantum encryption of archived keys, and it is not ensured.

    Under the rule ``post_quantum_layer``, the recovery agents without a post-quantum key must not form a quorum.

    Args:
        groups: For each recovery group, its name, its threshold and the number of agents without a post-quantum key.
        without_layer: The reasons, if any, why this controller cannot add the post-quantum encryption layer.
    """
    rule = policy.get_rules(usage).get("post_quantum_layer")
    if rule is None or rule.value != "required":
        return ()

    violations = [_build_violation(rule, usage, reason, "run this with such a library") for reason in without_layer]
    if violations:
        return tuple(violations)

    for name, threshold, classical_agent_count in groups:
        if classical_agent_count >= threshold:
            text = (
                f"{classical_agent_count} agents of the recovery group {name} have no post-quantum key, and "
                f"{threshold} can recover a key"
            )
            remedy = "have them run keyops-agent enrol again, and put their new agent.yml into recovery_groups"
            violations.append(_build_violation(rule, usage, text, remedy))
    return tuple(violations)


def evaluate_layer_algorithm(policy: Policy, usage: str | None, groups: Iterable[Mapping[str, Any]]) -> Violations:
    """Return a violation for each agent in the option ``recovery_groups`` whose ML-KEM key is too weak."""
    rule = policy.get_rules(usage).get("minimum_layer_algorithm")
    if rule is None:
        return ()
    # Imported here, because the post-quantum modules take about 30 ms to load, and few policies have this rule.
    from ...module_utils._custody.sealing import post_quantum_keys

    remedy = f"have the agent {post_quantum_keys.advise_new_keys(rule.value)}"
    violations = []
    for name, algorithm in _list_layer_algorithms(groups):
        if post_quantum_keys.is_weaker(algorithm, rule.value):
            text = f"the post-quantum key of the agent {name} is {algorithm}"
            violations.append(_build_violation(rule, usage, text, remedy, "at least"))
    return tuple(violations)


def _list_layer_algorithms(groups: Iterable[Mapping[str, Any]]) -> Iterator[tuple[str, str]]:
    """Yield the name and the parameter set of each agent who has an ML-KEM certificate."""
    for group in groups:
        for agent in group.get("agents") or ():
            try:
                certificate = pem.read_single_block(str(agent.get("post_quantum_certificate")), pem.CERTIFICATE)
                algorithm = identity.read_algorithm_name(identity.public_key_of_certificate(certificate))
            except FormatError:
                continue  # it is missing, or archiving reports that it is invalid
            if is_kem(algorithm):
                yield str(agent.get("name")), algorithm


def evaluate_cryptoperiod(policy: Policy, usage: str | None, generated: datetime | None, now: datetime) -> Violations:
    """Return a violation for each of the policy's cryptoperiods (NIST SP 800-57) that a key has outlived.

    After ``originator_usage_period``, no new certificate may be issued for the key. After ``recipient_usage_period``,
    which applies to encryption keys, no host may have the private key. If ``generated`` is None, the key's age is
    unknown, and violates nothing.
    """
    rules = policy.get_rules(usage)
    violations = []
    for rule_name, activity, remedy in _CRYPTOPERIODS:
        rule = rules.get(rule_name)
        if not rule or generated is None:
            continue

        period_end = periods.add_period(generated, rule.value)
        if now >= period_end:
            start_date = generated.date().isoformat()
            end_date = period_end.date().isoformat()
            text = f"the key was generated on {start_date} and may not {activity} since {end_date}"
            violations.append(_build_violation(rule, usage, text, remedy, "for"))
    return tuple(violations)


def evaluate_certificate(
    policy: Policy,
    usage: str | None,
    *,
    not_before: datetime | None = None,
    not_after: datetime | None = None,
    key_usage: Sequence[str] | None = None,
    extended_key_usage: Sequence[str] | None = None,
) -> Violations:
    """Evaluate the validity period and usage extensions of a certificate or CSR against the ``certificate_*`` rules.

    For an absent extension, pass ``()``, which lacks every required value. None means that the extension is unknown.
    """
    rules = policy.get_rules(usage)
    violations = _evaluate_validity(rules, usage, not_before, not_after)
    if key_usage is not None:
        violations += _evaluate_usage_extension(rules, usage, "key_usage", key_usage)
    if extended_key_usage is not None:
        violations += _evaluate_usage_extension(rules, usage, "extended_key_usage", extended_key_usage)
    if key_usage is not None and is_for_tls(key_usage or None, extended_key_usage):
        violations += _evaluate_tls_key_exchange(rules, usage, key_usage)
    return tuple(violations)


def _evaluate_tls_key_exchange(
    rules: Mapping[str, Rule], usage: str | None, key_usage: Sequence[str]
) -> list[Violation]:
    """Return a violation if a TLS certificate's keyUsage allows more than signing, and the policy forbids that."""
    rule = rules.get("certificate_tls_key_exchange")
    # A certificate without keyUsage allows both kinds of key exchange.
    further_bits = sorted(set(key_usage or TLS_EXCHANGE_BITS) - {"digitalSignature"})
    if rule is None or rule.value != "never" or not further_bits:
        return []

    text = f"the TLS certificate allows {' and '.join(further_bits)}"
    return [_build_violation(rule, usage, text, "have one issued whose only key usage is digitalSignature", "set to")]


def _evaluate_validity(
    rules: Mapping[str, Rule], usage: str | None, not_before: datetime | None, not_after: datetime | None
) -> list[Violation]:
    """Return a violation if a certificate's validity period is longer than ``certificate_max_validity``."""
    rule = rules.get("certificate_max_validity")
    if rule is None or not_before is None or not_after is None:
        return []

    # The validity period includes both notBefore and notAfter (RFC 5280 section 4.1.2.5).
    latest_not_after = periods.add_period(not_before, rule.value) - timedelta(seconds=1)
    if not_after <= latest_not_after:
        return []

    days = (not_after - not_before).total_seconds() / 86400
    text = f"the certificate is valid for {days:.0f} days"
    return [_build_violation(rule, usage, text, "have a new one issued with a shorter validity", "at most")]


def _evaluate_usage_extension(
    rules: Mapping[str, Rule], usage: str | None, extension: str, values: Sequence[str]
) -> list[Violation]:
    """Return a violation for each required value that a usage extension lacks, and each forbidden one that it has.

    Args:
        extension: ``key_usage`` or ``extended_key_usage``.
    """
    present = {_OIDS_BY_NAME.get(value, value) for value in values}
    title = extension.replace("_", " ")
    violations = []

    required = rules.get(f"certificate_required_{extension}")
    for value in _list_values(required):
        purpose = _OIDS_BY_NAME.get(value, value)
        if purpose not in present:
            text = f"the {title} lacks {_NAMES_BY_OID.get(purpose, purpose)}"
            violations.append(_build_violation(required, usage, text, "have a certificate with it issued"))

    forbidden = rules.get(f"certificate_forbidden_{extension}")
    for value in _list_values(forbidden):
        purpose = _OIDS_BY_NAME.get(value, value)
        if purpose in present:
            text = f"the {title} has {_NAMES_BY_OID.get(purpose, purpose)}"
            violations.append(_build_violation(forbidden, usage, text, "have one without it issued", "never"))
    return violations


def _matches_rule(algorithm: str, rule: Rule) -> bool:
    """Return whether an algorithm matches any entry in a rule's list of algorithms."""
    return any(_matches_entry(algorithm, entry) for entry in _list_values(rule))


def _matches_entry(algorithm: str, entry: str) -> bool:
    """Return whether an algorithm matches one entry of a rule; ``rsa-3072+`` matches RSA of that size or larger."""
    if not entry.endswith("+"):
        return algorithm == entry

    bits = algorithm.removeprefix("rsa-")
    if not algorithm.startswith("rsa-") or not bits.isdecimal():
        return False
    minimum_bits = int(entry[len("rsa-") : -1])
    return int(bits) >= minimum_bits


def _list_values(rule: Rule | None) -> tuple[str, ...]:
    """Return the items of a policy rule whose value is a list, or ``()`` for any other rule or None."""
    if rule is not None and isinstance(rule.value, tuple):
        return rule.value
    return ()


def _build_violation(rule: Rule | None, usage: str | None, text: str, remedy: str, verb: str = "allows") -> Violation:
    """Build the record of a violated policy rule; ``rule`` must not be None.

    ``usage`` is the key's purpose, or None if unknown. ``text`` states the problem, and ``remedy`` how to solve it.
    ``verb`` introduces the rule's value in the message, as in "at least 3".
    """
    if rule is None:
        raise AssertionError("a missing rule cannot be broken")

    value = rule.value
    if isinstance(value, tuple):
        value = ", ".join(value) or "nothing"
    section = "all_usages" if usage in (None, "conflict") else f"usages.{usage}"
    return Violation(
        rule=rule.path,
        usage_rule=f"{section}.{rule.name}",
        allowed=f"{verb} {value}",
        text=text,
        source=rule.source,
        severity=rule.severity,
        remedy=remedy,
        enforced=rule.enforced,
        origin=rule.origin,
    )
