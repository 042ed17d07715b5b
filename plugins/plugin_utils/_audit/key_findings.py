# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Findings about single keys: file, usage, certificates, archive, age, policy.

Where the policy has a rule, the rule decides, and gives severity and source. Elsewhere the audit's own defaults decide.
The more serious finding replaces the lesser: an archived key that signs is not also reported as a key with two usages.
"""

from __future__ import annotations

import datetime
import functools
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.usages import NONSIGNING
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import declared_usage, finding_kinds
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.declared_usage import Usage
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.finding_kinds import Kind
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import (
    CertificateSeen,
    Finding,
    KeySeen,
    Moment,
    VaultSeen,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import policy_judge
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy.policy_rules import Policy, Violation

_OPEN_TO_OTHERS = 0o077
_MODE = re.compile("0?[0-7]{3}")
_LAST = datetime.datetime(9000, 1, 1, tzinfo=datetime.timezone.utc)
#: Rules of a policy that have a kind of finding of their own; breaking any other is KL023.
_KINDS = {
    "maximum_mode": finding_kinds.READABLE_BY_OTHERS,
    "owners": finding_kinds.WRONG_OWNER,
    "groups": finding_kinds.WRONG_OWNER,
    "encrypted_file": finding_kinds.NOT_ENCRYPTED,
    "originator_usage_period": finding_kinds.CRYPTOPERIOD_OVER,
    "recipient_usage_period": finding_kinds.CRYPTOPERIOD_OVER,
}


@dataclass(frozen=True)
class Known:
    """What a key is judged by.

    Attributes:
        vault: None without a vault; then archives are not judged.
        signing: key IDs of archived keys that sign, by the evidence.
        of_type: what the policy says of keys of one usage, algorithm and protection, kept from one key to the next.
        of_purposes: the same of certificates of keys of one usage, by what they allow.
    """

    policy: Policy | None
    vault: VaultSeen | None
    moment: Moment
    signing: frozenset[str] = frozenset()
    of_type: dict[tuple[str | None, str | None, bool], tuple[Violation, ...]] = field(default_factory=dict)
    of_purposes: dict[tuple[str | None, tuple[str, ...], tuple[str, ...]], tuple[Violation, ...]] = field(
        default_factory=dict
    )


def judge_key(key: KeySeen, used: Usage, known: Known) -> Iterator[Finding]:
    """Everything that is wrong with one key at one place."""
    yield from _judge_file(key, used, known)
    if key.key_id is None:
        yield _make_finding(
            key, finding_kinds.KEY_UNREADABLE, key.error or "its public key cannot be read without a passphrase"
        )
        return
    if key.key_id not in known.signing:
        yield from _judge_usage(key, used)
    yield from _judge_certificates(key, used, known)
    yield from _judge_archive(key, used, known)
    yield from _judge_policy(key, used, known)


class FirstSight(NamedTuple):
    """The earliest moment at which a key is known to have existed, what shows it, and the moment as that writes it."""

    moment: datetime.datetime
    what: str
    text: str


def find_first_sight(key: KeySeen, vault: VaultSeen | None) -> FirstSight | None:
    """When the key was first seen; None when nothing tells."""
    dated = [
        (certificate.not_before, f"certificate {certificate.source}")
        for certificate in key.certificates
        if certificate.kind == "certificate"
    ]
    if vault and key.key_id:
        dated += [(record.created, "archive record") for record in vault.records.get(key.key_id, ())[:1]]
        dated.append((vault.created.get(key.key_id), "signing register"))
    # A copied or restored file is newer than its key, so the file's time is the last resort.
    for claims in (dated, [(key.modified, "the file's last change")]):
        moments = [FirstSight(moment, what, text) for text, what in claims if text and (moment := parse_moment(text))]
        if moments:
            return min(moments)
    return None


@functools.lru_cache(maxsize=4096)  # a key's times are asked for by several rules
def parse_moment(text: str | None) -> datetime.datetime | None:
    """The moment of a text that a host sent, or None."""
    try:
        moment = times.parse(text) if text else None
    except FormatError:
        return None
    # 9999-12-31 means "no end" (RFC 5280 section 4.1.2.5), and would overflow when a period is added.
    return min(moment, _LAST) if moment else None


def is_archived(key_id: str | None, vault: VaultSeen | None) -> bool | None:
    """Whether the vault has a whole archive of the key; None without a vault."""
    if vault is None or key_id is None:
        return None
    return any((record.key_id, record.number) not in vault.incomplete for record in vault.records.get(key_id, ()))


def read_declared_mode(key: KeySeen) -> int | None:
    """The key's mode in ``keyops_keys``; None for a value that no module takes, such as 384 (0600 without quotes)."""
    text = str(key.declared.get("mode"))
    return int(text, 8) if _MODE.fullmatch(text) else None


