# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find problems with individual keys: their file, usage, certificates, archive, age and compliance with the policy.

If the policy has a rule for something, that rule decides, and supplies the severity and source. Otherwise the audit's
defaults apply. A more serious finding replaces a lesser one: an archived key that signs is not also reported as a key
with two usages.
"""

from __future__ import annotations

import datetime
import functools
import re
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from ....module_utils._base.formats.key_file_formats import PKCS12
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.usage.usages import NONSIGNING
from ....module_utils._protocol.private_key_info import AGE, AGE_EMBEDDED, EXPORT, IN_CONFIGURATION, TSS2, WIREGUARD
from ..._policy import policy_evaluation
from ..._policy.policy_rules import Policy, Violation, describe_source
from ..._state.ledger import signing_register
from ..host_survey.host_rows import parse_timestamp
from ..host_survey.survey import ObservedCertificate, ObservedKey
from . import declared_usage, finding_kinds, finding_steps, fleet_keys, kept_files, token_exposure
from .declared_usage import Usage
from .finding_kinds import Kind
from .fleet_facts import AuditTime, Finding, ObservedVault
from .renewal_plans import Planner

_OPEN_TO_OTHERS = 0o077
_MODE = re.compile("0?[0-7]{3}")
_SET_VAULT = finding_steps.build_single_step(
    "Set keyops_vault for the audit. If the key needs no archive, set archive: false in its item.", "correct"
)
_ARCHIVE_DESTROYED = finding_steps.build_remedy(
    "Its agents have decided to destroy its archive, so it cannot be archived again. Replace and remove the key. While "
    "it is still needed, accept this finding.",
    finding_steps.ACCEPT,
)
_ARCHIVE_REFUSED = finding_steps.build_remedy(
    "The playbook apply refuses it, and says why. If it may have signed, replace it, and keep it until its data is "
    "decrypted. Until then, accept this finding.",
    finding_steps.ACCEPT,
)
_ARCHIVE_ROTATED = finding_steps.build_remedy(
    "Run the playbook apply before it is lost. Add it to keyops_keys first if the "
    "current key of its item was delivered or removed, or is selected by id=.",
    finding_steps.ADD_ITEM,
    finding_steps.APPLY,
)
_ARCHIVE_KEYSTORE = finding_steps.build_remedy(
    "Run the playbook archive before it is lost: apply accepts such a keystore only in an item with match.",
    finding_steps.define("Run the playbook archive", "run", playbook="archive"),
)
_DECLARE_KEYSTORE = finding_steps.build_remedy("Add it to keyops_keys. ", finding_steps.ADD_ITEM) + _ARCHIVE_KEYSTORE
_DECLARE_AND_ARCHIVE = finding_steps.build_remedy(
    "Add it to keyops_keys and run the playbook apply before it is lost: data encrypted to it cannot be decrypted "
    "without it.",
    finding_steps.ADD_ITEM,
    finding_steps.THEN_APPLY,
)
#: By container, the remedy for a key that cannot be archived where it is.
_ARCHIVE_UNSUPPORTED: dict[str, Remedy | str] = {
    AGE_EMBEDDED: "Move it to an identity file, declare that with format: age, and run the playbook apply.",
    TSS2: finding_steps.build_remedy(
        "It is lost with its TPM. Encrypt its data to an archived key too, and accept this finding.",
        finding_steps.ACCEPT,
    ),
}
_DECLARE_AGE_FILE = finding_steps.build_remedy(
    "Add it to keyops_keys with format: age, and run the playbook apply before it is lost.",
    finding_steps.ADD_ITEM,
    finding_steps.THEN_APPLY,
)
_AWAIT_RETENTION = (
    "This key is already replaced, and is kept for old data. Add this finding to keyops_audit_accepted while you need "
    "the key. apply removes it only if keyops_rotate_keep or the policy sets a period."
)
_DECLARE_REQUESTER_KEY = finding_steps.build_remedy(
    "This key signs the host's recovery requests, so it cannot be an ML-DSA key. Declare it in keyops_keys with usage: "
    "signature and another algorithm, and run apply while no request is open. If none is better, accept this finding.",
    finding_steps.ACCEPT,
)
_RESTRICT_CONFIGURATION = (
    "Restrict the file to root and its service; keyops_audit_fix does not change it. Replace the key unless every user "
    "of this host is trusted with it."
)

#: The policy rules that have their own kind of finding. A violation of any other rule is KL023.
_KIND_BY_RULE = {
    "maximum_mode": finding_kinds.READABLE_BY_OTHERS,
    "owners": finding_kinds.WRONG_OWNER,
    "groups": finding_kinds.WRONG_OWNER,
    "encrypted_file": finding_kinds.NOT_ENCRYPTED,
    "originator_usage_period": finding_kinds.CRYPTOPERIOD_OVER,
    "recipient_usage_period": finding_kinds.CRYPTOPERIOD_OVER,
}

#: A key's usage, its algorithm, its protection and its container.
_KeyType = tuple[str | None, str | None, str, str | None]
#: A key's usage, and the key usage and extended key usage of its certificate.
_CertificatePurposes = tuple[str | None, tuple[str, ...], tuple[str, ...]]
_CAUSED_BY_CHECKOUTS = (finding_kinds.READABLE_BY_OTHERS, finding_kinds.WRONG_OWNER)


@dataclass(frozen=True)
class KeyContext:
    """The context in which all keys of one audit are evaluated.

    Attributes:
        vault: None if there is no vault, in which case no archive can be confirmed.
        planner: Supplies the remedies that depend on what a rotation would do.
        signing_key_ids: The IDs of the archived keys with evidence that they sign.
        agent_key_ids: The IDs of the recovery agents' own keys.
        violations_by_key_type: A cache of the policy violations that follow from a key's usage, algorithm and
            protection.
        violations_by_purposes: A cache of the policy violations that follow from a key's usage and what its certificate
            allows.
    """

    policy: Policy | None
    vault: ObservedVault | None
    audit_time: AuditTime
    planner: Planner
    signing_key_ids: frozenset[str] = frozenset()
    agent_key_ids: frozenset[str] = frozenset()
    violations_by_key_type: dict[_KeyType, tuple[Violation, ...]] = field(default_factory=dict)
    violations_by_purposes: dict[_CertificatePurposes, tuple[Violation, ...]] = field(default_factory=dict)


def evaluate_key(key: ObservedKey, usage: Usage, context: KeyContext) -> Iterator[Finding]:
    """Yield all audit findings for one private key at one location."""
    yield from _evaluate_file(key, usage, context)
    if key.key_id is None:
        return  # location_findings.py reports it

    if key.key_id not in context.signing_key_ids:
        yield from _evaluate_usage(key, usage, context.vault)
    yield from _evaluate_certificates(key, usage, context)
    yield from _evaluate_archive(key, usage, context)
    yield from _evaluate_policy(key, usage, context)
    yield from _evaluate_exposure(key, usage, context)


def evaluate_ca_key(key: ObservedKey, context: KeyContext) -> Iterator[Finding]:
    """Yield the findings about the file and the policy for a key that the inventory names as that of a CA."""
    usage = Usage("certificate_signing", {}, frozenset())
    findings = [
        *_evaluate_file(key, usage, context),
        *_evaluate_certificate_policy(key, usage, context),
        *_evaluate_policy(key, usage, context),
        *_evaluate_exposure(key, usage, context),
    ]
    rules = context.policy.get_rules(usage.name) if context.policy else {}
    own_rules = [rule for rule in rules.values() if rule.section == f"usages.{usage.name}" and not rule.is_inherited]
    tolerated = []
    # An encrypted key is often kept with the inventory, and Git stores neither its mode nor its owner.
    if key.encrypted:
        required = [_KIND_BY_RULE.get(rule.name) for rule in own_rules]
        tolerated = [kind for kind in _CAUSED_BY_CHECKOUTS if kind not in required]
    for finding in findings:
        yield replace(finding, severity="low") if finding.kind in tolerated else finding


class EarliestTime(NamedTuple):
    """The earliest time at which a key is known to have existed.

    Attributes:
        source: A description of the source of this time, such as a certificate.
        text: The time as that source writes it.
    """

    time: datetime.datetime
    source: str
    text: str


def estimate_creation_time(key: ObservedKey, vault: ObservedVault | None) -> EarliestTime | None:
    """Estimate when a key was generated, from the vault, its certificates or its file. Return None if unknown."""
    timestamps: list[tuple[str | None, str]] = []
    if vault and key.key_id:
        revisions = vault.records.get(key.key_id)
        if revisions:
            timestamps.append((revisions[0].created, "archive record"))
        if key.key_id in vault.created:
            timestamps.append((vault.created[key.key_id], "signing register"))

    # An adopted key is older than its records. A kept certificate may have been refused for its dates.
    has_records = bool(timestamps)
    for certificate in key.certificates:
        if certificate.kind == "certificate" and not (has_records and kept_files.is_kept(certificate, vault)):
            timestamps.append((certificate.not_before, f"certificate {certificate.source}"))

    earliest = _choose_earliest(timestamps)
    if earliest:
        return earliest
    # A copied, restored or rewritten file is newer than its key, so the file's time is the last resort.
    return _choose_earliest([(key.modified, "the file's last change")])


def _choose_earliest(timestamps: list[tuple[str | None, str]]) -> EarliestTime | None:
    """Return the earliest valid time among pairs of a timestamp and its source, or None."""
    candidates = []
    for text, source in timestamps:
        if not text:
            continue
        time = parse_timestamp(text)
        if time:
            candidates.append(EarliestTime(time, source, text))
    return min(candidates, default=None)


def is_archived(key_id: str | None, vault: ObservedVault | None) -> bool | None:
    """Return whether the vault has a complete archive of the key, or None without a vault or key ID."""
    if vault is None or key_id is None:
        return None
    revisions = vault.records.get(key_id, ())
    return any((revision.key_id, revision.number) not in vault.incomplete for revision in revisions)


def read_declared_mode(key: ObservedKey) -> int | None:
    """Return the file mode that the inventory specifies for a private key.

    Return None if there is none, or if the modules would reject it.
    """
    text = str(key.declared.options.get("mode"))
    if not _MODE.fullmatch(text):
        return None
    return int(text, 8)


def _build_finding(key: ObservedKey, kind: Kind, detail: str, subject: str = "", severity: str = "") -> Finding:
    """Build an audit finding with the host, location and ID of this key.

    ``subject`` distinguishes findings of the same kind for one key. An empty ``severity`` means the kind's default.
    """
    return Finding(kind, key.host, key.location, key.key_id or "", detail, subject, severity)


def _evaluate_file(key: ObservedKey, usage: Usage, context: KeyContext) -> Iterator[Finding]:
    """Yield audit findings if others may access a key file, or its owner or group is not the expected one.

    The key's settings in the inventory and the policy take precedence over the audit's defaults.
    """
    rules = context.policy.get_rules(usage.name) if context.policy else {}

    if key.mode is not None and key.mode & _OPEN_TO_OTHERS and "maximum_mode" not in rules:
        declared_mode = read_declared_mode(key)
        if key.container == WIREGUARD and key.group == "systemd-network":
            declared_mode = 0o640  # systemd-networkd reads its keys through this group
        delivered = context.vault.delivered if context.vault else None
        if delivered and (key.host, key.path) in delivered.people.waiting:
            declared_mode = 0o640  # a person's file is taken through its directory's group
        if declared_mode is None or (key.mode | declared_mode) != declared_mode:
            detail = f"its mode is {key.mode:04o}, owner {key.owner}:{key.group}"
            # The mode and owner are part of the fingerprint, so an acceptance lapses when they change.
            subject = f"{key.mode:04o} {key.owner}:{key.group}"
            finding = _build_finding(key, finding_kinds.READABLE_BY_OTHERS, detail, subject)
            if key.container in IN_CONFIGURATION:
                finding = replace(finding, remedy=_RESTRICT_CONFIGURATION)
            yield finding

    declared_owner = key.declared.options.get("owner")
    declared_group = key.declared.options.get("group")
    for name, actual, declared in (("owner", key.owner, declared_owner), ("group", key.group, declared_group)):
        if declared is not None and actual is not None and str(declared) != actual:
            detail = f"its {name} is {actual}, but keyops_keys specifies {declared}"
            yield _build_finding(key, finding_kinds.WRONG_OWNER, detail, f"{name} {actual}")

    has_numeric_owner = key.owner is not None and key.owner.isdigit()
    if has_numeric_owner and declared_owner is None and "owners" not in rules:
        detail = f"its owner is UID {key.owner}, which is not a user on the host"
        yield _build_finding(key, finding_kinds.WRONG_OWNER, detail, f"owner {key.owner}")


def _evaluate_usage(key: ObservedKey, usage: Usage, vault: ObservedVault | None) -> Iterator[Finding]:
    """Check that a key has exactly one usage, and that its certificates and CSRs allow no more than that."""
    if usage.is_dual:
        yield _build_finding(key, finding_kinds.DUAL_USAGE, _explain_dual_usage(key, usage))
        return
    if usage.name is None:
        detail = "no usage is stated in the key, in a certificate or in keyops_keys"
        yield _build_finding(key, finding_kinds.UNKNOWN_USAGE, detail)
        return
    if not usage.stated:
        return

    for certificate in key.certificates + key.remote_certificates:
        surplus = declared_usage.list_surplus_uses(certificate, usage.name)
        if not surplus:
            continue
        is_evidence_of_signing = usage.name in NONSIGNING and declared_usage.list_signing_uses(certificate)
        if not is_evidence_of_signing and kept_files.is_kept(certificate, vault):
            continue
        source = certificate.source
        if certificate.host != key.host:
            source = f"{certificate.host}:{certificate.source}"
        detail = f"the {certificate.kind} {source} allows {', '.join(surplus)}, but the key's usage is {usage.name}"
        yield _build_finding(key, finding_kinds.USAGE_AGAINST_CERTIFICATE, detail, f"{source} {certificate.kind}")


def _explain_dual_usage(key: ObservedKey, usage: Usage) -> str:
    """Describe a key's conflicting usages and their sources."""
    if usage.stated:
        return "; ".join(f"{source}: {name}" for source, name in usage.stated.items())

    remote_locations = [f"{certificate.host}:{certificate.source}" for certificate in key.remote_certificates]
    also_remote = ""
    if remote_locations:
        distinct_locations = ", ".join(dict.fromkeys(remote_locations))
        also_remote = f", also of {distinct_locations}"
    return f"certificates{also_remote}: {', '.join(sorted(usage.derived))}"


