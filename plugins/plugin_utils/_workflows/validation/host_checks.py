# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check the evaluated variables of each host. A value that many hosts share is checked once."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, cast

from ....module_utils._base import option_specs
from ....module_utils._base.algorithms import NONSIGNING
from ....module_utils._base.errors import OptionError
from ....module_utils._lifecycle.certification import own_files
from ....module_utils._pki.usage import vouched_certificates
from ....module_utils._protocol.common import RecoveryGroupOptions
from ..._ansible import duty_logins, key_lists, unreadable_lists, validation
from ..._ansible.variable_names import list_key_lists
from ..._ansible.variable_scope import VariableScope
from ..._custody.disks import declared_disks
from ..._items import declarations, typed
from ..._items.declarations import Declaration
from ..._lifecycle.declaration import required_archives
from ..._lifecycle.operations import archiving, hsm_sharers
from ..._lifecycle.provisioning import unnamed_servers
from ..._policy import policy_enforcement, policy_loading
from . import item_checks, people_checks
from .findings import Findings, RunOnce
from .public_values import PublicValues, find_gaps, has_gaps, is_gap

#: These variables have only public data, so their templates may read files.
_PUBLIC_VARIABLES = (
    "keyops_policy",
    "keyops_recovery_groups",
    "keyops_trusted_roots",
    "keyops_crls",
    people_checks.LIST,
    people_checks.PASSWORDS_TO,
    people_checks.PAGE_TEXT,
)
_FILE_LOOKUPS = ("file", "ansible.builtin.file", "keyops.lifecycle.agents")
_OTHER_VARIABLES = (
    "keyops_disks",
    "keyops_issuer",
    "keyops_vault",
    "keyops_minimum_threshold",
    "keyops_strict",
    vouched_certificates.VARIABLE,
    people_checks.COLUMNS,
    people_checks.DOMAINS,
    people_checks.KEYS,
    people_checks.PROFILE,
    people_checks.PLAINTEXT_PAGES,
)


@dataclass(repr=False)
class CheckedHost:
    """A host after its own checks.

    Attributes:
        values: Its evaluated variables, which may have gaps.
        declarations: The items of ``keyops_keys`` that could be read.
        items: Their valid options, by module.
        people_usages: The usages of the keys that its people get, and that are to be archived.
        people_issuers: The issuers of its people's keys.
    """

    name: str
    values: dict[str, Any]
    findings: Findings = field(default_factory=Findings)
    declarations: list[Declaration] = field(default_factory=list)
    items: dict[str, list[Any]] = field(default_factory=lambda: defaultdict(list))
    people_usages: set[str] = field(default_factory=set)
    people_issuers: list[Any] = field(default_factory=list)

    @property
    def has_work(self) -> bool:
        """Whether the host declares keys, disks or people."""
        has_lists = self.values["keyops_keys"] is not None or self.values[people_checks.LIST] is not None
        return has_lists or bool(self.values["keyops_disks"])