def _make_finding(key: KeySeen, kind: Kind, detail: str, subject: str = "", severity: str = "") -> Finding:
    return Finding(kind, key.host, key.place, key.key_id or "", detail, subject, severity)


def _judge_file(key: KeySeen, used: Usage, known: Known) -> Iterator[Finding]:
    rules = known.policy.rule_for(used.name) if known.policy else {}
    if key.mode is not None and key.mode & _OPEN_TO_OTHERS and "maximum_mode" not in rules:
        wanted = read_declared_mode(key)
        if wanted is None or key.mode | wanted != wanted:
            detail = f"its mode is {key.mode:04o}, owner {key.owner}:{key.group}"
            # Mode and owner are part of the fingerprint: with others, it is not the finding that somebody accepted.
            yield _make_finding(
                key, finding_kinds.READABLE_BY_OTHERS, detail, f"{key.mode:04o} {key.owner}:{key.group}"
            )
    for name, have, declared in (
        ("owner", key.owner, key.declared.get("owner")),
        ("group", key.group, key.declared.get("group")),
    ):
        if declared is not None and have is not None and str(declared) != have:
            detail = f"its {name} is {have}, but keyops_keys specifies {declared}"
            yield _make_finding(key, finding_kinds.WRONG_OWNER, detail, f"{name} {have}")
    if key.owner is not None and key.owner.isdigit() and key.declared.get("owner") is None and "owners" not in rules:
        detail = f"its owner is UID {key.owner}, which is not a user on the host"
        yield _make_finding(key, finding_kinds.WRONG_OWNER, detail, f"owner {key.owner}")


def _judge_usage(key: KeySeen, used: Usage) -> Iterator[Finding]:
    if used.is_dual:
        statements = [f"{who}: {name}" for who, name in used.stated.items()]
        others = ", ".join(dict.fromkeys(f"{certificate.host}:{certificate.source}" for certificate in key.elsewhere))
        where = f", also of {others}" if others else ""
        detail = "; ".join(statements) or f"certificates{where}: {', '.join(sorted(used.derived))}"
        yield _make_finding(key, finding_kinds.DUAL_USAGE, detail)
    elif used.name is None:
        yield _make_finding(
            key, finding_kinds.UNKNOWN_USAGE, "no usage is stated in the key, in a certificate or in keyops_keys"
        )
    elif used.stated:
        for certificate in (*key.certificates, *key.elsewhere):
            if beyond := declared_usage.list_surplus_uses(certificate, used.name):
                source = (
                    certificate.source if certificate.host == key.host else f"{certificate.host}:{certificate.source}"
                )
                detail = (
                    f"the {certificate.kind} {source} allows {', '.join(beyond)}, but the key's usage is {used.name}"
                )
                yield _make_finding(
                    key, finding_kinds.USAGE_AGAINST_CERTIFICATE, detail, f"{source} {certificate.kind}"
                )


def _judge_certificates(key: KeySeen, used: Usage, known: Known) -> Iterator[Finding]:
    certified = [certificate for certificate in key.certificates if certificate.kind == "certificate"]
    if known.policy:
        for certificate in certified:
            for broken in _list_certificate_violations(known.policy, used.name, certificate, known):
                yield _make_violation(key, broken, f"{certificate.source}: ")
    is_ssh = bool(key.ssh_uses) or key.container == "openssh"
    # A key that is declared without a request is to have no certificate.
    is_wanted = not key.declared or "request" in key.declared
    if not certified and not is_ssh and is_wanted and not key.on_token:
        requested = " A CSR exists." if key.certificates else ""
        yield _make_finding(
            key, finding_kinds.KEY_WITHOUT_CERTIFICATE, f"no certificate on this host matches it.{requested}"
        )


