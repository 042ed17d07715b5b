# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Put the post-quantum layer around shares that are in the vault without it: on the controller alone.

1. Every record names its agents' shares. Those of agents with a ``post_quantum_certificate`` are wanted with the layer.
2. What is missing is made from the share without it, page by page. A run that was stopped goes on where it ended.
3. The shares without the layer stay. Their agents decide to destroy them (key_destruction.py), when each has seen that
   it opens the new ones: nobody else can tell, because what is inside is ciphertext.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import MissingLibrary, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import share_protection as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.groups import parse_groups
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.post_quantum_layer import KemRecipient
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions, stored_shares
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._retention import layer_coverage

#: Keys after which the user is shown how far it is.
_SHOWN = 5000


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Add the missing layers."""
    options = task.params["recovery_groups"] or []
    groups = parse_groups(options, task.params["minimum_threshold"], None)
    recipients, warnings = stored_shares.read_recipients(options, groups, None)
    if warnings:
        raise MissingLibrary(warnings[0])
    if not recipients:
        raise OptionError(
            "recovery_groups: no agent has a post_quantum_certificate; have the agents enrol again, and add their new "
            "certificates to the group"
        )
    if not task.check_mode:
        event_log.require_open(task.vault)
    coverage = layer_coverage.Coverage(task.vault)
    names = {agent.agent_id: agent.name for group in groups for agent in group.agents}
    added: Counter[str] = Counter()
    keys = 0
    lying_open = 0
    for sound, dummy in current_revisions.walk_present(task.vault):
        added.update(_add_missing(task, sound, recipients))
        lying_open += len(coverage.find_open(sound))
        if (keys + len(sound)) // _SHOWN > keys // _SHOWN:
            task.show(f"share_protection: {keys + len(sound)} keys so far, {added.total()} layers added")
        keys += len(sound)
    if added and not task.check_mode:
        detail = f"{added.total()} shares have got their post-quantum layer"
        task.log.write("protect", "success", detail=detail)
    if without := sorted(name for agent_id, name in names.items() if agent_id not in recipients):
        warnings = [f"no layer for {', '.join(without)}: recovery_groups has no post_quantum_certificate for them"]
    agents = [protocol.Row(name=names[agent_id], agent_id=agent_id, added=added[agent_id]) for agent_id in recipients]
    return {
        "changed": bool(added),
        "results": agents,
        "key_count": keys,
        "unprotected": lying_open,
        "warnings": warnings,
    }


def _add_missing(
    task: ControllerTask[protocol.Options], sound: Sound, recipients: Mapping[str, KemRecipient]
) -> Counter[str]:
    """Add the layers that shares of these keys lack; returns how many each agent has got."""
    wanted = {
        paths.share(agent.agent_id, agent.share)
        for revisions in sound.values()
        for revision in revisions
        for group in revision.groups
        for agent in group.agents
        if agent.agent_id in recipients
    }
    plain = {
        path: content
        for path, content in task.vault.read(stored_shares.find_without_layer(task.vault, wanted)).items()
        if path.endswith(f"/{canonical.hash_bytes(content)}")  # another object under this name is no share
    }
    if not task.check_mode:
        task.vault.create(stored_shares.add_layers(plain, recipients))
    return Counter(path.split("/")[1] for path in plain)
