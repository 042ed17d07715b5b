# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build a declared key's plan from the audit's facts, so that the audit and the playbook apply cannot disagree.

The audit has no rule of its own for when a certificate is due (due_reasons.py). A remedy names rotate only if the
plan has a step. A whole plan is built only for a key that has a finding, so the other keys cost little.
"""

from __future__ import annotations

import datetime
import stat
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from ....module_utils._base.errors import FormatError, KeyopsError, OptionError
from ....module_utils._base.formats import periods
from ....module_utils._base.fs import safe_files
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._lifecycle.generation import key_file_warnings
from ....module_utils._lifecycle.rotation import key_reuse
from ....module_utils._pki.ca.authority import CertificateAuthority
from ....module_utils._pki.ca.ca_records import Records
from ....module_utils._pki.usage.usages import NONSIGNING
from ....module_utils._protocol.key_rotation import HARD_LINK
from ..._ansible import controller_paths, declared_cas
from ..._certificates import due_dates, known_revocations
from ..._certificates.key_facts import Criteria, HostFacts, InstalledCertificate, KeyOptions, VaultFacts
from ..._custody.owners import declared_owners
from ..._items.declarations import Declaration
from ..._lifecycle.rotation import issuance_steps
from ..._lifecycle.rotation.actions import KeyPlan, NextStep
from ..._policy.policy_rules import Policy
from ..._state.ledger.commands import format_rotation_option
from ..host_survey.host_rows import parse_timestamp
from ..host_survey.survey import ObservedKey
from . import finding_steps, kept_files
from .fleet_facts import ObservedVault

_HOST_OPTIONS = {"ahead": str, "has_issuer": bool, "ca_certificate": str, "ca_key": str, "ca_host": str}
_APPLY = "Run the playbook apply, and schedule it to run daily."
_APPLY_WITHOUT_ISSUER = (
    "Run the playbook apply, have the successor's CSR certified, and run it again. With an issuer in keyops_keys, "
    "one run suffices."
)
_RENEW_MANUALLY = "Replace the certificate yourself, or set certificate, request and issuer in keyops_keys."
_ACCEPT_OLD_KEY = finding_steps.build_remedy(
    "If the key is kept only to decrypt old data, accept this finding.", finding_steps.ACCEPT
)


@dataclass(frozen=True)
class RenewalSettings:
    """The variables of one host that determine what a rotation would do.

    Attributes:
        has_issuer: Whether the host has a default issuer.
        ca_certificate: The path of that issuer's certificate on the controller, or empty.
    """

    ahead: datetime.timedelta = due_dates.DEFAULT_AHEAD
    has_issuer: bool = False
    ca_certificate: str = ""


def read_settings(option: Mapping[str, Any], now: datetime.datetime) -> dict[str, RenewalSettings]:
    """Validate the option ``renewal``, and return the settings by host.

    Raises:
        OptionError: A host's settings are invalid.
    """
    settings_by_host = {}
    for host, values in option.items():
        if not isinstance(values, Mapping) or not all(map(_is_host_option, values.items())):
            raise OptionError(
                f"renewal: for {host}: give only ahead, ca_certificate, ca_key and ca_host as text, and has_issuer"
            )

        ahead = due_dates.DEFAULT_AHEAD
        period = values.get("ahead")
        if period and not periods.is_period(period):
            raise OptionError(
                f"renewal: for {host}: ahead (keyops_rotate_ahead): specify a number followed by {periods.UNITS}, for "
                "example 30d"
            )
        if period:
            ahead = periods.add_period(now, period) - now
        settings = RenewalSettings(ahead, values.get("has_issuer", False), values.get("ca_certificate", ""))
        settings_by_host[str(host)] = settings
    return settings_by_host


def _is_host_option(member: tuple[str, object]) -> bool:
    name, value = member
    return name in _HOST_OPTIONS and isinstance(value, _HOST_OPTIONS[name])


class Planner:
    """The plans of the declared keys of one audit, and the remedies that follow from them."""

    def __init__(
        self,
        keys: Iterable[ObservedKey],
        vault: ObservedVault | None,
        policy: Policy | None,
        now: datetime.datetime,
        settings_by_host: Mapping[str, RenewalSettings],
        playbook_dir: str,
    ) -> None:
        """Prepare to plan any of the fleet's ``keys``."""
        self._vault = vault
        self._policy = policy
        self._now = now
        self._settings_by_host = settings_by_host
        self._playbook_dir = playbook_dir
        self._criteria_by_host: dict[str, Criteria] = {}
        self._cas_by_path: dict[str, CertificateAuthority | None] = {}
        self._declared_copies: dict[str | None, list[ObservedKey]] = {}
        for key in keys:
            if key.declared:
                self._declared_copies.setdefault(key.key_id, []).append(key)

    def get_criteria(self, host: str) -> Criteria:
        """Return the criteria of a scheduled rotation on a host."""
        if host not in self._criteria_by_host:
            self._criteria_by_host[host] = Criteria(self._now, self._get_settings(host).ahead, policy=self._policy)
        return self._criteria_by_host[host]

    def advise_on_certificate(
        self, key: ObservedKey, usage: str | None, installed: InstalledCertificate | None
    ) -> Remedy | str:
        """Return the remedy for an overdue or expired certificate; ``installed`` is the one that the item names."""
        if self._vault and key.key_id in self._vault.departed:
            return _explain_departure(key)
        if not _is_rotatable(key):
            return _explain_manual_renewal(usage)

        options = self._build_options(key, usage)
        if options.certificate is None:
            return _explain_manual_renewal(usage)

        plan = self._plan(key, usage, options, installed, self.get_criteria(key.host))
        for reason in plan.reasons:
            if reason.is_overdue and reason.futility:
                return f"{reason.futility}. " + reason.remedy + "." if reason.remedy else f"{reason.futility}."
        return _explain_plan(plan, options) or _explain_manual_renewal(usage)

    def advise_on_age(self, key: ObservedKey, usage: str | None) -> Remedy | str:
        """Return the remedy for a key past its originator usage period, or "" if rotation does not manage the key."""
        if not kept_files.is_in_use(key) or not _is_rotatable(key):
            return ""

        if self._vault and key.key_id in self._vault.departed:
            return _explain_departure(key)
        options = self._build_options(key, usage)
        key_options = replace(options, certificate=None, can_certify=False)  # so that only the key's own reasons count
        criteria = self.get_criteria(key.host)
        remedy = _explain_plan(self._plan(key, usage, key_options, None, criteria), options)
        if remedy:
            return remedy

        named = replace(criteria, key_ids=frozenset([str(key.key_id)]))
        plan = self._plan(key, usage, key_options, None, named)
        if plan.problem:
            return _explain_plan(plan, options)
        return (
            "It is older than its records show, so it is not due by itself. Replace it with the playbook apply and "
            f"{format_rotation_option(key.key_id or 'KEY_ID')}"
        )

    def get_certificate_path(self, key: ObservedKey) -> str | None:
        """Return the path of the certificate that a rotation would renew, or None."""
        if key.installed:
            return key.installed.path
        item = key.declared
        if item.certificate:
            return item.certificate
        if self._can_certify(key):
            return _find_default_certificate_path(item)
        return None

    def _get_settings(self, host: str) -> RenewalSettings:
        return self._settings_by_host.get(host) or RenewalSettings()

    def _can_certify(self, key: ObservedKey) -> bool:
        """Return whether the key's item has a CSR and an issuer."""
        has_issuer = key.declared.choose_issuer(self._get_settings(key.host).has_issuer)
        return bool(has_issuer) and bool(key.declared.request.get("path"))

    def _build_options(self, key: ObservedKey, usage: str | None) -> KeyOptions:
        can_certify = self._can_certify(key)
        reuse_key = key.declared.options.get("reuse_key")
        return KeyOptions(
            key=key.path,
            algorithm=key.declared.algorithm,
            certificate=self.get_certificate_path(key),
            can_certify=can_certify,
            issuer_not_after=self._find_issuer_expiry(key) if can_certify else None,
            reuse_key=key_reuse.is_reused(None if reuse_key is None else _is_enabled(reuse_key), usage),
            split_shared=_is_enabled(key.declared.options.get("split_shared")),
        )

    def _find_issuer_expiry(self, key: ObservedKey) -> datetime.datetime | None:
        """Return the earliest expiry in the chain of the key's issuer, if that is a CA on the controller."""
        ca = self._load_ca(self._find_ca_path(key))
        return ca.not_after if ca else None

    def is_revoked_at_ca(self, key: ObservedKey, certificate: bytes) -> bool:
        """Return whether the key's issuer is a CA on the controller whose default records revoke a DER certificate."""
        path = self._find_ca_path(key)
        ca = self._load_ca(path)
        if ca is None:
            return False
        records = Records(None, controller_paths.resolve_near_playbook(path, self._playbook_dir), ca.key_id)
        try:
            return known_revocations.is_recorded_as_revoked(certificate, records)
        except FormatError:  # the host has not sent a certificate that the CA can have issued
            return False

    def _find_ca_path(self, key: ObservedKey) -> str:
        if "issuer" in key.declared.options:
            return _get_ca_certificate_path(key.declared.options["issuer"])
        return self._get_settings(key.host).ca_certificate

    def _load_ca(self, path: str) -> CertificateAuthority | None:
        if path and path not in self._cas_by_path:
            self._cas_by_path[path] = _read_ca(controller_paths.resolve_near_playbook(path, self._playbook_dir))
        return self._cas_by_path.get(path)

    def _plan(
        self,
        key: ObservedKey,
        usage: str | None,
        options: KeyOptions,
        certificate: InstalledCertificate | None,
        criteria: Criteria,
    ) -> KeyPlan:
        is_only_linked = key.has_hard_links and not _is_public(key)
        host = HostFacts(
            key_id=key.key_id,
            algorithm=key.algorithm,
            usage=usage,
            file_time=parse_timestamp(key.modified),
            certificate=certificate,
            obstacle=_find_obstacle(key),
            can_renew_despite_obstacle=is_only_linked and options.certificate != options.key,
            rename_obstacle=HARD_LINK if is_only_linked else None,
        )
        return issuance_steps.plan_issuance(options, host, self._build_vault_facts(key), criteria)

    def _build_vault_facts(self, key: ObservedKey) -> VaultFacts:
        if self._vault is None:
            return VaultFacts()

        using_hosts = set()
        former_hosts = set()
        for copy in self._declared_copies.get(key.key_id, ()):
            if kept_files.is_in_use(copy):
                using_hosts.add(copy.host)
            elif kept_files.is_predecessor(copy, self._vault):
                former_hosts.add(copy.host)
        return VaultFacts(
            generated=_find_first_record_time(key, self._vault),
            banned=self._now if key.key_id in self._vault.banned else None,
            using_hosts=tuple(sorted(using_hosts - {key.host})),
            former_hosts=tuple(sorted(former_hosts - {key.host})),
        )


