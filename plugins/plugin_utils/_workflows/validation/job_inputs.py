# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find what a scheduled job needs on the controller, but cannot read with its user and working directory.

This runs in the job's own environment. It contacts no host, and evaluates a value that many hosts share once.

A play may deploy files after the jobs, so an unreadable file causes a warning. It is an obstacle only if its path is
relative and the job has no directory, because the job then looks for it in ``/``. Even then:

- The recovery groups are an obstacle only if none of the hosts that need them can evaluate them.
- The policy is never an obstacle.

A variable ``keyops_keys__NAME`` that is not a list causes a warning, because the job still works on the other lists.
"""

from __future__ import annotations

import os
import re
import tempfile
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ....module_utils._base.errors import OptionError
from ..._ansible import host_samples, unreadable_lists, variable_scope
from ..._ansible.variable_names import KEYS
from ..._items import declarations
from .findings import Findings, format_lines

_COLLECTION = "keyops.lifecycle."
_GROUPS = "keyops_recovery_groups"
_POLICY = "keyops_policy"
_ABSOLUTE_PATH = re.compile(r"""(?:^|[\s'"])/[^\s'"]""")

Variables = Mapping[str, Any]


@dataclass(frozen=True)
class _Failure:
    """Why a variable cannot be read, and whether the job would read it once a later task has deployed its files."""

    message: str
    may_be_deployed: bool


@dataclass(frozen=True)
class Needs:
    """What a playbook reads on the controller.

    Attributes:
        variables: Those that it evaluates, and that often read files. They have only public data.
        reads_lists: Whether it reads the hosts' lists of keys.
        reads_all_hosts: Whether it evaluates the variables also for hosts outside ``keyops_hosts`` and the limit.
        only_to_archive: Whether it evaluates them only for a host with something to archive.
        is_certain: Whether every run evaluates them.
    """

    variables: Sequence[str] = ()
    reads_lists: bool = False
    reads_all_hosts: bool = False
    only_to_archive: bool = False
    is_certain: bool = True


_NEEDS = {
    "archive": Needs((_GROUPS, _POLICY), reads_lists=True, only_to_archive=True),
    "apply": Needs((_GROUPS, _POLICY), reads_lists=True),
    "provision": Needs((_GROUPS, _POLICY), reads_lists=True),
    "rotate": Needs((_GROUPS, _POLICY), reads_lists=True),
    "audit": Needs((_GROUPS, _POLICY), reads_lists=True),
    "people": Needs((_GROUPS, _POLICY), is_certain=False),
    "status": Needs((_GROUPS,), reads_all_hosts=True),
    "agents": Needs((_GROUPS,), reads_all_hosts=True),
    "deposit": Needs((_GROUPS,), reads_all_hosts=True),
}
#: A user's playbook may not use these variables, or may set them itself.
_NEEDS_OF_OWN_PLAYBOOK = Needs((_GROUPS, _POLICY), only_to_archive=True, is_certain=False)


def get_needs(playbook: str) -> Needs:
    """Return the needs of a job's playbook."""
    if not playbook.startswith(_COLLECTION):
        return _NEEDS_OF_OWN_PLAYBOOK
    return _NEEDS.get(playbook.removeprefix(_COLLECTION), Needs())


@dataclass(repr=False)
class JobInputs:
    """The check of one job.

    Attributes:
        hosts: The unevaluated variables of each host that the job reads.
        has_directory: Whether the job has a working directory of its own.
    """

    templar: Any
    needs: Needs
    hosts: Mapping[str, Variables]
    has_directory: bool = False
    _failures: dict[Hashable, _Failure | None] = field(default_factory=dict)

    def check(self) -> dict[str, list[str]]:
        """Return the ``obstacles`` to scheduling the job and the ``warnings``. Each names its first hosts."""
        findings = {host: Findings() for host in self.hosts}
        for name in self.needs.variables:
            self._check_variable(name, findings)
        if self.needs.reads_lists:
            for host, variables in self.hosts.items():
                findings[host].unchecked += map(str, unreadable_lists.separate(variables).errors.values())
        return {
            "obstacles": format_lines({host: found.mistakes for host, found in findings.items()}),
            "warnings": format_lines({host: found.unchecked for host, found in findings.items()}),
        }

    def _check_variable(self, name: str, findings: Mapping[str, Findings]) -> None:
        working = []
        failures = {}
        for host, variables in self.hosts.items():
            if name not in variables:
                continue
            failure = self._try_once(host, name)
            if failure is None:
                working.append(host)
            elif self._needs_variables(host):
                failures[host] = failure
        if not failures:
            return

        serves_others = any(map(self._needs_variables, working))
        stops_job = name == _GROUPS and self.needs.is_certain and not serves_others
        may_be_deployed = any(failure.may_be_deployed for failure in failures.values())
        is_obstacle = stops_job and not may_be_deployed
        for host, failure in failures.items():
            messages = findings[host].mistakes if is_obstacle else findings[host].unchecked
            messages.append(failure.message)

    def _try_once(self, host: str, name: str) -> _Failure | None:
        """Return why a host's variable cannot be read, or None. Hosts with the same value share one attempt."""
        identity = (name, host_samples.identify(host, self.hosts[host], [name]))
        if identity not in self._failures:
            self._failures[identity] = self._try_variable(self.hosts[host], name)
        return self._failures[identity]

    def _try_variable(self, variables: Variables, name: str) -> _Failure | None:
        # An undefined value is not a failure here, because the job's roles or facts may define it.
        error = variable_scope.find_public_failure(self.templar, variables, name)
        if error is None:
            return None
        may_be_deployed = self.has_directory or self._is_about_absolute_path(error, variables, name)
        return _Failure(f"{name}: {error}", may_be_deployed)

    def _is_about_absolute_path(self, error: str, variables: Variables, name: str) -> bool:
        """Return whether a variable's error names an absolute path that does not come from the working directory.

        Any lookup may have read the file, and its message is all that Ansible passes on.
        """
        if not _ABSOLUTE_PATH.search(error):
            return False
        working_directory = os.getcwd()
        with tempfile.TemporaryDirectory() as other_directory:
            os.chdir(other_directory)
            try:
                return variable_scope.find_public_failure(self.templar, variables, name) == error
            finally:
                os.chdir(working_directory)

    def _needs_variables(self, host: str) -> bool:
        """Return whether the playbook evaluates its variables for a host. No secret of an item is evaluated."""
        variables = self.hosts[host]
        if not self.needs.only_to_archive or variables.get("keyops_disks"):
            return True
        try:
            scope = unreadable_lists.open_scope(self.templar, variables)
            items = scope.read_items(KEYS, ("key", "usage", "purpose", "algorithm", "state", "archive"))
        except OptionError:  # the job fails this host for its list, before it evaluates anything else
            return False
        return any(item.is_archived for item in declarations.read_leniently(items))
