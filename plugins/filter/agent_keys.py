# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe a recovery agent's keys in the format of keyops_keys."""

from __future__ import annotations

DOCUMENTATION = r"""
name: agent_keys
short_description: "Internal: Describe a recovery agent's keys in the format of keyops_keys"
version_added: 1.0.0
description:
  - Returns an item for each key of a recovery agent, with the options for its CSR.
  - These keys are not archived. An agent who loses them is replaced.
author: keyops.lifecycle maintainers (@keyops)
positional: agent, folder, secrets
options:
  _input:
    description: The keys, each with C(name), C(key), C(usage) and C(algorithm).
    type: list
    elements: dict
    required: true
  agent:
    description: Name of the agent.
    type: str
    required: true
  folder:
    description: Path of the directory for the CSRs.
    type: str
    required: true
  secrets:
    description: >-
      C(passphrase) for keys in files, C(pin) for keys on a card, and C(accept_findings) for a signing key on a card, as
      in M(keyops.lifecycle.private_key).
    type: dict
    required: true
"""

EXAMPLES = r"""
- name: Generate an agent's keys
  keyops.lifecycle.private_key:
    keys: >-
      {{ purposes | keyops.lifecycle.agent_keys('Alice', '/home/alice/agent', secrets)
         | keyops.lifecycle.key_options('private_key') }}
  vars:
    secrets:
      passphrase: "{{ alice_passphrase }}"
    purposes:
      - name: signing
        key: /home/alice/agent/signing.key
        usage: signature
        algorithm: ec-p256
"""

RETURN = r"""
_value:
  description: The keys.
  type: list
  elements: dict
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ..module_utils._base.locations.location import KeyLocation
from ..plugin_utils._ansible.plugin_errors import FilterFailed


def agent_keys(
    purposes: Sequence[Mapping[str, Any]], agent: str, folder: str, secrets: Mapping[str, Any]
) -> list[dict[str, Any]]:
    """Return the options to generate each key of a recovery agent and its CSR, as inventory key entries.

    A recovery agent is a person who holds secret shares of archived keys. An agent's own keys are not archived: an
    agent who loses them is replaced.

    Args:
        purposes: The ``name``, ``key``, ``usage`` and ``algorithm`` of each key.
        agent: The agent's name.
        folder: The directory for the CSRs.
        secrets: The ``passphrase`` of key files, the ``pin`` of a card whose URI has no pin-source, and
            ``accept_findings`` (the tolerated token weaknesses) for a signing key on the card.

    Raises:
        FilterFailed: The passphrase of a key file or the PIN of a card is missing.
    """
    items = []
    for purpose in purposes:
        item = {"key": purpose["key"], "usage": purpose["usage"], "algorithm": purpose["algorithm"]}
        item["request"] = {
            "path": f"{folder}/{purpose['name']}.csr",
            "subject": f"CN={agent} ({purpose['name']})",
            "require_receipt": False,
        }
        item.update(_choose_storage_options(purpose, secrets))
        items.append(item)
    return items


def _choose_storage_options(purpose: Mapping[str, Any], secrets: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options for a recovery agent's key that depend on whether it is in a file or on a smart card.

    ``purpose`` has the key's location and usage. The passphrase or PIN is taken from ``secrets``.
    """
    location = KeyLocation.parse(purpose["key"])
    if location.capabilities.unlocked_by != "pin":
        if secrets.get("passphrase") is None:
            raise FilterFailed(f"keyops_agent_passphrase: is required for the key file {purpose['key']}")
        return {"passphrase": secrets["passphrase"]}

    options = {}
    if location.needs_pin:
        if secrets.get("pin") is None:
            # A PIN is too short to be a file's passphrase, so one prompt never serves for both.
            raise FilterFailed(
                "keyops_agent_pin: the card's PIN is required. If some of the agent's keys are in files, the prompt "
                "asks only for their passphrase. Set this variable, add pin-source= to the URI, or put all "
                "keys on the card"
            )
        options["pin"] = secrets["pin"]
    if purpose["usage"] == "signature":
        options["accept_findings"] = secrets["accept_findings"]
    else:
        options["archive"] = "never"
    return options


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"agent_keys": agent_keys}
