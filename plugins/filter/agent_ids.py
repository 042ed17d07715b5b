# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Return the IDs of recovery agents."""

from __future__ import annotations

DOCUMENTATION = r"""
name: agent_ids
short_description: Return the IDs of recovery agents
version_added: 1.0.0
description:
  - Returns each agent of the recovery groups once, with their agent ID. The agent ID is the key ID of the agent's
    encryption certificate, and appears in the paths of their objects in the vault.
author: keyops.lifecycle maintainers (@keyops)
options:
  _input:
    description: The recovery groups, as in M(keyops.lifecycle.key_archive).
    type: list
    elements: dict
    required: true
"""

EXAMPLES = r"""
- name: Show the agents
  ansible.builtin.debug:
    msg: "{{ keyops_recovery_groups | keyops.lifecycle.agent_ids }}"
"""

RETURN = r"""
_value:
  description: The agents, each with C(name) and C(agent_id).
  type: list
  elements: dict
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ansible.errors import AnsibleTemplatePluginError

from ..module_utils._base.errors import FormatError
from ..module_utils._pki.keys import pem
from ..module_utils._pki.keys.identity import key_id_of_certificate


def agent_ids(groups: object) -> list[dict[str, Any]]:
    """Return the name and ID of each distinct recovery agent (a holder of secret shares) in the recovery groups.

    The order is that of ``groups``. Agents with expired certificates are included, because their keys still decrypt
    existing shares.

    Raises:
        AnsibleTemplatePluginError: The groups are malformed, or an agent has no readable encryption certificate.
    """
    malformed = AnsibleTemplatePluginError(
        "agent_ids: expected a list like keyops_recovery_groups, in which each group has agents and each agent a name"
    )
    if not isinstance(groups, Sequence):
        raise malformed
    agents: dict[str, dict[str, Any]] = {}
    for group in groups:
        if not isinstance(group, Mapping) or "agents" not in group:
            raise malformed
        for agent in group["agents"]:
            if not isinstance(agent, Mapping) or "name" not in agent:
                raise malformed
            agent_id = _read_agent_id(agent)
            agents.setdefault(agent_id, {"name": agent["name"], "agent_id": agent_id})
    return list(agents.values())


def _read_agent_id(agent: Mapping[str, Any]) -> str:
    """Return a recovery agent's ID: the SHA-256 digest of the public key in their encryption certificate."""
    try:
        return key_id_of_certificate(
            pem.read_single_block(str(agent.get("encryption_certificate", "")), pem.CERTIFICATE)
        )
    except FormatError as error:
        raise AnsibleTemplatePluginError(
            f"agent_ids: encryption_certificate of the agent {agent['name']!r} must hold one PEM certificate: {error}"
        ) from error


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"agent_ids": agent_ids}