def _explain_departure(key: ObservedKey) -> Remedy:
    return "Its owner has left, so it is not renewed. " + declared_owners.offer_removal(key.path) + "."


def _explain_manual_renewal(usage: str | None) -> Remedy:
    """Return the remedy for a certificate that no rotation renews."""
    remedy = offer(_RENEW_MANUALLY, "investigate")
    return remedy + " " + _ACCEPT_OLD_KEY if usage in NONSIGNING else remedy


def _explain_plan(plan: KeyPlan, options: KeyOptions) -> Remedy:
    """Return what the operator must do so that the key is renewed, or nothing if the plan has nothing to do."""
    if plan.problem:
        return Remedy(f"{plan.problem}.", plan.problem.remedy.steps)
    if plan.step is NextStep.NONE:
        return Remedy()
    if options.certificate and not options.can_certify:
        return offer(_APPLY_WITHOUT_ISSUER, "run", playbook="apply")
    return offer(_APPLY, "run", playbook="apply")


def _is_rotatable(key: ObservedKey) -> bool:
    """Return whether a rotation does not skip this key's item."""
    return not key.declared.is_absent


def _is_enabled(value: object) -> bool:
    """Return a Boolean option of an item, which may be spelled as text."""
    return str(value).lower() in ("true", "yes", "on", "y", "t", "1")