def _list_certificate_violations(
    policy: Policy, name: str | None, certificate: CertificateSeen, known: Known
) -> tuple[Violation, ...]:
    allows = (name, certificate.key_usage or (), certificate.extended_key_usage or ())
    if allows not in known.of_purposes:
        known.of_purposes[allows] = policy_judge.judge_certificate(
            policy, name, key_usage=allows[1], extended_key_usage=allows[2]
        )
    begin = parse_moment(certificate.not_before)
    end = parse_moment(certificate.not_after)
    return policy_judge.judge_certificate(policy, name, not_before=begin, not_after=end) + known.of_purposes[allows]


def _judge_archive(key: KeySeen, used: Usage, known: Known) -> Iterator[Finding]:
    archived = is_archived(key.key_id, known.vault)
    if archived is not False or used.name not in NONSIGNING:
        return
    rule = known.policy.rule_for(used.name).get("archive") if known.policy else None
    why = f" It cannot be archived: {key.refusal}" if key.refusal else ""
    if rule is None and key.declared.get("archive") not in (False, "never"):
        yield _make_finding(key, finding_kinds.NOT_ARCHIVED, f"its usage is {used.name}.{why}")
    elif rule is not None and rule.value == "required":
        detail = f"its usage is {used.name}, and the policy requires its archive (source: {rule.source}).{why}"
        yield _make_finding(key, finding_kinds.NOT_ARCHIVED, detail, severity=rule.severity)
    elif rule is not None and rule.value == "allowed" and key.declared.get("archive") not in (False, "never"):
        detail = f"its usage is {used.name}; the policy allows an archive, but does not require it.{why}"
        yield _make_finding(key, finding_kinds.NOT_ARCHIVED, detail, severity="low")


def _judge_policy(key: KeySeen, used: Usage, known: Known) -> Iterator[Finding]:
    policy = known.policy
    if policy is None:
        return
    since = find_first_sight(key, known.vault)
    violations: list[Violation] = [
        *_judge_type(key, used, known, policy),
        *policy_judge.judge_file(
            policy, used.name, mode=key.mode, owner=key.owner, group=key.group, encrypted=key.encrypted
        ),
        *policy_judge.judge_cryptoperiod(policy, used.name, since.moment if since else None, known.moment.now),
    ]
    records = known.vault.records.get(key.key_id or "", ()) if known.vault else ()
    if records:
        if key.key_id not in known.signing:
            violations += policy_judge.judge_archive(policy, used.name, True)
        groups = [(group.name, group.threshold, len(group.agents)) for group in records[-1].groups]
        violations += policy_judge.judge_recovery_groups(policy, used.name, groups)
    for broken in violations:
        yield _make_violation(
            key, broken, since=f" (known since: {since.what})" if since and "period" in broken.rule else ""
        )


def _judge_type(key: KeySeen, used: Usage, known: Known, policy: Policy) -> tuple[Violation, ...]:
    kind = (used.name, key.algorithm, key.on_token)
    if kind not in known.of_type:
        known.of_type[kind] = (
            *policy_judge.judge_algorithm(policy, used.name, key.algorithm),
            *policy_judge.judge_protection(policy, used.name, "token" if key.on_token else "file"),
        )
    return known.of_type[kind]


def _make_violation(key: KeySeen, broken: Violation, prefix: str = "", since: str = "") -> Finding:
    kind = _KINDS.get(broken.rule.rsplit(".", 1)[-1], finding_kinds.POLICY_VIOLATION)
    detail = f"{prefix}{broken.text}{since}. Rule {broken.rule}: {broken.allowed} (source: {broken.source})"
    subject = f"{prefix}{broken.rule} {broken.text}"
    return Finding(
        kind, key.host, key.place, key.key_id or "", detail, subject, broken.severity, _write_sentence(broken.remedy)
    )


@functools.lru_cache(maxsize=256)  # a policy has few remedies: one text for all findings that have it
def _write_sentence(text: str) -> str:
    return f"{text[:1].upper()}{text[1:]}."
