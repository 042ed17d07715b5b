# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An archive for tests of resharing, in which a recovery group gets new agents and a new threshold."""

from __future__ import annotations

import shutil

from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import vault_facts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


class Office:
    """Two hosts that each archived a key to 3 of 5 agents.

    Attributes:
        gone: The host whose files were deleted after archiving.
        live: The host that still has its files.
        key_id: The ID of the deleted host's key.
        path: The vault's file.
    """

    def __init__(self, folder):
        """Archive one key from each of two hosts, recoverable by 3 of 5 agents, and delete the first host's files."""
        self.scene = story.create_scene(folder, agents=5)
        self.gone = self.scene.machine("gone")
        self.live = self.scene.machine("live")
        self.key_id = self.scene.generate(self.gone)
        self.scene.archive(self.gone, recovery_groups=self.scene.groups(3))
        shutil.rmtree(self.gone.folder)
        self.scene.generate(self.live)
        self.scene.archive(self.live, recovery_groups=self.scene.groups(3))
        self.path = self.scene.vault_path

    def enrol(self, *names):
        """Create recovery agents with the given names, and return them."""
        return [story.make_agent(self.scene.folder / "agents", name, "EC:P-256") for name in names]

    def group(self, agents, threshold):
        """Return an entry of ``recovery_groups`` in which any ``threshold`` of ``agents`` can recover keys."""
        return {"name": "office", "threshold": threshold, "agents": [agent.option() for agent in agents]}

    def reshare(self, old, new, threshold, prover=None):
        """Let the ``old`` recovery agents create new secret shares for the ``new`` agents, with a new threshold.

        The last old agent computes the shares, and ``prover`` (by default the last new agent) verifies them.

        Returns:
            The result of the final step, the step handover_completion.
        """
        group = self.group(new, threshold)
        prover = prover or new[-1]
        for agent in old:
            assert agent.reshare(self.path, group, old[-1], prover)["changed"]
        for agent in sorted(new, key=lambda agent: agent is prover):
            assert agent.take_new_share(self.path)["changed"]
        self.scene.agents = list(new)
        return self.complete(group)

    def complete(self, group, check_mode=False, **options):
        """Run the step handover_completion, which finalizes the change of a recovery group's agents or threshold."""
        options = {"group": group["name"], "recovery_groups": [group], **options}
        return self.scene.machine("controller").run("handover_completion", check_mode, **options)

    def list_objects(self):
        """Return the names of all objects in the vault."""
        names = []
        with open_vault({"path": str(self.path)}) as vault:
            for prefix in paths.PREFIXES:
                names.extend(vault.list(f"{prefix}/", limit=5000))
        return names

    def find_unproven(self):
        """Return the audit's findings about recovery groups whose new shares are not yet verified."""
        with open_vault({"path": str(self.path)}) as vault:
            return [finding for finding in vault_facts.read_vault(vault, []).findings if finding.kind.id == "KL037"]

    def recover(self, agents, name):
        """Recover the archived key of the test's deleted host to the new host ``name``; return the module's result.

        ``agents`` are the recovery agents who approve the request.
        """
        host = self.scene.machine(name)
        request = self.scene.ask(host, [self.key_id], owner="gone")
        for agent in agents:
            agent.approve(self.path, request, "gone")
        return self.scene.recover(host, request, self.key_id)
