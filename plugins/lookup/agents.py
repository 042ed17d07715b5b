# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the recovery agents in a directory, in the form that a recovery group accepts."""

from __future__ import annotations

DOCUMENTATION = r"""
name: agents
short_description: Read recovery agents from a directory
version_added: 1.0.0
author:
  - keyops.lifecycle maintainers (@keyops)
description:
  - Reads all files in a directory on the controller, and returns a list for C(agents) of a recovery group. Each file is
    the C(agent.yml) that one agent created with C(keyops-agent enrol).
  - Everyone with a file in this directory can take part in recovering keys. Confirm each file with its agent before you
    add it.
  - If a file contains several agents, no key is sealed to the agents of its directory. Other work goes on.
options:
  _terms:
    description:
      - The directory.
      - A relative path starts at the working directory, which is the project in AWX and CI. If nothing is there, it
        starts at the directory that contains the inventory. If both exist and have different agents, no key is sealed.
    type: list
    elements: path
    required: true
"""

EXAMPLES = r"""
- name: Define a recovery group from the project's directory agents
  ansible.builtin.set_fact:
    keyops_recovery_groups:
      - name: security-office
        threshold: 2
        agents: "{{ lookup('keyops.lifecycle.agents', 'agents') }}"
"""

RETURN = r"""
_raw:
  description: One dictionary per agent, sorted by file name.
  type: list
  elements: dict
"""

import os
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import yaml
from ansible.errors import AnsibleTemplatePluginError
from ansible.plugins.lookup import LookupBase

from ..plugin_utils._ansible import agent_doubts, agent_files, controller_paths

_MEMBERS = {"name", "encryption_certificate", "signing_certificate", "wrapping_certificate", "post_quantum_certificate"}


class LookupModule(LookupBase):
    """The lookup plugin ``agents``."""

    def run(
        self, terms: list[str], variables: dict[str, Any] | None = None, **kwargs: Any
    ) -> list[list[dict[str, Any]]]:
        """Return one list of recovery agents for each directory in ``terms``, which has one YAML file per agent."""
        inventories = (variables or {}).get("ansible_inventory_sources") or ()
        return [_find_agents(str(term), inventories) for term in terms]


def _find_agents(path: str, inventories: Iterable[str]) -> list[dict[str, Any]]:
    """Look in the working directory, and then next to the inventory, since a scheduled job may start anywhere."""
    directory = Path(controller_paths.resolve(path))
    nearby = {(Path(source).parent / path).resolve() for source in inventories if os.path.exists(source)}
    others = sorted(other for other in nearby if os.path.isdir(other) and other != directory.resolve())
    if not path or not others:
        return _read_agents(directory)
    if not os.path.lexists(directory):
        if len(others) > 1:
            raise AnsibleTemplatePluginError(f"agents: {path} may be {others[0]} or {others[1]}; give an absolute path")
        return _read_agents(others[0])

    agents = _read_agents(directory)
    for other in others:
        if not _has_agents(other, agents):
            cause = f"the path {path} may be {directory} or {other}, which have different agents"
            agent_doubts.note(agents, cause, "Give the lookup keyops.lifecycle.agents an absolute path.")
    return agents


def _has_agents(directory: Path, agents: list[dict[str, Any]]) -> bool:
    """Return whether a directory is valid, and has exactly these agents."""
    try:
        return _read_agents(directory) == agents
    except AnsibleTemplatePluginError, OSError:
        return False


def _read_agents(directory: Path) -> list[dict[str, Any]]:
    """Read the file of every recovery agent in a directory."""
    if not directory.is_dir():
        raise AnsibleTemplatePluginError(
            f"agents: {directory} is not a directory; correct the path in keyops_recovery_groups, or create it and "
            "save each agent's agent.yml there as NAME.yml"
        )
    files = sorted(path for path in directory.iterdir() if not _is_hidden_or_backup(path))
    if not files:
        raise AnsibleTemplatePluginError(f"agents: {directory} is empty; save each agent's agent.yml there as NAME.yml")
    others = [path.name for path in files if path.suffix not in (".yml", ".yaml")]
    if others:
        # An agent who is skipped silently would be missing from the quorum when a key must be recovered.
        raise AnsibleTemplatePluginError(
            f"agents: {directory / others[0]} does not end with .yml; rename it if it is an agent's file, or remove "
            "it from the directory"
        )
    return [_read_agent(path) for path in files]


def _is_hidden_or_backup(path: Path) -> bool:
    return path.name.startswith(".") or path.name.endswith("~")


def _read_agent(path: Path) -> dict[str, Any]:
    """Return a recovery agent's name and certificates from a YAML file, or raise AnsibleTemplatePluginError."""
    try:
        file = agent_files.read(path)
    except (OSError, ValueError, yaml.YAMLError) as error:
        raise AnsibleTemplatePluginError(
            f"agents: {path} cannot be read as one YAML document; ask the agent to send it again, and save each "
            "agent's agent.yml as a separate file"
        ) from error

    agent = file.agent
    if not isinstance(agent, dict) or "name" not in agent or not set(agent) <= _MEMBERS:
        raise AnsibleTemplatePluginError(
            f"agents: {path} is not a valid agent.yml from keyops-agent; remove it from the directory"
        )
    if file.ignored_names:
        names = ", ".join(map(repr, (*file.ignored_names, agent["name"])))
        cause = f"{path} contains several agents: {names}"
        agent_doubts.note([agent], cause, "Save each agent's agent.yml as a separate file.")
    return agent