class HostChecks:
    """The checks that need only one host's variables."""

    def __init__(self, templar: Any, task_variables: Mapping[str, Any]) -> None:
        """Prepare to check the inventory of the task that has these variables."""
        self._templar = templar
        self._with_files = PublicValues(templar, task_variables, _FILE_LOOKUPS)
        self._without_lookups = PublicValues(templar, task_variables)
        self._playbook_dir = str(task_variables.get("playbook_dir", ""))
        self._host_names = tuple(task_variables.get("groups", {}).get("all", ()))
        self._run_once = RunOnce()

    def check(self, name: str, variables: Mapping[str, Any]) -> CheckedHost:
        """Evaluate and check a host's variables."""
        values = {variable: self._with_files.read(variables, variable) for variable in _PUBLIC_VARIABLES}
        values |= {variable: self._without_lookups.read(variables, variable) for variable in _OTHER_VARIABLES}
        host = CheckedHost(name, values)
        values["keyops_keys"] = self._read_keys(variables, host.findings)
        incomplete = _report_gaps(host)
        known = {variable: None if variable in incomplete else value for variable, value in values.items()}

        policy = known["keyops_policy"] or None
        policy_findings = self._run_once(_check_policy, policy)
        host.findings.extend(policy_findings)
        if policy_findings.mistakes:
            policy = None
        if values["keyops_policy"] in (None, "") and "from_yaml" in str(variables.get("keyops_policy")):
            host.findings.mistakes.append("keyops_policy: the policy file is empty; restore it")

        self._check_items(host, policy)
        _check_paths(host)
        _check_servers(host, has_listeners="keyops_rotation_notify" in variables)
        _check_archiving(host, policy)
        self._check_people(host, policy)
        usages = sorted({str(item.usage) for item in host.declarations if item.is_archived} | host.people_usages)
        groups = known["keyops_recovery_groups"]
        if groups and "keyops_minimum_threshold" not in incomplete:
            host.findings.extend(
                self._run_once(_check_groups, groups, known["keyops_minimum_threshold"], policy, usages)
            )
        host.findings.extend(self._run_once(self._check_vault, known["keyops_vault"]))
        host.findings.extend(self._run_once(_check_disks, known["keyops_disks"]))
        host.findings.extend(self._run_once(_check_vouched_certificates, known[vouched_certificates.VARIABLE]))
        return host

    def _read_keys(self, variables: Mapping[str, Any], findings: Findings) -> object:
        """Return the items of all lists of a host, or None if it has no list. Report why they cannot be joined."""
        if not list_key_lists(variables):
            return self._without_lookups.read(variables, "keyops_keys")
        separated = unreadable_lists.separate(variables)
        findings.mistakes += map(str, separated.errors.values())
        try:
            lists = key_lists.collect(separated.variables)

            def read_list(name: str) -> object:
                items = self._without_lookups.read(lists.variables, name)
                return [items] if is_gap(items) else items

            def read_option(value: object) -> object:
                return None if has_gaps(value) else value

            items, conflicts = key_lists.concatenate(lists, read_list, read_option)
            findings.mistakes += conflicts
            return items
        except OptionError as error:
            findings.mistakes.append(str(error))
        return []

    def _check_items(self, host: CheckedHost, policy: object) -> None:
        keys = host.values["keyops_keys"]
        if keys is None or is_gap(keys):
            return
        if isinstance(keys, list):
            keys = [item for item in keys if not is_gap(item)]
        with host.findings.collect("keyops_keys"):
            declarations.require_list(keys)
            for item in keys:
                checked = self._run_once(self._check_item, item, host.values["keyops_issuer"], policy)
                host.findings.extend(checked.findings)
                if checked.declaration:
                    host.declarations.append(checked.declaration)
                for module, items in checked.items.items():
                    host.items[module] += items

    def _check_item(self, item: Mapping[str, Any], issuer: object, policy: object) -> item_checks.CheckedItem:
        return item_checks.check(item, issuer, policy, self._playbook_dir, self._run_once)

    def _check_people(self, host: CheckedHost, policy: object) -> None:
        values = host.values
        if values[people_checks.LIST] is None:
            return
        staff = (values[people_checks.LIST], values[people_checks.COLUMNS], values[people_checks.DOMAINS])
        host.findings.extend(self._run_once(self._check_list, *staff))
        pages = (values[people_checks.PASSWORDS_TO], values[people_checks.PLAINTEXT_PAGES])
        host.findings.extend(self._run_once(people_checks.check_pages, *pages))
        packaging = (values[people_checks.PROFILE], values[people_checks.PAGE_TEXT])
        host.findings.extend(people_checks.check_packaging(*packaging))
        checked = self._run_once(
            people_checks.check_entries, values[people_checks.KEYS], values["keyops_issuer"], policy, self._playbook_dir
        )
        host.findings.extend(checked.findings)
        host.people_usages = {entry.usage for entry in checked.entries if entry.usage in NONSIGNING}
        host.people_issuers = checked.issuers

        # Without keyops_strict, a play or -e may define them.
        needed = ("keyops_vault", "keyops_recovery_groups") if host.people_usages else ("keyops_vault",)
        missing = [f"{people_checks.LIST}: it needs {name}; set that" for name in needed if not values[name]]
        host.findings.add_doubts(missing, typed.is_true(values["keyops_strict"]))

    def _check_list(self, source: object, columns: object, domains: object) -> Findings:
        return people_checks.check_list(source, columns, self._host_names, domains)

    def _check_vault(self, vault: object) -> Findings:
        findings = Findings()
        if not vault:
            return findings
        scope = VariableScope(self._templar, {duty_logins.VARIABLE: vault})
        logins = vault.get("logins") if isinstance(vault, Mapping) else None
        duties = [duty for duty in duty_logins.EVERYDAY_DUTIES if isinstance(logins, Mapping) and duty in logins]
        for duty in duties or ["archiver"]:
            with findings.collect(duty_logins.VARIABLE):
                validation.read(option_specs.VAULT, {"vault": duty_logins.select(scope, duty)})
        return findings


