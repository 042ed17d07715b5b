# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write a team's project: a role that declares some of the hosts' keys, and the playbook that calls it.

Steps and faults see all items of a host in ``keyops_keys``. They are distributed to their lists just before a run.
The role's list is in the inventory, and the role passes it on. If the site or the run has ``has_own_list``, the list
is in the role.
"""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import yaml

from simulation.player.runs import Run, Site

INVENTORY_LIST = "keyops_keys"
NAMED_LIST = "keyops_keys__more"
ROLE_LIST = "keyops_keys__app"
PLAYBOOK = "site.yml"


def write(site: Site, run: Run) -> tuple[Site, Path | None]:
    """Write the project's files.

    Returns:
        The inventory with each item in its list, and the team's playbook if the run is one of that.
    """
    if not site.key_lists:
        return site, None
    directory = site.inventory.parent.with_name("project")  # not on the operators' desk, because it has passphrases
    role = directory / "roles/app"

    hosts = {name: _distribute(variables, site.key_lists.get(name)) for name, variables in site.hosts.items()}
    has_own_list = site.has_own_list or run.has_own_list
    role_keys = {}
    for name, variables in hosts.items():
        if ROLE_LIST in variables:
            variables["has_app"] = True
            if has_own_list:
                role_keys[name] = variables.pop(ROLE_LIST)
            if site.has_own_list and run.includes("provision", "rotate", "archive"):
                variables.setdefault(INVENTORY_LIST, [])  # these playbooks refuse an inventory without any list
    is_applied = run.playbook == "apply"
    passed = "app_keys_by_host[inventory_hostname]" if has_own_list else ROLE_LIST
    _write_yaml(role / "defaults/main.yml", {"app_keys_by_host": role_keys})
    _write_yaml(role / "tasks/main.yml", _build_role_tasks("apply" if is_applied else "provision", passed))
    playbook = site.inventory.with_name(PLAYBOOK)  # a run describes only a playbook below its working directory
    _write_yaml(playbook, _build_apply_playbook(role) if is_applied else _build_playbook(role))
    return replace(site, hosts=hosts), playbook if run.calls_roles else None


def _distribute(variables: dict, list_names: list[str] | None) -> dict:
    """Return a host's variables with each item of ``keyops_keys`` in the list that is named at its position."""
    if not list_names:
        return variables
    distributed = dict(variables)
    for item, name in zip(distributed.pop(INVENTORY_LIST), list_names, strict=True):
        distributed.setdefault(name, []).append(item)
    return distributed


def _build_role_tasks(called_role: str, passed: str) -> list[dict]:
    return [
        {
            "name": "Generate, archive and certify the keys",
            "ansible.builtin.include_role": {"name": f"keyops.lifecycle.{called_role}"},
            "vars": {"keyops_keys": f"{{{{ {passed} }}}}"},
        }
    ]


def _build_apply_playbook(role: Path) -> list[dict]:
    """Return a play that calls ``apply`` twice: from the team's role, and for the inventory's keys."""
    tasks = [
        {"name": "Call the role", "ansible.builtin.include_role": {"name": str(role)}, "when": "has_app is defined"},
        {"name": "Apply the other keys", "ansible.builtin.include_role": {"name": "keyops.lifecycle.apply"}},
    ]
    return [{"name": "Install the application", "hosts": "all", "gather_facts": False, "tasks": tasks}]


def _build_playbook(role: Path) -> list[dict]:
    call = {"name": "Call the role", "ansible.builtin.include_role": {"name": str(role)}}
    return [
        {
            "name": "Install the application",
            "hosts": "{{ keyops_hosts | default('all') }}",
            "gather_facts": False,
            "tasks": [{**call, "when": "has_app is defined"}],
        },
        {"name": "Provision the other keys", "ansible.builtin.import_playbook": "keyops.lifecycle.provision"},
    ]


def _write_yaml(path: Path, content: object) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(yaml.dump(content, Dumper=yaml.CSafeDumper))