def _list_issued_certificates(key: ObservedKey, vault: ObservedVault | None) -> list[ObservedCertificate]:
    """Return a key's certificates, without CSRs and those that are only kept."""
    issued = []
    for certificate in key.certificates:
        if certificate.kind == "certificate" and not kept_files.is_kept(certificate, vault):
            issued.append(certificate)
    return issued


def _evaluate_certificate_policy(key: ObservedKey, usage: Usage, context: KeyContext) -> Iterator[Finding]:
    """Check a key's certificates against the policy."""
    if context.policy is None:
        return
    for certificate in _list_issued_certificates(key, context.vault):
        for violation in _list_certificate_violations(context.policy, usage.name, certificate, context):
            yield _build_violation_finding(key, violation, f"{certificate.source}: ")


def _evaluate_certificates(key: ObservedKey, usage: Usage, context: KeyContext) -> Iterator[Finding]:
    """Check a key's certificates against the policy, and report a key that should have a certificate but has none."""
    yield from _evaluate_certificate_policy(key, usage, context)

    issued = _list_issued_certificates(key, context.vault)
    if not issued and not key.installed and _needs_certificate(key, context.vault):
        detail = "no certificate on this host matches it."
        if any(certificate.kind == "certificate" for certificate in key.certificates):
            detail = "its only certificates on this host are backups, or were refused or rejected."
        elif key.certificates:
            detail += " A CSR exists."
        yield _build_finding(key, finding_kinds.KEY_WITHOUT_CERTIFICATE, detail)