def _report_gaps(host: CheckedHost) -> set[str]:
    """Report what could not be evaluated, and return the names of those variables."""
    # A play or -e may define what the inventory leaves undefined.
    declared = (host.values["keyops_keys"], host.values["keyops_disks"], host.values[people_checks.LIST])
    is_provisioned = host.name != "localhost" and any(declared)
    is_strict = is_provisioned and typed.is_true(host.values["keyops_strict"])
    refused = ("invalid", "undefined") if is_strict else ("invalid",)
    incomplete = set()
    for variable, value in host.values.items():
        if not has_gaps(value):
            continue
        for gap in find_gaps(value, variable):
            messages = host.findings.mistakes if gap.kind in refused else host.findings.unchecked
            messages.append(f"{gap.path}: {gap.reason}")
            incomplete.add(variable)
    return incomplete


def _check_policy(policy: object) -> Findings:
    findings = Findings()
    if policy is not None:
        with findings.collect("keyops_policy"):
            policy_loading.load_policy(policy, "keyops_policy")
    if findings.mistakes:
        findings.unchecked.append("keyops_policy: its rules, because it has a mistake")
    return findings


def _check_groups(groups: object, minimum: object, policy: object, usages: list[str]) -> Findings:
    findings = Findings()
    options = {"recovery_groups": groups}
    if minimum is not None:
        options["minimum_threshold"] = minimum
    with findings.collect("recovery_groups"):
        params, findings.advice = validation.read(option_specs.RECOVERY_GROUPS, options)
        # Its messages concern this machine's libraries, which need not be the controller's.
        parsed, _recipients, _missing_layers = archiving.read_groups(cast(RecoveryGroupOptions, params))
        if policy is not None:
            findings.advice += policy_enforcement.check_recovery_groups(
                policy, params["recovery_groups"], usages, parsed
            )
    return findings


def _check_vouched_certificates(entries: object) -> Findings:
    findings = Findings()
    if entries is not None:
        with findings.collect(vouched_certificates.VARIABLE):
            options = {"vouched_certificates": entries}
            params, findings.advice = validation.read(option_specs.VOUCHED_CERTIFICATES, options)
            vouched_certificates.parse(params["vouched_certificates"])
    return findings


def _check_disks(disks: object) -> Findings:
    findings = Findings()
    if disks:
        with findings.collect("keyops_disks"):
            params, findings.advice = validation.read(option_specs.DISKS, {"disks": disks})
            declared_disks.validate(params["disks"])
    return findings


def _check_paths(host: CheckedHost) -> None:
    """Report the keys, CSRs and certificates that share a location."""
    keys = Counter(item["key"] for item in host.items["private_key"])
    for key, count in keys.items():
        if count > 1:
            host.findings.add_mistake(key, f"it is the key of {count} items; name it once")
    claims = [own_files.Claim(item["key"], "path", item["path"]) for item in host.items["csr"]]
    claims += [
        own_files.Claim(item["key"], "certificate", item["certificate"]) for item in host.items["key_certificate"]
    ]
    for _claim, error in own_files.find_conflicts(claims, keys):
        host.findings.add_mistake("keyops_keys", str(error))


def _check_servers(host: CheckedHost, has_listeners: bool) -> None:
    """Warn of the TLS servers that nothing would tell of a renewal. Only a run can see a play's handlers."""
    keys = [item.key for item in host.declarations if unnamed_servers.is_unnamed(item, has_listeners)]
    host.findings.add_doubts([f"{key}: {unnamed_servers.WARNING}" for key in keys], is_strict=False)


def _check_archiving(host: CheckedHost, policy: object) -> None:
    """Report the keys that need a vault or an archive, and would have none."""
    if not host.values["keyops_vault"]:
        with host.findings.collect("keyops_keys"):
            hsm_sharers.require_vault(None, host.items["private_key"])
    groups = host.values["keyops_recovery_groups"]
    if policy is None or has_gaps(groups):
        return
    for item in required_archives.list_required(host.declarations, policy, groups or []):
        remedy = "set keyops_recovery_groups and remove archive: false, or change the policy"
        host.findings.add_mistake(item.key, f"the policy requires archiving it; {remedy}")
