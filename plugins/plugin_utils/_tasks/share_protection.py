# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Add the post-quantum layer to the shares that are in the vault without it. This runs only on the controller.

1. Every record lists its agents' shares. Those of agents with a ``post_quantum_certificate`` need the layer.
2. Each missing share with the layer is created from the share without it, page by page. An interrupted run resumes
   where it stopped.
3. The shares without the layer remain. Their agents decide to destroy them (key_destruction.py) after each has checked
   that they can decrypt the new ones. Only the agent can check this, because the layer encloses ciphertext.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from ...module_utils._base import messages
from ...module_utils._base.errors import MissingLibrary, OptionError
from ...module_utils._base.formats import canonical, paths
from ...module_utils._base.messages import Message
from ...module_utils._custody.sealing.groups import parse_groups
from ...module_utils._custody.sealing.post_quantum_layer import KemRecipient
from ...module_utils._protocol import share_protection as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._state.ledger import current_revisions, stored_shares
from .._state.ledger.records import ValidRevisions, list_agents
from .._state.log import event_log
from .._state.vault.predicted import PredictedVault

#: The number of keys between two progress messages.
_PROGRESS_INTERVAL = 5000


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Add post-quantum encryption to the stored secret shares of all recovery agents who have an ML-KEM certificate."""
    task.vault.require_every_read()
    options = task.params["recovery_groups"] or []
    groups = parse_groups(options, task.params["minimum_threshold"], None)
    recipients, missing_layers = stored_shares.read_recipients(options, groups, None)
    if missing_layers:
        raise MissingLibrary(missing_layers[0].cause, missing_layers[0].remedy)
    if not recipients:
        raise OptionError(
            "recovery_groups: no agent has a post_quantum_certificate; have the agents enrol again, and add their new "
            "certificates to the group"
        )
    if not task.check_mode:
        event_log.require_not_migrated(task.vault)

    added: Counter[str] = Counter()
    key_count = 0
    for valid, _in_use in current_revisions.iterate_valid_and_current(task.vault):
        added += _add_missing_layers(task, valid, recipients)
        previous_count = key_count
        key_count += len(valid)
        if key_count // _PROGRESS_INTERVAL > previous_count // _PROGRESS_INTERVAL:
            task.show(f"recovery_agents: {key_count} keys so far, {added.total()} layers added")

    if added and not task.check_mode:
        detail = f"{added.total()} shares have got their post-quantum layer"
        task.log.write("protect", "success", detail=detail)

    names = {}
    for group in groups:
        for agent in group.agents:
            names[agent.agent_id] = agent.name
    skipped = sorted(name for agent_id, name in names.items() if agent_id not in recipients)
    if skipped:
        cause = f"no layer for {', '.join(skipped)}: recovery_groups has no post_quantum_certificate for them"
        messages.report(Message("agents-without-layer", cause))

    rows = [protocol.Row(name=names[agent_id], agent_id=agent_id, added=added[agent_id]) for agent_id in recipients]
    return {"changed": bool(added), "results": rows}


def _add_missing_layers(
    task: ControllerTask[protocol.Options], valid: ValidRevisions, recipients: Mapping[str, KemRecipient]
) -> Counter[str]:
    """Store a copy with added post-quantum (ML-KEM) encryption for each secret share that lacks one.

    ``valid`` has the archive records that list the shares, and ``recipients`` the recovery agents' ML-KEM keys. Return
    the number of copies by agent ID.
    """
    share_paths = set()
    for revisions in valid.values():
        for agent in list_agents(revisions):
            if agent.agent_id in recipients:
                share_paths.add(paths.share(agent.agent_id, agent.share))

    unlayered_paths = stored_shares.find_without_layer(task.vault, share_paths)
    shares = {}
    for path, content in task.vault.read(unlayered_paths).items():
        # An object whose digest does not match its name is not the share.
        if path.endswith(f"/{canonical.hash_bytes(content)}"):
            shares[path] = content

    # In check mode, recovery_agents plans its next steps from a view that must include these shares.
    if not task.check_mode or isinstance(task.vault, PredictedVault):
        task.vault.create(stored_shares.add_layers(shares, recipients))
    return Counter(path.split("/")[1] for path in shares)