def _needs_certificate(key: ObservedKey, vault: ObservedVault | None) -> bool:
    """Return whether a key is meant to have a certificate on its host."""
    # The finding does not apply to these file formats.
    if key.container in (AGE, AGE_EMBEDDED, WIREGUARD, TSS2):
        return False
    is_ssh_key = bool(key.ssh_uses) or key.container == "openssh"
    if is_ssh_key or not key.is_in_file or key.kept_as or kept_files.is_predecessor(key, vault):
        return False
    return not key.declared or key.declared.has_request


def _list_certificate_violations(
    policy: Policy, usage_name: str | None, certificate: ObservedCertificate, context: KeyContext
) -> tuple[Violation, ...]:
    """Return the policy violations of a certificate's validity period, key usage and extended key usage."""
    key_usage = certificate.key_usage or ()
    extended_key_usage = certificate.extended_key_usage or ()
    purposes = (usage_name, key_usage, extended_key_usage)
    if purposes not in context.violations_by_purposes:
        context.violations_by_purposes[purposes] = policy_evaluation.evaluate_certificate(
            policy, usage_name, key_usage=key_usage, extended_key_usage=extended_key_usage
        )

    not_before = parse_timestamp(certificate.not_before)
    not_after = parse_timestamp(certificate.not_after)
    of_validity = policy_evaluation.evaluate_certificate(policy, usage_name, not_before=not_before, not_after=not_after)
    return of_validity + context.violations_by_purposes[purposes]