def _is_public(key: ObservedKey) -> bool:
    """Return whether every user can read a key's file, and its item has no mode for the successor."""
    return bool((key.mode or 0) & stat.S_IROTH) and not key.declared.options.get("mode")


def _find_obstacle(key: ObservedKey) -> str | None:
    """Return why the host would refuse to switch this key file, as far as its mode and links show."""
    if key.mode is not None and _is_public(key):
        return key_file_warnings.explain_public_mode(key.path, key.mode).format()
    if key.has_hard_links:
        return key_file_warnings.explain_hard_links(key.path).format()
    return None


def _find_first_record_time(key: ObservedKey, vault: ObservedVault) -> datetime.datetime | None:
    """Return the time of the key's first record, among those that a rotation trusts (key_records.py)."""
    key_id = str(key.key_id)
    sealed_key = key.receipt.sealed_key if key.receipt else None
    texts = [vault.created.get(key_id)]
    for revision in vault.records.get(key_id, ()):
        if revision.host == key.host and revision.sealed_key == sealed_key:
            texts.append(revision.created)

    recorded_times = [parse_timestamp(text) for text in texts]
    return min(filter(None, recorded_times), default=None)


def _find_default_certificate_path(item: Declaration) -> str | None:
    try:
        return item.choose_certificate_path()
    except OptionError:  # the roles report it; here it must not stop the audit of all hosts
        return None


def _get_ca_certificate_path(issuer: object) -> str:
    """Return the path of an unvalidated issuer's certificate if it is a CA on the controller, or else ""."""
    settings = declared_cas.read_settings(issuer)
    if settings is None or "host" in settings:
        return ""
    return str(settings.get("certificate") or "")


def _read_ca(path: str) -> CertificateAuthority | None:
    """Return the CA of a certificate file, or None if it cannot be read."""
    try:
        return CertificateAuthority(safe_files.read_file(path, follow_links=True), ())
    except KeyopsError:  # an auditor may lack the CA's files; the finding is the same, and rotate names the cause
        return None
