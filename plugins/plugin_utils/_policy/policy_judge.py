# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compares facts with a policy. Every function returns a tuple of ``Violation``: data, for refusals and findings alike.

Each takes the policy, the key's usage (None or ``conflict`` when it is unknown; then the rules of ``all_usages``
count) and public facts. A fact that is None is unknown and breaks nothing; a rule that is missing forbids nothing.
Times are aware datetimes in UTC, owners and groups names, modes numbers. Extended key usages are names or dotted OIDs.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timedelta

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.usages import (
    ANY_EXTENDED_KEY_USAGE,
    EXTENDED_KEY_USAGES,
    TLS_EXCHANGE_BITS,
    is_for_tls,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy.policy_rules import Policy, Rule, Violation

Violations = tuple[Violation, ...]

_OIDS = {**EXTENDED_KEY_USAGES, "anyExtendedKeyUsage": ANY_EXTENDED_KEY_USAGE}
_NAMES = {oid: name for name, oid in _OIDS.items()}


def judge_algorithm(policy: Policy, usage: str | None, word: str | None) -> Violations:
    """A key's algorithm, as one word like ``rsa-3072``: ``algorithms`` and ``deprecated_algorithms``."""
    rules = policy.rule_for(usage)
    allowed = rules.get("algorithms")
    deprecated = rules.get("deprecated_algorithms")
    if word is None:
        return ()
    if allowed and not _fits(word, allowed):
        remedy = "generate a new key with an allowed algorithm" if allowed.value else "no key may have this usage"
        return (_make_violation(allowed, usage, f"the algorithm {word} is not allowed", remedy),)
    if deprecated and _fits(word, deprecated):
        remedy = "plan the migration to another algorithm"
        return (_make_violation(deprecated, usage, f"the algorithm {word} is deprecated", remedy, "deprecates"),)
    return ()


def judge_protection(policy: Policy, usage: str | None, place: str | None) -> Violations:
    """Where the key lives, ``file`` or ``token``: ``protection``."""
    rule = policy.rule_for(usage).get("protection")
    if rule is None or place is None or place in _list_words(rule):
        return ()
    remedy = f"generate a new key on a {_list_words(rule)[0]}" if place == "file" else "generate a new key in a file"
    return (_make_violation(rule, usage, f"the key is stored {'on' if place == 'token' else 'in'} a {place}", remedy),)


def judge_file(
    policy: Policy,
    usage: str | None,
    *,
    mode: int | None = None,
    owner: str | None = None,
    group: str | None = None,
    encrypted: bool | None = None,
) -> Violations:
    """A key's file: ``maximum_mode``, ``owners``, ``groups``, ``encrypted_file``.

    The group counts only when the mode is known and gives the group any right.
    """
    rules = policy.rule_for(usage)
    violations = []
    most = rules.get("maximum_mode")
    if most and mode is not None and mode & 0o7777 & ~int(most.value, 8):
        violations.append(
            _make_violation(most, usage, f"the file's mode is {mode & 0o7777:04o}", f"chmod it to {most.value}")
        )
    trusted_group = group if mode is not None and mode & 0o070 else None
    for name, value in (("owners", owner), ("groups", trusted_group)):
        rule = rules.get(name)
        if rule and value is not None and value not in _list_words(rule):
            word = name[:-1]
            tool = "chown" if name == "owners" else "chgrp"
            violations.append(
                _make_violation(rule, usage, f"the file's {word} is {value}", f"{tool} it to one that is allowed")
            )
    rule = rules.get("encrypted_file")
    if rule and encrypted is not None:
        violations += _judge_encryption(rule, usage, encrypted)
    return tuple(violations)


def _judge_encryption(rule: Rule, usage: str | None, encrypted: bool) -> list[Violation]:
    if rule.value == "required" and not encrypted:
        return [_make_violation(rule, usage, "the file is not encrypted", "give the key a passphrase")]
    if rule.value == "never" and encrypted:
        return [_make_violation(rule, usage, "the file is encrypted", "write the key without a passphrase")]
    return []


def judge_archive(policy: Policy, usage: str | None, archived: bool | None) -> Violations:
    """A key's archive, existing or planned: ``archive``."""
    rule = policy.rule_for(usage).get("archive")
    if rule is None or archived is None:
        return ()
    if rule.value == "never" and archived:
        remedy = "do not archive keys of this usage; if it is archived already, revoke its certificates and replace it"
        return (_make_violation(rule, usage, "keys of this usage must not be archived", remedy),)
    if rule.value == "required" and not archived:
        return (_make_violation(rule, usage, "the key is not archived", "archive it with key_archive"),)
    return ()


def judge_recovery_groups(policy: Policy, usage: str | None, groups: Iterable[tuple[str, int, int]]) -> Violations:
    """The recovery groups of an archive, as (name, threshold, number of agents).

    The rules ``required_recovery_groups``, ``allowed_recovery_groups``, ``minimum_threshold``, ``minimum_agents``.
    """
    rules = policy.rule_for(usage)
    sizes = list(groups)
    violations = []
    names = [name for name, dummy, dummy2 in sizes]
    required = rules.get("required_recovery_groups")
    allowed = rules.get("allowed_recovery_groups")
    for missing in [name for name in _list_words(required) if name not in names]:
        violations.append(
            _make_violation(required, usage, f"the recovery group {missing} is missing", "add it to recovery_groups")
        )
    for surplus in [name for name in names if allowed and name not in _list_words(allowed)]:
        remedy = "remove it from recovery_groups"
        violations.append(_make_violation(allowed, usage, f"the recovery group {surplus} is not allowed", remedy))
    for rule_name, index, what, remedy in (
        ("minimum_threshold", 1, "threshold", "raise it"),
        ("minimum_agents", 2, "number of agents", "add agents"),
    ):
        rule = rules.get(rule_name)
        for size in sizes if rule else ():
            if rule and int(size[index]) < rule.value:
                text = f"the {what} of the recovery group {size[0]} is {size[index]}"
                violations.append(_make_violation(rule, usage, text, remedy, "at least"))
    return tuple(violations)


def judge_layers(
    policy: Policy, usage: str | None, groups: Iterable[tuple[str, int, int]], without_layer: Iterable[str] = ()
) -> Violations:
    """``post_quantum_layer``: the recovery groups as (name, threshold, agents without a post-quantum key), and why this
    controller adds no layer, where it does not."""
    rule = policy.rule_for(usage).get("post_quantum_layer")
    if rule is None or rule.value != "required":
        return ()
    unable = [_make_violation(rule, usage, reason, "run this with such a library") for reason in without_layer]
    return tuple(unable) or tuple(
        _make_violation(
            rule,
            usage,
            f"{without} agents of the recovery group {name} have no post-quantum key, and {threshold} can recover a "
            "key",
            "have them run the playbook enrol again, and put their new agent.yml into recovery_groups",
        )
        for name, threshold, without in groups
        if without >= threshold
    )


def judge_cryptoperiod(policy: Policy, usage: str | None, made: datetime | None, now: datetime) -> Violations:
    """A key's age: ``originator_usage_period`` and, for keys that do not sign, ``recipient_usage_period``.

    After the first, no new certificate may name the key. After the second, no host may have the private key.
    """
    violations = []
    for name, what, remedy in (
        ("originator_usage_period", "protect new data", "replace it with a new key, and let its certificates expire"),
        (
            "recipient_usage_period",
            "be used on this host",
            "archive it where that is allowed, and remove it from here; without an archive, this is its only copy",
        ),
    ):
        rule = policy.rule_for(usage).get(name)
        if rule and made is not None and now >= times.find_period_end(made, rule.value):
            over = times.find_period_end(made, rule.value).date().isoformat()
            text = f"the key was generated on {made.date().isoformat()} and may not {what} since {over}"
            violations.append(_make_violation(rule, usage, text, remedy, "for"))
    return tuple(violations)


def judge_certificate(
    policy: Policy,
    usage: str | None,
    *,
    not_before: datetime | None = None,
    not_after: datetime | None = None,
    key_usage: Sequence[str] | None = None,
    extended_key_usage: Sequence[str] | None = None,
) -> Violations:
    """A certificate, or a request for one, of a key of this usage: the rules ``certificate_...``.

    A certificate without an extension has an empty one here, which lacks what is required: give ``()``, not None.
    """
    rules = policy.rule_for(usage)
    violations = _judge_validity(rules, usage, not_before, not_after)
    for kind, have in (("key_usage", key_usage), ("extended_key_usage", extended_key_usage)):
        if have is not None:
            violations += _judge_purposes(rules, usage, kind, have)
    if key_usage is not None and is_for_tls(key_usage or None, extended_key_usage):
        violations += _judge_tls(rules, usage, key_usage)
    return tuple(violations)


def _judge_tls(rules: Mapping[str, Rule], usage: str | None, key_usage: Sequence[str]) -> list[Violation]:
    rule = rules.get("certificate_tls_key_exchange")
    # Without a key usage, a certificate allows both.
    allowed = sorted(TLS_EXCHANGE_BITS.intersection(key_usage or TLS_EXCHANGE_BITS))
    if rule is None or rule.value != "never" or not allowed:
        return []
    text = f"the TLS certificate allows {' and '.join(allowed)}"
    return [_make_violation(rule, usage, text, "have one issued whose only key usage is digitalSignature", "set to")]


def _judge_validity(
    rules: Mapping[str, Rule], usage: str | None, not_before: datetime | None, not_after: datetime | None
) -> list[Violation]:
    rule = rules.get("certificate_max_validity")
    if rule is None or not_before is None or not_after is None:
        return []
    # Both ends belong to the validity period (RFC 5280 section 4.1.2.5).
    if not_after <= times.find_period_end(not_before, rule.value) - timedelta(seconds=1):
        return []
    days = (not_after - not_before).total_seconds() / 86400
    text = f"the certificate is valid for {days:.0f} days"
    return [_make_violation(rule, usage, text, "have a new one issued with a shorter validity", "at most")]


def _judge_purposes(rules: Mapping[str, Rule], usage: str | None, kind: str, have: Sequence[str]) -> list[Violation]:
    present = {_OIDS.get(purpose, purpose) for purpose in have}
    required = rules.get(f"certificate_required_{kind}")
    forbidden = rules.get(f"certificate_forbidden_{kind}")
    title = kind.replace("_", " ")
    return [
        _make_violation(
            required, usage, f"the {title} lacks {_NAMES.get(purpose, purpose)}", "have a certificate with it issued"
        )
        for purpose in [_OIDS.get(purpose, purpose) for purpose in _list_words(required)]
        if purpose not in present
    ] + [
        _make_violation(
            forbidden, usage, f"the {title} has {_NAMES.get(purpose, purpose)}", "have one without it issued", "never"
        )
        for purpose in [_OIDS.get(purpose, purpose) for purpose in _list_words(forbidden)]
        if purpose in present
    ]


def _fits(word: str, rule: Rule) -> bool:
    return any(_matches(word, entry) for entry in _list_words(rule))


def _matches(word: str, entry: str) -> bool:
    """Whether the entry allows the algorithm; ``rsa-3072+`` is RSA of that size or larger."""
    if not entry.endswith("+"):
        return word == entry
    size = word.removeprefix("rsa-")
    return word.startswith("rsa-") and size.isdecimal() and int(size) >= int(entry[4:-1])


def _list_words(rule: Rule | None) -> tuple[str, ...]:
    return rule.value if rule is not None and isinstance(rule.value, tuple) else ()


def _make_violation(rule: Rule | None, usage: str | None, text: str, remedy: str, verb: str = "allows") -> Violation:
    if rule is None:
        raise AssertionError("a missing rule cannot be broken")
    value = rule.value if not isinstance(rule.value, tuple) else ", ".join(rule.value) or "nothing"
    place = "all_usages" if usage in (None, "conflict") else f"usages.{usage}"
    return Violation(
        rule=f"{place}.{rule.name}",
        allowed=f"{verb} {value}",
        text=text,
        source=rule.source,
        severity=rule.severity,
        remedy=remedy,
        enforced=rule.enforced,
        origin=rule.origin,
    )