def _evaluate_archive(key: ObservedKey, usage: Usage, context: KeyContext) -> Iterator[Finding]:
    """Yield an audit finding if an encryption key should be archived but is not."""
    archived = is_archived(key.key_id, context.vault)
    if archived or usage.name not in NONSIGNING:
        return
    if archived is None:
        if context.vault is None and key.declared and not key.declared.declines_archive:
            detail = f"its usage is {usage.name}, and its archive cannot be checked, because keyops_vault is not set"
            yield replace(_build_finding(key, finding_kinds.NOT_ARCHIVED, detail), remedy=_SET_VAULT)
        return
    if key.key_id in context.agent_key_ids and not key.declared:
        return  # The recovery of an agent's key would also reveal that agent's share of every other key.

    rule = None
    if context.policy:
        rule = context.policy.get_rules(usage.name).get("archive")
    obstacle = ""
    if key.refusal:
        obstacle = f" It cannot be archived: {key.refusal}"
    has_opted_out = key.declared.declines_archive

    if rule is None and not has_opted_out:
        detail = f"its usage is {usage.name}.{obstacle}"
        severity = ""
    elif rule and rule.value == "required":
        source = describe_source(rule.source)
        detail = f"its usage is {usage.name}, and the policy requires its archive{source}.{obstacle}"
        severity = rule.severity
    elif rule and rule.value == "allowed" and not has_opted_out:
        detail = f"its usage is {usage.name}; the policy allows an archive, but does not require it.{obstacle}"
        severity = "low"
    else:
        return

    finding = _build_finding(key, finding_kinds.NOT_ARCHIVED, detail, severity=severity)
    yield replace(finding, remedy=_advise_on_archiving(key, context))


