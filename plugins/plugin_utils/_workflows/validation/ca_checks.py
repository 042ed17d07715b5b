# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check what hosts declare about each other's CAs: chains, name constraints and trusted roots."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cache, cached_property
from typing import Any

from ....module_utils._base.errors import OptionError
from ....module_utils._pki.ca import name_constraints
from ....module_utils._pki.usage import alternative_names, ca_limits, csr_profiles
from ..._ansible import declared_cas
from ..._ansible.ansible_internals import FixedHostVariables
from ..._ansible.ca_inventory import CaInventory, InventoryCa
from ..._certificates.issuer_kinds import registry
from ..._lifecycle.trust import trust_lists
from .findings import Findings
from .host_checks import CheckedHost
from .public_values import has_gaps


class CaChecks:
    """The CAs of an inventory. Their readers get only values that were evaluated without secrets."""

    def __init__(self, templar: Any, hosts: Sequence[CheckedHost], playbook_dir: str) -> None:
        """Prepare to check these hosts, which are all of the inventory."""
        self._templar = templar
        self._hosts = {host.name: host for host in hosts}
        declaring = _select_declaring(hosts)
        self._variables = {
            "inventory_hostname": "",
            "hostvars": FixedHostVariables(declaring),
            "groups": {"all": list(declaring)},
            "ansible_play_hosts_all": list(declaring),
            "ansible_play_batch": list(declaring),
            "playbook_dir": playbook_dir,
        }
        self._declared = declared_cas.DeclaredCas(templar, self._variables, is_local=True, lockstep=True)
        self._find_obstacle = cache(self._declared.find_obstacle)
        self._trust_findings: dict[str, Findings] = {}

    def check(self, host: CheckedHost) -> None:
        """Add to a host's findings."""
        csrs = {item["key"]: item for item in host.items["csr"]}
        for item in host.items["key_certificate"]:
            address = self._check_issuer(item["issuer"], host.findings)
            if address and item["key"] in csrs:
                self._check_names(csrs[item["key"]], address, host.findings)
        for issuer in host.people_issuers:
            self._check_issuer(issuer, host.findings)

        if any(item.has_trust_files for item in host.declarations):
            needs_crls = any(item["crl_file"] for item in host.items["key_services"])
            limited = [item for item in host.items["key_services"] if item["crl_ca"]]
            lists = [host.values[trust_lists.ROOTS], host.values[trust_lists.CRLS] if needs_crls else None, limited]
            if repr(lists) not in self._trust_findings:
                self._trust_findings[repr(lists)] = self._check_trust(*lists)
            host.findings.extend(self._trust_findings[repr(lists)])

    def _check_issuer(self, issuer: Any, findings: Findings) -> declared_cas.CaAddress | None:
        """Check the CA that an issuer names, and return its address if it is declared and can issue."""
        address = declared_cas.read_address(issuer)
        if address is None:
            return None
        settings = declared_cas.read_settings(issuer) or {}
        if isinstance(settings.get("host"), str):
            findings.advice += registry.load(issuer).check_host(self._hosts)
        obstacle = self._find_obstacle(address)
        if obstacle:
            findings.mistakes.append(f"the CA {address.key}: {obstacle}")
            return None
        if self._declared.find(address) is None:
            findings.unchecked.append(
                f"the CA {address.key} on {address.host or 'the controller'}: no item that could be read declares "
                "it. Unless it is managed elsewhere, correct the issuer's host or key"
            )
            return None
        return address

    def _check_names(self, csr: Any, address: declared_cas.CaAddress | None, findings: Findings) -> None:
        """Compare a CSR's names with the constraints of each declared CA above it."""
        for ca in self._declared.list_chain(address):
            for item in self._hosts[ca.host].items["csr"]:
                is_ca = address and declared_cas.build_address(address.host, item["key"]) == address
                if is_ca and item["name_constraints"]:
                    _check_constraints(csr, item, ca.host, findings)
            address = ca.parent

    def _check_trust(self, roots: object, crls: object, limited: Any) -> Findings:
        findings = Findings()
        if has_gaps([roots, crls, [item["crl_ca"] for item in limited]]):
            return findings
        entries = roots if isinstance(roots, list) else [roots]
        if (limited or any(isinstance(entry, Mapping) for entry in entries)) and not self._knows_all_cas:
            findings.unchecked.append(f"{trust_lists.ROOTS}: an item that could not be read may declare one of its CAs")
            return findings
        with findings.collect(trust_lists.ROOTS):
            lists = trust_lists.read(roots, crls, self._cas)
            trust_lists.add_single_cas(lists, limited, self._cas)
        return findings

    @cached_property
    def _knows_all_cas(self) -> bool:
        for host in self._hosts.values():
            keys = host.values["keyops_keys"] or []
            is_read = isinstance(keys, list) and _count_single_keys(keys) == len(host.items["private_key"])
            if not is_read or any(has_gaps(item.get("issuer", host.values["keyops_issuer"])) for item in keys):
                return False
        return True

    @cached_property
    def _cas(self) -> list[InventoryCa]:
        return CaInventory(self._templar, self._variables, is_local=True).list_all("validation")


def _select_declaring(hosts: Sequence[CheckedHost]) -> dict[str, dict[str, object]]:
    """Return the keys and issuer of each host that has a CA, or is the first to name an issuer."""
    selected: dict[str, dict[str, object]] = {}
    seen: set[str] = set()
    for host in hosts:
        default = None if has_gaps(host.values["keyops_issuer"]) else host.values["keyops_issuer"]
        items = [item for item in host.declarations if not item.mistake]
        issuers = {repr(default), *(repr(item.choose_issuer(default)) for item in items)}
        if issuers - seen or any(item.usage == "certificate_signing" for item in items):
            selected[host.name] = {"keyops_issuer": default, "keyops_keys": [item.written for item in items]}
        seen |= issuers
    return selected


def _check_constraints(csr: Any, ca_csr: Any, ca_host: str, findings: Findings) -> None:
    ca = f"the CA {ca_csr['key']} on {ca_host}"
    try:
        subtrees = ca_limits.list_subtrees(ca_csr)
        content = csr_profiles.build_desired_content(csr, csr["usage"] or "signature", "", "")
    except OptionError:
        findings.unchecked.append(f"{csr['key']}: the name constraints of {ca}, because one of the items is invalid")
        return
    alt_names = [alternative_names.parse(name) for name in content.alt_names]
    constraints = name_constraints.build(*subtrees)
    subject = content.subject
    if not content.certificate_authority:
        subject = name_constraints.choose_subject(subject, alt_names, constraints)
    names = name_constraints.list_constrained_names(subject, alt_names)
    forbidden = name_constraints.list_forbidden(constraints, names)
    if forbidden:
        remedy = "correct the names, or the CA's name_constraints"
        findings.add_mistake(csr["key"], f"the name constraints of {ca} do not permit {', '.join(forbidden)}; {remedy}")


def _count_single_keys(items: Sequence[object]) -> int:
    """Return the number of items that are not patterns."""
    return sum(not (isinstance(item, dict) and item.get("match") is not None) for item in items)
