# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check the variables of all hosts without contacting a host or the vault, and without evaluating a secret."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import partial
from typing import Any

from ...module_utils._base.errors import InventoryMistake
from ...module_utils._protocol.common import TaskResult
from .._ansible import misspelt_variables, variable_names
from .._ansible.task_messages import omit_accepted
from .._items import typed
from .._workflows.validation import ca_checks, findings, hidden_lists, host_checks
from .._workflows.validation.inventory_mistakes import Host, find_unarchived, report_unquoted

_UNARCHIVED_REMEDY = "Set keyops_vault and keyops_recovery_groups for the host, or set archive: false on the key."
_NEVER_VALIDATED = (
    "all hosts: secrets, keyops_tokens, keyops_exports, the settings of single playbooks such as apply and audit, "
    "and the state of hosts, tokens, the vault and the CAs. Use apply --check where those are available"
)


def run(hosts: Iterable[tuple[str, Mapping[str, Any]]], templar: Any, variables: Mapping[str, Any]) -> TaskResult:
    """Return the mistakes in all hosts' unevaluated variables, and what could not be checked without secrets."""
    checks = host_checks.HostChecks(templar, variables)
    groups = hidden_lists.GroupLists()
    checked = []
    for name, written in hosts:
        host = checks.check(name, written)
        checked.append(host)
        values = {**host.values, "keyops_keys": [item.written for item in host.declarations]}
        inventory_host = Host(name, written, values.get, written, partial(omit_accepted, templar, written, name))
        unknown = [misspelt_variables.describe(each) for each in variable_names.find_unknown(written, written)]
        if typed.is_true(values["keyops_strict"]):
            host.findings.mistakes += [message.format() for message in inventory_host.omit_accepted(unknown)]
        else:
            inventory_host.report(*unknown)
        for key in find_unarchived(Host(name, values, values.get)):
            host.findings.mistakes.append(f"Not archived: {key}. {_UNARCHIVED_REMEDY}")
        host.findings.mistakes += report_unquoted(inventory_host)
        inventory_host.report(*groups.describe_hidden(written), *hidden_lists.describe_ignored_lists(written))
        host.findings.advice += hidden_lists.describe_unadded_lists(written)
    if not any(host.has_work for host in checked):
        raise InventoryMistake(
            "No host has keyops_keys, keyops_disks or keyops_people. Check their spelling, and the option -i."
        )

    cas = ca_checks.CaChecks(templar, checked, str(variables.get("playbook_dir", "")))
    for host in checked:
        cas.check(host)
    findings.report_advice({host.name: host.findings.advice for host in checked})
    unchecked = findings.format_lines({host.name: host.findings.unchecked for host in checked})
    return {
        "changed": False,
        "mistakes": findings.format_lines({host.name: host.findings.mistakes for host in checked}),
        "unchecked": [*unchecked, _NEVER_VALIDATED],
    }