def _advise_on_archiving(key: ObservedKey, context: KeyContext) -> Remedy | str:
    """Return the remedy for a key that is not archived, or "" if the playbook apply would archive it."""
    assessed = context.vault.survey.keys.get(str(key.key_id)) if context.vault else None
    if assessed and assessed.key.is_destroyed:
        return _ARCHIVE_DESTROYED
    if key.container in _ARCHIVE_UNSUPPORTED:
        return _ARCHIVE_UNSUPPORTED[key.container]
    entry_ids = signing_register.list_covering_ids(str(key.key_id), fleet_keys.decode_public_key(key.public_key or ""))
    is_registered = context.vault is not None and not context.vault.registered.isdisjoint(entry_ids)
    has_signing_certificate = any(declared_usage.list_signing_uses(certificate) for certificate in key.certificates)
    if key.refusal or is_registered or has_signing_certificate:
        return _ARCHIVE_REFUSED
    if key.container == PKCS12 and not key.kept_as:
        return _ARCHIVE_KEYSTORE if key.declared else _DECLARE_KEYSTORE
    if not key.declared and not key.kept_as:
        # The finding's remedy for an identity file names the option ``format``.
        return _DECLARE_AGE_FILE if key.container == AGE else _DECLARE_AND_ARCHIVE
    if key.kept_as and key.kept_as != EXPORT:
        return _ARCHIVE_ROTATED
    return ""


def _evaluate_policy(key: ObservedKey, usage: Usage, context: KeyContext) -> Iterator[Finding]:
    """Check a key's algorithm, protection, file permissions, age and archive against the policy."""
    policy = context.policy
    if policy is None:
        return

    earliest = estimate_creation_time(key, context.vault)
    created = earliest.time if earliest else None
    violations = list(_list_key_type_violations(key, usage, context, policy))
    violations += policy_evaluation.evaluate_file(
        policy, usage.name, mode=key.mode, owner=key.owner, group=key.group, encrypted=key.encrypted
    )
    violations += policy_evaluation.evaluate_cryptoperiod(policy, usage.name, created, context.audit_time.now)

    revisions = None
    if context.vault:
        revisions = context.vault.records.get(key.key_id or "")
    if revisions:
        if key.key_id not in context.signing_key_ids:
            violations += policy_evaluation.evaluate_archive(policy, usage.name, True)
        groups = [(group.name, group.threshold, len(group.agents)) for group in revisions[-1].groups]
        violations += policy_evaluation.evaluate_recovery_groups(policy, usage.name, groups)

    for violation in violations:
        suffix = ""
        if earliest and "period" in violation.rule:
            suffix = f" (known since: {earliest.source})"
        finding = _build_violation_finding(key, violation, suffix=suffix)

        if violation.rule.endswith((".algorithms", ".deprecated_algorithms")):
            yield _advise_on_algorithm(finding, key, context.vault)
        elif not violation.rule.endswith(".originator_usage_period"):
            yield finding
        elif not kept_files.is_predecessor(key, context.vault):  # A predecessor no longer protects new data.
            remedy = context.planner.advise_on_age(key, usage.name)
            yield replace(finding, remedy=remedy) if remedy else finding


def _evaluate_exposure(key: ObservedKey, usage: Usage, context: KeyContext) -> Iterator[Finding]:
    """Report an extractable CA key and a key that has passed through memory, and the rules that forbid them."""
    violations: list[Violation] = []
    if token_exposure.is_extractable_ca_key(key, usage.name):
        yield _build_finding(key, finding_kinds.CA_KEY_EXTRACTABLE, "its token reports it as extractable")
        if context.policy:
            violations += policy_evaluation.evaluate_extractable(context.policy, "certificate_signing")

    evidence = token_exposure.find_memory_evidence(key, usage.name, context.vault)
    if evidence:
        yield _build_finding(key, finding_kinds.KEY_THROUGH_MEMORY, evidence)
        if context.policy:
            violations += policy_evaluation.evaluate_through_memory(context.policy, usage.name)

    for violation in violations:
        yield _build_violation_finding(key, violation)


def _advise_on_algorithm(finding: Finding, key: ObservedKey, vault: ObservedVault | None) -> Finding:
    """Replace the remedy of a finding about a key's algorithm, if generating a new key is not the answer."""
    if kept_files.is_predecessor(key, vault):
        return replace(finding, remedy=_AWAIT_RETENTION)
    if key.location.endswith("/requester.key"):
        return replace(finding, remedy=_DECLARE_REQUESTER_KEY)
    return finding


def _list_key_type_violations(
    key: ObservedKey, usage: Usage, context: KeyContext, policy: Policy
) -> tuple[Violation, ...]:
    """Return the policy violations of a key's algorithm, and of its storage in a file or on a token."""
    key_type = (usage.name, key.algorithm, key.protection, key.container)
    if key_type not in context.violations_by_key_type:
        # No policy can allow X25519 for authentication, so the rule for its operation applies.
        operation = "key_agreement" if key.container == WIREGUARD else usage.name
        violations = list(policy_evaluation.evaluate_algorithm(policy, operation, key.algorithm))
        violations += policy_evaluation.evaluate_protection(policy, usage.name, key.protection)
        context.violations_by_key_type[key_type] = tuple(violations)
    return context.violations_by_key_type[key_type]


def _build_violation_finding(key: ObservedKey, violation: Violation, prefix: str = "", suffix: str = "") -> Finding:
    """Convert a policy violation to a finding. ``prefix`` and ``suffix`` surround the violation's text."""
    rule_name = violation.rule.rsplit(".", 1)[-1]
    kind = _KIND_BY_RULE.get(rule_name, finding_kinds.POLICY_VIOLATION)
    detail = f"{prefix}{violation.text}{suffix}. {violation.describe_rule()}"
    subject = f"{prefix}{violation.usage_rule} {violation.text}"
    remedy = _format_sentence(violation.remedy)
    return Finding(kind, key.host, key.location, key.key_id or "", detail, subject, violation.severity, remedy)


@functools.lru_cache(maxsize=256)  # A policy has few remedies, so the findings can share their strings.
def _format_sentence(text: str) -> str:
    """Capitalize the first letter and append a full stop."""
    return f"{text[:1].upper()}{text[1:]}."
